package balsatest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// Cluster is an in-process cluster for a test. Each member has its own state machine, an in-memory disk, and a host on
// an in-memory network. M is the type of the state machine.
//
// Call its methods, and those of its members, only from the test's goroutine. If one of them times out, it fails the
// test and prints each member's status. Other goroutines may call Member.Node and Member.Machine concurrently.
type Cluster[M balsa.StateMachine[C, R], C, R any] struct {
	// Network connects the members. Its hosts are named "member1", "member2" and so on.
	Network *memnet.Network

	t       testing.TB
	open    func(balsa.Config) (M, error)
	change  []func(*balsa.Config)
	members []*Member[M, C, R]
}

// NewCluster starts a cluster with members 1 to n, and stops it when the test ends. create returns a new state machine.
// It is called each time a member starts.
//
// The cluster is an ordinary one, so the test may run inside or outside a testing/synctest bubble. Inside one, timeouts
// take no real time.
//
// Each change is called with a member's Config each time the member starts, and may modify it. At a member's
// first start it has UnsafeBootstrap set: clear that to test the rules of a bootstrap.
func NewCluster[M balsa.StateMachine[C, R], C, R any](
	t testing.TB, n int, create func() M, change ...func(*balsa.Config),
) *Cluster[M, C, R] {
	t.Helper()
	return NewDurableCluster(t, n, func(balsa.Config) (M, error) { return create(), nil }, change...)
}

// NewDurableCluster is NewCluster for state machines that persist their own state. open opens the state machine of the
// member with that Config. A state machine that keeps its files on Config.FS, outside Config.Dir, loses its unsynced
// writes when its member is killed. If it has a method Close() error, that is called after its member has stopped.
func NewDurableCluster[M balsa.StateMachine[C, R], C, R any](
	t testing.TB, n int, open func(balsa.Config) (M, error), change ...func(*balsa.Config),
) *Cluster[M, C, R] {
	t.Helper()
	c := &Cluster[M, C, R]{Network: memnet.New(), t: t, open: open, change: change}
	t.Cleanup(c.abortAll)
	for i := range n {
		c.members = append(c.members, newMember(c, balsa.NodeID(i+1)))
	}
	for _, m := range c.members {
		m.Start()
	}
	return c
}

// abortAll stops all members without leadership transfers, which would run out of successors.
func (c *Cluster[M, C, R]) abortAll() {
	for _, m := range c.members {
		m.logs.Set(levelOff) // suppress the messages about lost peers
	}
	for _, m := range c.members {
		if m.state == running {
			m.state = stopped
			if err := m.shutdown(m.node.Abort); err != nil {
				c.t.Errorf("balsatest: member %d failed to shut down: %v", m.ID, err)
			}
		}
	}
}

// Members returns all members, running or not.
func (c *Cluster[M, C, R]) Members() []*Member[M, C, R] {
	return append([]*Member[M, C, R](nil), c.members...)
}

// Member returns the member with that ID. IDs start at 1.
func (c *Cluster[M, C, R]) Member(id balsa.NodeID) *Member[M, C, R] {
	if id == 0 || int(id) > len(c.members) {
		c.t.Helper()
		c.t.Fatalf("balsatest: there is no member %d, only 1 to %d", id, len(c.members))
	}
	return c.members[id-1]
}

// Leader returns the leader that a quorum follows. It waits until there is one.
func (c *Cluster[M, C, R]) Leader() *Member[M, C, R] {
	c.t.Helper()
	var leader *Member[M, C, R]
	c.await("a leader with a quorum", func(ctx context.Context) error {
		leader = c.leader()
		if leader == nil {
			return balsa.ErrNoLeader
		}
		_, err := leader.node.Read(ctx, balsa.Linearizable)
		if err == nil && c.leader() != leader {
			err = balsa.ErrNoLeader
		}
		return err
	})
	return leader
}

// leader returns the running member that reports itself as the leader in the highest term, or nil.
func (c *Cluster[M, C, R]) leader() (leader *Member[M, C, R]) {
	var term balsa.Term
	for _, m := range c.members {
		if m.state != running {
			continue
		}
		if s := m.node.Status(); s.Role == "leader" && s.Term > term {
			leader, term = m, s.Term
		}
	}
	return leader
}

// Follower returns a running member that is neither partitioned nor the leader. It waits until there is a leader.
func (c *Cluster[M, C, R]) Follower() *Member[M, C, R] {
	c.t.Helper()
	leader := c.Leader()
	for _, m := range c.members {
		if m != leader && m.state == running && !m.partitioned {
			return m
		}
	}
	c.t.Fatalf("balsatest: no member follows the leader\n%s", c.describe())
	return nil
}

// CatchUp waits until every running member has applied all commands acknowledged so far.
func (c *Cluster[M, C, R]) CatchUp() {
	c.t.Helper()
	var index balsa.Index
	c.await("a quorum to agree on the last index", func(ctx context.Context) (err error) {
		leader := c.leader()
		if leader == nil {
			return balsa.ErrNoLeader
		}
		index, err = leader.node.Read(ctx, balsa.Linearizable)
		return err
	})
	for _, m := range c.members {
		if m.state == running {
			c.await(fmt.Sprintf("member %d to catch up", m.ID), func(ctx context.Context) error {
				_, err := m.node.Read(ctx, balsa.MinIndex(index))
				return err
			})
		}
	}
}

const (
	// clusterTimeout bounds each wait for the cluster. It is far longer than normally needed.
	clusterTimeout = 30 * time.Second
	// attemptTimeout bounds one attempt, because the leader may have lost its quorum.
	attemptTimeout = 300 * time.Millisecond
	retryInterval  = 5 * time.Millisecond
)

// await retries until try succeeds. It fails the test after clusterTimeout.
func (c *Cluster[M, C, R]) await(what string, try func(context.Context) error) {
	c.t.Helper()
	for start := time.Now(); ; time.Sleep(retryInterval) {
		ctx, cancel := context.WithTimeout(context.Background(), attemptTimeout)
		err := try(ctx)
		cancel()
		if err == nil {
			return
		}
		if time.Since(start) > clusterTimeout {
			c.t.Fatalf("balsatest: timed out after %v waiting for %s: %v\n%s",
				clusterTimeout, what, err, c.describe())
		}
	}
}

// describe returns the status of each member, for failure messages.
func (c *Cluster[M, C, R]) describe() (all string) {
	available := 0
	for _, m := range c.members {
		all += fmt.Sprintf("  member %d %s\n", m.ID, m.describe())
		if m.state == running && !m.partitioned {
			available++
		}
	}
	if quorum := len(c.members)/2 + 1; available < quorum {
		all += fmt.Sprintf("  %d of %d members are available, and a quorum needs %d\n",
			available, len(c.members), quorum)
	}
	return all
}
