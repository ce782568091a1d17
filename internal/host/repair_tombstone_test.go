package host

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// logLosses are the ways in which a running victim gets a tombstone. It is running again afterwards.
var logLosses = []struct {
	name string
	lose func(*recoveryRun)
}{
	{"hole in the WAL", func(r *recoveryRun) { r.restartAfter(func() { r.corruptEntry("penultimate") }) }},
	{"deleted WAL", func(r *recoveryRun) { r.restartAfter(r.deleteWAL) }},
	{"power cut and deleted WAL", func(r *recoveryRun) { // the summary loses its last records
		r.victim.cutPower()
		r.restartAfter(r.deleteWAL)
	}},
	{"corrupt snapshot", func(r *recoveryRun) { r.restartAfter(r.corruptSnapshots) }},
	{"removal", (*recoveryRun).removeAndRejoin},
}

// restartAfter kills the victim, calls fail, and starts the victim.
func (r *recoveryRun) restartAfter(fail func()) {
	r.t.Helper()
	r.victim.kill()
	fail()
	r.victim.start()
}

func (r *recoveryRun) powerCycle() {
	r.t.Helper()
	r.victim.cutPower()
	r.victim.stalled = [PartCount]bool{}
	r.victim.start()
}

// tryStart opens the victim's directory, joins its group, and kills it.
func (r *recoveryRun) tryStart() error {
	defer r.victim.kill()
	r.victim.starts++
	h, err := Open(r.victim.config())
	if err == nil {
		_, err = h.Join(testGroup, r.raft, &recorder{})
	}
	return err
}

// newBareQuorum returns a cluster whose victim has a snapshot, and after it entries that n2 is missing.
func newBareQuorum(t *testing.T) *recoveryRun {
	r := newRecoveryRun(t, memoryMachines).bootstrap()
	r.compactLog(r.victim)
	r.writeOnBareQuorum()
	return r
}

// appendCommands has the victim append uncommitted commands after the entry prev, as if n1 had sent them in a term.
func (r *recoveryRun) appendCommands(term raft.Term, prev raft.Index, prevTerm raft.Term, commands ...string) {
	m := raft.AppendEntries{Term: term, LeaderID: 1, PrevLogIndex: prev, PrevLogTerm: prevTerm}
	for _, command := range commands {
		prev++
		data := newProposal(command).Data
		m.Entries = append(m.Entries, raft.Entry{Term: term, Index: prev, Type: raft.EntryCommand, Data: data})
	}
	r.victim.receive(1, m)
	r.victim.work()
	r.observe()
	r.network = nil
}

// TestTombstonesAreMerged: a member loses its log again before it has caught up. It honors the last entry from before
// the first loss, and its vote from between the two.
func TestTombstonesAreMerged(t *testing.T) {
	for _, first := range logLosses {
		for _, second := range logLosses {
			t.Run(first.name+", "+second.name, func(t *testing.T) {
				r := newBareQuorum(t)
				first.lose(r)
				expect(t, "votes for a complete log", r.grantsVote(3, 99, 2), true)
				second.lose(r)
				r.powerCycle()
				r.expectHonorsSentState()
			})
		}
	}
}

// TestTombstoneKeepsVote: the log has no entry to catch up with, but only the tombstone has the vote.
func TestTombstoneKeepsVote(t *testing.T) {
	r := newRecoveryRun(t, memoryMachines)
	r.victim.start()
	for term := raft.Term(1); term <= 2; term++ {
		expect(t, "votes", r.grantsVote(term, 0, 0), true)
		r.removeAndRejoin()
		r.powerCycle()
		r.expectHonorsSentState()
	}
}

// TestTombstoneGetsLaterVoteOfItsTerm: the first tombstone has the term, and only the second has the vote.
func TestTombstoneGetsLaterVoteOfItsTerm(t *testing.T) {
	r := newBareQuorum(t)
	expect(t, "votes for a short log", r.grantsVote(2, 1, 1), false)
	r.removeAndRejoin()
	expect(t, "votes for a complete log", r.grantsVote(2, 99, 1), true)
	r.removeAndRejoin()
	r.expectHonorsSentState()
}

