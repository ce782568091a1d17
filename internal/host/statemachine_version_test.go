package host

import (
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

// versionedRecorder supports command version 2.
type versionedRecorder struct{ *recorder }

func (versionedRecorder) Features() Features {
	return Features{CommandVersion: func() uint32 { return 2 }}
}

// TestUnknownVersion: a member stops before the first command of a version that its state machine does not support. It
// does not start from a snapshot that may include such commands, and LoadDataDir fails too.
func TestUnknownVersion(t *testing.T) {
	c := newCluster(t, 3)
	c.versioned = func(id raft.NodeID) bool { return id != 3 }
	c.startAll()
	m, old := c.elect(1), c.member(3)
	m.propose("old")
	c.settle()
	p := &Proposal{}
	p.SetCommandVersion(2)
	if err := m.group.Propose(p); err != nil {
		t.Fatal(err)
	}
	c.settle()
	m.propose("new")
	c.settle()
	expect(t, "the entry of the version", m.outcome(p), "applied at 3")
	expect(t, "the version", m.group.CommandVersion(), 2)
	if got := strings.Join(old.machine.commands, " "); got != "old" || old.group.Err() == nil ||
		!strings.Contains(old.group.Err().Error(), "version 2") {
		t.Errorf("the old binary has applied %q, and has stopped with: %v", got, old.group.Err())
	}
	expect(t, "what the new binary has applied", strings.Join(m.machine.commands, " "), "old new")

	table := m.group.onApplier().sessions.Pin().Encode()
	old.group.onApplier().machine = old.machine
	if err := old.group.onApplier().restoreSessions(strings.NewReader(string(table)), 9); err == nil {
		t.Error("the old binary starts with a snapshot of the new one")
	}
	m.group.commandVersion.Store(0)
	err := m.group.onApplier().restoreSessions(strings.NewReader(string(table)), 9)
	if v := m.group.CommandVersion(); err != nil || v != 2 {
		t.Errorf("the new binary starts with its snapshot at version %d, %v", v, err)
	}
	m.close()
	if _, err := LoadDataDir(m.fs, "data", testGroup, &recorder{}, nil); err == nil {
		t.Error("the old binary reads the new one's directory")
	}
	if _, err := LoadDataDir(m.fs, "data", testGroup, versionedRecorder{&recorder{}}, nil); err != nil {
		t.Errorf("the new binary does not read its own directory: %v", err)
	}
}
