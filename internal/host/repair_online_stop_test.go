package host

import (
	"errors"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
)

// TestOnlineRepairLeavesNoCorruption: the repair lasts until the new snapshot is durable.
func TestOnlineRepairLeavesNoCorruption(t *testing.T) {
	for name, corrupt := range map[string]func(*recoveryRun){
		"WAL":      func(r *recoveryRun) { r.corruptEntry("penultimate") },
		"snapshot": (*recoveryRun).corruptSnapshots,
	} {
		r := newBareQuorum(t)
		corrupt(r)
		r.victim.stalled[PartSnapshotter] = true
		r.scrub()
		r.advance(3)
		expect(t, name+": repairing", r.victim.group.Status().Repair != nil, true)
		r.victim.stalled[PartSnapshotter] = false
		r.finishRecovery()
		r.victim.kill()
		r.victim.start()
		expect(t, name+": corrupt files at the next start", r.victim.group.Status().Corruptions, 0)
	}
}

// TestHostStopsIfOnlineRepairIsImpossible: it must not keep acknowledging writes that its next start cannot use.
func TestHostStopsIfOnlineRepairIsImpossible(t *testing.T) {
	for name, fail := range map[string]func(*recoveryRun){
		"wiped directory": func(r *recoveryRun) {
			r.deleteFiles("data", datadir.IdentityName)
			r.deleteFiles("data/"+datadir.MirrorDir, datadir.IdentityName)
			r.victim.now += time.Minute
			r.victim.step(PartRest)
		},
		"entry of a group that has left": func(r *recoveryRun) {
			r.victim.group.Leave()
			r.victim.work()
			r.corruptEntry("penultimate")
			r.scrub()
		},
		"entry that is not applied": func(r *recoveryRun) {
			r.powerCycle()
			r.corruptEntry("penultimate")
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newBareQuorum(t)
			fail(r)
			r.advance(2 * r.raft.HeartbeatTicks)
			if err := r.victim.host.Err(); !errors.Is(err, ErrCorrupt) {
				t.Errorf("the host's error is %v", err)
			}
		})
	}
}
