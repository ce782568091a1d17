// Package admit decides which calls a member has the resources for, so that no client can exhaust it.
//
//   - The Budget keeps the member below its memory limit. It sizes what calls and watches may charge (package budget),
//     and sheds load near the limit.
//   - The Tracker keeps a ledger for each client. It enforces the limits on a client's connections, calls in flight,
//     watches, request rate and unread responses, and reports who uses the member.
//   - The Reserver charges the memory of a response before it is built.
package admit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"runtime/debug"
	runtimemetrics "runtime/metrics"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/balsa-raft/balsa/internal/base/ratelog"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/budget/fair"
	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/platform"
)

// A member stays below its memory limit in two ways.
//
// Each call charges what it allocates to its budget.Account, and is rejected if a charge does not fit into the budget.
// Package grpcmem charges headers, requests and responses; the store, the watches and the gateway charge the rest.
//
// Everything else is measured after each garbage collection: caches and connections. It shrinks the budget, and near
// the limit the member admits no calls that need much memory: see shed.go. Leases and users also have limits of their
// own: see shares.go.
//
// An embedded member shares the heap with an application, so it estimates that part instead: see BudgetConfig.Estimate.

// Budget is the memory that calls may hold. It is safe for concurrent use.
type Budget struct {
	budget.Budget
	Meter       grpcmem.Meter
	Clients     *Tracker // learns of each rejection
	limits      atomic.Pointer[limits]
	CapacityMax atomic.Int64 // if not zero, caps the capacity; for tests
	Shedding    atomic.Int32 // a value of type shedding
	Rejected    [rejectionKinds]atomic.Int64

	leases, users share
	holders       leaseHolders

	read      func() heap
	collect   func()
	estimated bool // read is current without a collection
}

// rejection is the reason for rejecting a call.
type rejection int

const (
	RejectedResponse rejection = iota
	RejectedRequest
	rejectedRead
	RejectedWrite
	rejectionKinds
)

var RejectionNames = [rejectionKinds]string{"answer", "request", "read", "write"}

const (
	// measureInterval is how often the heap is sampled.
	measureInterval = 50 * time.Millisecond
	// collectAfter is how old the last garbage collection may be while calls are rejected or wait. Such a member
	// allocates nothing, and without a forced collection would never notice that memory is free again.
	collectAfter = time.Second
	// gcPauseFactor is the minimum gap between forced collections, as a multiple of their duration, which is long for a
	// large heap.
	gcPauseFactor = 20
	// stalledAfter is how long a client may hold memory without progress while other calls need it.
	stalledAfter = 3 * time.Second
	// The fixed costs of streaming calls may use 1/streamsShare of the limit.
	streamsShare = 3
)

// BudgetConfig configures a budget.
type BudgetConfig struct {
	TotalBytes      int64 // the memory limit
	GoBytes         int64 // TotalBytes without the store's cache outside the Go heap
	MaxRequestBytes int
	Received, Sent  prometheus.Counter // of gRPC bytes
	Logger          *slog.Logger
	Clients         *Tracker
	// LeaseBytes and UserBytes return the memory of the leases, and of the users and roles. They must not block.
	LeaseBytes, UserBytes func() int64
	// Estimate returns the member's memory outside the budget: its store, connections and watchers. If it is set, the
	// budget ignores the heap and GOMEMLIMIT, and forces no garbage collections.
	Estimate func() int64
}

