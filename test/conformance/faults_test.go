package conformance

import (
	"context"
	"flag"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

var faultTime = flag.Duration("faults", 20*time.Second,
	"for how long a test with faults kills members and moves the lead")

// faultEvery is the interval between faults. The cluster must recover within it.
const faultEvery = 3 * time.Second

// disturb kills members and transfers leadership, one fault at a time, for the duration of -faults. At the end all
// members respond.
func (c *dynamicCluster) disturb(t *testing.T) {
	clients := map[int]*clientv3.Client{}
	for _, i := range three {
		clients[i] = c.at(t, i)
	}
	random := rand.New(rand.NewPCG(*firstSeed, 0))
	kills, moves := 0, 0
	for started := time.Now(); time.Since(started) < *faultTime; time.Sleep(faultEvery) {
		leader, other := c.leaderAndFollower(t, clients)
		downtime := time.Duration(random.IntN(1000)) * time.Millisecond
		switch random.IntN(4) {
		case 0:
			kills++
			c.killFor(t, other, downtime)
		case 1:
			ctx, cancel := context.WithTimeout(t.Context(), faultEvery)
			if s, err := clients[other].Status(ctx, c.client(other)); err == nil {
				if _, err := clients[leader].MoveLeader(ctx, s.Header.MemberId); err == nil {
					moves++
				}
			}
			cancel()
		default:
			kills++
			c.killFor(t, leader, downtime)
		}
	}
	for _, i := range three {
		c.await(t, i, func(r result) bool { return r.code == 0 })
	}
	say("%s: %d members killed, the lead moved %d times", t.Name(), kills, moves)
}

// killFor kills a member, and starts it again after the downtime.
func (c *dynamicCluster) killFor(t *testing.T, i int, downtime time.Duration) {
	c.kill(i)
	time.Sleep(downtime)
	c.start(t, i, "existing", three...)
}

// leaderAndFollower returns the leader and one other member.
func (c *dynamicCluster) leaderAndFollower(t *testing.T, clients map[int]*clientv3.Client) (leader, other int) {
	t.Helper()
	for deadline := time.Now().Add(startTime); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		for _, i := range three {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			s, err := clients[i].Status(ctx, c.client(i))
			cancel()
			if err == nil && s.Leader == s.Header.MemberId {
				return i, (i + 1 + rand.IntN(2)) % 3
			}
		}
	}
	t.Errorf("%s has no leader", c.name)
	return 0, 1
}

// during runs do repeatedly from several goroutines while faults are injected, and then once more.
func (c *dynamicCluster) during(t *testing.T, callers int, do func(caller int)) {
	t.Helper()
	repeatDuring(func() { c.disturb(t) }, callers, do)
}

func repeatDuring(faults func(), callers int, do func(caller int)) {
	var all sync.WaitGroup
	over := make(chan struct{})
	for n := range callers {
		all.Go(func() {
			for last := false; !last; {
				select {
				case <-over:
					last = true
				default:
				}
				do(n)
			}
		})
	}
	defer all.Wait()
	defer close(over)
	faults()
}
