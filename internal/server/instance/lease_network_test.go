package instance

import (
	"bytes"
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/transport/memnet"
)

const wanRoundTrip = 40 * time.Millisecond

// wanMember is a member at wanRoundTrip from the others. Its clients have no delay.
type wanMember struct {
	*testServer
	firewall *firewall
	leases   *alteredLeases
}

// wanCluster returns the leader first, and a lease of 60 s that each member has renewed.
func wanCluster(t *testing.T, size int) (members []wanMember, id int64) {
	members = unusedWANCluster(t, size)
	id = newHolder(t, members[0].testServer).grant(60)
	for _, m := range members {
		newHolder(t, m.testServer).renew(id)
	}
	time.Sleep(time.Second)
	return members, id
}

// unusedWANCluster returns the leader first.
func unusedWANCluster(t *testing.T, size int) (members []wanMember) {
	network := simulationOf(t).network
	network.BothWays(localHost, localHost, memnet.Link{Delay: wanRoundTrip / 2})
	for _, c := range initialMembersOf(t, size) {
		m := wanMember{firewall: &firewall{Network: c.Env.Network}, leases: &alteredLeases{}}
		c.Env.Network, c.ElectionTimeout, c.HeartbeatInterval = m.firewall, time.Second, 100*time.Millisecond
		m.testServer = openOver(t, c, func(st part.Store) part.Store {
			m.leases.Store = st
			return m.leases
		})
		m.conn = dial(t, m.address(), withDialer(network.Host("client").DialContext))
		members = append(members, m)
	}
	for _, m := range members {
		<-m.Ready()
	}
	time.Sleep(3 * time.Second) // the members measure their round trips
	leader := slices.IndexFunc(members, wanMember.isLeading)
	members[0], members[leader] = members[leader], members[0]
	return members
}

// firewall can silently drop all traffic on the connections that a member has dialed. New connections work.
type firewall struct {
	transport.Network
	mu     sync.Mutex
	conns  []*droppableConn
	mtu    atomic.Int64 // if set, a larger write blocks its connection
	marked int          // len(conns) at the last mark
}

func (f *firewall) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := f.Network.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	c := &droppableConn{Conn: conn, to: address, mtu: &f.mtu}
	f.conns = append(f.conns, c)
	return c, nil
}

// mark returns the number of connections since the last mark.
func (f *firewall) mark() (dialed int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	dialed, f.marked = len(f.conns)-f.marked, len(f.conns)
	return dialed
}

// drop drops the connections to a member: all, or those that carry gRPC.
func (f *firewall) drop(to wanMember, all bool) {
	self, _ := to.config.Initial(to.config.ID)
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, c := range f.conns {
		if "http://"+c.to == self.PeerURLs[0] && (all || c.isGRPC.Load()) {
			c.dropped.Store(true)
		}
	}
}

type droppableConn struct {
	net.Conn
	to      string
	mtu     *atomic.Int64
	dropped atomic.Bool
	isGRPC  atomic.Bool
}

func (c *droppableConn) Write(b []byte) (int, error) {
	if bytes.HasPrefix(b, []byte("PRI * HTTP/2.0")) {
		c.isGRPC.Store(true)
	}
	if mtu := c.mtu.Load(); mtu > 0 && int64(len(b)) > mtu {
		c.dropped.Store(true)
	}
	if c.dropped.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c *droppableConn) Read(b []byte) (int, error) {
	for {
		n, err := c.Conn.Read(b)
		if !c.dropped.Load() {
			return n, err
		}
		if err != nil {
			return 0, err
		}
	}
}

// alteredLeases is a store that can name another lessor, or lack its leases.
type alteredLeases struct {
	part.Store
	deposed, revoked atomic.Bool
}

func (a *alteredLeases) Keeper() kv.Keeper {
	if a.deposed.Load() {
		return kv.Keeper{Member: 7, Token: 7}
	}
	return a.Store.Keeper()
}

func (a *alteredLeases) Lease(id int64) (kv.Lease, bool) {
	if a.revoked.Load() {
		return kv.Lease{}, false
	}
	return a.Store.Lease(id)
}

