package conformance

import (
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/tcpproxy"
	clientv3 "go.etcd.io/etcd/client/v3"
)

var threeReplicas = []int{3, 4, 5}

// replicaCluster has three voters and three replicas, each behind a proxy for its peers.
type replicaCluster struct {
	*dynamicCluster
	links []*tcpproxy.Link
}

func startReplicaCluster(t *testing.T) *replicaCluster {
	c := &replicaCluster{dynamicCluster: newDynamicCluster(t, "replicas", []string{balsaProgram, "server"})}
	for _, m := range c.servers {
		link := tcpproxy.Start(t, strings.TrimPrefix(m.Peer, "http://"))
		c.links, m.Peer = append(c.links, link), "http://"+link.Address
	}
	c.startThree(t)
	for _, i := range threeReplicas {
		m := c.servers[i]
		m.Args = append(m.Args, "--replica", "--join", c.client(0), "--initial-advertise-peer-urls", m.Peer)
		m.Start(t)
		m.AwaitReady(t)
	}
	t.Cleanup(func() { // without their proxies, they would redial until all tests have ended
		for _, i := range slices.Concat(three, threeReplicas) {
			c.kill(i)
		}
	})
	return c
}

// faults each start a fault of one member, and return the function that ends it.
func (c *replicaCluster) faults(t *testing.T) []func(i int) (end func()) {
	return []func(int) func(){
		func(i int) func() {
			c.links[i].SetCut(true)
			return func() { c.links[i].SetCut(false) }
		},
		func(i int) func() {
			c.links[i].SetDelay(200 * time.Millisecond)
			return func() { c.links[i].SetDelay(0) }
		},
		func(i int) func() {
			c.servers[i].Pause(t)
			return func() { c.servers[i].Signal(syscall.SIGCONT) }
		},
		func(i int) func() {
			c.kill(i)
			return func() { c.servers[i].Start(t) }
		},
	}
}

// playFaults applies each fault to a replica, and then also to the leader. After each, all members must respond.
func (c *replicaCluster) playFaults(t *testing.T) {
	voters := map[int]*clientv3.Client{0: c.at(t, 0), 1: c.at(t, 1), 2: c.at(t, 2)}
	random := rand.New(rand.NewPCG(*firstSeed, 0))
	for _, start := range c.faults(t) {
		endAtReplica := start(threeReplicas[random.IntN(len(threeReplicas))])
		time.Sleep(faultEvery / 2)
		leader, _ := c.leaderAndFollower(t, voters)
		endAtLeader := start(leader)
		time.Sleep(faultEvery)
		endAtReplica()
		endAtLeader()
		for _, i := range slices.Concat(three, threeReplicas) {
			c.await(t, i, func(r result) bool { return strings.Count(r.stdout, ", true\n") == len(threeReplicas) })
		}
	}
}

func TestWatchesAtReplicas(t *testing.T) {
	t.Parallel()
	c := startReplicaCluster(t)
	checkWatches(t, c.dynamicCluster, threeReplicas, func() { c.playFaults(t) })
}

// TestLinearizableAtReplicas has a writer and a reader at each replica.
func TestLinearizableAtReplicas(t *testing.T) {
	t.Parallel()
	c := startReplicaCluster(t)
	var at []*member
	for _, i := range threeReplicas {
		at = append(at, connect(t, c.name, []string{c.client(i)}, c.servers[i]).members[0])
	}
	h := &registerHistory{revisions: map[string]int64{}}
	repeatDuring(func() { c.playFaults(t) }, 2*len(at), func(n int) {
		h.call(at[n/2], n%2 == 0)
		time.Sleep(10 * time.Millisecond)
	})
	writes, reads := h.acknowledged.Load(), 0
	for _, op := range h.ops {
		if op.Output != nil {
			reads++
		}
	}
	if t.Logf("%d writes and %d reads have succeeded", writes, reads); writes < 100 || reads < 100 {
		t.Error("that is too few for the check")
	}
	h.check(t, at[0], 2)
}
