package api_test

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
)

// newMember returns a member that is not in the cluster yet.
func (c *cluster) newMember() balsa.Member {
	c.t.Helper()
	return balsa.Member{ID: balsa.NodeID(len(c.nodes) + 1), Address: loopback.Address(c.t)}
}

// join starts a new member, and stops it at the end of the test.
func (c *cluster) join(m balsa.Member) int {
	c.t.Helper()
	i := len(c.nodes)
	c.nodes, c.machines = append(c.nodes, nil), append(c.machines, &adder{})
	config := c.config(i)
	config.Members, config.Join, config.Listen = nil, c.nodes[0].Status().Cluster, m.Address
	n, err := balsa.Open(c.t.Context(), config, c.machines[i])
	if err != nil {
		c.t.Fatal(err)
	}
	c.nodes[i] = n
	c.t.Cleanup(func() { c.stop(i) })
	return i
}

func (c *cluster) change(i int, change balsa.Change) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), waitMax)
	defer cancel()
	return c.nodes[i].ChangeMembers(ctx, change)
}

func (c *cluster) mustChange(i int, members ...balsa.Member) {
	c.t.Helper()
	c.mustRequest(i, balsa.Change{Members: members})
}

// mustRequest makes a change, and retries ChangeUnreachable: while the test stalls, the leader hears from no other
// member.
func (c *cluster) mustRequest(i int, change balsa.Change) {
	c.t.Helper()
	for until := time.Now().Add(waitMax); ; time.Sleep(10 * time.Millisecond) {
		err := c.change(i, change)
		if err == nil {
			return
		}
		if rejected := (*balsa.ChangeError)(nil); !errors.As(err, &rejected) ||
			rejected.Reason != balsa.ChangeUnreachable || time.Now().After(until) {
			c.t.Fatalf("change at member %d: %v", i, err)
		}
	}
}

func ids(members []balsa.Member) (ids []balsa.NodeID) {
	for _, m := range members {
		ids = append(ids, m.ID)
	}
	return ids
}

// TestMembersComeAndGo: the cluster grows from three members to five, and changes to three others. Any member accepts
// the requests.
func TestMembersComeAndGo(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.add(0, 1)
	four, five := c.newMember(), balsa.Member{}
	c.join(four)
	five = c.newMember()
	c.join(five)
	c.mustChange(1, append(slices.Clone(c.members), four, five)...)
	if got := c.add(4, 2); got != 3 {
		t.Errorf("the fifth member says %d", got)
	}
	if got := c.read(3); got != 3 {
		t.Errorf("the fourth member reads %d", got)
	}
	leader := c.leader()
	var rest []balsa.Member
	for _, m := range append(slices.Clone(c.members), four, five) {
		if m.ID != balsa.NodeID(leader+1) && len(rest) < 3 {
			rest = append(rest, m)
		}
	}
	other := int(rest[0].ID) - 1
	c.mustChange(other, rest...)
	if got := c.add(other, 4); got != 7 {
		t.Errorf("without the old leader: %d", got)
	}
	if got := ids(c.nodes[other].Status().Members); !slices.Equal(got, ids(rest)) {
		t.Errorf("members are %v, want %v", got, ids(rest))
	}
	select {
	case <-c.nodes[leader].Done():
		if err := c.nodes[leader].Err(); !errors.Is(err, balsa.ErrRemoved) {
			t.Errorf("the removed leader stopped: %v", err)
		}
	case <-time.After(waitMax):
		t.Errorf("the removed leader goes on: %+v", c.nodes[leader].Status())
	}
}

// TestRemovedWhileDown: a member is removed while it is down, and learns of that when it restarts.
func TestRemovedWhileDown(t *testing.T) {
	long.Test(t)
	c := newCluster(t, 3)
	for i := range 3 {
		c.add(i, 1)
		c.read(i)
	}
	gone := (c.leader() + 1) % 3
	c.stop(gone)
	c.mustChange((gone+1)%3, slices.Delete(slices.Clone(c.members), gone, gone+1)...)
	c.start(gone)
	select {
	case <-c.nodes[gone].Done():
	case <-time.After(waitMax):
		t.Fatalf("the removed member runs: %+v", c.nodes[gone].Status())
	}
	if err := c.nodes[gone].Err(); !errors.Is(err, balsa.ErrRemoved) {
		t.Errorf("the removed member says %v", err)
	}
}

