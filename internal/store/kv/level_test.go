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
		s := New()
		for _, step := range steps {
			s.apply(step.command)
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
	onDisk := openStore(t, simpleDisk, snapshotOf(t, storeOf(put("a", "1"))))
	defer onDisk.Close()
	mustApply(onDisk.Store, command)
	reopened, err := Open(onDisk.disk.disk, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	detached := restored(t, snapshotOf(t, onDisk.Store))
	detached.Detach()
	for name, s := range map[string]*Store{
		"in memory": storeOf(command), "reopened": reopened.Store, "detached": restored(t, snapshotOf(t, detached)),
		"sent to a disk": openStore(t, simpleDisk, snapshotOf(t, storeOf(command))).Store,
	} {
		if s.Level() != 3 || command.Level() != 3 {
			t.Errorf("%s: level %d after a command of level %d", name, s.Level(), command.Level())
		}
	}
	if _, alone := onDisk.KeepsAlone(); !alone {
		t.Error("the store still wants full snapshots")
	}
}
