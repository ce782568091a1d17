package server

import (
	"context"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/kv"
)

// TestRetriedCampaign: whenever the interrupted call cleans up at the proxy, the retry is elected only with its key.
func TestRetriedCampaign(t *testing.T) {
	for name, test := range map[string]struct {
		delay            time.Duration
		campaign, leader string
	}{
		"while waiting": {time.Second, "election: not leader", "election: no leader"},
		"once elected":  {3 * time.Second, `key:"e/2"`, `key:"e/2"`},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				c := newProxyCluster(t, nil)
				c.mustCall("LeaseGrant", "ID:1 TTL:100")
				c.mustCall("LeaseGrant", "ID:2 TTL:100")
				c.mustCall("Campaign", `name:"e" lease:1`)
				c.origin.forwardTo(t, c.proxy)
				first := c.callAsync("Campaign", `name:"e" lease:2`)
				time.Sleep(time.Second)
				propose := func(ctx context.Context, command kv.Command) (balsa.Result[kv.Response], error) {
					time.Sleep(test.delay)
					return c.proxy.node.Node.Propose(ctx, command)
				}
				c.proxy.node.propose.Store(&propose)
				go c.proxy.proxy.Stop()
				expectText(t, <-first, writeUnknown)
				c.origin.forwardTo(t, c.leader)
				retry := c.callAsync("Campaign", `name:"e" lease:2`)
				time.Sleep(2 * time.Second)
				c.mustCall("LeaseRevoke", "ID:1")
				expectText(t, <-retry, test.campaign)
				time.Sleep(2 * time.Second)
				expectText(t, c.call("Leader", `name:"e"`), test.leader)
			})
		})
	}
}

func TestUnsentWriteUsesTheNextRoute(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newProxyCluster(t, nil)
		c.origin.forwardTo(t, c.proxy)
		c.proxy.Close()
		time.Sleep(time.Second)
		expectText(t, c.call("Put", `key:"a"`), "failed to forward")
		write := c.callAsync("Put", `key:"a"`)
		time.Sleep(time.Second)
		c.origin.forwardTo(t, c.leader)
		expectText(t, <-write, "revision:2")

		c.origin.Metrics.Health.Publish(health.View{Proxy: balsa.NodeID(c.proxy.config.ID)})
		eventually(t, "the route to an unhealthy proxy ends", func() bool { return c.origin.Routing.Route() == nil })
	})
}

func TestProxyWithoutLeader(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newProxyCluster(t, nil)
		c.origin.forwardTo(t, c.proxy)
		c.proxy.partition()
		time.Sleep(time.Second)
		expectText(t, c.call("Range", `key:"a"`, "hasleader", "true"), "failed to forward")
	})
}

// TestIdleWatcherGetsProgress: it can resume after a compaction, when forwarding starts and when it stops.
func TestIdleWatcherGetsProgress(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newProxyCluster(t, nil)
		expectProgress := func(revision string, reroute func()) {
			w := newWatcher(t, pb.NewWatchClient(c.conn))
			w.create(&pb.WatchCreateRequest{Key: []byte("idle")})
			expectText(t, w.next(), "created")
			c.mustCall("Put", `key:"a"`)
			c.mustCall("Compact", "revision:"+revision)
			reroute()
			expectText(t, w.next(), "-1 @"+revision)
			expectText(t, w.next(), rerouted)
		}
		expectProgress("2", func() { c.origin.forwardTo(t, c.proxy) })
		expectProgress("3", func() { c.origin.loseProxy(t) })
	})
}

// TestNoStaleSnapshotWhileForwarding: it would lack writes that were acknowledged at this very member.
func TestNoStaleSnapshotWhileForwarding(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newProxyCluster(t, nil)
		c.origin.stallWALSyncs(t)
		c.origin.forwardTo(t, c.proxy)
		c.mustCall("Put", `key:"a"`)
		stream, err := pb.NewMaintenanceClient(c.conn).Snapshot(t.Context(), &pb.SnapshotRequest{})
		if err == nil {
			_, err = stream.Recv()
		}
		if err == nil {
			t.Fatal("the snapshot has started")
		}
		expectText(t, err.Error(), "take the snapshot at another member")
	})
}

// TestLeaderRequiredDuringTransfer: a call waits for the election of a transfer, whose target is slow to save its vote.
func TestLeaderRequiredDuringTransfer(t *testing.T) {
	simulate(t, func(t *testing.T) {
		all := clusterOnHosts(t)
		leader, target := all[0], all[1]
		time.Sleep(3 * time.Second) // the target must have saved all entries
		resume := target.stallWALSyncs(t)
		go leader.Node.TransferLeadership(t.Context(), target.Status().ID)
		eventually(t, "the target campaigns", func() bool { return !target.View.HasLeader() })
		time.AfterFunc(target.config.HeartbeatInterval, resume)
		caller{t, target.conn}.mustCall("Range", `key:"a"`, "hasleader", "true")
	})
}