// TestM10_WipedMember: a member with a new, empty directory under its old ID is rejected. The error says what to do.
func TestM10_WipedMember(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	for i := range 3 {
		c.add(i, 1)
		c.read(i)
	}
	wiped := (c.leader() + 1) % 3
	other := (wiped + 1) % 3
	c.stop(wiped)
	if err := os.RemoveAll(c.config(wiped).Dir); err != nil {
		t.Fatal(err)
	}
	expectStop := func(want error, advice string) {
		t.Helper()
		c.start(wiped)
		select {
		case <-c.nodes[wiped].Done():
		case <-time.After(waitMax):
			t.Fatalf("the wiped member runs: %+v", c.nodes[wiped].Status())
		}
		if err := c.nodes[wiped].Err(); !errors.Is(err, want) || !strings.Contains(err.Error(), advice) {
			t.Errorf("the wiped member says %v", err)
		}
	}
	expectStop(balsa.ErrDataDirLost, "remove this member and add a new one")
	fresh := c.newMember()
	i := c.join(fresh)
	members := slices.Clone(c.members)
	members[wiped] = fresh
	c.mustChange(other, members...)
	if got := c.read(i); got != 3 {
		t.Errorf("the new member reads %d", got)
	}
	c.stop(wiped)
	expectStop(balsa.ErrRemoved, "add it, and let it join") // by now no member knows which directory it had

	// Once it is added again, it rejoins with its old ID and Config, as a Kubernetes pod must.
	c.stop(wiped)
	again := balsa.Change{Members: append(members, c.members[wiped]), Begin: true}
	c.mustRequest(other, again)
	c.start(wiped)
	if got := c.read(wiped); got != 3 {
		t.Errorf("the member that was added again reads %d", got)
	}
}

// TestChangeDecidedOnTheFirstMembers: two changes have the same base, the initial configuration. The second is
// rejected, because it would undo the first.
func TestChangeDecidedOnTheFirstMembers(t *testing.T) {
	simulated(t, 3, testChangeDecidedOnTheFirstMembers)
}

func testChangeDecidedOnTheFirstMembers(t *testing.T, c *cluster) {
	c.add(0, 1)
	base := c.nodes[0].Status().MembersVersion
	four := c.newMember()
	four.Learner = true
	if err := c.change(0, balsa.Change{Members: append(slices.Clone(c.members), four), Base: base}); err != nil {
		t.Fatal(err)
	}
	err := c.change(1, balsa.Change{Members: c.members, Base: base})
	if rejected := (*balsa.ChangeError)(nil); !errors.As(err, &rejected) || rejected.Reason != balsa.ChangeStale {
		t.Errorf("the second change: %v", err)
	}
}

// TestChangesAtOneMemberAfterAnother: a change without Base refers to the current membership, so it sees earlier
// changes that were made through other members.
func TestChangesAtOneMemberAfterAnother(t *testing.T) {
	simulated(t, 3, testChangesAtOneMemberAfterAnother)
}

func testChangesAtOneMemberAfterAnother(t *testing.T, c *cluster) {
	c.add(0, 1)
	four := c.newMember()
	four.Learner = true
	with := append(slices.Clone(c.members), four)
	for i := range 60 {
		c.mustChange((2*i)%3, with...)
		c.mustChange((2*i+1)%3, c.members...)
	}
}

// TestChangeReady: the change does not wait for a member that has not caught up.
func TestChangeReady(t *testing.T) {
	simulated(t, 3, testChangeReady)
}

func testChangeReady(t *testing.T, c *cluster) {
	c.add(0, 1)
	four := balsa.Member{ID: 4, Address: c.address(3)}
	promote := balsa.Change{Members: append(slices.Clone(c.members), four), Ready: true}
	rejected := (*balsa.ChangeError)(nil)
	if err := c.change(0, promote); !errors.As(err, &rejected) || rejected.Reason != balsa.ChangeNotReady {
		t.Errorf("who is no learner becomes a voter: %v", err)
	}
	learner := four
	learner.Learner = true
	c.mustChange(0, append(slices.Clone(c.members), learner)...)
	if err := c.change(1, promote); !errors.As(err, &rejected) || rejected.Reason != balsa.ChangeNotReady {
		t.Errorf("a learner that has not started becomes a voter: %v", err)
	}
	i := c.join(four)
	c.read(i)
	for until := time.Now().Add(waitMax); ; time.Sleep(10 * time.Millisecond) {
		err := c.change(2, promote)
		if err == nil {
			break
		}
		if !errors.As(err, &rejected) || rejected.Reason != balsa.ChangeNotReady || time.Now().After(until) {
			t.Fatalf("a learner that has caught up: %v", err)
		}
	}
	c.read(i) // the change was made through another member, so catch up first
	if m := c.nodes[i].Status().Members[3]; m.Learner || m.Promoting {
		t.Errorf("after its promotion it is %+v", m)
	}
}

