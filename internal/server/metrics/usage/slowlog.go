package usage

import (
	"cmp"
	"context"
	"log/slog"
	"path"
	"slices"
	"strconv"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa/internal/base/ratelog"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/usagepb"
)

// SlowLog logs slow requests at a bounded rate, and keeps the most recent ones.
type SlowLog struct {
	logger    *slog.Logger
	threshold time.Duration // a call that takes longer is slow

	mu         sync.Mutex
	limiter    ratelog.Limiter
	suppressed int           // slow calls that were not logged individually
	worst      time.Duration // the longest of those

	recent []*usagepb.SlowRequest // the last slow calls, in no particular order
	next   int                    // the next index to overwrite in recent

	flood chan struct{} // signaled by the first suppressed call
}

const (
	// slowRecentMax is how many slow calls are kept for "balsa top", and slowAge for how long.
	slowRecentMax = 64
	slowAge       = 5 * time.Minute
	// slowKeyMax is how many bytes of a key are shown.
	slowKeyMax = 100
)

// NewSlowLog returns a log of the calls that take longer than threshold.
func NewSlowLog(logger *slog.Logger, threshold time.Duration) *SlowLog {
	return &SlowLog{logger: logger, threshold: threshold, flood: make(chan struct{}, 1)}
}

// BlockingMethods are unary RPCs that block by design. They never count as slow.
var BlockingMethods = map[string]bool{
	"/v3lockpb.Lock/Lock":             true,
	"/v3electionpb.Election/Campaign": true,
	"/balsa.usage.Usage/Space":        true, // it sleeps between its steps
	// These wait for peers. While one hangs, an open console would flood the log.
	"/balsa.Diagnosis/Diagnose": true, "/balsa.Diagnosis/Survey": true, "/balsa.Diagnosis/Quorum": true,
	"/balsa.Diagnosis/Outage": true, "/balsa.Diagnosis/Debug": true, "/balsa.History/Get": true,
}

// IsSlow reports whether a call that has ended was slow.
func (l *SlowLog) IsSlow(c *rpcinfo.Call) bool {
	return c.Took > l.threshold && c.Request != nil && !BlockingMethods[c.Method]
}

// Record records a slow call.
func (l *SlowLog) Record(c *rpcinfo.Call, waitedFor string) {
	s := describe(c)
	s.WaitedFor = waitedFor
	if l.admit(s, c.Took) {
		l.logger.Warn("slow request", s.attributes(c)...)
	}
}

// slowCall is the log entry of a slow call.
type slowCall struct {
	*usagepb.SlowRequest
	operations []any // a transaction's operation count, as log attributes
}

func describe(c *rpcinfo.Call) slowCall {
	s := slowCall{SlowRequest: &usagepb.SlowRequest{
		EndedUnixMs: time.Now().UnixMilli(), TookMs: c.Took.Milliseconds(), Method: path.Base(c.Method),
	}}
	s.Client = clientOf(c.Ctx)
	switch r := c.Request.(type) {
	case *pb.RangeRequest:
		s.Key, s.End = printableKey(r.Key), printableKey(r.RangeEnd)
	case *pb.PutRequest:
		s.Key = printableKey(r.Key)
	case *pb.DeleteRangeRequest:
		s.Key, s.End = printableKey(r.Key), printableKey(r.RangeEnd)
	case *pb.TxnRequest:
		s.Key, s.End = firstRange(r)
		s.operations = []any{
			"compares", len(r.Compare), "success_operations", len(r.Success), "failure_operations", len(r.Failure),
		}
	}
	switch r := c.Response.(type) {
	case *pb.RangeResponse:
		s.Keys = int64(len(r.GetKvs())) + c.ListedKeys
	case *pb.DeleteRangeResponse:
		s.Keys = r.GetDeleted()
	case *pb.TxnResponse:
		s.Keys = txnKeys(r)
	}
	return s
}

// clientOf describes the address of a call's client.
func clientOf(ctx context.Context) string {
	address := rpcinfo.ClientAddress(ctx)
	host := rpcinfo.HostOf(address)
	if host == "" {
		address, host = "a Unix socket", "a Unix socket"
	}
	if rpcinfo.OverHTTP(ctx) {
		return host + " over HTTP"
	}
	return address
}

