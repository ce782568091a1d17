package host

import (
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

func TestFailedJoinStoresNoGroup(t *testing.T) {
	config := newCluster(t, 1).member(1).config()
	config.KeepInitialMembers = true
	h, err := Open(config)
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	invalid := raft.Config{ElectionTicks: 2, HeartbeatTicks: 5, Configuration: raft.NewConfiguration(1, 2, 3)}
	_, err = h.Join(testGroup, invalid, &recorder{})
	expect(t, "it fails", err != nil, true)
	expect(t, "stored groups", len(h.Stored()), 0)
}

// TestFailedJoinKeepsTheLog: the log is due to be reset to a received snapshot, but the state machine is another's.
func TestFailedJoinKeepsTheLog(t *testing.T) {
	r := newRecoveryRun(t, durableMachines).bootstrap()
	m, before := r.victim, r.victim.group.Status().LastIndex
	r.missCompaction()
	m.start()
	m.stalled[PartWriter] = true
	r.await("the snapshot", func() bool { return m.group.Status().LastIndex > before })
	m.kill()
	r.must((&diskMachine{disk: m.fs}).reset(diskState{Index: 99, Term: 1}))
	expect(t, "it fails", m.startError() != nil, true)
	h, err := Open(m.config())
	r.must(err)
	defer h.Close()
	expect(t, "the last index", h.log.Group(testGroup).LastIndex, before)
}
