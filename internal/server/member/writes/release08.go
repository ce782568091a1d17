package writes

import (
	"cmp"
	"context"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/grpcjson"
	"github.com/balsa-raft/balsa/internal/server/member/alarms"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/platform"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs"
)

// This file protects the members that run 0.8 with --store memory, for the rolling upgrade. It goes once 0.8 is no
// longer a peer, with datadir.Facts.MemoryLimits and alarms.Quota.SetCeiling.
//
// Such a member checks only the writes that it proposes itself. It runs out of memory if another member lets the store
// outgrow it, or proposes a delete whose tombstones do not fit, and again after each restart. The expiry of a lease is
// such a delete, and cannot be rejected. So the upgraded members keep three limits: the quota, the keys of one delete,
// and the keys of one lease.
//
//   - The limits start when this member converts its own directory, or a peer shows that it has the memory store.
//   - While a member with data is silent, they stay, and are also taken over from upgraded peers. They are in the
//     member's facts, and so survive a restart. Silence alone starts none, or a cluster on disk would get them.
//   - They end when all members with data respond in one survey, and none has the memory store. An earlier response
//     does not count: a member that is down may be on its way back to 0.8.

const (
	// manyKeys is how many keys a delete or a lease may have, whatever the memory.
	manyKeys = 10_000
	// tombstoneBytes is the memory that a deleted key takes in the memory store.
	tombstoneBytes = 250
	// keyOverheadBytes is how much more a key adds to the size of the memory store than to that of this one.
	keyOverheadBytes = 192

	// surveyInterval is the pause between two surveys. It is three times as long while the limits apply, because a
	// report costs its member an fsync.
	surveyInterval = time.Second

	// putsPerCount is how often the keys of a lease are counted, which is slow. The sampling is random, because a
	// client may write to its leases round-robin.
	putsPerCount = 4096
	// leaseFullFor is how long a lease counts as full before its keys are counted again.
	leaseFullFor = 5 * time.Second
	// fullLeasesMax bounds the cache of full leases, which is emptied when it is reached. Each has many keys, so there
	// are few.
	fullLeasesMax = 1024

	memoryLimitsService = "balsa.MemoryLimits"
	upgradeAdvice       = "or upgrade or remove the members that run 0.8 with --store memory, also those that are down"
)

// RecordMemoryLimits makes a member that is about to convert its directory keep its own limits. Its peers most likely
// have the same store and memory, and may all be down.
func RecordMemoryLimits(fsys vfs.FS, dir datadir.State, s *settings.Settings) error {
	if !strings.HasPrefix(dir.LastStart.Release, "0.8.") {
		return nil
	}
	own := datadir.MemoryLimits{MemoryBytes: s.MemoryBytes}
	if !s.Replica { // its quota has stopped no writes
		own.QuotaBytes = max(cmp.Or(s.QuotaBackendBytes, s.MemoryBytes/3*2), 0)
	}
	return datadir.UpdateFacts(fsys, dir.Dir, func(f *datadir.Facts) { f.MemoryLimits = own })
}

// MemoryLimiter enforces the limits of the memory store while a member may have that. It is safe for concurrent use.
type MemoryLimiter struct {
	*part.Base
	quota *alarms.Quota

	limits   atomic.Pointer[datadir.MemoryLimits] // nil while none apply
	deleting atomic.Int64                         // the keys of the large deletes in flight
	overhead atomic.Int64                         // by how many bytes the memory store is larger than this one

	compacted int64 // the store's compacted revision when Run last set the overhead

	mu         sync.Mutex
	fullLeases map[int64]fullLease
}

type fullLease struct {
	keys    int64
	counted time.Time
}

// NewMemoryLimiter starts with the limits that the member has recorded.
func NewMemoryLimiter(b *part.Base, quota *alarms.Quota, recorded datadir.MemoryLimits) *MemoryLimiter {
	l := &MemoryLimiter{Base: b, quota: quota}
	l.set(recorded)
	l.updateQuota(0)
	return l
}

