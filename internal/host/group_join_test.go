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

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// replica is a member's replica of an additional group, besides the cluster's own.
type replica struct {
	m       *member
	group   *Group
	machine *recorder
}

// joinGroup joins a group whose members are the cluster's initial members.
func (m *member) joinGroup(id raft.GroupID) *replica {
	m.c.t.Helper()
	s, err := m.tryJoinGroup(id)
	if err != nil {
		m.c.t.Fatalf("n%d does not join group %d: %v", m.id, id, err)
	}
	return s
}

func (m *member) tryJoinGroup(id raft.GroupID) (*replica, error) {
	s := &replica{m: m, machine: &recorder{}}
	var err error
	s.group, err = m.host.Join(id, m.c.raft, s.machine)
	return s, err
}

// do waits for the group's leader, proposes a command on it, and returns the outcome.
func do(c *cluster, replicas []*replica, command string) string {
	c.t.Helper()
	for range 300 {
		for _, s := range replicas {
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
	c.t.Fatalf("group %d has no leader", replicas[0].group.ID())
	return ""
}

func expectReplicas(t *testing.T, replicas []*replica, want ...string) {
	t.Helper()
	for _, s := range replicas {
		if !slices.Equal(s.machine.commands, want) {
			t.Errorf("group %d on n%d has applied %q, want %q", s.group.ID(), s.m.id, s.machine.commands, want)
		}
	}
}

// TestJoinLater: groups are joined while others are running, at a different time on each member, and they survive a
// restart.
func TestJoinLater(t *testing.T) {
	c := newCluster(t, 3).startAll()
	leader := c.elect(1)
	first := leader.propose("before")
	c.settle()
	expect(t, "the first group", leader.outcome(first), "applied at 2")

	replicas := []*replica{c.member(1).joinGroup(5), c.member(2).joinGroup(5)}
	expect(t, "a command of two of three", do(c, replicas, "a"), "applied at 2")
	replicas = append(replicas, c.member(3).joinGroup(5))
	expect(t, "a command of all", do(c, replicas, "b"), "applied at 3")
	c.pass(3)
	expectReplicas(t, replicas, "a", "b")
	c.expectApplied("before")

	_, err := leader.tryJoinGroup(5)
	if !errors.Is(err, ErrJoined) {
		t.Errorf("a group is joined twice: %v", err)
	}
	ids := ""
	for _, g := range leader.host.Groups() {
		ids += fmt.Sprint(g.ID(), " ")
	}
	expect(t, "the groups", ids, "1 5 ")
	expect(t, "group 5", leader.host.Group(5), replicas[0].group)
	expect(t, "group 6", leader.host.Group(6), nil)

	for _, m := range c.members {
		m.cutPower()
		m.start()
	}
	for i, m := range c.members {
		replicas[i] = m.joinGroup(5)
	}
	expect(t, "a command after a restart", do(c, replicas, "c"), "applied at 5")
	c.pass(3)
	expectReplicas(t, replicas, "a", "b", "c")
}

// TestJoinFails: a failed Join does not affect the other groups, and can be retried once the cause is gone.
func TestJoinFails(t *testing.T) {
	c := newCluster(t, 1)
	c.compaction = CompactionOptions{LogBytes: 1, TailBytes: 1}
	m := c.startAll().elect(1)
	replicas := []*replica{m.joinGroup(5)}
	do(c, replicas, "a") // and a snapshot
	m.cutPower()
	m.start()
	broken := &unrestorable{}
	if _, err := m.host.Join(5, c.raft, broken); !errors.Is(err, errUnrestorable) {
		t.Errorf("a state machine that cannot be restored joins: %v", err)
	}
	m.elect(t)
	p := m.propose("b")
	c.settle()
	expect(t, "the other group", m.outcome(p), "applied at 3")
	replicas[0] = m.joinGroup(5)
	expect(t, "the group, with a state machine that can", do(c, replicas, "c"), "applied at 4")
	expectReplicas(t, replicas, "a", "c")
}

func (m *member) elect(t *testing.T) {
	t.Helper()
	m.c.elect(m.id)
}

var errUnrestorable = errors.New("this state machine cannot restore a snapshot")

type unrestorable struct{ recorder }

func (*unrestorable) Restore(io.Reader) error { return errUnrestorable }

// TestJoinAtOnce: many goroutines concurrently join and use groups of a running host.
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
	h.Connect(nullTransport{})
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

// nullTransport is the transport of a member without peers.
type nullTransport struct{}

func (nullTransport) SetPeer(raft.NodeID, string)                 {}
func (nullTransport) Recheck()                                    {}
func (nullTransport) Flush(raft.NodeID, bool)                     {}
func (nullTransport) RoundTrip(raft.NodeID) (time.Duration, bool) { return 0, false }
func (nullTransport) IsBacklogged(raft.NodeID) bool               { return false }
func (t nullTransport) Queue(to raft.NodeID, packet wire.Packet)  { t.Send(to, packet) }

func (nullTransport) Send(raft.NodeID, wire.Packet) {}

// TestErrorsNameThePublicID: the upper bits of a group's internal ID are not part of the ID that its application chose.
func TestErrorsNameThePublicID(t *testing.T) {
	const number = 0xbeef<<48 | 42
	m := newCluster(t, 1).startAll().member(1)
	m.joinGroup(number)
	if err := m.host.Remove(number); !errors.Is(err, ErrJoined) || !strings.HasSuffix(err.Error(), "group 42") {
		t.Errorf("the removal of a joined group: %v", err)
	}
}
