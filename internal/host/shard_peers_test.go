package host

import (
	"fmt"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

// addressBook is a transport that records the members' addresses.
type addressBook struct {
	testTransport
	addresses map[raft.NodeID]string
}

func (b addressBook) SetPeer(id raft.NodeID, address string) { b.addresses[id] = address }

// TestWhoLeavesIsReached: a leader keeps replicating to a removed member for a while, until that member knows of its
// removal. So the transport keeps the member for longer than that, but not forever.
func TestWhoLeavesIsReached(t *testing.T) {
	c := newCluster(t, 3)
	for i := range c.raft.Configuration.Members {
		c.raft.Configuration.Members[i].Address = fmt.Sprint("host", i+1)
	}
	c.startAll()
	m := c.member(1)
	without3(c, func() bool { return m.group.onShard().committed.String() == "(1 2)" })
	book := addressBook{testTransport{m}, map[raft.NodeID]string{3: "host3"}}
	m.host.transport = book
	const grace = 5 // election timeouts, raft's departTimeouts
	c.pass(grace * m.group.onShard().raft.ElectionTicks())
	expect(t, "during the grace period", book.addresses[3], "host3")
	c.pass(2 * grace * m.group.onShard().raft.ElectionTicks())
	expect(t, "long afterwards", book.addresses[3], "")
}

// TestFind: a joining server looks up its member ID by address. While one member replaces another, both have the
// address, and the new one is returned. With the ID of the old one, the server would start as a removed member.
func TestFind(t *testing.T) {
	at := func(id raft.NodeID, address string, is, wanted raft.Suffrage) raft.Member {
		return raft.Member{ID: id, Address: address, Suffrage: is, Target: wanted, Incarnation: uint64(100 + id)}
	}
	c := newCluster(t, 3).startAll()
	m := c.member(1)
	m.host.config.Addresses = map[raft.NodeID]string{1: "inside"}
	for _, test := range []struct {
		name    string
		members []raft.Member
		address string
		want    raft.NodeID
	}{
		{"unknown address", []raft.Member{at(1, "a", raft.Voter, raft.Voter)}, "b", 0},
		{"no address", []raft.Member{at(1, "", raft.Voter, raft.Voter)}, "", 0},
		{"a member's", []raft.Member{at(1, "a", raft.Voter, raft.Voter), at(2, "b", raft.Voter, raft.Voter)}, "b", 2},
		{"by another name", []raft.Member{
			at(1, "a", raft.Voter, raft.Voter), at(2, "b", raft.Voter, raft.Voter),
		}, "inside", 1},
		{"one leaves", []raft.Member{at(2, "b", raft.Voter, raft.NonMember)}, "b", 2},
		{"one leaves, and one comes", []raft.Member{
			at(2, "b", raft.Voter, raft.NonMember), at(4, "b", raft.Learner, raft.Voter),
		}, "b", 4},
		{"one comes, and one leaves", []raft.Member{
			at(2, "b", raft.Learner, raft.Voter), at(4, "b", raft.Voter, raft.NonMember),
		}, "b", 2},
		{"one has left the new half", []raft.Member{
			at(2, "b", raft.Learner, raft.Learner), at(4, "b", raft.NonMember, raft.NonMember),
		}, "b", 2},
	} {
		m.group.configuration.Store(&raft.ConfigurationAt{
			Index: 7, Configuration: raft.Configuration{Members: test.members},
		})
		member, incarnation, index := m.host.Find(test.address)
		wantInc := uint64(0)
		if test.want != 0 {
			wantInc = uint64(100 + test.want)
		}
		if member != test.want || incarnation != wantInc || index != 7 {
			t.Errorf("%s: n%d, incarnation %d, index %d; want n%d", test.name, member, incarnation, index, test.want)
		}
	}
}

// TestMembersAreReached: the transport has the other members' addresses for as long as they are members, and is updated
// when an address changes.
func TestMembersAreReached(t *testing.T) {
	c := newCluster(t, 4)
	for i := range c.raft.Configuration.Members[:3] {
		c.raft.Configuration.Members[i].Address = fmt.Sprint("host", i+1)
	}
	m := c.startAll().member(1)
	h := m.host
	book := addressBook{testTransport{m}, map[raft.NodeID]string{}}
	h.shardState().peers = nil
	h.Connect(book)
	expect(t, "the others that have an address", fmt.Sprint(book.addresses), "map[2:host2 3:host3]")
	moved := m.group.Configuration()
	moved.Members = slices.Clone(moved.Members)
	moved.Members[1].Address = "elsewhere"
	m.group.onShard().followConfiguration(&moved)
	c.pass(2 * removedPeerTimeouts * m.group.onShard().raft.ElectionTicks())
	expect(t, "when one has moved, long afterwards", fmt.Sprint(book.addresses), "map[2:elsewhere 3:host3]")
}
