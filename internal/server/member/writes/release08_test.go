package writes

import (
	"cmp"
	"context"
	"errors"
	"math"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/nodetest"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/grpcjson"
	"github.com/balsa-raft/balsa/internal/server/member/alarms"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/metrics"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// peerKind is how a peer responds.
type peerKind int

const (
	isDown peerKind = iota
	isUpgraded
	keepsLimits // it is upgraded, and keeps peerLimits
	isOldDisk
	isOldMemory // with peerLimits
)

var peerLimits = datadir.MemoryLimits{QuotaBytes: 600 << 20, MemoryBytes: 900 << 20}

// fakePeers are the members 2 and 3.
type fakePeers struct {
	part.Peers
	mu    sync.Mutex
	kinds [2]peerKind
	calls int
	// restarts counts the changes of each kind, which break the connection.
	restarts [2]uint64
}

func (p *fakePeers) Timeout(_ balsa.NodeID, least time.Duration) time.Duration { return least }

func (p *fakePeers) Conn(to balsa.NodeID) (grpc.ClientConnInterface, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.calls++
	return fakeConn{kind: p.kinds[to-2]}, nil
}

// become returns once the peers have been asked several times.
func (p *fakePeers) become(kinds [2]peerKind) (calls int) {
	p.mu.Lock()
	for i := range kinds {
		if kinds[i] != p.kinds[i] {
			p.restarts[i]++
		}
	}
	p.kinds, p.calls = kinds, 0
	p.mu.Unlock()
	time.Sleep(time.Minute)
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.calls
}

// connectedNode has the connections to fakePeers.
type connectedNode struct {
	*nodetest.Lagging
	peers *fakePeers
}

func (n connectedNode) Connections() []node.Connection {
	n.peers.mu.Lock()
	defer n.peers.mu.Unlock()
	return []node.Connection{{ID: 2, SendFailures: n.peers.restarts[0]}, {ID: 3, SendFailures: n.peers.restarts[1]}}
}

type fakeConn struct {
	grpc.ClientConnInterface
	kind peerKind
}

func (c fakeConn) Invoke(_ context.Context, method string, _, out any, _ ...grpc.CallOption) error {
	var response any = diagnosis.Report{
		Store: diagnosis.Store{Quota: peerLimits.QuotaBytes}, Memory: diagnosis.Memory{Limit: peerLimits.MemoryBytes},
	}
	isProbe := strings.HasSuffix(method, "/ReadCorrupt")
	switch {
	case c.kind == isDown:
		return status.Error(codes.Unavailable, "connection refused")
	case c.kind == isUpgraded:
		response = datadir.MemoryLimits{}
	case c.kind == keepsLimits:
		response = peerLimits
	case strings.Contains(method, memoryLimitsService):
		return status.Error(codes.Unimplemented, "unknown service")
	case isProbe && c.kind == isOldDisk:
		return status.Error(codes.Unknown, "malformed message")
	case isProbe:
		return status.Error(codes.Unknown, "its store is not on disk")
	}
	encoded, err := grpcjson.Encode(response)
	proto.Merge(out.(proto.Message), encoded)
	return err
}

// TestMemoryLimitsLastUntilTheLastMember: a member starts with the given limits, and its peers change step by step.
func TestMemoryLimitsLastUntilTheLastMember(t *testing.T) {
	type step struct {
		peers [2]peerKind
		want  datadir.MemoryLimits
	}
	none, own := datadir.MemoryLimits{}, datadir.MemoryLimits{QuotaBytes: 2 << 30, MemoryBytes: 3 << 30}
	for name, test := range map[string]struct {
		recorded   datadir.MemoryLimits
		hasReplica bool // member 3
		steps      []step
	}{
		"rolling upgrade": {own, false, []step{
			{[2]peerKind{isDown, isDown}, own},
			{[2]peerKind{isOldMemory, isOldMemory}, peerLimits},
			{[2]peerKind{isDown, isOldMemory}, peerLimits},
			{[2]peerKind{isUpgraded, isDown}, peerLimits},
			{[2]peerKind{isDown, isUpgraded}, peerLimits}, // member 2 may be on its way back
			{[2]peerKind{keepsLimits, keepsLimits}, none},
		}},
		"rollback after the upgrade": {none, false, []step{
			{[2]peerKind{isUpgraded, isUpgraded}, none},
			{[2]peerKind{isUpgraded, isOldMemory}, peerLimits},
		}},
		"cluster on disk": {none, false, []step{
			{[2]peerKind{isOldDisk, isDown}, none},
			{[2]peerKind{isDown, isOldDisk}, none},
		}},
		"member on disk": {none, false, []step{
			{[2]peerKind{isOldDisk, isDown}, none},
			{[2]peerKind{isOldDisk, isOldMemory}, peerLimits},
			{[2]peerKind{isOldDisk, isUpgraded}, none},
		}},
		"new member": {none, false, []step{{[2]peerKind{keepsLimits, isDown}, peerLimits}}},
		"replica of voters on disk": {none, true, []step{
			{[2]peerKind{isOldDisk, isOldMemory}, datadir.MemoryLimits{MemoryBytes: peerLimits.MemoryBytes}},
		}},
		"replica is last": {none, true, []step{
			{[2]peerKind{isOldMemory, isOldMemory}, peerLimits},
			{[2]peerKind{isUpgraded, isOldMemory}, peerLimits},
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			fsys, peers := memfs.New(), &fakePeers{kinds: test.steps[0].peers}
			manifest := datadir.Manifest{
				Identity: datadir.Identity{ClusterID: 1, Member: 1, Incarnation: 1}, PreviousIDs: []uint64{2},
			}
			record := func(f *datadir.Facts) { f.MemoryLimits = test.recorded }
			err := errors.Join(fsys.MkdirAll("m"), manifest.Write(fsys, "m"), datadir.UpdateFacts(fsys, "m", record))
			if err != nil {
				t.Fatal(err)
			}
			n := &nodetest.Lagging{Before: nodetest.Cluster{Members: []node.Member{
				{ID: 1, Incarnation: 1}, {ID: 2, Incarnation: 2}, {ID: 3, Incarnation: 3, Learner: test.hasReplica},
				{ID: 4, Learner: true}, // it has never started
			}}}
			b := nodetest.Given{
				ID: 1, FS: fsys, MemberDir: "m", Node: connectedNode{n, peers}, Store: &countingStore{}, Peers: peers,
			}.Base()
			quota := alarms.NewQuota(b, nil)
			go NewMemoryLimiter(b, quota, test.recorded).Run(t.Context())
			for i, s := range test.steps {
				peers.become(s.peers)
				facts, err := datadir.ReadFacts(fsys, "m")
				wantQuota := cmp.Or(s.want.QuotaBytes, math.MaxInt64)
				if err != nil || facts.MemoryLimits != s.want || quota.Limit() != wantQuota {
					t.Errorf("%s, step %d: %+v and a quota of %d, want %+v: %v", name, i, facts.MemoryLimits,
						quota.Limit(), s.want, err)
				}
			}
			upgraded := [2]peerKind{isUpgraded, isUpgraded}
			peers.become(upgraded)
			if calls := peers.become(upgraded); calls > 0 || !quota.IsUnlimited() {
				t.Errorf("%s: after the upgrade, %d calls and a quota of %d", name, calls, quota.Limit())
			}
		})
	}
}

// countingStore is an empty store that claims to have keys in each range, and on lease 7.
type countingStore struct {
	part.Store
	keys, compacted int64
}

func (s *countingStore) Members() []kv.MemberAttributes { return nil }
func (s *countingStore) Revision() (int64, int64)       { return 0, s.compacted }
func (s *countingStore) Size() int64                    { return 0 }
func (s *countingStore) Counts() kv.Counts              { return kv.Counts{Keys: int(s.keys)} }

func (s *countingStore) RangeContext(context.Context, kv.RangeRequest) (kv.RangeResponse, error) {
	return kv.RangeResponse{Count: s.keys}, nil
}

func (s *countingStore) CountLeaseKeys(id int64) int64 {
	if id != 7 {
		return 0
	}
	return s.keys
}

// fittingKeys is how many tombstones fit into the memory of smallLimiter.
const fittingKeys = 3 * manyKeys

func smallLimiter(st *countingStore) *MemoryLimiter {
	b := nodetest.Given{Store: st, Metrics: metrics.New(false)}.Base()
	// The Go runtime gets half of a small memory, and the tombstones half of what the keys leave of that.
	limits := datadir.MemoryLimits{
		MemoryBytes: 2 * fittingKeys * (keyOverheadBytes + 2*tombstoneBytes), QuotaBytes: 1 << 20,
	}
	return NewMemoryLimiter(b, alarms.NewQuota(b, nil), limits)
}

// TestQuotaIsThatOfTheMemoryStore: the same keys are larger there, and stay until a compaction.
func TestQuotaIsThatOfTheMemoryStore(t *testing.T) {
	st := &countingStore{}
	l := smallLimiter(st)
	for _, step := range []struct{ keys, compacted, reported, overhead int64 }{
		{100, 0, 0, 100 * keyOverheadBytes}, {10, 0, 0, 100 * keyOverheadBytes}, {10, 5, 0, 10 * keyOverheadBytes},
		{10, 5, 9000, 9000}, {10, 5, 0, 9000}, {10, 5, 5000, 5000}, {1e6, 5, 0, 1<<20 - 1},
	} {
		st.keys, st.compacted = step.keys, step.compacted
		if l.updateQuota(step.reported); l.quota.Limit() != 1<<20-step.overhead {
			t.Errorf("%+v: the quota is %d", step, l.quota.Limit())
		}
	}
}

// TestLargeDeletesFitTheMemoryStore: also in a transaction, and together with those in flight.
func TestLargeDeletesFitTheMemoryStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st := &countingStore{}
		l := smallLimiter(st)
		st.keys = fittingKeys + 1
		all := kv.Op{DeleteRange: &kv.DeleteRangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}}
		expect := func(what string, ctx context.Context, op kv.Op, want codes.Code) {
			t.Helper()
			if err := l.check(ctx, op); status.Code(err) != want {
				t.Errorf("%s: %v", what, err)
			}
		}
		expect("too many", t.Context(), all, codes.ResourceExhausted)
		inTxn := kv.Op{Txn: &kv.TxnRequest{Failure: []kv.Op{all, all}}}
		expect("too many in a transaction", t.Context(), inTxn, codes.ResourceExhausted)
		expect("one key", t.Context(), kv.Op{DeleteRange: &kv.DeleteRangeRequest{Key: []byte("a")}}, codes.OK)
		st.keys--
		first, finish := context.WithCancel(t.Context())
		expect("as many as fit", first, inTxn, codes.OK)
		expect("beside that", t.Context(), all, codes.ResourceExhausted)
		finish()
		synctest.Wait()
		expect("after that", t.Context(), all, codes.OK)
		st.keys *= 100
		l.set(datadir.MemoryLimits{})
		expect("after the upgrade", t.Context(), all, codes.OK)
	})
}

