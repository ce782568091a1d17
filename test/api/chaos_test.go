package api_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/testkit/long"
	"github.com/balsa-raft/balsa/transport/memnet"
)

var (
	chaosGroups = flag.Int("chaos.groups", 40, "how many groups TestChaos begins with")
	chaosFaults = flag.Int("chaos.faults", 5, "how many faults of hosts and links a run of TestChaos has")
	chaosSeed   = flag.Uint64("chaos.seed", 1, "the first seed of TestChaos")
	chaosSeeds  = flag.Uint64("chaos.seeds", 1, "how many seeds TestChaos runs")
)

const (
	chaosHosts    = 5
	chaosTimeout  = time.Second     // of elections
	chaosPatience = 3 * time.Minute // once all is healed; a leader may pause for 96 timeouts before it steps down
)

// TestChaos runs many groups of three members on five hosts, by the public API, on disks and a network in memory. Hosts
// and links fail (chaos_hosts_test.go), and groups come, go and move (chaos_groups_test.go), while callers write and
// read. Each group's referee sees all that is applied and returned (chaos_referee_test.go). In the end everything is
// healed, and every member of every group must serve, have all that was applied anywhere, and quiesce again.
//
// It covers what the simulator's workload "groups" cannot: package balsa, the transport, real goroutines, and thousands
// of groups. The seed decides the faults, but not the order of goroutines, so a failure may take several runs to recur.
func TestChaos(t *testing.T) {
	long.Test(t)
	for seed := *chaosSeed; seed < *chaosSeed+*chaosSeeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := &chaos{t: t, seed: seed, began: time.Now(), net: memnet.New(), counts: map[string]int{}}
				c.run()
				t.Log(c.counts)
				if t.Failed() {
					t.Logf("go test . -run TestChaos -chaos.groups %d -chaos.faults %d -chaos.seed %d -count 20",
						*chaosGroups, *chaosFaults, seed)
				}
			})
		})
	}
}

// chaos is one run.
type chaos struct {
	t      *testing.T
	seed   uint64
	began  time.Time
	net    *memnet.Network
	hosts  [chaosHosts + 1]chaosHost // by ID
	groups []*chaosGroup             // by ID, less one

	commands atomic.Uint64
	failures atomic.Int64

	mu     sync.Mutex
	counts map[string]int // what has happened how often
}

func (c *chaos) run() {
	r := rand.New(rand.NewPCG(c.seed, 0))
	c.heal()
	defer c.abort()
	for i := range *chaosGroups {
		c.groups = append(c.groups, newChaosGroup(c, balsa.GroupID(i+1), r))
	}
	c.each(func(g *chaosGroup) {
		g.seat()
		g.mustServe()
	})
	time.Sleep(3 * chaosTimeout) // all quiesce
	asleep := c.traffic()

	ctx, stop := context.WithCancel(context.Background())
	var busy sync.WaitGroup
	for range 5 + *chaosGroups/100 {
		for _, act := range []func(*rand.Rand){c.call, c.operate} {
			r := rand.New(rand.NewPCG(c.seed, r.Uint64()))
			busy.Go(func() {
				for ctx.Err() == nil {
					act(r)
				}
			})
		}
	}
	c.strike(r)
	stop()
	busy.Wait()

	c.heal()
	c.each((*chaosGroup).seat)
	c.each((*chaosGroup).mustServe)
	c.each((*chaosGroup).seat)
	for end := time.Now().Add(chaosPatience); !c.t.Failed() && c.traffic() > asleep+asleep/20; {
		if time.Now().After(end) {
			c.check(fmt.Errorf("not all fall asleep again: hosts send %d bytes, at first %d", c.traffic(), asleep))
		}
	}
	c.t.Logf("%v: the end; hosts whose groups sleep send %d bytes a second", time.Since(c.began), asleep)
}

// traffic returns how many bytes all hosts send in the next second.
func (c *chaos) traffic() uint64 {
	sent := func() (bytes uint64) {
		for i := range c.hosts {
			if l := c.hosts[i].life.Load(); l != nil {
				for _, to := range l.Connections() {
					bytes += to.SentBytes
				}
			}
		}
		return bytes
	}
	before := sent()
	time.Sleep(time.Second)
	return sent() - before
}

// each does something with all groups, with many of them at a time.
func (c *chaos) each(do func(*chaosGroup)) {
	var next atomic.Int64
	var all sync.WaitGroup
	for range min(len(c.groups), 500) {
		all.Go(func() {
			for i := int(next.Add(1)); i <= len(c.groups) && !c.t.Failed(); i = int(next.Add(1)) {
				do(c.groups[i-1])
			}
		})
	}
	all.Wait()
}

// pick returns a group. A few are busy, and the others have the time to quiesce.
func (c *chaos) pick(r *rand.Rand) *chaosGroup {
	if r.IntN(4) > 0 {
		return c.groups[r.IntN(min(len(c.groups), 6+len(c.groups)/50))]
	}
	return c.groups[r.IntN(len(c.groups))]
}

// call is one call of a client, on any host that has the group. That need not be a member any more.
func (c *chaos) call(r *rand.Rand) {
	time.Sleep(time.Duration(1+r.IntN(40)) * time.Millisecond)
	g := c.pick(r)
	s := g.anySeat(r)
	if s == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), chaosTimeout>>r.IntN(10))
	defer cancel()
	if r.IntN(10) < 3 {
		s.read(ctx)
	} else {
		s.write(ctx, r.IntN(4<<10))
	}
}

func (c *chaos) count(what string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.counts[what]++
}

// check fails the test if there is an error. Thousands of groups can have the same one, so only the first are shown.
func (c *chaos) check(errs ...error) {
	if err := errors.Join(errs...); err != nil && c.failures.Add(1) <= 5 {
		c.t.Errorf("%v: %v", time.Since(c.began), err)
	}
}
