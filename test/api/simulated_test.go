package api_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/transport/memnet"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// simulated runs a test on a cluster in simulated time, where a slow host causes no election and no timeout.
func simulated(t *testing.T, members int, test func(*testing.T, *cluster)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(t, newSimulatedCluster(t, memnet.New(), members)) })
}

// newSimulatedCluster puts member i on the host ni, with a disk in memory.
func newSimulatedCluster(t *testing.T, network *memnet.Network, members int) *cluster {
	c, disks, port := &cluster{t: t, dir: "data"}, map[balsa.NodeID]vfs.FS{}, 7000
	c.address = func(i int) string { port++; return fmt.Sprintf("n%d:%d", i+1, port) }
	c.changes = append(c.changes, func(config *balsa.Config) {
		if disks[config.ID] == nil {
			disks[config.ID] = memfs.New()
		}
		config.FS, config.Network = disks[config.ID], network.Host(fmt.Sprintf("n%d", config.ID))
	})
	c.bootstrap(members)
	return c
}

var jitterSeeds = flag.Uint64("jitter.seeds", 5, "how many seeds each test with a jittery network runs")

// withJitter runs a test on clusters in simulated time. Each link's delay changes at random, and sometimes exceeds the
// election timeout, as on an overloaded host. The seed fixes the delays, but not the scheduling of goroutines.
func withJitter(t *testing.T, members int, test func(*testing.T, *cluster)) {
	t.Parallel()
	for seed := range *jitterSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network := memnet.New()
				ctx, stop := context.WithCancel(context.Background())
				var running sync.WaitGroup
				running.Go(func() { jitter(ctx, network, members, rand.New(rand.NewPCG(seed, 0))) })
				t.Cleanup(func() { stop(); running.Wait() })
				test(t, newSimulatedCluster(t, network, members))
			})
		})
	}
}

func jitter(ctx context.Context, network *memnet.Network, members int, random *rand.Rand) {
	duration := func(limit time.Duration) time.Duration { return time.Duration(random.Int64N(int64(limit))) }
	for ctx.Err() == nil {
		for from := 1; from <= members; from++ {
			for to := 1; to <= members; to++ {
				link := memnet.Link{Delay: duration(5 * time.Millisecond)}
				if random.IntN(6) == 0 {
					link.Delay = duration(400 * time.Millisecond)
				}
				network.OneWay(fmt.Sprint("n", from), fmt.Sprint("n", to), link)
			}
		}
		time.Sleep(duration(300 * time.Millisecond))
	}
}
