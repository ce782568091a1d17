package host

import (
	"errors"
	"path"
	"strings"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// installWithStalledWriter has the victim restore the leader's snapshot, while its WAL gets no write.
func (r *recoveryRun) installWithStalledWriter() {
	r.t.Helper()
	last := r.leader.group.Status().LastIndex
	r.victim.start()
	r.afterStep = func() { r.victim.stalled[PartWriter] = r.victim.group.Status().LastIndex >= last }
	r.await("the snapshot", func() bool { return r.victim.stalled[PartWriter] })
	r.advance(3)
	r.afterStep = nil
}

// TestWALFailsBeforeLogReset: the rebuilt log continues from a received snapshot that the old log did not reach.
func TestWALFailsBeforeLogReset(t *testing.T) {
	for _, machines := range []machineKind{memoryMachines, checkpointMachines} {
		r := newRecoveryRun(t, machines).bootstrap()
		r.missCompaction()
		r.installWithStalledWriter()
		r.victim.kill()
		r.corruptEntry("second")
		r.powerCycle()
		r.expectHonorsSentState()
		r.expectSurvivesLossOfLeader()
	}
}

// TestCorruptLastBatchIsNotTorn: an idle member records that its last batch is durable, so that corruption in it does
// not pass for a torn write after a power cut.
func TestCorruptLastBatchIsNotTorn(t *testing.T) {
	r := newBareQuorum(t)
	r.victim.step(PartRest)
	r.victim.step(PartRest)
	r.victim.cutPower()
	r.restartAfter(func() { r.corruptEntry("latest") })
	r.expectHonorsSentState()
}

// TestRebuildNeedsItsSummary: a rebuild is interrupted, and then the only record of the lost entries is corrupted.
func TestRebuildNeedsItsSummary(t *testing.T) {
	r := newBareQuorum(t)
	r.victim.close()
	r.deleteWAL()
	r.failOperations(memfs.OpCreate, testRemovedDir)
	expect(t, "the first start fails", r.tryStart() != nil, true)
	summary, err := directory.UnfinishedRebuild(r.victim.fs, "data")
	r.must(err)
	r.must(r.victim.fs.Flip(summary, 0, 1))
	if err := r.tryStart(); !errors.Is(err, ErrDataDirLost) {
		t.Errorf("the second start returns %v", err)
	}
}

// failOperations fails one kind of operation below a directory, until the victim's process ends.
func (r *recoveryRun) failOperations(failing memfs.Op, dir string) {
	r.victim.fs.SetHook(func(op memfs.Op, name string) error {
		if op == failing && strings.HasPrefix(name, dir) {
			return syscall.EIO
		}
		return nil
	})
}

// TestRebuildIsNotRepeated: a second rebuild from the old WAL would delete what was acknowledged since the first, also
// if the process was killed at the very end of that.
func TestRebuildIsNotRepeated(t *testing.T) {
	for _, kill := range []bool{false, true} {
		r := newBareQuorum(t)
		r.victim.close()
		r.corruptEntry("penultimate")
		if kill {
			r.victim.fs.SetHook(func(op memfs.Op, name string) error {
				if op == memfs.OpRename && path.Base(name) == directory.WhileRebuilding {
					r.failOperations(memfs.OpSyncDir, path.Dir(name))
				}
				return nil
			})
			expect(t, "the first start fails", r.tryStart() != nil, true)
		}
		r.victim.start()
		r.finishRecovery()
		r.powerCycle()
		r.expectHonorsSentState()
	}
}

// TestStartSyncsTombstoneOfRemoval: the tombstone is visible but not durable when a start deletes the group's log.
func TestStartSyncsTombstoneOfRemoval(t *testing.T) {
	r := newBareQuorum(t)
	r.victim.group.Leave()
	r.victim.work()
	r.failOperations(memfs.OpSyncDir, testRemovedDir)
	expect(t, "Remove fails", r.victim.host.Remove(testGroup) != nil, true)
	r.victim.kill()
	_, err := Open(r.victim.config())
	r.must(err)
	r.powerCycle()
	r.expectHonorsSentState()
}

// TestRejoinDeletesLeftovers: Remove has failed to delete the snapshot, which must not become the new member's.
func TestRejoinDeletesLeftovers(t *testing.T) {
	r := newBareQuorum(t)
	r.victim.group.Leave()
	r.victim.work()
	r.failOperations(memfs.OpRemove, testSnapshotsDir)
	expect(t, "Remove fails", r.victim.host.Remove(testGroup) != nil, true)
	r.victim.fs.SetHook(nil)
	r.victim.joinGroup(testGroup)
	r.powerCycle()
	expect(t, "the last index", r.victim.group.Status().LastIndex, 0)
}

// TestSnapshotBeforeGapIsNotUsed: only a snapshot is left that the log does not reach back to.
func TestSnapshotBeforeGapIsNotUsed(t *testing.T) {
	for machines, dir := range map[machineKind]string{
		memoryMachines: testSnapshotsDir,
		soleMachines:   path.Join("data", datadir.MirrorDir, datadir.SnapshotsDir),
	} {
		r := newRecoveryRun(t, machines).bootstrap()
		r.compactLog(r.victim)
		name := r.victimFiles(dir, "snap-")[0]
		old := string(contents(t, r.victim.fs, name))
		r.writeOnBareQuorum()
		r.compactLog(r.victim)
		r.restartAfter(func() {
			r.deleteSnapshots()
			r.deleteFiles(dir, "snap-")
			r.must(datadir.WriteFile(r.victim.fs, name, strings.NewReader(old)))
		})
		r.powerCycle()
		r.expectHonorsSentState()
		r.expectSurvivesLossOfLeader()
	}
}

// TestLostStateHasAppliedNothing: a read must not be served from a state machine that has lost its state.
func TestLostStateHasAppliedNothing(t *testing.T) {
	r := newRecoveryRun(t, soleMachines).bootstrap()
	r.compactLog(r.victim)
	r.restartAfter(func() { r.deleteFiles(machineDir, "") })
	expect(t, "lacks its state", r.victim.group.Status().LacksState, true)
	expect(t, "the applied index", r.victim.group.AppliedIndex(), 0)
}

// wholeSnapshot returns a full snapshot of a bootstrapped cluster, in one chunk.
func wholeSnapshot(t *testing.T) raft.InstallSnapshot {
	r := newRecoveryRun(t, durableMachines).bootstrap()
	r.compactLog(r.victim)
	data := contents(t, r.victim.fs, r.victimFiles(testSnapshotsDir, "snap-")[0])
	return raft.InstallSnapshot{
		Term: 1, LeaderID: 1, LastIncludedIndex: r.victim.group.AppliedIndex(), LastIncludedTerm: 1,
		Configuration: raft.AppendConfiguration(nil, r.raft.Configuration), Size: uint64(len(data)), Data: data,
	}
}

// TestLostStateRejectsOlderSnapshot: the log no longer has the entries after a delayed snapshot.
func TestLostStateRejectsOlderSnapshot(t *testing.T) {
	r := newRecoveryRun(t, soleMachines).bootstrap()
	r.writeOnBareQuorum()
	r.compactLog(r.victim)
	r.restartAfter(func() { r.deleteFiles(machineDir, "") })
	r.victim.receive(1, wholeSnapshot(t))
	r.victim.work()
	expect(t, "lacks its state", r.victim.group.Status().LacksState, true)
	r.expectSurvivesLossOfLeader()
}

func TestSnapshotOfDeposedLeaderIsNotStored(t *testing.T) {
	r := newRecoveryRun(t, durableMachines)
	r.victim.start()
	r.grantsVote(2, 99, 1)
	for chunk := wholeSnapshot(t); chunk.Term <= 2; chunk.Term++ {
		r.victim.receive(1, chunk)
		r.victim.work()
		expect(t, "has stored it", len(r.victimFiles(testSnapshotsDir, "snap-")) > 0, chunk.Term == 2)
	}
}

// TestTombstoneHasTermOfSnapshot: a member is removed with a received snapshot of a term that its WAL does not have.
func TestTombstoneHasTermOfSnapshot(t *testing.T) {
	r := newRecoveryRun(t, durableMachines)
	r.victim.start()
	r.victim.receive(1, wholeSnapshot(t))
	r.victim.step(PartReceiver)
	r.victim.cutPower()
	h, err := Open(r.victim.config())
	r.must(err)
	r.must(h.Remove(testGroup))
	r.powerCycle()
	expect(t, "the term", r.victim.term(), 1)
}

// TestMembersOfSnapshotOutliveRebuild: a new member knows its peers only from a snapshot, to which a start resets its
// log. It still knows them when it loses the snapshot, with or without a rebuild of the WAL before that.
func TestMembersOfSnapshotOutliveRebuild(t *testing.T) {
	for _, rebuild := range []bool{false, true} {
		r := newRecoveryRun(t, durableMachines)
		r.raft.Configuration = raft.Configuration{}
		r.victim.start()
		r.victim.receive(1, wholeSnapshot(t))
		r.victim.step(PartReceiver)
		r.powerCycle()
		r.victim.close()
		if rebuild {
			r.deleteWAL()
		}
		r.restartAfter(r.deleteSnapshots)
		expect(t, "admits another directory of n2", r.victim.host.Admit(2, 22) == nil, false)
	}
}

// TestOldWALsStayForOtherGroups: the repair of one group ends, while another has its last copy in an old WAL.
func TestOldWALsStayForOtherGroups(t *testing.T) {
	const other = testGroup + 1
	r := newRecoveryRun(t, memoryMachines).bootstrap()
	do(r.cluster, []*replica{r.leader.joinGroup(other), r.victim.joinGroup(other)}, "of the other group")
	r.writeOnBareQuorum()
	r.restartAfter(func() {
		r.corruptEntry("third")
		r.corruptEntry("of the other group")
	})
	r.restartAfter(func() { r.corruptEntry("first") })
	r.must(r.victim.host.Remove(other))
	r.partitioned = r.leader
	r.write("repaired")
	r.expectSurvivesLossOfLeader()
}

// TestWALOlderThanOwnSnapshotIsRejected: the WAL was reverted, so it may also be missing votes and later entries.
func TestWALOlderThanOwnSnapshotIsRejected(t *testing.T) {
	r := newRecoveryRun(t, soleMachines).bootstrap()
	old := r.victim.fs.KillClone()
	names := append(r.victimFiles(testWALDir, "wal-"), path.Join("data", datadir.SummaryName))
	r.writeOnBareQuorum()
	r.compactLog(r.victim)
	r.victim.kill()
	r.deleteWAL()
	for _, name := range names {
		r.must(datadir.WriteFile(r.victim.fs, name, strings.NewReader(string(contents(t, old, name)))))
	}
	if err := r.victim.startError(); !errors.Is(err, ErrDataDirLost) {
		t.Errorf("the start returns %v", err)
	}
}