func (m wanMember) beforeRead(f func(context.Context) error) { m.node.read.Store(&f) }

func (m wanMember) rejectProposals() {
	reject := func(context.Context, kv.Command) (node.Result[kv.Response], error) {
		return node.Result[kv.Response]{}, errors.New("the test rejects proposals")
	}
	m.node.propose.Store(&reject)
}

func blockRead(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

// renewOnce renews a lease on a new stream, and returns its TTL, or 0 after an error.
func (m wanMember) renewOnce(ctx context.Context, id int64) int64 {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := pb.NewLeaseClient(m.conn).LeaseKeepAlive(ctx)
	if err != nil || stream.Send(&pb.LeaseKeepAliveRequest{ID: id}) != nil {
		return 0
	}
	r, _ := stream.Recv()
	return r.GetTTL()
}

// grantedTTL is like renewOnce, but calls TimeToLive.
func (m wanMember) grantedTTL(ctx context.Context, id int64) int64 {
	r, _ := pb.NewLeaseClient(m.conn).LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id})
	return r.GetGrantedTTL()
}

// expectRoundTrips makes n calls of each kind at an interval, and checks the slowest.
func (m wanMember) expectRoundTrips(t *testing.T, id int64, n int, interval time.Duration, limit float64) {
	t.Helper()
	stream, err := pb.NewLeaseClient(m.conn).LeaseKeepAlive(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var sending sync.Mutex
	receiving := make(chan struct{}, 1) // a FIFO lock
	onStream := func(_ context.Context, id int64) int64 {
		sending.Lock()
		stream.Send(&pb.LeaseKeepAliveRequest{ID: id}) // Recv fails too after an error
		sending.Unlock()
		receiving <- struct{}{}
		defer func() { <-receiving }()
		r, _ := stream.Recv()
		return r.GetTTL()
	}
	for name, call := range map[string]func(context.Context, int64) int64{
		"KeepAliveOnce": m.renewOnce, "KeepAlive": onStream, "TimeToLive": m.grantedTTL,
	} {
		took := make([]float64, n)
		var calls sync.WaitGroup
		for i := range n {
			calls.Go(func() {
				started := time.Now()
				if ttl := call(t.Context(), id); ttl != 60 {
					t.Errorf("%s returned a TTL of %d", name, ttl)
				}
				took[i] = float64(time.Since(started)) / float64(wanRoundTrip)
			})
			time.Sleep(interval)
		}
		calls.Wait()
		if slices.Max(took) > limit {
			t.Errorf("%s every %v took %.2f round trips, want at most %v", name, interval, slices.Max(took), limit)
		}
	}
}

func TestRenewalTakesOneRoundTrip(t *testing.T) {
	simulate(t, func(t *testing.T) {
		members, id := wanCluster(t, 3)
		for _, m := range members {
			m.expectRoundTrips(t, id, 2, 3*wanRoundTrip, 1.05)
		}
	})
}

func TestFirstRenewalDoesNotDial(t *testing.T) {
	simulate(t, func(t *testing.T) {
		members := unusedWANCluster(t, 3)
		members[1].firewall.mark()
		time.Sleep(130 * time.Second) // gRPC closes an unused connection within two minutes
		if dialed := members[1].firewall.mark(); dialed != 0 {
			t.Errorf("the idle follower dialed %d connections", dialed)
		}
		id := newHolder(t, members[0].testServer).grant(60)
		time.Sleep(time.Second)
		members[1].expectRoundTrips(t, id, 1, 0, 1.05)
		if err := members[0].node.TransferLeadership(t.Context(), balsa.NodeID(members[2].config.ID)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		for _, m := range members {
			m.expectRoundTrips(t, id, 1, 0, 1.05)
		}
	})
}

// TestFirstLeaseWaitsForNoTimer: one round trip commits the lessor, and one confirms the renewal.
func TestFirstLeaseWaitsForNoTimer(t *testing.T) {
	simulate(t, func(t *testing.T) {
		leader := unusedWANCluster(t, 3)[0]
		leader.expectRoundTrips(t, newHolder(t, leader.testServer).grant(60), 1, 0, 2.05)
	})
}

func TestLeaseKeysTakeOneRoundTrip(t *testing.T) {
	simulate(t, func(t *testing.T) {
		members, id := wanCluster(t, 3)
		for i, m := range members {
			put := &pb.PutRequest{Key: []byte{'a' + byte(i)}, Lease: id}
			if _, err := pb.NewKVClient(members[0].conn).Put(t.Context(), put); err != nil {
				t.Fatal(err)
			}
			started, request := time.Now(), &pb.LeaseTimeToLiveRequest{ID: id, Keys: true}
			r, err := pb.NewLeaseClient(m.conn).LeaseTimeToLive(t.Context(), request)
			if took := time.Since(started); len(r.GetKeys()) != i+1 || took > wanRoundTrip*21/20 {
				t.Errorf("member %d returned %q, %v after %v", i, r.GetKeys(), err, took)
			}
		}
	})
}

func TestRenewalsArePipelined(t *testing.T) {
	simulate(t, func(t *testing.T) {
		members, id := wanCluster(t, 3)
		for _, m := range members[:2] {
			m.expectRoundTrips(t, id, 50, 5*time.Millisecond, 1.01)
			m.expectRoundTrips(t, id, 500, 100*time.Microsecond, 1.05)
		}
	})
}

func TestRenewalsWithFiveVoters(t *testing.T) {
	simulate(t, func(t *testing.T) {
		members, id := wanCluster(t, 5)
		members[1].expectRoundTrips(t, id, 2, 3*wanRoundTrip, 2.05)
	})
}

func TestLeaderConfirmsForALaggingFollower(t *testing.T) {
	simulate(t, func(t *testing.T) {
		members, id := wanCluster(t, 3)
		members[1].beforeRead(blockRead)
		members[1].expectRoundTrips(t, id, 2, 3*wanRoundTrip, 2.05)
	})
}

// TestUnconfirmedRenewals: the lessor renews a lease, but the read at the client's member does not confirm that.
func TestUnconfirmedRenewals(t *testing.T) {
	for name, read := range map[string]func(*alteredLeases) error{
		"no quorum": func(*alteredLeases) error { return errors.New("no quorum") },
		"deposed":   func(a *alteredLeases) error { a.deposed.Store(true); return nil },
		"revoked":   func(a *alteredLeases) error { a.revoked.Store(true); return nil },
	} {
		// Each call gets its own cluster. A lessor that is already deposed has no result to confirm.
		calls := map[string]leaseCall{"KeepAlive": wanMember.renewOnce, "TimeToLive": wanMember.grantedTTL}
		for method, call := range calls {
			t.Run(name+"/"+method, func(t *testing.T) {
				simulate(t, func(t *testing.T) { expectUnconfirmed(t, read, call) })
			})
		}
	}
}

// leaseCall returns the TTL of a lease, or 0 after an error.
type leaseCall func(m wanMember, ctx context.Context, id int64) int64

// expectUnconfirmed makes a call at a follower and then at the leader. read runs before each read of that member.
func expectUnconfirmed(t *testing.T, read func(*alteredLeases) error, call leaseCall) {
	members, id := wanCluster(t, 3)
	members[0].beforeRead(blockRead)
	// A deposed lessor that still leads proposes to take over again. Once that is committed, its results are valid.
	// alteredLeases never applies the takeover, so they would be valid only between its commit and its apply.
	members[0].rejectProposals()
	for _, m := range slices.Backward(members[:2]) {
		m.beforeRead(func(context.Context) error { return read(m.leases) })
		ctx, cancel := context.WithTimeout(t.Context(), 10*wanRoundTrip)
		if call(m, ctx, id) > 0 {
			t.Errorf("the client got an unconfirmed result; at the leader: %v", m.isLeading())
		}
		cancel()
	}
}

// TestLeaseSurvivesDroppedConnections renews a lease with the minimum TTL, as often as etcd's client does.
func TestLeaseSurvivesDroppedConnections(t *testing.T) {
	for name, all := range map[string]bool{"all": true, "only gRPC": false} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				members, _ := wanCluster(t, 3)
				leader, follower := members[0], members[1]
				id := newHolder(t, leader.testServer).grant(2)
				follower.firewall.drop(leader, all)
				leader.firewall.drop(follower, all)
				for i := range 12 {
					time.Sleep(2 * time.Second / 3)
					if follower.renewOnce(t.Context(), id) != 2 {
						t.Fatalf("renewal %d failed", i)
					}
				}
			})
		})
	}
}