// TestTombstoneCoversReceivedSnapshot: a received snapshot counts as acknowledged before the log is reset to it.
func TestTombstoneCoversReceivedSnapshot(t *testing.T) {
	for _, remove := range []bool{false, true} {
		r := newRecoveryRun(t, memoryMachines).bootstrap()
		r.missCompaction()
		last := r.leader.group.Status().LastIndex
		r.victim.start()
		r.victim.stalled[PartWriter] = true
		r.await("the snapshot", func() bool { return r.victim.group.Status().LastIndex == last })
		r.victim.cutPower()
		if remove {
			h, err := Open(r.victim.config())
			r.must(err)
			r.must(h.Remove(testGroup))
		} else {
			r.corruptSnapshots()
		}
		r.powerCycle()
		expect(t, fmt.Sprintf("removed: %v: votes for a shorter log", remove), r.grantsVote(2, last-1, 1), false)
	}
}

// TestTombstoneStaysUntilEntriesAreDurable: the log has caught up only in memory, with or without overwriting entries
// that the WAL has.
func TestTombstoneStaysUntilEntriesAreDurable(t *testing.T) {
	for kept := range raft.Index(2) {
		r := newBareQuorum(t)
		last := r.victim.group.Status().LastIndex
		r.appendCommands(1, last, 1, "readable")
		r.appendCommands(1, last+1, 1, "corrupted")
		r.restartAfter(func() { r.corruptEntry("corrupted") })
		r.victim.stalled[PartWriter] = true
		r.appendCommands(2, last+kept, 1, "of the next term")
		r.victim.tickIsolated(3)
		r.powerCycle()
		r.expectHonorsSentState()
	}
}

// TestRepairLeavesTombstoneOfLaterRemoval: the preparer completes a repair only after the group was removed and joined
// again.
func TestRepairLeavesTombstoneOfLaterRemoval(t *testing.T) {
	r := newBareQuorum(t)
	r.restartAfter(func() { r.corruptEntry("penultimate") })
	r.victim.stalled[PartPreparer] = true
	r.write("caught up")
	r.advance(2)
	r.removeAndRejoin()
	r.victim.step(PartPreparer)
	r.powerCycle()
	r.expectHonorsSentState()
}

// TestTombstoneIOErrors: a member that fails to read or write its tombstone must not drop entries.
func TestTombstoneIOErrors(t *testing.T) {
	for name, lose := range map[string]func(*recoveryRun, memfs.Hook){
		"hole in the WAL": func(r *recoveryRun, hook memfs.Hook) {
			r.corruptEntry("penultimate")
			r.victim.fs.SetHook(hook)
			r.tryStart()
		},
		"lost snapshot": func(r *recoveryRun, hook memfs.Hook) {
			r.deleteSnapshots()
			r.victim.fs.SetHook(hook)
			r.tryStart()
		},
		"removal": func(r *recoveryRun, hook memfs.Hook) {
			h, err := Open(r.victim.config())
			r.must(err)
			r.victim.fs.SetHook(hook)
			h.Remove(testGroup)
		},
	} {
		for _, repairing := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, during a repair: %v", name, repairing), func(t *testing.T) {
				r := newBareQuorum(t)
				if repairing {
					r.restartAfter(func() { r.corruptEntry("latest") })
				}
				r.victim.kill()
				disk := r.victim.fs
				for n, fired := 1, true; fired; n++ {
					fault := memfs.Fault{N: n, Err: syscall.EIO, Match: func(op memfs.Op, name string) bool {
						return op != memfs.OpList && strings.HasPrefix(name, testRemovedDir)
					}}
					r.victim.kill()
					r.victim.fs = disk.KillClone()
					lose(r, fault.Hook)
					fired = fault.Fired()
					r.powerCycle()
					r.expectHonorsSentState()
				}
			})
		}
	}
}

// TestTombstoneHasLatestMembers: n2 was replaced, which the victim has learned from an entry or from a snapshot. After
// it has lost that, it still rejects the old directory of n2.
func TestTombstoneHasLatestMembers(t *testing.T) {
	for _, fromSnapshot := range []bool{false, true} {
		r := newRecoveryRun(t, memoryMachines).bootstrap()
		old, outdated := r.lagging.host.Identity().Incarnation, r.victim.fs.KillClone()
		r.partitioned = r.lagging
		r.advance(4 * r.raft.ElectionTicks)
		r.leader.group.Replace(2, old+1)
		r.write("penultimate", "latest")
		lose := r.deleteWAL
		if fromSnapshot {
			r.compactLog(r.leader)
			r.restartAfter(func() { r.victim.fs = outdated })
			r.finishRecovery()
			lose = r.deleteSnapshots
		}
		r.restartAfter(lose)
		r.victim.tickIsolated(2 * r.raft.ElectionTicks)
		expect(t, "admits the old directory", r.victim.host.Admit(2, old) == nil, false)
		expect(t, "admits the new directory", r.victim.host.Admit(2, old+1) == nil, true)
	}
}

