package host

import (
	"fmt"
	"runtime"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

// connectedTransport is a transport whose peers are all connected. It admits each connection as package transport does.
type connectedTransport struct {
	nullTransport
	h     *Host
	asked int
}

func (s *connectedTransport) Recheck() {
	for _, peer := range []raft.NodeID{2, 2, 3, 3} { // one connection in each direction
		s.asked++
		s.h.Admit(peer, uint64(peer))
	}
}

// TestManyGroups: an idle group with a dozen entries uses little memory and disk.
func TestManyGroups(t *testing.T) {
	const n = 500
	c := newCluster(t, 1)
	m := c.startAll().elect(1)
	before, disk := heapBytes(), m.host.LogStats().Bytes
	replicas := make([]*replica, n)
	for i := range replicas {
		replicas[i] = m.joinGroup(raft.GroupID(10 + i))
	}
	for range 2 * c.raft.ElectionTicks {
		m.tick()
	}
	for k := range 12 {
		for _, s := range replicas {
			if err := s.group.Propose(newProposal(fmt.Sprint("command ", k))); err != nil {
				t.Fatal(err)
			}
		}
		m.work()
	}
	for _, s := range replicas {
		if len(s.machine.commands) != 12 {
			t.Fatalf("group %d has applied %q", s.group.ID(), s.machine.commands)
		}
	}
	if bytes := (heapBytes() - before) / n; bytes > 20<<10 {
		t.Errorf("a group takes %d bytes of memory", bytes)
	}
	if bytes := (m.host.LogStats().Bytes - disk) / n; bytes > 4<<10 {
		t.Errorf("a group of a dozen entries takes %d bytes on disk", bytes)
	}
	runtime.KeepAlive(replicas)
}

func heapBytes() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// TestJoinsShareOneRecheck: a group that does not know its members' incarnations gets those of the connected ones. All
// groups that are joined within a tick share one Recheck, and no core gets an incarnation twice.
func TestJoinsShareOneRecheck(t *testing.T) {
	c := newCluster(t, 3)
	m := c.member(1)
	m.start()
	s := &connectedTransport{h: m.host}
	m.host.transport = s
	for i := range c.raft.Configuration.Members {
		c.raft.Configuration.Members[i].Incarnation = 0
	}
	for i := range 100 {
		m.joinGroup(raft.GroupID(10 + i))
	}
	m.step(PartShard)
	expect(t, "connections that were rechecked before the tick", s.asked, 0)
	m.now += testTick
	m.step(PartShard)
	expect(t, "with the tick", s.asked, 4)
	expect(t, "members introduced to cores", len(queued(m.host.shard.inbox)), 2*len(m.host.Groups()))
	m.work()
	s.Recheck()
	expect(t, "when they know them", len(queued(m.host.shard.inbox)), 0)

	// A conflicting incarnation of a member must be rechecked immediately.
	m.host.Admit(2, 99)
	s.asked = 0
	m.joinGroup(7)
	m.step(PartShard)
	expect(t, "after another incarnation has connected, at once", s.asked, 4)
}

// TestShownIsBounded: unidentified connections cannot exhaust the memory, and unrecorded peers are rechecked.
func TestShownIsBounded(t *testing.T) {
	var s presented
	for i := range raft.NodeID(presentedMax) {
		s.note(i+1, 5)
	}
	expect(t, "one that is not there", s.mayDiffer(raft.Member{ID: presentedMax + 1, Incarnation: 5}), false)
	s.note(presentedMax+1, 5)
	expect(t, "peers", len(s.peers), presentedMax)
	expect(t, "one that was left out", s.mayDiffer(raft.Member{ID: presentedMax + 1, Incarnation: 5}), true)
	expect(t, "one that is there", s.mayDiffer(raft.Member{ID: 1, Incarnation: 5}), false)
	expect(t, "with another incarnation", s.mayDiffer(raft.Member{ID: 1, Incarnation: 6}), true)
}

// TestIncarnationsAreLearnedFromTheFirstGroup: a new group gets the incarnations that the first one knows, without a
// Recheck, which would consult all groups. An incarnation that is in doubt is not passed on.
func TestIncarnationsAreLearnedFromTheFirstGroup(t *testing.T) {
	c := newCluster(t, 3)
	m := c.member(1)
	m.start()
	s := &connectedTransport{h: m.host}
	m.host.transport = s
	known := m.group.Configuration()
	for _, peer := range known.Members {
		if peer.ID != m.id {
			m.host.Admit(peer.ID, peer.Incarnation)
		}
	}
	c.raft.Configuration.Members = slices.Clone(known.Members)
	for i := range c.raft.Configuration.Members {
		c.raft.Configuration.Members[i].Incarnation = 0
	}
	m.work()
	join := func(id raft.GroupID) (introduced, asked int) {
		s.asked = 0
		m.joinGroup(id)
		m.step(PartShard)
		introduced = len(queued(m.host.shard.inbox))
		m.now += testTick
		m.step(PartShard)
		return introduced, s.asked
	}
	introduced, asked := join(10)
	expect(t, "members introduced to the core", introduced, 2)
	expect(t, "connections that were rechecked", asked, 0)
	m.host.presented.note(2, 99)
	introduced, asked = join(11)
	expect(t, "members introduced to the core when one has presented two incarnations", introduced, 1)
	expect(t, "connections that are rechecked then", asked, 4)
}
