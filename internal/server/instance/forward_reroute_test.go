package instance

import (
	"context"
	"fmt"
	"io"
	"maps"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/metadata"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/protocol/proposaltag"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// proxyFaults make the proxy fail while the origin could serve.
var proxyFaults = map[string]func(*testing.T, *proxyCluster){
	"stalled":   func(t *testing.T, c *proxyCluster) { c.proxy.stallWALSyncs(t) },
	"closed":    func(_ *testing.T, c *proxyCluster) { c.proxy.Close() },
	"no leader": func(_ *testing.T, c *proxyCluster) { c.proxy.loseQuorum() },
	"no memory": func(_ *testing.T, c *proxyCluster) { c.proxy.Budget.Force(nil, 1<<50) },
}

func simulateEach[T any](t *testing.T, cases map[string]T, test func(*testing.T, T)) {
	for name, each := range cases {
		t.Run(name, func(t *testing.T) { simulate(t, func(t *testing.T) { test(t, each) }) })
	}
}

// TestCallsSurviveTheirProxy: each write is applied once, and has its own result.
func TestCallsSurviveTheirProxy(t *testing.T) {
	simulateEach(t, proxyFaults, func(t *testing.T, fail func(*testing.T, *proxyCluster)) {
		c := newProxyCluster(t, nil)
		c.origin.forwardTo(t, c.proxy)
		c.mustCall("Put", `key:"a" value:"1"`)
		fail(t, c)
		time.Sleep(time.Second)
		expectText(t, c.call("Put", `key:"a" value:"2" prev_kv:true`), `value:"1"`)
		expectText(t, c.call("Put", `key:"a" lease:1`), "lease not found")
		const create = `compare:{key:"b" target:CREATE} success:{request_put:{key:"b"}}`
		one, other := c.callAsync("Txn", create), c.callAsync("Txn", create)
		if both := <-one + <-other; strings.Count(both, "succeeded") != 1 || strings.Count(both, "raft_term") != 2 {
			t.Errorf("two transactions have created one key: %s", both)
		}
		holder := newHolder(t, c.origin)
		lease := holder.grant(60)
		if ttls := holder.renew(lease); ttls[0] != 60 {
			t.Errorf("renewed for %v s", ttls)
		}
		c.mustCall("Lock", fmt.Sprintf(`name:"l" lease:%d`, lease))
		c.mustCall("LeaseRevoke", fmt.Sprint("ID:", lease))
		read := c.callAsync("Range", `key:"a"`, "hasleader", "true")
		time.Sleep(time.Second)
		c.origin.loseProxy(t)
		expectText(t, <-read, "version:2")
	})
}

// TestWriteInFlightKeepsItsRoute: it gets its result when the pause ends. A read does not wait for that.
func TestWriteInFlightKeepsItsRoute(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newProxyCluster(t, nil)
		resume := c.origin.stallWALSyncs(t)
		write := c.callAsync("Put", `key:"a"`)
		time.Sleep(time.Second)
		read := c.callAsync("Range", `key:"a"`)
		time.Sleep(time.Second)
		c.origin.forwardTo(t, c.proxy)
		expectText(t, <-read, "version:1")
		time.AfterFunc(4*time.Second, resume)
		expectText(t, <-write, "revision:2")
	})
}

// TestForwardedWriteIsInterrupted: it is not sent again. Its outcome is unknown unless the origin applies it in time.
func TestForwardedWriteIsInterrupted(t *testing.T) {
	type outcome struct {
		stall time.Duration
		want  string
	}
	cases := map[string]outcome{"pause": {3 * time.Second, "revision:2"}, "stall": {time.Minute, writeUnknown}}
	simulateEach(t, cases, func(t *testing.T, test outcome) {
		c := newProxyCluster(t, nil)
		time.AfterFunc(test.stall, c.origin.stallWALSyncs(t))
		c.origin.forwardTo(t, c.proxy)
		var puts atomic.Int32
		propose := func(ctx context.Context, command kv.Command) (node.Result[kv.Response], error) {
			result, err := c.proxy.node.Node.ProposeTagged(ctx, command, ctx.Value(tagKey{}).(*proposaltag.Tag))
			if command.Put != nil {
				puts.Add(1)
				<-ctx.Done()
			}
			return result, err
		}
		c.proxy.node.propose.Store(&propose)
		write := c.callAsync("Put", `key:"a"`)
		eventually(t, "the put is applied", func() bool { return puts.Load() == 1 })
		c.proxy.proxy.Stop()
		c.origin.forwardTo(t, c.leader)
		expectText(t, <-write, test.want)
		expectText(t, c.call("Range", `key:"a"`), "version:1")
	})
}

