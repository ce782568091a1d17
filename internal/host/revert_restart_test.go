package host

import (
	"errors"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

// expectStoppedForGood checks that the victim has stopped with an error, and does not start after a power cut.
func (r *recoveryRun) expectStoppedForGood(want error) {
	r.t.Helper()
	r.victim.work()
	running := r.victim.group.Err()
	r.victim.cutPower()
	if restarted := r.tryStart(); !errors.Is(running, want) || !errors.Is(restarted, want) {
		r.t.Errorf("n3 has stopped with %v, and its start returns %v; want %v", running, restarted, want)
	}
}

// TestRevertIsDetectedAfterSecondFailure: whatever happens to a reverted directory before the first handshake, a peer's
// stamp stops the member.
func TestRevertIsDetectedAfterSecondFailure(t *testing.T) {
	for name, then := range map[string]func(*recoveryRun){
		"nothing":         func(r *recoveryRun) { r.victim.start() },
		"hole in the WAL": func(r *recoveryRun) { r.restartAfter(func() { r.corruptEntry("penultimate") }) },
		"other batches and a power cut": func(r *recoveryRun) {
			r.victim.start()
			for term := range raft.Term(5) {
				r.grantsVote(2+term, 99, 1)
			}
			r.powerCycle()
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newBareQuorum(t)
			copied, kept := r.victim.fs.KillClone(), r.victim.host.Stamps().Latest()
			r.write("after the copy")
			r.leader.host.Stamps().Record(3, 1, r.victim.host.Stamps().Latest())
			r.leader.step(PartRest)
			r.leader.step(PartRest)
			r.leader.cutPower()
			r.leader.start()
			r.victim.kill()
			r.victim.fs = copied
			then(r)
			r.must(r.victim.host.Stamps().Verify(1, kept))
			if r.victim.host.Stamps().Verify(1, r.leader.host.Stamps().Recorded(3, 1)) == nil {
				t.Error("the handshake succeeds")
			}
			r.expectStoppedForGood(ErrDataDirLost)
		})
	}
}

func TestSupersededDirectoryDoesNotRestart(t *testing.T) {
	r := newBareQuorum(t)
	r.victim.host.Directories().Supersede(1)
	r.expectStoppedForGood(ErrDataDirLost)
}

// TestCommittedEntryIsNotOverwritten: a leader that a reverted member has helped to elect is missing the last entry.
func TestCommittedEntryIsNotOverwritten(t *testing.T) {
	for name, before := range map[string]func(*recoveryRun){
		"running": func(*recoveryRun) {},
		"after a clean stop": func(r *recoveryRun) {
			r.victim.close()
			r.victim.start()
		},
		"after a power cut": func(r *recoveryRun) {
			r.victim.tick()
			r.victim.step(PartRest)
			r.victim.step(PartRest)
			r.powerCycle()
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newBareQuorum(t)
			last := r.victim.group.Status().CommitIndex
			before(r)
			r.appendCommands(2, last-1, 1, "conflicting")
			r.expectStoppedForGood(ErrLostWrite)
		})
	}
}

// TestForkedLeaderIsNotFollowed: a term was repeated, so the leader has another command with the same index and term.
func TestForkedLeaderIsNotFollowed(t *testing.T) {
	for name, meet := range map[string]func(*recoveryRun){
		"in its entries": func(r *recoveryRun) { r.appendCommands(1, 1, 1, "another first") },
		"before its election": func(r *recoveryRun) {
			other := newCluster(r.t, 3).startAll()
			other.fill(other.elect(1), 0, 1)
			peer := 2 + 3 - r.victim.host.config.ID // the other follower
			r.victim.host.Stamps().Compare(peer, other.member(1).host.Stamps().Fingerprints())
			r.victim.tick()
			last := r.victim.group.Status().LastIndex
			r.victim.receive(peer, raft.AppendEntries{Term: 2, LeaderID: peer, PrevLogIndex: last, PrevLogTerm: 1})
			r.victim.work()
		},
		"in the handshake": func(r *recoveryRun) {
			other := newCluster(r.t, 3).startAll()
			other.fill(other.elect(1), 0, 1)
			r.victim.host.Stamps().Compare(1, other.member(1).host.Stamps().Fingerprints())
			r.victim.tick()
			r.appendCommands(1, r.victim.group.Status().LastIndex, 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			for _, restart := range []bool{false, true} {
				r := newBareQuorum(t)
				if restart {
					r.victim.close()
					r.victim.start()
				}
				meet(r)
				r.expectStoppedForGood(ErrLostWrite)
			}
		})
	}
}

// TestForkIsComparedAgain: on a multi-raft host, only a new handshake shows whether a forked peer has rejoined.
func TestForkIsComparedAgain(t *testing.T) {
	for _, hasRejoined := range []bool{false, true} {
		r := newBareQuorum(t)
		r.victim.host.config.KeepInitialMembers = true
		other := newCluster(t, 3).startAll()
		other.fill(other.elect(1), 0, 1)
		tracker, last := r.victim.host.Stamps(), r.victim.group.Status().LastIndex
		follows := func() bool {
			r.victim.receive(2, raft.AppendEntries{Term: 2, LeaderID: 2, PrevLogIndex: last, PrevLogTerm: 1})
			r.victim.work()
			return r.victim.group.Status().Leader == 2
		}
		tracker.Compare(2, other.member(1).host.Stamps().Fingerprints())
		r.victim.tick()
		if tracker.NeedsHandshake(2) || follows() || r.victim.group.Err() != nil || !tracker.NeedsHandshake(2) {
			t.Fatalf("n3 does not wait for a handshake: %v, error %v", r.victim.group.Status(), r.victim.group.Err())
		}
		if hasRejoined {
			other = r.cluster
		}
		tracker.Compare(2, other.member(1).host.Stamps().Fingerprints())
		if follows() != hasRejoined || tracker.NeedsHandshake(2) {
			t.Errorf("n2 has rejoined: %v; n3 has %v", hasRejoined, r.victim.group.Status())
		}
		if !hasRejoined {
			r.expectStoppedForGood(ErrLostWrite)
		}
	}
}

// TestForkIsFoundInRecoveredLog: a power cut has lost the fingerprints, so the handshake had none to compare.
func TestForkIsFoundInRecoveredLog(t *testing.T) {
	r := newRecoveryRun(t, memoryMachines).bootstrap()
	r.powerCycle()
	other := newCluster(t, 3).startAll()
	other.fill(other.elect(1), 0, 1)
	r.victim.host.Stamps().Compare(1, other.member(1).host.Stamps().Fingerprints())
	r.advance(3 * r.raft.HeartbeatTicks)
	r.expectStoppedForGood(ErrLostWrite)
}

// TestUnsavedForkIsNotFollowed: the member stops before it appends or applies an entry of the other history.
func TestUnsavedForkIsNotFollowed(t *testing.T) {
	r := newRecoveryRun(t, memoryMachines).bootstrap()
	r.write("second")
	r.powerCycle()
	other := newCluster(t, 3).startAll()
	other.fill(other.elect(1), 0, 1)
	r.victim.host.Stamps().Compare(1, other.member(1).host.Stamps().Fingerprints())
	r.appendCommands(1, r.victim.group.Status().LastIndex, 1, "of the other history")
	r.expectStoppedForGood(ErrLostWrite)
}