// TestRepairFromOwnOldLog: the leader is lost, so the last copy of a write is in the log that the victim has set aside.
func TestRepairFromOwnOldLog(t *testing.T) {
	for name, lose := range map[string]func(*recoveryRun){
		"lost snapshot": afterSnapshot((*recoveryRun).deleteSnapshots),
		"two holes": whileDown(func(r *recoveryRun) {
			r.corruptEntry("third")
			r.must(r.tryStart())
			r.corruptEntry("first")
		}),
	} {
		t.Run(name, func(t *testing.T) {
			r := newRecoveryRun(t, memoryMachines).bootstrap()
			lose(r)
			r.victim.start()
			r.powerCycle()
			r.restartAfter(func() { r.corruptFiles("data", datadir.IdentityName) })
			r.partitioned = r.leader
			r.write("repaired")
			r.expectSurvivesLossOfLeader()
		})
	}
}

// TestRepairSkipsSupersededEntries: a peer sends an entry that the lost log had overwritten. No later entry could be
// fetched after that one.
func TestRepairSkipsSupersededEntries(t *testing.T) {
	r := newBareQuorum(t)
	last := r.victim.group.Status().LastIndex
	r.appendCommands(2, last, 1, "corrupted")
	r.restartAfter(func() { r.corruptEntry("corrupted") })
	for term := raft.Term(1); term <= 2; term++ {
		entries := []raft.Entry{{Term: term, Index: last + 1, Type: raft.EntryNoop}}
		r.victim.receive(2, raft.Repair{PrevLogIndex: last, PrevLogTerm: 1, Entries: entries})
		r.victim.work()
		expect(t, fmt.Sprint("appends the entry of term ", term), r.victim.group.Status().LastIndex > last, term == 2)
	}
}

// TestFetchChecksPreviousTerm: a member serves no entries after one that it has with another term.
func TestFetchChecksPreviousTerm(t *testing.T) {
	r := newBareQuorum(t)
	last := r.victim.group.Status().LastIndex
	r.appendCommands(2, last, 1, "a", "b")
	for term := raft.Term(1); term <= 2; term++ {
		r.victim.receive(2, raft.InstallSnapshotReply{Term: term, LastIncludedIndex: 1<<63 + last + 1, Offset: 1})
		r.victim.work()
		expect(t, fmt.Sprint("serves a log of term ", term), len(take[raft.Repair](r.cluster, 2)) > 0, term == 2)
	}
}

// TestLastCopyIsNotRepaired: a single member that has lost data does not start, and moves no file.
func TestLastCopyIsNotRepaired(t *testing.T) {
	for name, lose := range map[string]func(*recoveryRun){
		"hole in the WAL":  func(r *recoveryRun) { r.corruptEntry("command 3") },
		"corrupt snapshot": (*recoveryRun).corruptSnapshots,
	} {
		c := newCluster(t, 1)
		c.compaction.TailBytes = 1
		r := &recoveryRun{cluster: c, victim: c.startAll().elect(1)}
		c.fill(r.victim, 0, 3)
		r.compactLog(r.victim)
		c.fill(r.victim, 3, 2)
		r.victim.close()
		lose(r)
		if err := r.tryStart(); !errors.Is(err, ErrCorrupt) || len(r.victimFiles(testRemovedDir, "")) > 0 {
			t.Errorf("%s: the start returns %v, and leaves:\n%v", name, err, r.victim.fs)
		}
	}
}

// TestStaleSummaryIsNotUsed: a release that updates neither the summary nor the mirror has voted since.
func TestStaleSummaryIsNotUsed(t *testing.T) {
	r := newBareQuorum(t)
	stale := r.victim.fs.KillClone()
	r.powerCycle()
	expect(t, "votes", r.grantsVote(2, 99, 1), true)
	r.victim.close()
	for _, name := range slices.Concat(r.victimFiles("data", datadir.SummaryName), []string{"data/mirror/epoch"}) {
		r.must(datadir.WriteFile(r.victim.fs, name, bytes.NewReader(contents(t, stale, name))))
	}
	r.deleteWAL()
	if err := r.tryStart(); !errors.Is(err, ErrDataDirLost) {
		t.Errorf("the start returns %v", err)
	}
}
