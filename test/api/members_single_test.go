package api_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
)

// namedCluster has servers with names and data. The first three bootstrap it.
type namedCluster struct {
	t       *testing.T
	ctx     context.Context
	all     []balsa.Member
	configs []balsa.Config
	nodes   []*balsa.Node[int, int]
}

func namedConfigs(n int) []balsa.Config {
	configs := configsInMemory(n)
	for i := range configs {
		m := &configs[0].Members[i]
		m.Name, m.Data = fmt.Sprint("node", m.ID), fmt.Sprint("\xff\x00http:", m.ID)
	}
	return configs
}

func withNamedCluster(t *testing.T, servers int, test func(*testing.T, *namedCluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &namedCluster{t: t, ctx: simulatedMinute(t), configs: namedConfigs(servers)}
		c.all, c.nodes = slices.Clone(c.configs[0].Members), make([]*balsa.Node[int, int], servers)
		for i := range c.configs {
			config := &c.configs[i]
			if config.Members = config.Members[:3]; i < 3 {
				c.start(i)
			} else {
				config.Members, config.Join, config.Listen = nil, config.Cluster(), c.all[i].Address
			}
		}
		time.Sleep(3 * time.Second)
		test(t, c)
	})
}

func (c *namedCluster) start(i int) {
	c.nodes[i] = started(balsa.Open(c.ctx, c.configs[i], &adder{}))(c.t)
}

func (c *namedCluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Error(err)
	}
}

// background runs call in a goroutine, and returns once it blocks.
func (c *namedCluster) background(call func() error) <-chan error {
	done := make(chan error, 1)
	go func() { done <- call() }()
	time.Sleep(time.Second)
	if len(done) > 0 {
		c.t.Fatalf("the call did not wait: %v", <-done)
	}
	return done
}

func (c *namedCluster) expect(at int, want ...balsa.Member) {
	c.t.Helper()
	_, err := c.nodes[at].Read(c.ctx, balsa.Linearizable)
	c.check(err)
	expectMembers(c.t, c.nodes[at].Status().Members, want)
}

func expectMembers(t *testing.T, got, want []balsa.Member) {
	t.Helper()
	if !slices.EqualFunc(got, want, func(g, w balsa.Member) bool { g.Incarnation = 0; return g == w }) {
		t.Errorf("the members are\n%+v, want\n%+v", got, want)
	}
}

func expectRejection(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want an error with %q", err, text)
	}
}

// TestAddMemberConcurrently: twenty servers join through three members, each twice, while leadership moves and another
// server never starts. Then all leave at once, half of them through themselves.
func TestAddMemberConcurrently(t *testing.T) {
	withNamedCluster(t, 24, func(t *testing.T, c *namedCluster) {
		never := c.background(func() error { return c.nodes[0].AddMember(c.ctx, c.all[23]) })
		for i := 3; i < 23; i++ {
			if i%4 < 2 {
				c.configs[i].Join = 0 // it starts empty, and waits to be added
			}
			c.start(i)
		}
		var calls sync.WaitGroup
		start := time.Now()
		for i := 3; i < 23; i++ {
			calls.Go(func() { c.check(c.nodes[i%3].AddMember(c.ctx, c.all[i])) })
			calls.Go(func() { c.check(c.nodes[(i+1)%3].AddMember(c.ctx, c.all[i])) })
		}
		for i := range 9 {
			time.Sleep(2 * time.Millisecond)
			c.nodes[i%3].TransferLeadership(c.ctx, c.all[(i+1)%3].ID) // fails on a follower
		}
		calls.Wait()
		t.Logf("joined in %v of simulated time", time.Since(start))
		c.check(c.nodes[1].RemoveMember(c.ctx, 24))
		if err := <-never; !errors.Is(err, balsa.ErrSuperseded) {
			t.Errorf("AddMember of a member that was then removed: %v", err)
		}
		c.expect(22, c.all[:23]...)
		for i := 3; i < 23; i++ {
			calls.Go(func() { c.check(c.nodes[i*(i%2)].RemoveMember(c.ctx, c.all[i].ID)) })
		}
		calls.Wait()
		c.expect(0, c.all[:3]...)
		time.Sleep(10 * time.Second)
		for _, n := range c.nodes[3:23] {
			if !errors.Is(n.Err(), balsa.ErrRemoved) {
				t.Errorf("a removed member has not stopped: %+v", n.Status())
			}
		}
	})
}

func TestAddMemberAcrossALeaderCrash(t *testing.T) {
	withNamedCluster(t, 8, func(t *testing.T, c *namedCluster) {
		leader := int(c.nodes[0].Status().Leader) - 1
		var calls sync.WaitGroup
		for i := 3; i < 8; i++ {
			c.start(i)
			calls.Go(func() { c.check(c.nodes[(leader+1+i%2)%3].AddMember(c.ctx, c.all[i])) })
		}
		c.nodes[leader].Abort()
		calls.Wait()
		c.expect(7, c.all...)
	})
}

func TestAddMemberDuringChangeMembers(t *testing.T) {
	withNamedCluster(t, 7, func(t *testing.T, c *namedCluster) {
		change := func(members []balsa.Member) <-chan error {
			return c.background(func() error { return c.nodes[1].ChangeMembers(c.ctx, balsa.Change{Members: members}) })
		}
		grown := change(c.all[:4])
		c.start(4)
		c.check(c.nodes[2].AddMember(c.ctx, c.all[4]))
		c.start(3)
		c.check(<-grown)
		c.expect(1, c.all[:5]...)

		// Member 1 must stay until its replacement is ready.
		replaced := change(c.all[1:6])
		c.start(6)
		added := c.background(func() error { return c.nodes[2].AddMember(c.ctx, c.all[6]) })
		c.start(5)
		c.check(errors.Join(<-replaced, <-added))
		c.expect(1, c.all[1:]...)
	})
}

func TestRemoveMemberDownToOne(t *testing.T) {
	withNamedCluster(t, 4, func(t *testing.T, c *namedCluster) {
		first := c.nodes[0].Status().Leader
		for range 2 {
			c.check(c.nodes[first-1].RemoveMember(c.ctx, first))
		}
		second := c.nodes[first%3].Status().Leader
		last := 6 - first - second
		n := c.nodes[last-1]
		for range 2 {
			c.check(n.RemoveMember(c.ctx, second))
		}
		added := c.background(func() error { return n.AddMember(c.ctx, c.all[3]) })
		expectRejection(t, n.RemoveMember(c.ctx, last), "last voter")
		expectRejection(t, n.AddMember(c.ctx, balsa.Member{ID: last, Learner: true}), "last voter")
		n.Abort()
		if err := <-added; !errors.Is(err, balsa.ErrClosed) {
			t.Errorf("AddMember on a closed node: %v", err)
		}
	})
}

func TestAddMemberRejections(t *testing.T) {
	withNamedCluster(t, 3, func(t *testing.T, c *namedCluster) {
		for text, m := range map[string]balsa.Member{
			"needs an ID":      {Address: "127.0.0.1:1"},
			"needs an Address": {ID: 4},
			"has the address":  {ID: 4, Address: c.all[0].Address},
			"both be named":    {ID: 2, Name: "node1"},
			"the limit is 255": {ID: 2, Data: strings.Repeat("x", 256)},
		} {
			for _, n := range c.nodes {
				expectRejection(t, n.AddMember(c.ctx, m), text)
			}
		}
		c.expect(0, c.all...)
	})
}