func (l *MemoryLimiter) current() datadir.MemoryLimits {
	if limits := l.limits.Load(); limits != nil {
		return *limits
	}
	return datadir.MemoryLimits{}
}

func (l *MemoryLimiter) set(limits datadir.MemoryLimits) {
	switch {
	case limits == l.current():
		return
	case limits == datadir.MemoryLimits{}:
		l.limits.Store(nil)
		l.Logger.Info("no member has the memory store: its limits have ended")
	default:
		l.limits.Store(&limits)
		l.Logger.Info("keeping the limits of the memory store until all members are upgraded",
			"quota-bytes", limits.QuotaBytes, "memory-bytes", limits.MemoryBytes)
	}
}

// updateQuota converts the quota to this store's measure of size. reported is the size of a memory store, or zero if
// none has responded. The overhead is then an estimate, which misses keys that come and go between two calls.
func (l *MemoryLimiter) updateQuota(reported int64) {
	if l.limits.Load() == nil {
		l.quota.SetCeiling(0)
		return
	}
	overhead := max(keyOverheadBytes*int64(l.Store.Counts().Keys), reported-l.Store.Size())
	_, compacted := l.Store.Revision()
	if reported == 0 && compacted == l.compacted { // a deleted key keeps its memory until a compaction
		overhead = max(overhead, l.overhead.Load())
	}
	l.compacted = compacted
	l.overhead.Store(overhead)
	ceiling := l.current().QuotaBytes
	if ceiling > 0 {
		ceiling = max(ceiling-overhead, 1)
	}
	l.quota.SetCeiling(ceiling)
}

// keysMax returns how many keys may be deleted at once. As in 0.8, their tombstones may take half of the memory that
// the store leaves.
func (l *MemoryLimiter) keysMax(limits *datadir.MemoryLimits) int64 {
	used := l.Store.Size() + max(l.overhead.Load(), keyOverheadBytes*int64(l.Store.Counts().Keys))
	return max((platform.GoLimit(limits.MemoryBytes)-used)/2/tombstoneBytes, manyKeys)
}

// Run surveys the members until ctx ends. It makes no calls while all are known to have their keys on disk.
func (l *MemoryLimiter) Run(ctx context.Context) {
	recorded, onDisk := l.current(), map[peerRun]bool{}
	for pause := time.Duration(0); wakeup.Sleep(ctx, pause); {
		if members := l.Node.Status().Members; len(members) > 0 { // a member that joins knows none at first
			onDisk = l.survey(ctx, members, onDisk)
		}
		if limits := l.current(); limits != recorded {
			err := datadir.UpdateFacts(l.Files(), l.MemberDir, func(f *datadir.Facts) { f.MemoryLimits = limits })
			if err == nil {
				recorded = limits
			} else {
				l.Logger.Warn("failed to record the limits of the memory store; will retry", "error", err)
			}
		}
		if pause = wakeup.Until(surveyInterval); l.limits.Load() != nil {
			pause, onDisk = 3*surveyInterval, nil
		}
	}
}

// peerRun is a member until its connection breaks. It may then come back as 0.8, with the memory store.
type peerRun struct {
	node.Member
	failures uint64
}

// peerStore is what a member has shown of its store.
type peerStore struct {
	isMemory bool
	limits   datadir.MemoryLimits // those of its memory store, or those that it keeps for others
	bytes    int64                // the size of its memory store
	err      error
}