func TestUnsentWriteUsesTheNextRoute(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newProxyCluster(t, nil)
		c.origin.stallWALSyncs(t)
		c.origin.forwardTo(t, c.proxy)
		stalled := health.View{Self: health.Member{Stalled: health.WAL}, Proxy: balsa.NodeID(c.proxy.config.ID)}
		c.origin.Config.Health.Publish(stalled)
		c.proxy.proxy.Stop()
		time.Sleep(time.Second)
		write := c.callAsync("Put", `key:"a"`)
		time.Sleep(time.Second + time.Millisecond)
		c.origin.forwardTo(t, c.leader)
		expectText(t, <-write, "revision:2")

		c.origin.Config.Health.Publish(stalled)
		eventually(t, "the route to an unhealthy proxy ends", func() bool { return c.origin.Routing.Route() == nil })
	})
}

// TestRejectionsAtStalledMember: they come at once, and the call has no effect.
func TestRejectionsAtStalledMember(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newProxyCluster(t, nil)
		_, root, ann := c.origin.withUsers(t)
		c.origin.stallWALSyncs(t)
		c.origin.forwardTo(t, c.proxy)
		stalled := health.Member{Stalled: health.WAL}
		c.origin.Config.Health.Publish(health.View{Self: stalled, Proxy: c.proxy.Status().ID})
		expectText(t, c.call("Lock", `name:"l"`, "token", ann), "permission denied")
		c.proxy.Budget.Force(nil, 1<<50)
		put := fmt.Sprintf(`key:"a" value:%q`, strings.Repeat("v", 1<<20))
		expectText(t, c.call("Put", put, "token", root), "memory limit")
		got := caller{t, c.leader.conn}.call("LeaseLeases", "", "token", root)
		if !strings.Contains(got, "revision:1") || strings.Contains(got, "leases:") {
			t.Errorf("afterwards: %s", got)
		}
	})
}

// TestSerializableReadsStayLocal: once a member has applied what it has passed on, they need no proxy and no quorum.
func TestSerializableReadsStayLocal(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newProxyCluster(t, nil)
		resume := c.origin.stallWALSyncs(t)
		c.origin.forwardTo(t, c.proxy)
		c.mustCall("Put", `key:"a" value:"1"`)
		expectText(t, c.call("Range", `key:"a" serializable:true`), `value:"1"`)
		resume()
		time.Sleep(time.Second)
		c.origin.stallWALSyncs(t)
		caller{t, c.leader.conn}.mustCall("Put", `key:"a" value:"2"`)
		expectText(t, c.call("Status", ""), "revision:2")
		expectText(t, c.call("Range", `key:"a" serializable:true`), `value:"1"`)
		c.leader.Close()
		c.proxy.Close()
		expectText(t, c.call("Range", `key:"a" serializable:true`), `value:"1"`)
	})
}