// TestLeasesFitTheMemoryStore: a lease accepts keys until its expiry would need too much memory, plus a few more.
func TestLeasesFitTheMemoryStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const late = 25 * putsPerCount // the odds of no count in so many puts are 1 in 70 billion
		st := &countingStore{}
		l := smallLimiter(st)
		put := func(lease int64) kv.Op { return kv.Op{Put: &kv.PutRequest{Key: []byte("k"), Lease: lease}} }
		for st.keys <= fittingKeys+late && l.check(t.Context(), put(7)) == nil {
			st.keys++
		}
		if st.keys < fittingKeys || st.keys > fittingKeys+late {
			t.Fatalf("the lease has accepted %d keys, but there is memory to delete %d", st.keys, fittingKeys)
		}
		inner := kv.Op{Txn: &kv.TxnRequest{Failure: []kv.Op{put(8), put(7)}}}
		err := l.check(t.Context(), kv.Op{Txn: &kv.TxnRequest{Success: []kv.Op{inner}}})
		if status.Code(err) != codes.ResourceExhausted || !strings.Contains(err.Error(), "use another lease") {
			t.Errorf("a key of the full lease in a transaction: %v", err)
		}
		if err := errors.Join(l.check(t.Context(), put(8)), l.check(t.Context(), put(0))); err != nil {
			t.Errorf("a key of another lease, or without one: %v", err)
		}
		st.keys = fittingKeys
		time.Sleep(2 * leaseFullFor)
		if err := l.check(t.Context(), put(7)); err != nil {
			t.Errorf("a while after some of its keys were deleted: %v", err)
		}
	})
}
