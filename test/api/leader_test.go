package api_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/balsatest"
)

type adders = balsatest.Cluster[*adder, int, int]

func withAdders(t *testing.T, test func(*testing.T, *adders)) {
	synctest.Test(t, func(t *testing.T) { test(t, balsatest.NewCluster(t, 3, func() *adder { return &adder{} })) })
}

func mustLead(t *testing.T, n *balsa.Node[int, int]) context.Context {
	t.Helper()
	leading, term, err := n.WaitLeadership(t.Context())
	if s := n.Status(); err != nil || s.Term != term || s.Leader != s.ID {
		t.Fatalf("term %d, error %v, status %+v", term, err, s)
	}
	return leading
}

func TestLeadFencesProposals(t *testing.T) {
	withAdders(t, func(t *testing.T, c *adders) {
		first, second := c.Leader(), c.Follower()
		n, leading := first.Node(), mustLead(t, first.Node())
		session, err := n.NewSession(leading)
		if _, failed := n.Propose(leading, 1); err != nil || failed != nil {
			t.Fatal(err, failed)
		}
		for _, to := range []balsa.NodeID{second.ID, first.ID} { // a later term of the same member does not count
			if err := c.Leader().Node().TransferLeadership(t.Context(), to); err != nil {
				t.Fatal(err)
			}
			if context.Cause(leading) != balsa.ErrNotLeader {
				t.Errorf("the context after a transfer: %v", context.Cause(leading))
			}
			mustLead(t, c.Member(to).Node())
			for _, ctx := range []context.Context{leading, context.WithoutCancel(leading)} {
				_, plain := n.Propose(ctx, 10)
				_, once := session.Propose(ctx, 10)
				_, ordered := n.Pipeline().Propose(ctx, 10).Wait(ctx)
				for i, err := range []error{plain, once, ordered} {
					if !errors.Is(err, balsa.ErrNotCommitted) || !errors.Is(err, balsa.ErrNotLeader) {
						t.Errorf("call %d under leader %x: %v", i, to, err)
					}
				}
			}
			c.CatchUp()
		}
		if sum := first.Propose(0); sum != 1 {
			t.Errorf("the sum is %d", sum)
		}
	})
}

func TestLeadOfPartitionedLeader(t *testing.T) {
	withAdders(t, func(t *testing.T, c *adders) {
		old := c.Leader()
		leading := mustLead(t, old.Node())
		old.CutOff()
		pending := old.Node().Pipeline().Propose(leading, 10)
		_, err := old.Node().Propose(leading, 10)
		if !errors.Is(err, balsa.ErrUnknownOutcome) || !errors.Is(err, balsa.ErrNotLeader) {
			t.Errorf("a proposal in flight: %v", err)
		}
		c.Leader().Propose(1)
		old.Heal()
		if _, err := pending.Wait(t.Context()); !errors.Is(err, balsa.ErrNotCommitted) || old.Propose(0) != 1 {
			t.Errorf("a lost proposal was retried: %v", err)
		}
	})
}

func TestLeadEndsWithTheNode(t *testing.T) {
	withAdders(t, func(t *testing.T, c *adders) {
		leading, follower := mustLead(t, c.Leader().Node()), c.Follower().Node()
		time.AfterFunc(time.Second, func() { follower.Close() })
		if _, _, err := follower.WaitLeadership(t.Context()); !errors.Is(err, balsa.ErrClosed) || leading.Err() != nil {
			t.Errorf("the follower: %v; the leader: %v", err, leading.Err())
		}
		if c.Leader().Node().Abort(); leading.Err() == nil {
			t.Error("the context outlives its node")
		}
	})
}

func TestFollowerSeesPeerGoAndReturn(t *testing.T) {
	withAdders(t, func(t *testing.T, c *adders) {
		observer, peer := c.Follower().Node(), c.Member(6-c.Leader().ID-c.Follower().ID)
		events := make(chan balsa.Event, 100)
		go func() {
			for e := range observer.Events(t.Context()) {
				if e.Kind == balsa.EventPeer {
					events <- e
				}
			}
		}()
		time.Sleep(time.Minute)
		for i, change := range []func(){peer.CutOff, peer.Heal, peer.Kill, peer.Start} {
			change()
			time.Sleep(20 * time.Second)
			if len(events) != 1 {
				t.Fatalf("step %d: %d events", i, len(events))
			}
			e, all, down := <-events, observer.Connections(), i%2 == 0
			to := all[slices.IndexFunc(all, func(c balsa.Connection) bool { return c.ID == peer.ID })]
			age := time.Since(to.LastContact).Truncate(time.Second)
			if e.Peer != peer.ID || (e.Err != nil) != down || to.Down != down || (age == 20*time.Second) != down {
				t.Errorf("step %d: event %v, connection %+v, last contact %v ago", i, e, to, age)
			}
		}
	})
}