// NewBudget returns a budget whose capacity is set from the current heap.
func NewBudget(c BudgetConfig) *Budget {
	b := &Budget{Clients: c.Clients, read: readHeap, collect: runtime.GC}
	b.leases = share{resource: fair.Leases, read: c.LeaseBytes, what: "leases", remedy: "revoke unused leases"}
	b.users = share{
		resource: fair.Users, read: c.UserBytes, what: "users, roles and permissions", remedy: "delete some of them",
	}
	b.setLimits(limits{
		total: c.TotalBytes, outside: c.TotalBytes - c.GoBytes,
		runtime: min(platform.GoLimit(c.GoBytes), debug.SetMemoryLimit(-1)),
	})
	if c.Estimate != nil {
		b.useEstimate(c)
	}
	b.Meter.Budget, b.Meter.MessageBytesMax = &b.Budget, c.MaxRequestBytes+etcdapi.GRPCOverheadBytes
	b.Meter.Logger = c.Logger
	b.Meter.ClientStreams, b.Meter.IsWrite = map[string]bool{}, rpcinfo.MayWrite
	b.Meter.Received = func(n int) { c.Received.Add(float64(n)) }
	b.Meter.Sent = func(n int) { c.Sent.Add(float64(n)) }
	b.updateCapacity(b.read())
	if need := grpcmem.RequestCopies * int64(c.MaxRequestBytes); need > b.Capacity() {
		c.Logger.Warn("the largest requests will be rejected at the memory limit", "max-request-bytes",
			c.MaxRequestBytes, "request-bytes-that-fit", b.Capacity()/grpcmem.RequestCopies, "advice", "raise --memory")
	}
	return b
}

// useEstimate makes the budget independent of the rest of the process. It leaves a tenth of the memory for what the
// estimate omits, such as Raft's buffers.
func (b *Budget) useEstimate(c BudgetConfig) {
	b.setLimits(limits{total: c.TotalBytes, runtime: c.GoBytes / 10 * 9})
	b.estimated, b.collect = true, func() {}
	b.read = func() heap { return heap{live: c.Estimate() + b.Meter.Streams.Held() + b.Allocated()} }
}

// isOvercommitted reports whether requests and responses hold all the memory that the rest of the process leaves free.
// That happens when the store grows, and through charges that cannot be rejected, such as watch events.
func (b *Budget) isOvercommitted() bool { return b.Held() > 2*b.Capacity() }

// isShort reports whether calls wait or fail until the next collection has raised the capacity.
func (b *Budget) isShort() bool {
	return b.isOvercommitted() || b.Shedding.Load() != 0 || b.HasWaitingWrite()
}

// CountRejection records that a call was rejected because a resource is short. client is the call's, and may be nil.
func (b *Budget) CountRejection(kind rejection, resource fair.Resource, client *fair.Ledger) {
	b.Rejected[kind].Add(1)
	b.Clients.NoteRejection(resource, client)
}

// CountShortOfMemory is CountRejection for the error of a charge, at this member or at its proxy.
func (b *Budget) CountShortOfMemory(kind rejection, err error) {
	if short, ok := errors.AsType[*budget.Error](err); ok {
		b.CountRejection(kind, short.Lacks(), short.Client)
		return
	}
	b.CountRejection(kind, fair.Memory, nil)
}

// ClientError turns a failed charge into the client's error, which names the limit. Other errors pass unchanged.
func (b *Budget) ClientError(err error) error { return b.ClientErrorAs(RejectedResponse, err) }

func (b *Budget) ClientErrorAs(kind rejection, err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, budget.ErrClosed) {
		return rpctypes.ErrGRPCCanceled
	}
	short, ok := errors.AsType[*budget.Error](err)
	if !ok {
		return err
	}
	b.CountRejection(kind, short.Lacks(), short.Client)
	advice := "try again later"
	switch {
	case short.Temporary() && short.IsBacklog:
		advice = "send fewer writes at a time"
	case short.Temporary():
	case kind == RejectedRequest:
		advice = "send a smaller request"
	default:
		advice = "ask for fewer keys at a time (a limit, fewer operations, or RangeStream)"
	}
	if cause := b.oversized(); cause != nil {
		advice += fmt.Sprintf(" (%s take %s: %s)", cause.what, budget.Text(cause.used()), cause.remedy)
	}
	return etcdapi.MemoryLimitError(" of %s: %v: %s, or raise --memory",
		budget.Text(b.limits.Load().total), short, advice)
}

