package host

import (
	"fmt"
	"runtime"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

// switchboard is a transport whose peers are all connected. It asks about each connection as package transport does.
type switchboard struct {
	nowhere
	h     *Host
	asked int
}

func (s *switchboard) Recheck() {
	for _, peer := range []raft.NodeID{2, 2, 3, 3} { // one connection in each direction
		s.asked++
		s.h.Admit(peer, uint64(peer))
	}
}

// TestManyGroups: a group with a dozen entries that has nothing to do takes little memory and disk.
func TestManyGroups(t *testing.T) {
	const n = 500
	c := newCluster(t, 1)
	m := c.startAll().elect(1)
	before, disk := heapBytes(), m.host.LogStats().Bytes
	seats := make([]*seat, n)
	for i := range seats {
		seats[i] = m.sit(raft.GroupID(10 + i))
	}
	for range 2 * c.raft.ElectionTicks {
		m.tick()
	}
	for k := range 12 {
		for _, s := range seats {
			if err := s.group.Propose(newProposal(fmt.Sprint("command ", k))); err != nil {
				t.Fatal(err)
			}
		}
		m.work()
	}
	for _, s := range seats {
		if len(s.machine.commands) != 12 {
			t.Fatalf("group %d has executed %q", s.group.ID(), s.machine.commands)
		}
	}
	if bytes := (heapBytes() - before) / n; bytes > 20<<10 {
		t.Errorf("a group takes %d bytes of memory", bytes)
	}
	if bytes := (m.host.LogStats().Bytes - disk) / n; bytes > 4<<10 {
		t.Errorf("a group of a dozen entries takes %d bytes on disk", bytes)
	}
	runtime.KeepAlive(seats)
}

func heapBytes() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// TestJoinsShareOneRecheck: a group that does not know the directories of its members is told of those that are
// connected. For all groups that are joined within a tick the transport is asked once, and nobody is told twice.
func TestJoinsShareOneRecheck(t *testing.T) {
	c := newCluster(t, 3)
	m := c.member(1)
	m.start()
	s := &switchboard{h: m.host}
	m.host.transport = s
	for i := range c.raft.Configuration.Members {
		c.raft.Configuration.Members[i].Incarnation = 0
	}
	for i := range 100 {
		m.sit(raft.GroupID(10 + i))
	}
	m.step(PartShard)
	expect(t, "connections that were asked about before the tick", s.asked, 0)
	m.now += testTick
	m.step(PartShard)
	expect(t, "with the tick", s.asked, 4)
	expect(t, "members that cores are told of", len(queued(m.host.shard.inbox)), 2*len(m.host.Groups()))
	m.work()
	s.Recheck()
	expect(t, "when they know them", len(queued(m.host.shard.inbox)), 0)

	// Another directory of a member is an objection, and cannot wait.
	m.host.Admit(2, 99)
	s.asked = 0
	m.sit(7)
	m.step(PartShard)
	expect(t, "after another folder has shown up, at once", s.asked, 4)
}

// TestShownIsBounded: strangers cannot fill the memory, and who was left out is asked about.
func TestShownIsBounded(t *testing.T) {
	var s shown
	for i := range raft.NodeID(shownMax) {
		s.note(i+1, 5)
	}
	expect(t, "one that is not there", s.mayDiffer(raft.Member{ID: shownMax + 1, Incarnation: 5}), false)
	s.note(shownMax+1, 5)
	expect(t, "peers", len(s.peers), shownMax)
	expect(t, "one that was left out", s.mayDiffer(raft.Member{ID: shownMax + 1, Incarnation: 5}), true)
	expect(t, "one that is there", s.mayDiffer(raft.Member{ID: 1, Incarnation: 5}), false)
	expect(t, "with another folder", s.mayDiffer(raft.Member{ID: 1, Incarnation: 6}), true)
}

// TestFoldersAreLearnedFromTheFirstGroup: a new group is told the directories that the first one knows, and the
// transport, which would ask all groups, is not asked. A directory of which there is any doubt is not passed on.
func TestFoldersAreLearnedFromTheFirstGroup(t *testing.T) {
	c := newCluster(t, 3)
	m := c.member(1)
	m.start()
	s := &switchboard{h: m.host}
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
	join := func(id raft.GroupID) (told, asked int) {
		s.asked = 0
		m.sit(id)
		m.step(PartShard)
		told = len(queued(m.host.shard.inbox))
		m.now += testTick
		m.step(PartShard)
		return told, s.asked
	}
	told, asked := join(10)
	expect(t, "members that the core is told of", told, 2)
	expect(t, "connections that were asked about", asked, 0)
	m.host.shown.note(2, 99)
	told, asked = join(11)
	expect(t, "members that the core is told of when one has shown two folders", told, 1)
	expect(t, "connections that are asked about then", asked, 4)
}
