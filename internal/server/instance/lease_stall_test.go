package instance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/metadata"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs"
)

// ioPause blocks I/O while it is set.
type ioPause struct{ atomic.Bool }

func (p *ioPause) wait() {
	for p.Load() {
		time.Sleep(50 * time.Millisecond)
	}
}

// pausedWAL is a file system that can pause the fsyncs of the WAL.
type pausedWAL struct {
	vfs.FS
	pause *ioPause
}

func (w pausedWAL) Create(name string) (vfs.File, error) { return w.wrap(w.FS.Create, name) }
func (w pausedWAL) Open(name string) (vfs.File, error)   { return w.wrap(w.FS.Open, name) }

func (w pausedWAL) wrap(open func(string) (vfs.File, error), name string) (vfs.File, error) {
	f, err := open(name)
	if err != nil || !strings.Contains(name, "/wal/") {
		return f, err
	}
	return pausedSegment{f, w.pause}, nil
}

type pausedSegment struct {
	vfs.File
	pause *ioPause
}

func (s pausedSegment) Sync() error {
	s.pause.wait()
	return s.File.Sync()
}

// pausedReads is a store's disk that can pause reads.
type pausedReads struct {
	kv.Disk
	pause *ioPause
}

func (d pausedReads) Read() (kv.DiskReader, error) {
	d.pause.wait()
	return d.Disk.Read()
}

type pausableMember struct {
	*testServer
	wal, reads ioPause
}

type pausableCluster []*pausableMember

// newPausableCluster returns the leader first, and a lease of 5 s.
func newPausableCluster(t *testing.T) (members pausableCluster, id int64) {
	for _, c := range initialMembersOf(t, 3) {
		m := &pausableMember{}
		diskStore(&c)
		openDisk := c.OpenStore
		c.OpenStore = func() (kv.Disk, error) {
			d, err := openDisk()
			return pausedReads{d, &m.reads}, err
		}
		c.Env.FS = pausedWAL{c.Env.FS, &m.wal}
		c.ElectionTimeout, c.HeartbeatInterval = time.Second, 100*time.Millisecond
		m.testServer = open(t, c)
		members = append(members, m)
	}
	t.Cleanup(members.resume)
	for _, m := range members {
		<-m.Ready()
	}
	leader := slices.IndexFunc(members, (*pausableMember).isLeading)
	members[0], members[leader] = members[leader], members[0]
	id = newHolder(t, members[0].testServer).grant(5)
	time.Sleep(time.Second)
	return members, id
}

func (c pausableCluster) resume() {
	for _, m := range c {
		m.wal.Store(false)
		m.reads.Store(false)
	}
	time.Sleep(200 * time.Millisecond)
}

// stallAppliers makes every member's applier wait for a read.
func (c pausableCluster) stallAppliers(t *testing.T) {
	for _, m := range c {
		m.reads.Store(true)
	}
	c.commitUnapplied(t, kv.Command{DeleteRange: &kv.DeleteRangeRequest{Key: []byte("x"), RangeEnd: []byte("y")}})
}

func (c pausableCluster) commitUnapplied(t *testing.T, command kv.Command) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err := c[0].node.Propose(ctx, command)
	if s := c[0].node.Status(); err == nil || s.CommitIndex != s.LastIndex {
		t.Fatalf("the command is applied, or is not committed: %+v", s)
	}
}

// expectRenewals renews leases of 5 s at every member, during a stall and after it.
func (c pausableCluster) expectRenewals(t *testing.T, stall time.Duration, ids ...int64) {
	t.Helper()
	for round := range 10 {
		if round == 8 {
			c.resume()
		}
		for i, m := range c {
			started := time.Now()
			ttls := newHolder(t, m.testServer).renew(ids...)
			if took := time.Since(started); slices.Min(ttls) != 5 || took > time.Second/2 {
				t.Fatalf("in round %d, member %d returns the TTLs %v in %v", round, i, ttls, took)
			}
		}
		time.Sleep(stall / 8)
	}
}

func TestLeaseSurvivesStalledAppliers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		members, id := newPausableCluster(t)
		members.stallAppliers(t)
		members.expectRenewals(t, 8*time.Second, id)
	})
}

func TestLeaseKeysWaitForTheApplier(t *testing.T) {
	simulate(t, func(t *testing.T) {
		members, id := newPausableCluster(t)
		members.stallAppliers(t)
		members.commitUnapplied(t, kv.Command{Put: &kv.PutRequest{Key: []byte("unapplied"), Lease: id}})
		time.AfterFunc(50*time.Millisecond, func() { members[0].reads.Store(false) })
		request := &pb.LeaseTimeToLiveRequest{ID: id, Keys: true}
		if r, err := pb.NewLeaseClient(members[0].conn).LeaseTimeToLive(t.Context(), request); len(r.GetKeys()) != 1 {
			t.Errorf("TimeToLive returned %v, %v, want the committed key", r, err)
		}
	})
}