func TestPeerCallsReplaceADroppedConnection(t *testing.T) {
	simulate(t, func(t *testing.T) {
		members, _ := wanCluster(t, 2)
		conn, err := members[1].Peers.Conn(balsa.NodeID(members[0].config.ID))
		if err != nil {
			t.Fatal(err)
		}
		call := func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 10*wanRoundTrip)
			defer cancel()
			return conn.Invoke(ctx, "/balsa.Levels/Understood", &emptypb.Empty{}, &emptypb.Empty{}) == nil
		}
		eventually(t, "a connection", call)
		time.Sleep(3 * time.Second)
		members[1].firewall.drop(members[0], true)
		if call() {
			t.Fatal("the connection was not dropped")
		}
		time.Sleep(2 * time.Second)
		if !call() {
			t.Error("the connection was not replaced")
		}
	})
}

func TestSlowRenewalKeepsItsConnection(t *testing.T) {
	simulate(t, func(t *testing.T) {
		members, id := wanCluster(t, 3)
		members[0].beforeRead(blockRead)
		members[1].beforeRead(blockRead)
		members[1].firewall.mark()
		members[1].renewOnce(t.Context(), id)
		if dialed := members[1].firewall.mark(); dialed != 0 {
			t.Errorf("the follower dialed %d connections", dialed)
		}
	})
}