// survey updates the limits. It asks the members that are not known to be on disk, and returns those that are now.
func (l *MemoryLimiter) survey(
	ctx context.Context, members []node.Member, known map[peerRun]bool,
) map[peerRun]bool {
	stores, runs := make([]peerStore, len(members)), make([]peerRun, len(members))
	failures := map[balsa.NodeID]uint64{}
	for _, c := range l.Node.Connections() {
		failures[c.ID] = c.SendFailures
	}
	var asked sync.WaitGroup
	for i, m := range members {
		if runs[i] = (peerRun{m, failures[m.ID]}); known[runs[i]] || uint64(m.ID) == l.ID {
			continue
		}
		if hasData := m.Incarnation != 0 || part.IsPublished(l.Store.Members(), m.ID); hasData {
			asked.Go(func() { stores[i] = l.ask(ctx, m.ID) })
		}
	}
	asked.Wait()
	var found datadir.MemoryLimits
	var largest int64
	kept, isComplete, onDisk := l.current(), true, map[peerRun]bool{}
	for i, s := range stores {
		isComplete = isComplete && s.err == nil
		if !s.isMemory {
			kept, onDisk[runs[i]] = tighter(kept, s.limits), s.err == nil
			continue
		}
		if part.IsLearner(members[i]) { // its own quota has stopped no writes, but that of the voters has protected it
			s.limits.QuotaBytes = l.current().QuotaBytes
		}
		found, largest = tighter(found, s.limits), max(largest, s.bytes)
	}
	//mutant:false silent-member-loses-its-memory-limits
	if !isComplete {
		found = tighter(found, kept)
	}
	l.set(found)
	l.updateQuota(largest)
	return onDisk
}

func tighter(a, b datadir.MemoryLimits) datadir.MemoryLimits {
	least := func(x, y int64) int64 { return min(cmp.Or(x, y), cmp.Or(y, x)) }
	return datadir.MemoryLimits{
		QuotaBytes: least(a.QuotaBytes, b.QuotaBytes), MemoryBytes: least(a.MemoryBytes, b.MemoryBytes),
	}
}

func (l *MemoryLimiter) ask(ctx context.Context, id balsa.NodeID) (s peerStore) {
	ctx, cancel := context.WithTimeout(ctx, l.Peers.Timeout(id, diagnosis.ReportTimeout))
	defer cancel()
	conn, err := l.Peers.Conn(id)
	if err == nil {
		err = grpcjson.Call(ctx, conn, "/"+memoryLimitsService+"/Kept", struct{}{}, &s.limits)
	}
	if status.Code(err) != codes.Unimplemented {
		s.err = err
		return s
	}
	// 0.8 does not report its store, and its quota shows that only if it is the default. But each store rejects this
	// empty request with an error of its own.
	err = conn.Invoke(ctx, "/balsa.Repair/ReadCorrupt", &wrapperspb.BytesValue{}, &wrapperspb.BytesValue{})
	switch rejection := status.Convert(err); {
	case rejection.Code() != codes.Unknown:
		return peerStore{err: err}
	case rejection.Message() != "its store is not on disk":
		return peerStore{}
	}
	var r diagnosis.Report
	err = grpcjson.Call(ctx, conn, "/balsa.Report/Own", struct{}{}, &r)
	limits := datadir.MemoryLimits{QuotaBytes: r.Store.Quota, MemoryBytes: cmp.Or(r.Memory.Limit, l.MemoryBytes)}
	return peerStore{isMemory: true, limits: limits, bytes: r.Store.Bytes, err: err}
}

// PeerService tells upgraded members which limits this one keeps.
func (l *MemoryLimiter) PeerService() *grpc.ServiceDesc {
	kept := func(context.Context, *struct{}) (*datadir.MemoryLimits, error) { return new(l.current()), nil }
	return &grpc.ServiceDesc{ServiceName: memoryLimitsService, Methods: []grpc.MethodDesc{
		etcdapi.JSONMethod(memoryLimitsService, "Kept", kept),
	}}
}