func TestNewLeaderRenewsBehindAStalledApplier(t *testing.T) {
	simulate(t, func(t *testing.T) {
		members, id := newPausableCluster(t)
		members.stallAppliers(t)
		if err := members[0].node.TransferLeadership(t.Context(), balsa.NodeID(members[1].config.ID)); err != nil {
			t.Fatal(err)
		}
		members.expectRenewals(t, 8*time.Second, id)
	})
}

// TestLeaseSurvivesAStallOfAllWALs also renews a lease that is granted after the first WAL has stalled.
func TestLeaseSurvivesAStallOfAllWALs(t *testing.T) {
	for first, name := range []string{"leader first", "follower first"} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				members, id := newPausableCluster(t)
				newHolder(t, members[first].testServer).grant(5) // the last append
				members[first].wal.Store(true)
				late := newHolder(t, members[2].testServer).grant(5)
				for _, m := range members {
					m.wal.Store(true)
				}
				go pb.NewKVClient(members[2].conn).Put(t.Context(), &pb.PutRequest{Key: []byte("k")})
				// After 2 s without an append, the preparer waits for the WAL's mutex, which stops the simulated clock.
				members.expectRenewals(t, 1800*time.Millisecond, id, late)
			})
		})
	}
}

// TestUnappliedRevocation: the lease gets no response until it is gone, and does not block its stream.
func TestUnappliedRevocation(t *testing.T) {
	simulate(t, func(t *testing.T) {
		members, id := newPausableCluster(t)
		revoked := newHolder(t, members[0].testServer).grant(5)
		members.stallAppliers(t)
		members.commitUnapplied(t, kv.Command{LeaseRevoke: &kv.LeaseRevokeRequest{ID: revoked}})
		holders := []*holder{newHolder(t, members[0].testServer), newHolder(t, members[1].testServer)}
		for _, h := range holders {
			h.renew(id)
			h.stream.Send(&pb.LeaseKeepAliveRequest{ID: revoked}) // Recv fails too after an error
			started := time.Now()
			if ttls := h.renew(id); ttls[0] != 5 || time.Since(started) > time.Second {
				t.Errorf("the other lease has TTL %d after %v", ttls[0], time.Since(started))
			}
			h.stream.CloseSend()
		}
		time.Sleep(time.Second)
		members.resume()
		for _, h := range holders {
			if r, err := h.stream.Recv(); err != nil || r.ID != revoked || r.TTL != 0 {
				t.Errorf("the revoked lease: %v, %v", r, err)
			}
		}
	})
}

// TestUndecidedRenewalTimesOutAlone: its timeout does not end a stream that renews another lease.
func TestUndecidedRenewalTimesOutAlone(t *testing.T) {
	simulate(t, func(t *testing.T) {
		members, id := newPausableCluster(t)
		shared, alone := newHolder(t, members[0].testServer), newHolder(t, members[0].testServer)
		revoked := shared.grant(5)
		shared.renew(id, revoked)
		alone.renew(revoked)
		members.stallAppliers(t)
		members.commitUnapplied(t, kv.Command{LeaseRevoke: &kv.LeaseRevokeRequest{ID: revoked}})
		shared.stream.Send(&pb.LeaseKeepAliveRequest{ID: revoked})
		alone.stream.Send(&pb.LeaseKeepAliveRequest{ID: revoked})
		for range members[0].Config.Timeout/time.Second + 2 {
			time.Sleep(time.Second)
			shared.renew(id)
		}
		_, err := alone.stream.Recv()
		expectText(t, fmt.Sprint(err), "request timed out")
	})
}

// TestResentUndecidedRenewals: they do not block the stream, and each gets a response.
func TestResentUndecidedRenewals(t *testing.T) {
	simulate(t, func(t *testing.T) {
		members, id := newPausableCluster(t)
		h := newHolder(t, members[0].testServer)
		revoked := h.grant(5)
		members.stallAppliers(t)
		members.commitUnapplied(t, kv.Command{LeaseRevoke: &kv.LeaseRevokeRequest{ID: revoked}})
		h.renew(id)
		const resent = 600
		for range resent {
			h.stream.Send(&pb.LeaseKeepAliveRequest{ID: revoked})
		}
		time.Sleep(time.Second)
		h.renew(id)
		members.resume()
		for range resent {
			if r, err := h.stream.Recv(); err != nil || r.ID != revoked || r.TTL != 0 {
				t.Fatalf("the revoked lease: %v, %v", r, err)
			}
		}
		h.renew(id)
	})
}