// awaitInactive waits until the leader has not heard from a member for an election timeout. Until then the leader
// cannot know that the member is down: the connection breaks some time after the process exits, and an earlier response
// may be read even later.
func (c *cluster) awaitInactive(id balsa.NodeID) {
	c.t.Helper()
	for until := time.Now().Add(waitMax); time.Now().Before(until); time.Sleep(10 * time.Millisecond) {
		for _, n := range c.nodes {
			if n == nil {
				continue
			}
			for _, p := range n.Status().Peers { // only a leader has peers
				if p.ID == id && !p.Active {
					return
				}
			}
		}
	}
	c.t.Fatalf("member %d is still heard", id)
}

// TestUnreachableMajorityIsRejected: the change would leave two voters, and one of them is down.
func TestUnreachableMajorityIsRejected(t *testing.T) {
	simulated(t, 3, testUnreachableMajorityIsRejected)
}

func testUnreachableMajorityIsRejected(t *testing.T, c *cluster) {
	leader := c.leader()
	down, up := (leader+1)%3, (leader+2)%3
	c.stop(down)
	c.awaitInactive(c.members[down].ID)
	err := c.change(up, balsa.Change{Members: []balsa.Member{c.members[leader], c.members[down]}})
	if err == nil || !strings.Contains(err.Error(), "cannot reach") {
		t.Errorf("removing one of two: %v", err)
	}
	c.mustChange(leader, c.members[leader], c.members[up])
}

// TestFindPlace: a server that knows only addresses can look up the cluster ID and its member ID.
func TestFindPlace(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	four := c.newMember()
	c.mustChange(0, append(slices.Clone(c.members), balsa.Member{ID: four.ID, Address: four.Address, Learner: true})...)
	place, err := (balsa.Config{}).FindMemberByAddress(t.Context(), c.members[c.leader()].Address, four.Address)
	if err != nil || place.Cluster != c.nodes[0].Status().Cluster || place.Member != four.ID ||
		place.Incarnation != 0 || place.Version == 0 {
		t.Errorf("%+v, %v", place, err)
	}
	for about, want := range map[string]balsa.NodeID{c.members[0].Address: c.members[0].ID, "127.0.0.1:1": 0} {
		got, err := balsa.Config{}.FindMemberByAddress(t.Context(), c.members[2].Address, about)
		if err != nil || got.Member != want || got.Member == 0 && got.Incarnation != 0 {
			t.Errorf("%s: %+v, %v", about, got, err)
		}
	}
	// A member that replaces another one at the same address is found there before the old one has left.
	old := c.members[2]
	five := balsa.Member{ID: 9, Address: old.Address}
	c.mustRequest(0, balsa.Change{Members: append(slices.Clone(c.members[:2]), five), Begin: true})
	peer := c.members[c.leader()].Address
	if got, err := (balsa.Config{}).FindMemberByAddress(t.Context(), peer, old.Address); err != nil ||
		got.Member != five.ID || got.Incarnation != 0 {
		t.Errorf("the new one: %+v, %v", got, err)
	}
	if cluster, member, err := balsa.DataDirOwner(c.config(1).Dir); err != nil || cluster != place.Cluster ||
		member != c.members[1].ID {
		t.Errorf("the directory belongs to cluster %x, member %d, %v", cluster, member, err)
	}
	if _, _, err := balsa.DataDirOwner(t.TempDir()); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("not a data directory: %v", err)
	}
}

// TestNewMemberNeedsAnAddress: without one it would be unreachable, and the change would wait forever.
func TestNewMemberNeedsAnAddress(t *testing.T) {
	c := newCluster(t, 1)
	members := append(c.nodes[0].Status().Members, balsa.Member{ID: 9})
	err := c.nodes[0].ChangeMembers(t.Context(), balsa.Change{Members: members})
	if err == nil || !strings.Contains(err.Error(), "member 9 without an Address") {
		t.Errorf("a new member without an address: %v", err)
	}
}