// TestPendingRenewalsMoveToTheNewLeader: the old leader never responds.
func TestPendingRenewalsMoveToTheNewLeader(t *testing.T) {
	simulate(t, func(t *testing.T) {
		members, id := wanCluster(t, 3)
		var calls sync.WaitGroup
		for _, m := range members[:2] {
			m.beforeRead(blockRead)
			for _, call := range []func(context.Context, int64) int64{m.renewOnce, m.grantedTTL} {
				calls.Go(func() {
					if call(t.Context(), id) != 60 {
						t.Error("the call failed")
					}
				})
			}
		}
		time.Sleep(wanRoundTrip)
		if err := members[0].node.TransferLeadership(t.Context(), balsa.NodeID(members[2].config.ID)); err != nil {
			t.Error(err)
		}
		transferred := time.Now()
		calls.Wait()
		if took := time.Since(transferred); took > 10*wanRoundTrip { // half of them to connect
			t.Errorf("the calls finished %v after the leader change", took)
		}
	})
}

// TestRevokedLeaseStaysGoneOnAStream: the first renewal is retried after a revocation, and the second precedes that.
func TestRevokedLeaseStaysGoneOnAStream(t *testing.T) {
	simulate(t, func(t *testing.T) {
		members, id := wanCluster(t, 3)
		leases := pb.NewLeaseClient(members[0].conn)
		var reads atomic.Int64
		members[0].beforeRead(func(context.Context) error {
			if reads.Add(1) == 1 {
				time.Sleep(time.Second)
			}
			return nil
		})
		stream, err := leases.LeaseKeepAlive(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			stream.Send(&pb.LeaseKeepAliveRequest{ID: id}) // Recv fails too after an error
			time.Sleep(2 * wanRoundTrip)
		}
		if _, err := leases.LeaseRevoke(t.Context(), &pb.LeaseRevokeRequest{ID: id}); err != nil {
			t.Fatal(err)
		}
		for i := range 2 {
			if r, err := stream.Recv(); err != nil || r.TTL != 0 {
				t.Errorf("response %d: %v, %v", i, r, err)
			}
		}
	})
}