func TestNewLeaderRenewsAnUnappliedGrant(t *testing.T) {
	simulate(t, func(t *testing.T) {
		members, id := newPausableCluster(t)
		caller{t, members[0].conn}.mustCall("LeaseRevoke", fmt.Sprint("ID:", id))
		time.Sleep(time.Second)
		members.stallAppliers(t)
		members.commitUnapplied(t, kv.Command{LeaseGrant: &kv.LeaseGrantRequest{ID: 1, TTL: 5}})
		if err := members[0].node.TransferLeadership(t.Context(), balsa.NodeID(members[1].config.ID)); err != nil {
			t.Fatal(err)
		}
		members.expectRenewals(t, time.Second, 1)
	})
}

func TestStallDoesNotCountTowardTheTTL(t *testing.T) {
	simulate(t, func(t *testing.T) {
		members, id := newPausableCluster(t)
		members.stallAppliers(t)
		time.Sleep(7 * time.Second)
		members.resume()
		if _, exists := members[0].Store.Lease(id); !exists {
			t.Error("the lease has expired at the end of the stall")
		}
		time.Sleep(4 * time.Second)
		if _, exists := members[0].Store.Lease(id); exists {
			t.Error("the lease does not expire after the stall")
		}
	})
}

// TestRenewalPermissionIsCached: the check of a lease's keys needs no disk, but follows users, keys and roles.
func TestRenewalPermissionIsCached(t *testing.T) {
	simulate(t, func(t *testing.T) {
		members, id := newPausableCluster(t)
		m := members[0]
		c, root, ann := m.withUsers(t)
		expect := func(when string, want bool) {
			t.Helper()
			ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(t.Context(), "token", ann), time.Second)
			defer cancel()
			if ttl := (wanMember{testServer: m.testServer}).renewOnce(ctx, id); (ttl > 0) != want {
				t.Errorf("%s: the TTL is %d", when, ttl)
			}
			m.reads.Store(false)
		}
		attach := func(key, token string) { c.mustCall("Put", fmt.Sprintf("key:%q lease:%d", key, id), "token", token) }
		const mayWrite = `name:"reader" perm:{permType:WRITE key:"n" range_end:"p"}`
		c.mustCall("RoleGrantPermission", mayWrite, "token", root)
		m.reads.Store(true)
		expect("without keys, in a stall", true)
		attach("n", ann)
		m.reads.Store(true)
		expect("with her own key, in a stall", true)
		attach("o", root)
		expect("with root's key", true)
		m.reads.Store(true)
		expect("with root's key, in a stall", true)

		c.mustCall("RoleRevokePermission", `role:"reader" key:"n" range_end:"p"`, "token", root)
		expect("without the permission", false)
		c.mustCall("RoleGrantPermission", mayWrite, "token", root)
		expect("with the permission again", true)
		attach("z", root)
		expect("with a forbidden key", false)
		expect("after a denial", false)
	})
}

// catchUpCounter counts the calls of access.Checker.Authorize, each of which checks that the member has caught up.
type catchUpCounter struct {
	part.Node
	calls atomic.Int64
}

func (n *catchUpCounter) CheckCaughtUp() error {
	n.calls.Add(1)
	return n.Node.CheckCaughtUp()
}

// TestKnownRenewalIsAuthorizedOnce: a user's cached permission is not checked again, unless the member is behind.
func TestKnownRenewalIsAuthorizedOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		members, id := newPausableCluster(t)
		m := members[0]
		c, root, ann := m.withUsers(t)
		c.mustCall("RoleGrantPermission", `name:"reader" perm:{permType:WRITE key:"n"}`, "token", root)
		c.mustCall("Put", fmt.Sprintf(`key:"n" lease:%d`, id), "token", root)
		synctest.Wait()
		counter := &catchUpCounter{Node: m.Reads.Node}
		own := *m.Base // the other parts share the original
		own.Node, m.Reads.Base = counter, &own
		expect := func(when string, wantsFullCheck bool) {
			t.Helper()
			ctx := metadata.AppendToOutgoingContext(t.Context(), "token", ann)
			ttl := wanMember{testServer: m.testServer}.renewOnce(ctx, id)
			if calls := counter.calls.Swap(0); ttl <= 0 || (calls > 0) != wantsFullCheck {
				t.Errorf("%s: the TTL is %d, after %d full checks", when, ttl, calls)
			}
		}
		expect("the first renewal", true)
		expect("the second renewal", false)
		m.node.behind.Store(new(errors.New("just started")))
		expect("before the member has caught up", true)
	})
}