// heap is the runtime's memory statistics.
type heap struct {
	collections uint64
	live        int64 // the live heap after the last collection, plus the runtime's non-heap memory
}

// heapSamples are the runtime metrics to read: the number of collections, followed by the components of live.
var heapSamples = []string{
	"/gc/cycles/total:gc-cycles", "/gc/heap/live:bytes",
	"/memory/classes/heap/stacks:bytes", "/memory/classes/os-stacks:bytes", "/memory/classes/other:bytes",
	"/memory/classes/metadata/mcache/free:bytes", "/memory/classes/metadata/mcache/inuse:bytes",
	"/memory/classes/metadata/mspan/free:bytes", "/memory/classes/metadata/mspan/inuse:bytes",
	"/memory/classes/metadata/other:bytes", "/memory/classes/profiling/buckets:bytes",
}

func readHeap() heap {
	samples := make([]runtimemetrics.Sample, len(heapSamples))
	for i, name := range heapSamples {
		samples[i].Name = name
	}
	runtimemetrics.Read(samples)
	h := heap{collections: samples[0].Value.Uint64()}
	for _, s := range samples[1:] {
		h.live += int64(s.Value.Uint64())
	}
	return h
}

// updateCapacity runs after a collection. Calls may hold half of the free memory. The other half is headroom for
// garbage: the smaller it is, the more often the collector must run.
func (b *Budget) updateCapacity(h heap) {
	rest := max(0, h.live-b.Allocated()) // the store, and everything else that no budget covers
	free := b.Limit() - rest
	capacity := max(free/2, b.leases.used()/listShare)
	b.SetCapacity(min(capacity, cmp.Or(b.CapacityMax.Load(), b.Limit())))
	b.updateShares(free)
	b.Shedding.Store(int32(sheddingAt(h.live, b.Limit())))
}

// Run adjusts the budget after each garbage collection or change of the estimate, and logs rejections, until ctx ends.
func (b *Budget) Run(ctx context.Context, log *slog.Logger) {
	last := heap{live: -1} // unlike any estimate
	var collected, evicted time.Time
	logged := ratelog.Limiter{Single: true}
	pause := collectAfter
	var reported, seen int64
	for period := measureInterval; wakeup.Wait(ctx, period); {
		if period = measureInterval; b.Held() == 0 && time.Since(collected) > time.Second {
			period *= 2 // an idle member wakes that often anyway
		}
		now, all := b.read(), b.rejectedTotal()
		if now.collections != last.collections || b.estimated && now != last {
			last, collected = now, time.Now()
			b.updateCapacity(now)
		} else if (all > seen || b.isShort()) && time.Since(collected) >= pause {
			seen = all
			started := time.Now()
			b.collect()
			pause = max(collectAfter, gcPauseFactor*time.Since(started))
		}
		if time.Since(evicted) >= stalledAfter {
			if clients := b.EvictStalled(); len(clients) > 0 {
				log.Warn("closed connections of stalled clients to free memory for other calls",
					"connections", len(clients), "first-client", clients[0])
			}
			evicted = time.Now()
		}
		if all == reported {
			continue
		}
		if _, ok := logged.Allow(); ok {
			log.Warn("rejected calls at the memory limit", "calls", all-reported,
				"limit-bytes", b.Limit(), "live-bytes", now.live, "held-bytes", b.Held(),
				"room-bytes", b.Capacity(), "refuses", shedding(b.Shedding.Load()).String())
			reported = all
		}
	}
}

func (b *Budget) rejectedTotal() (n int64) {
	for i := range b.Rejected {
		n += b.Rejected[i].Load()
	}
	return n
}

// WithOwnAccount returns a context whose charges end with done, and not with the call.
func (b *Budget) WithOwnAccount(ctx context.Context) (_ context.Context, done func()) {
	account := &budget.Account{}
	account.Open(&b.Budget, budget.Of(ctx).Client())
	return budget.With(ctx, account), account.Close
}
