package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"runtime/debug"
	runtimemetrics "runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/memory"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// A member stays below its limit of memory in two ways.
//
// What a request or an answer will take is known before it is there, or soon after it has begun. So it takes its part
// of the budget first, and is refused if the part is not there. This never stops small requests, which take nothing.
//
// All else that grows is measured: the store, and thousands of small calls at once. When that comes near the limit,
// the member takes no new calls that need much memory: see shed.

// budget is the memory that requests and answers under way may take. It is safe for concurrent use.
type budget struct {
	memory.Budget
	limit   int64        // in bytes, for Go's part of the process: see goLimit
	refuses atomic.Int32 // a shedding
	refused [refusals]atomic.Int64

	requests sync.Map     // large requests that were received, and whose calls have not begun: what they take, or 0
	large    atomic.Int64 // how many these are

	clients *clients // nil: their parts are not counted

	read    func() heap
	collect func()
}

// refusal is a reason why a call was refused.
type refusal int

const (
	refusedAnswer refusal = iota
	refusedRequest
	refusedRead
	refusedWrite
	refusals
)

var refusalNames = [refusals]string{"answer", "request", "read", "write"}

const (
	// measureEvery is how often the heap is looked at.
	measureEvery = 50 * time.Millisecond
	// collectAfter is how old the last collection may be while calls are refused. Without a new one, a member that
	// refuses everything allocates nothing, and would never notice that it has memory again.
	collectAfter = time.Second
	// collectShare is how much longer than such a collection the pause before the next one is. A large heap takes long.
	collectShare = 20
	// memoryLogEvery is the shortest time between two lines of the log about refused calls.
	memoryLogEvery = 10 * time.Second
)

func newBudget(bytes int64) *budget {
	b := &budget{limit: min(goLimit(bytes), debug.SetMemoryLimit(-1)), read: readHeap, collect: runtime.GC}
	b.measured(b.read())
	return b
}

// goLimit is what Go's part of the process may take of its memory. The rest is for the program itself, and for what the
// system keeps for connections.
func goLimit(memory int64) int64 {
	return min(memory/10*9, max(memory/2, memory-besidesGoBytes))
}

// besidesGoBytes is the least that is left for that, but for half of a small memory.
const besidesGoBytes = 80 << 20

// hold counts what is in memory already, and cannot be refused. The caller calls drop at the end.
func (b *budget) hold(bytes int64) {
	b.Force(bytes)
	b.MarkAllocated(bytes)
}

func (b *budget) drop(bytes int64) {
	b.MarkAllocated(-bytes)
	b.Give(bytes)
}

// tight reports whether requests and answers take all that the rest of the process leaves free. That happens when the
// store grows, and by what cannot be refused, such as events for watchers.
func (b *budget) tight() bool { return b.Held() > 2*b.Room() }

// explain turns a failed charge into the client's error, which names the limit. Other errors pass unchanged.
func (b *budget) explain(err error) error {
	short, ok := errors.AsType[*memory.Error](err)
	if !ok {
		return err
	}
	b.refused[refusedAnswer].Add(1)
	advice := "ask for less at a time, or raise --memory"
	if short.Temporary() {
		advice = "try again later, or raise --memory"
	}
	return status.Errorf(codes.ResourceExhausted, "balsa: memory limit: %v: %s", err, advice)
}

// answerTooLarge refuses an answer of about so many bytes.
func (b *budget) answerTooLarge(bytes int64) error {
	b.refused[refusedAnswer].Add(1)
	return status.Errorf(codes.ResourceExhausted, "balsa: the answer would take %d MiB of memory, and this member has "+
		"%d MiB left for answers: ask for fewer keys at a time, with a limit, or call RangeStream",
		bytes>>20+1, max(0, b.Room()-b.Held())>>20)
}

// streamRefused refuses a streamed range.
func (b *budget) streamRefused() error {
	b.refused[refusedAnswer].Add(1)
	return status.Error(codes.ResourceExhausted, "balsa: answers under way leave this member no memory for another "+
		"streamed range: try again later, or ask another member")
}

// A large request takes a part of the budget after gRPC has received it, and before it is decoded: see receive. If the
// part is not there, the request stays empty, and answerCall refuses it.

// receive reports whether a message of so many bytes may be decoded into request.
func (b *budget) receive(request any, size int) bool {
	if size < largeRequestBytes {
		return true
	}
	bytes := int64(size) * requestCopies
	if !b.Await(context.Background(), bytes) {
		b.refused[refusedRequest].Add(1)
		bytes = 0
	}
	b.requests.Store(request, bytes)
	b.large.Add(1)
	return bytes > 0
}

// begin returns the error for a request that was not decoded. The caller calls end when the call has ended.
func (b *budget) begin(request any) (end func(), err error) {
	if b.large.Load() == 0 {
		return nothingHeld, nil
	}
	bytes, ok := b.requests.LoadAndDelete(request)
	if !ok {
		return nothingHeld, nil
	}
	b.large.Add(-1)
	if bytes == int64(0) {
		return nothingHeld, errRequestsShed
	}
	return func() { b.Give(bytes.(int64)) }, nil
}

func nothingHeld() {}

var errRequestsShed = status.Error(codes.ResourceExhausted, "balsa: requests and answers under way leave this member "+
	"no memory for a request of this size: try again later")

const (
	// largeRequestBytes is from which size on a request takes a part of the budget.
	largeRequestBytes = 64 << 10
	// requestCopies is how much memory a write takes on its way for each of its bytes: as a request, as a command, in
	// the log, in what is written to the disk and to the other members, and in buffers that have grown for it.
	requestCopies = 8
)

// heap is what the runtime says about the memory of the process.
type heap struct {
	collections uint64
	live        int64 // what the last collection left, and what the runtime takes besides the heap
}

// heapSamples are what live is the sum of, after the number of collections.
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

// measured is called after a collection. Half of what is free may be held. The other half is for garbage: the less
// there is of it, the more often the collector has to run.
func (b *budget) measured(h heap) {
	rest := max(0, h.live-b.Allocated()) // the store, and all that is in no budget
	b.SetRoom(max(0, b.limit-rest) / 2)
	b.refuses.Store(int32(sheddingAt(h.live, b.limit)))
}

// run measures until ctx ends, and tells operators what was refused.
func (b *budget) run(ctx context.Context, log *slog.Logger) {
	tick := time.NewTicker(measureEvery)
	defer tick.Stop()
	var last heap
	var collected, logged time.Time
	pause := collectAfter
	var told, seen int64
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		now, all := b.read(), b.refusedInAll()
		if now.collections != last.collections {
			last, collected = now, time.Now()
			b.measured(now)
		} else if (all > seen || b.tight() || b.refuses.Load() != 0) && time.Since(collected) >= pause {
			seen = all
			began := time.Now()
			b.collect()
			pause = max(collectAfter, collectShare*time.Since(began))
		}
		if all > told && time.Since(logged) >= memoryLogEvery {
			log.Warn(fmt.Sprintf("%d calls were refused, because the memory is short", all-told),
				"limit-bytes", b.limit, "live-bytes", now.live, "held-bytes", b.Held(),
				"room-bytes", b.Room(), "refuses", shedding(b.refuses.Load()).String())
			told, logged = all, time.Now()
		}
	}
}

func (b *budget) refusedInAll() (n int64) {
	for i := range b.refused {
		n += b.refused[i].Load()
	}
	return n
}
