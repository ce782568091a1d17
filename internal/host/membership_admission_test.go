package host

import (
	"errors"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestAdmit: a member that has lost its data directory is rejected by members that know the old directory.
func TestAdmit(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.member(1)
	known := c.member(2).host.Identity().Incarnation
	for _, test := range []struct {
		name        string
		peer        raft.NodeID
		incarnation uint64
		want        bool
	}{
		{"the known incarnation", 2, known, true},
		{"another incarnation", 2, known + 1, false},
		{"no member", 9, 1, true},
	} {
		if err := m.host.Admit(test.peer, test.incarnation); (err == nil) != test.want {
			t.Errorf("%s: %v", test.name, err)
		}
	}
	// Now the configuration has this member without an incarnation. If it is an initial member, it takes part, and
	// rejects another incarnation. If not, it was removed and added again. Then it is catching up, and the
	// configuration may be an old one, with a previous incarnation of the leader.
	g := m.group
	g.takesPart.Store(false)
	old := *g.configuration.Load()
	old.Members = slices.Clone(old.Members)
	old.Members[0].Incarnation = 0
	g.configuration.Store(&old)
	for _, initial := range []bool{true, false} {
		g.initialMember = initial
		if err := m.host.Admit(2, known+1); (err == nil) == initial {
			t.Errorf("its incarnation is not recorded; initial member: %v; another incarnation: %v",
				initial, err)
		}
	}
}

// TestAdmitByOneThatIsNoMember: a server that is catching up may know only old incarnations of the other members. Until
// it reaches a configuration with its own current incarnation, it admits every peer. Otherwise it could reject the
// leader, the only source of newer configurations.
func TestAdmitByOneThatIsNoMember(t *testing.T) {
	m := newCluster(t, 3).startAll().member(3)
	g := m.group
	known := g.Configuration().Members[1].Incarnation
	g.initialMember = true // the same holds for an initial member that has lost its disk
	g.takesPart.Store(false)
	for name, change := range map[string]func([]raft.Member) []raft.Member{
		"it is not there":              func(ms []raft.Member) []raft.Member { return ms[:2] },
		"it is there with a lost disk": func(ms []raft.Member) []raft.Member { ms[2].Incarnation++; return ms },
	} {
		c := *g.configuration.Load()
		c.Members = change(slices.Clone(c.Members))
		was := g.configuration.Swap(&c)
		if err := m.host.Admit(2, known+1); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		g.configuration.Store(was)
	}
}

// TestIncarnationsAreRecorded: a cluster bootstraps without knowing its members' incarnations. Each member is admitted
// with the first one that it presents, and the leader records that. From then on the member is rejected with any other.
func TestIncarnationsAreRecorded(t *testing.T) {
	c := newCluster(t, 3)
	for i := range c.raft.Configuration.Members {
		c.raft.Configuration.Members[i].Incarnation = 0
	}
	m := c.startAll().elect(1)
	incarnation := c.member(2).host.Identity().Incarnation
	if err := m.host.Admit(2, incarnation); err != nil {
		t.Fatalf("before any is known: %v", err)
	}
	c.settle()
	expect(t, "the recorded incarnation", m.group.Configuration().Members[1].Incarnation, incarnation)
	if m.host.Admit(2, incarnation) != nil || c.member(3).host.Admit(2, incarnation+1) == nil {
		t.Error("it does not count")
	}
}

// TestAdmitByOneThatLeaves: a member that is being removed campaigns, and counts votes, until it knows that its removal
// is committed. So it must reject a peer with an unknown incarnation, which would vote for it.
func TestAdmitByOneThatLeaves(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m, known := c.member(3), c.member(2).host.Identity().Incarnation
	without3(c, func() bool {
		_, in := m.group.onShard().raft.Configuration().Member(3)
		return !in
	})
	if err := m.host.Admit(2, known); err != nil {
		t.Errorf("the known incarnation: %v", err)
	}
	if m.host.Admit(2, known+1) == nil {
		t.Error("another incarnation is admitted")
	}
}

// TestRejectedWithALog: a member that is rejected because of its incarnation stops if its directory is empty. If it has
// a log, it keeps running: an operator must decide which directory is the right one.
func TestRejectedWithALog(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.member(3)
	m.host.Rejected(2, wire.WrongMember, "another member") // transient, when two members have swapped addresses
	m.work()
	if err := m.group.Err(); err != nil {
		t.Errorf("rejected for another reason than its incarnation: %v", err)
	}
	m.host.Rejected(2, wire.WrongIncarnation, "another incarnation")
	m.work()
	if err := m.group.Err(); !errors.Is(err, ErrDataDirLost) {
		t.Errorf("with an empty directory: %v", err)
	}
	c.elect(1)
	c.settle()
	m = c.member(2)
	m.host.Rejected(3, wire.WrongIncarnation, "another incarnation")
	m.work()
	if err := m.group.Err(); err != nil {
		t.Errorf("with a log: %v", err)
	}
}

// TestRecordedDirectoryProtectsAWrite: n1 and n3 commit a write, n3 loses its disk, and n1 becomes unreachable. n2
// lacks the write, and must not be elected by the empty directory.
func TestRecordedDirectoryProtectsAWrite(t *testing.T) {
	r := newRecoveryRun(t, memoryMachines)
	r.raft.Configuration = raft.NewConfiguration(1, 2, 3)
	r.bootstrap().writeOnBareQuorum()
	r.victim.kill()
	r.victim.fs, r.sent = memfs.New(), newRecoveryRun(t, memoryMachines).sent
	r.victim.start()
	r.partitioned = r.leader
	r.advance(10 * r.raft.ElectionTicks)
	expect(t, "has a leader without the write", r.currentLeader() != nil, false)
	r.partitioned = nil
	r.write("after the return of n1")
}