// check rejects an operation that deletes too many keys, or may attach a key to a full lease. A large delete counts
// until ctx ends, because concurrent ones need their memory together.
func (l *MemoryLimiter) check(ctx context.Context, op kv.Op) error {
	limits := l.limits.Load()
	if limits == nil {
		return nil
	}
	if err := l.checkLeases(op, limits); err != nil {
		return err
	}
	keys, err := l.deletedKeys(ctx, op)
	if err != nil || keys <= manyKeys {
		return etcdapi.ClientError(err)
	}
	keys = min(keys, int64(l.Store.Counts().Keys)) // the ranges of a transaction may overlap
	if keysMax := l.keysMax(limits); l.deleting.Add(keys) > keysMax {
		l.deleting.Add(-keys)
		return etcdapi.MemoryLimitError(": to delete %d keys at once, a member may lack the memory: nothing was "+
			"deleted, delete at most %d keys at a time, "+upgradeAdvice, keys, keysMax)
	}
	context.AfterFunc(ctx, func() { l.deleting.Add(-keys) })
	return nil
}

// deletedKeys returns an upper bound on the keys that an operation would delete from the current store.
func (l *MemoryLimiter) deletedKeys(ctx context.Context, op kv.Op) (int64, error) {
	if d := op.DeleteRange; d != nil && len(d.RangeEnd) > 0 {
		counted, err := l.Store.RangeContext(ctx, kv.RangeRequest{Key: d.Key, RangeEnd: d.RangeEnd, CountOnly: true})
		l.Metrics.PagedRanges.Add(-1) // the store counted a range that no client requested
		return counted.Count, err
	}
	if op.Txn == nil {
		return 0, nil
	}
	var branches [2]int64
	for i, ops := range [...][]kv.Op{op.Txn.Success, op.Txn.Failure} {
		for _, op := range ops {
			keys, err := l.deletedKeys(ctx, op)
			if err != nil {
				return 0, err
			}
			branches[i] += keys
		}
	}
	return max(branches[0], branches[1]), nil
}

func (l *MemoryLimiter) checkLeases(op kv.Op, limits *datadir.MemoryLimits) error {
	if op.Put != nil && op.Put.Lease != 0 {
		return l.checkLease(op.Put.Lease, limits)
	}
	if op.Txn == nil {
		return nil
	}
	for _, branch := range [...][]kv.Op{op.Txn.Success, op.Txn.Failure} {
		for _, op := range branch {
			if err := l.checkLeases(op, limits); err != nil {
				return err
			}
		}
	}
	return nil
}

func (l *MemoryLimiter) checkLease(lease int64, limits *datadir.MemoryLimits) error {
	keys, isDue := l.lookup(lease)
	if isDue {
		if keys = l.Store.CountLeaseKeys(lease); keys <= l.keysMax(limits) {
			keys = 0
		}
		l.note(lease, keys)
	}
	if keys == 0 {
		return nil
	}
	return status.Errorf(codes.ResourceExhausted, "balsa: lease %016x has %d keys, and deleting them when it ends "+
		"needs %d MiB of memory: nothing was written, use another lease, delete keys of this one, "+upgradeAdvice,
		uint64(lease), keys, keys*tombstoneBytes>>20+1)
}

// lookup returns the key count of a full lease, or zero, and whether the caller must count again.
func (l *MemoryLimiter) lookup(lease int64) (keys int64, isDue bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	full, isFull := l.fullLeases[lease]
	if !isFull {
		return 0, rand.N(putsPerCount) == 0
	}
	if isDue = time.Since(full.counted) > leaseFullFor; isDue {
		l.fullLeases[lease] = fullLease{full.keys, time.Now()} // otherwise concurrent puts would all count
	}
	return full.keys, isDue
}

// note records the key count of a full lease. Zero means that it is not full.
func (l *MemoryLimiter) note(lease, keys int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if keys == 0 {
		delete(l.fullLeases, lease)
		return
	}
	if l.fullLeases == nil || len(l.fullLeases) >= fullLeasesMax {
		l.fullLeases = map[int64]fullLease{}
	}
	l.fullLeases[lease] = fullLease{keys, time.Now()}
}
