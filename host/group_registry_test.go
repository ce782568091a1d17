package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/wire"
)

// seat is a member's place in one more group than the cluster's own.
type seat struct {
	m       *member
	group   *Group
	machine *recorder
}

// sit lets a member join a group whose members are those that the cluster began with.
func (m *member) sit(id raft.GroupID) *seat {
	m.c.t.Helper()
	s, err := m.trySit(id)
	if err != nil {
		m.c.t.Fatalf("n%d does not join group %d: %v", m.id, id, err)
	}
	return s
}

func (m *member) trySit(id raft.GroupID) (*seat, error) {
	s := &seat{m: m, machine: &recorder{}}
	var err error
	s.group, err = m.host.Join(id, m.c.raft, s.machine)
	return s, err
}

// do proposes a command on the member that leads the group, which it awaits, and returns the outcome.
func do(c *cluster, seats []*seat, command string) string {
	c.t.Helper()
	for range 300 {
		for _, s := range seats {
			if s.m.host == nil || s.group.Status().Role != raft.Leader {
				continue
			}
			p := newProposal(command)
			if err := s.group.Propose(p); err != nil {
				return describe(0, err)
			}
			c.pass(3)
			if !isClosed(p.Done()) {
				return "waits"
			}
			return describe(s.group.Outcome(p))
		}
		c.pass(1)
	}
	c.t.Fatalf("nobody leads group %d", seats[0].group.ID())
	return ""
}

func expectSeats(t *testing.T, seats []*seat, want ...string) {
	t.Helper()
	for _, s := range seats {
		if !slices.Equal(s.machine.commands, want) {
			t.Errorf("group %d on n%d has executed %q, want %q", s.group.ID(), s.m.id, s.machine.commands, want)
		}
	}
}

// TestJoinLater: groups are joined while others go on, each member in its own time, and they are there again after a
// restart.
func TestJoinLater(t *testing.T) {
	c := newCluster(t, 3).startAll()
	leader := c.elect(1)
	first := leader.propose("before")
	c.settle()
	expect(t, "the first group", leader.outcome(first), "applied at 2")

	seats := []*seat{c.member(1).sit(5), c.member(2).sit(5)}
	expect(t, "a command of two of three", do(c, seats, "a"), "applied at 2")
	seats = append(seats, c.member(3).sit(5))
	expect(t, "a command of all", do(c, seats, "b"), "applied at 3")
	c.pass(3)
	expectSeats(t, seats, "a", "b")
	c.expectExecuted("before")

	_, err := leader.trySit(5)
	if !errors.Is(err, ErrJoined) {
		t.Errorf("a group is joined twice: %v", err)
	}
	ids := ""
	for _, g := range leader.host.Groups() {
		ids += fmt.Sprint(g.ID(), " ")
	}
	expect(t, "the groups", ids, "1 5 ")
	expect(t, "group 5", leader.host.Group(5), seats[0].group)
	expect(t, "group 6", leader.host.Group(6), nil)

	for _, m := range c.members {
		m.cut()
		m.start()
	}
	for i, m := range c.members {
		seats[i] = m.sit(5)
	}
	expect(t, "a command after a restart", do(c, seats, "c"), "applied at 5")
	c.pass(3)
	expectSeats(t, seats, "a", "b", "c")
}

// TestJoinFails: a group that cannot be joined leaves the others as they are, and can be joined once the reason is
// gone.
func TestJoinFails(t *testing.T) {
	c := newCluster(t, 1)
	c.compaction = CompactionOptions{LogBytes: 1, TailBytes: 1}
	m := c.startAll().elect(1)
	seats := []*seat{m.sit(5)}
	do(c, seats, "a") // and a snapshot
	m.cut()
	m.start()
	broken := &unrestorable{}
	if _, err := m.host.Join(5, c.raft, broken); !errors.Is(err, errUnrestorable) {
		t.Errorf("a machine that cannot be restored joins: %v", err)
	}
	m.elect(t)
	p := m.propose("b")
	c.settle()
	expect(t, "the other group", m.outcome(p), "applied at 3")
	seats[0] = m.sit(5)
	expect(t, "the group, with a machine that can", do(c, seats, "c"), "applied at 4")
	expectSeats(t, seats, "a", "c")
}

func (m *member) elect(t *testing.T) {
	t.Helper()
	m.c.elect(m.id)
}

var errUnrestorable = errors.New("this machine takes no snapshot")

type unrestorable struct{ recorder }

func (*unrestorable) Restore(io.Reader) error { return errUnrestorable }

// TestJoinAtOnce: many goroutines join groups of a host that runs, and use them.
func TestJoinAtOnce(t *testing.T) {
	c := newCluster(t, 1)
	m := c.member(1)
	m.starts++
	config := m.config()
	config.Tick = time.Millisecond
	h, err := Open(config)
	if err != nil {
		t.Fatal(err)
	}
	h.Connect(nowhere{})
	h.Start()
	defer h.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	const joiners, each = 8, 25
	var all sync.WaitGroup
	for k := range joiners {
		all.Go(func() {
			for i := range each {
				machine := &recorder{}
				g, err := h.Join(raft.GroupID(1+k*each+i), c.raft, machine)
				if err != nil {
					t.Error(err)
					return
				}
				if _, err := g.Do(ctx, newProposal("x")); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
	expect(t, "groups", len(h.Groups()), joiners*each)
}

// nowhere is the transport of a member without peers.
type nowhere struct{}

func (nowhere) SetPeer(raft.NodeID, string)   {}
func (nowhere) Recheck()                      {}
func (nowhere) Send(raft.NodeID, wire.Packet) {}

// TestErrorsNameThePublicID: the upper bits of a group's number are not part of the ID that its application chose.
func TestErrorsNameThePublicID(t *testing.T) {
	const number = 0xbeef<<48 | 42
	m := newCluster(t, 1).startAll().member(1)
	m.sit(number)
	if err := m.host.Remove(number); !errors.Is(err, ErrJoined) || !strings.HasSuffix(err.Error(), "group 42") {
		t.Errorf("the removal of a joined group: %v", err)
	}
}