// attributes returns the attributes of the log line.
func (s slowCall) attributes(c *rpcinfo.Call) []any {
	all := []any{"client", s.Client, "method", s.Method}
	if s.Key != "" {
		all = append(all, "key", s.Key)
	}
	if s.End != "" {
		all = append(all, "end", s.End)
	}
	all = append(all, s.operations...)
	request, _ := c.Request.(proto.Message)
	all = append(all, "request_bytes", proto.Size(request), "response_bytes", c.ResponseBytes,
		"keys", s.Keys, "took", inMilliseconds(c.Took))
	if s.WaitedFor != "" {
		all = append(all, "waited_for", s.WaitedFor)
	}
	if c.Err != nil {
		all = append(all, "error", c.Err)
	}
	return all
}

func inMilliseconds(d time.Duration) string { return d.Round(time.Millisecond).String() }

// printableKey escapes and truncates a key for display.
func printableKey(key []byte) string {
	more := ""
	if len(key) > slowKeyMax {
		key, more = key[:slowKeyMax], "..."
	}
	quoted := strconv.Quote(string(key))
	return quoted[1:len(quoted)-1] + more
}

// firstRange is the first key or range that a transaction names.
func firstRange(r *pb.TxnRequest) (key, end string) {
	for _, op := range slices.Concat(r.Success, r.Failure) {
		switch op := op.GetRequest().(type) {
		case *pb.RequestOp_RequestRange:
			return printableKey(op.RequestRange.GetKey()), printableKey(op.RequestRange.GetRangeEnd())
		case *pb.RequestOp_RequestPut:
			return printableKey(op.RequestPut.GetKey()), ""
		case *pb.RequestOp_RequestDeleteRange:
			return printableKey(op.RequestDeleteRange.GetKey()), printableKey(op.RequestDeleteRange.GetRangeEnd())
		}
	}
	if len(r.Compare) > 0 {
		return printableKey(r.Compare[0].GetKey()), printableKey(r.Compare[0].GetRangeEnd())
	}
	return "", ""
}

// txnKeys returns the number of keys that a transaction has read and deleted.
func txnKeys(r *pb.TxnResponse) (n int64) {
	for _, op := range r.GetResponses() {
		n += int64(len(op.GetResponseRange().GetKvs()))
		n += op.GetResponseDeleteRange().GetDeleted() + txnKeys(op.GetResponseTxn())
	}
	return n
}

// admit stores a slow call, and reports whether the rate limit allows logging it.
func (l *SlowLog) admit(s slowCall, took time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.recent) < slowRecentMax {
		l.recent = append(l.recent, s.SlowRequest)
	} else {
		l.recent[l.next%slowRecentMax] = s.SlowRequest
		l.next++
	}
	if l.suppressed == 0 { // otherwise the summary of this window is still due
		if _, ok := l.limiter.Allow(); ok {
			return true
		}
	}
	if l.suppressed++; l.suppressed == 1 {
		l.flood <- struct{}{} // never blocks: suppressed was 0, so Run has taken the last token
	}
	l.worst = max(l.worst, took)
	return false
}

// Run logs, at the end of a window, how many slow calls were suppressed in it.
func (l *SlowLog) Run(ctx context.Context) {
	for {
		select {
		case <-l.flood:
		case <-ctx.Done():
			return
		}
		wakeup.Sleep(ctx, time.Until(l.limiter.WindowEnd()))
		l.mu.Lock()
		suppressed, worst := l.suppressed, l.worst
		l.suppressed, l.worst = 0, 0
		l.mu.Unlock()
		l.logger.Warn("more slow requests were not logged individually",
			"requests", suppressed, "slowest", inMilliseconds(worst))
	}
}

// Slowest returns the slow calls of the last minutes, the longest first.
func (l *SlowLog) Slowest() []*usagepb.SlowRequest {
	l.mu.Lock()
	all := slices.Clone(l.recent)
	l.mu.Unlock()
	since := time.Now().Add(-slowAge).UnixMilli()
	all = slices.DeleteFunc(all, func(s *usagepb.SlowRequest) bool { return s.EndedUnixMs < since })
	slices.SortFunc(all, func(a, b *usagepb.SlowRequest) int { return cmp.Compare(b.TookMs, a.TookMs) })
	return all
}