// TestWaitersKeepTheirTurn: a client that waits for a lock or an election notices no change of route, even after its
// token has expired.
func TestWaitersKeepTheirTurn(t *testing.T) {
	ends := maps.Clone(proxyFaults)
	ends["origin stalled"] = func(t *testing.T, c *proxyCluster) { c.origin.stallWALSyncs(t) }
	simulateEach(t, ends, func(t *testing.T, end func(*testing.T, *proxyCluster)) {
		c := newProxyCluster(t, func(c *Config) { c.AuthTokenTTL = 2 * time.Second })
		c.mustCall("LeaseGrant", "ID:1 TTL:100")
		c.mustCall("Lock", `name:"l" lease:1`)
		c.mustCall("Campaign", `name:"e" lease:1`)
		atLeader, root, _ := c.leader.withUsers(t)
		time.Sleep(time.Second / 2)
		lock := c.callAsync("Lock", `name:"l"`, "token", root)
		time.Sleep(time.Second / 4)
		c.origin.forwardTo(t, c.leader)
		campaign := c.callAsync("Campaign", `name:"e"`, "token", root)
		time.Sleep(5 * time.Second)
		c.origin.loseProxy(t)
		c.origin.forwardTo(t, c.proxy)
		time.Sleep(time.Second)
		end(t, c)
		time.Sleep(10 * time.Second)
		atLeader.mustCall("LeaseRevoke", "ID:1", "token", atLeader.login("root", "r"))
		expectText(t, <-lock, `key:"l/`)
		expectText(t, <-campaign, `key:"e/`)
		time.Sleep(time.Second)
		expectText(t, atLeader.call("Range", `key:"a" range_end:"z"`, "token", atLeader.login("root", "r")), "count:2")
	})
}

// TestForwardedLoginIsNotHashedAgain: the proxy has no CPU for passwords.
func TestForwardedLoginIsNotHashedAgain(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newProxyCluster(t, nil)
		_, root, _ := c.origin.withUsers(t)
		c.origin.stallWALSyncs(t)
		c.origin.forwardTo(t, c.proxy)
		c.mustCall("UserChangePassword", `name:"ann" password:"new"`, "token", root)
		expectText(t, c.call("Authenticate", `name:"ann" password:"a"`), "authentication failed")
		expectText(t, c.call("Authenticate", `name:"root" password:"wrong"`), "authentication failed")
		for range cap(c.proxy.Passwords.Waiting) {
			c.proxy.Passwords.Waiting <- struct{}{}
		}
		c.login("root", "r")
	})
}

// TestRenewalsAtStalledMember: the stream lasts, and gets the permissions that the member has not applied.
func TestRenewalsAtStalledMember(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newProxyCluster(t, nil)
		_, root, ann := c.origin.withUsers(t)
		c.mustCall("LeaseGrant", "ID:1 TTL:60", "token", ann)
		holder := newHolder(t, c.origin)
		holder.stream, _ = holder.LeaseKeepAlive(metadata.AppendToOutgoingContext(t.Context(), "token", ann))
		holder.renew(1)
		c.origin.stallWALSyncs(t)
		c.origin.forwardTo(t, c.proxy)
		c.mustCall("LeaseGrant", "ID:2 TTL:30", "token", ann)
		expectText(t, fmt.Sprint(holder.renew(1, 2, 3, 1)), "[60 30 0 60]")
		c.mustCall("Put", `key:"z" lease:1`, "token", root)
		holder.stream.Send(&pb.LeaseKeepAliveRequest{ID: 1})
		expectText(t, fmt.Sprint(holder.stream.Recv()), "permission denied")
	})
}

func TestForwardedRangeStream(t *testing.T) {
	faults := maps.Clone(proxyFaults)
	faults["stalled"] = func(t *testing.T, c *proxyCluster) { c.origin.stallWALSyncs(t) }
	simulateEach(t, faults, func(t *testing.T, fail func(*testing.T, *proxyCluster)) {
		c := newProxyCluster(t, nil)
		c.origin.forwardTo(t, c.proxy)
		fail(t, c)
		for _, key := range "abc" {
			put := fmt.Sprintf(`key:"%c" value:%q`, key, strings.Repeat("v", 600<<10))
			caller{t, c.leader.conn}.mustCall("Put", put)
		}
		all := &pb.RangeRequest{Key: []byte("a"), RangeEnd: []byte("z")}
		stream, err := pb.NewKVClient(c.conn).RangeStream(t.Context(), all)
		keys := 0
		for err == nil {
			var part *pb.RangeStreamResponse
			part, err = stream.Recv()
			keys += len(part.GetRangeResponse().GetKvs())
		}
		if keys != 3 || err != io.EOF {
			t.Errorf("%d keys, %v", keys, err)
		}
		expectText(t, c.call("Range", `key:"c" keys_only:true serializable:true`), "count:1")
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
