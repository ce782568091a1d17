package kv

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/store/auth"
)

// TestLevel: a store has the highest feature level of the commands that changed it. It keeps that level after its last
// lease or alarm is gone, and its snapshots carry the level to other members.
func TestLevel(t *testing.T) {
	type step struct {
		command Command
		want    int
	}
	for _, steps := range [][]step{{
		{Command{Put: &PutRequest{Key: []byte("a"), Lease: 7}}, 1}, // which is rejected: there is no lease
		{Command{LeaseRevoke: &LeaseRevokeRequest{ID: 7}}, 1},
		{Command{LeaseGrant: &LeaseGrantRequest{ID: 7, TTL: 60}}, 2},
		{Command{LeaseRevoke: &LeaseRevokeRequest{ID: 7}}, 2},
	}, {
		{raise(AlarmNoSpace, 1), 2},
		{disarm(AlarmNoSpace, 1), 2},
	}, {
		{disarm(AlarmNoSpace, 1), 2}, // a no-op, but it is in the log
	}} {
		s := newStore()
		for _, step := range steps {
			applyOne(s, step.command)
			if got := s.Level(); got != step.want {
				t.Errorf("after %+v: level %d, want %d", step.command, got, step.want)
			}
			if step.command.Level() > LevelMax {
				t.Errorf("%+v has level %d; LevelMax is %d", step.command, step.command.Level(), LevelMax)
			}
		}
		if got := restored(t, snapshotOf(t, s)).Level(); got != 2 {
			t.Errorf("restored with level %d", got)
		}
	}
}

// TestLevelOfPublish: servers record level 3 with a Publish that has a Caller. The level is then in snapshots and on
// the disk, and stays when the store is restored as a new cluster.
func TestLevelOfPublish(t *testing.T) {
	command := Command{Publish: &MemberAttributes{ID: 1, Name: "m"}, Caller: &auth.Caller{}}
	used := openStore(t, simpleDisk, snapshotOf(t, storeOf(put("a", "1"))))
	defer used.Close()
	mustApply(used, command)
	reopened, err := Open(used.backend.disk, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	detached := restored(t, snapshotOf(t, used))
	detached.Detach()
	for name, s := range map[string]*Store{
		"applied": storeOf(command), "reopened": reopened, "detached": restored(t, snapshotOf(t, detached)),
		"restored": openStore(t, simpleDisk, snapshotOf(t, storeOf(command))),
	} {
		if s.Level() != 3 || command.Level() != 3 {
			t.Errorf("%s: level %d after a command of level %d", name, s.Level(), command.Level())
		}
	}
	if _, alone := used.KeepsAlone(); !alone {
		t.Error("the store still wants full snapshots")
	}
}
