package server

import (
	"cmp"
	"context"
	"log/slog"
	"path"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/ratelog"
	"github.com/balsa-raft/balsa/server/usagepb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// slowLog tells operators of calls that took long.
type slowLog struct {
	logger *slog.Logger
	least  time.Duration // a call that takes longer is slow

	mu      sync.Mutex
	limiter ratelog.Limiter
	leftOut int           // how many slow calls had no line of their own
	worst   time.Duration // the longest of those

	recent []*usagepb.SlowRequest // the last slow calls, in no particular order
	next   int                    // the place in recent of the next one

	flood chan struct{} // gets a token with the first call that is left out
}

const (
	// slowRecentMax is how many slow calls are kept for "balsa top", and slowAge for how long.
	slowRecentMax = 64
	slowAge       = 5 * time.Minute
	// slowKeyMax is how many bytes of a key are shown.
	slowKeyMax = 100
)

// newSlowLog returns a log of the calls that take longer than least.
func newSlowLog(logger *slog.Logger, least time.Duration) *slowLog {
	return &slowLog{logger: logger, least: least, flood: make(chan struct{}, 1)}
}

// lasting are the calls that answer once, but wait for something other than their own work. They are never slow.
var lasting = map[string]bool{
	"/v3lockpb.Lock/Lock":             true,
	"/v3electionpb.Election/Campaign": true,
	"/balsa.usage.Usage/Space":        true, // it rests between its steps
}

// is reports whether a call that has ended was slow.
func (l *slowLog) is(c *call) bool { return c.took > l.least && c.request != nil && !lasting[c.method] }

// waitedFor says what a slow call spent most of its time on.
func (s *interceptor) waitedFor(c *call) string {
	ctx, ok := c.ctx.(*callContext)
	if !ok {
		return ""
	}
	s.view.refresh()
	switch {
	case s.view.leader.Load() == 0 || s.view.term.Load() != ctx.term:
		return "a leader"
	case ctx.agreed > 0 && ctx.agreed < c.took/2:
		return "this member"
	}
	return "the cluster"
}

// note takes in a slow call.
func (l *slowLog) note(c *call, waitedFor string) {
	s := describe(c)
	s.WaitedFor = waitedFor
	if l.admit(s, c.took) {
		l.logger.Warn("slow request", s.attributes(c)...)
	}
}

// slowCall is what the log says about a slow call.
type slowCall struct {
	*usagepb.SlowRequest
	operations []any // how many a transaction has
}

func describe(c *call) slowCall {
	s := slowCall{SlowRequest: &usagepb.SlowRequest{
		EndedUnixMs: time.Now().UnixMilli(), TookMs: c.took.Milliseconds(), Method: path.Base(c.method),
	}}
	s.Client = clientOf(c.ctx)
	switch r := c.request.(type) {
	case *pb.RangeRequest:
		s.Key, s.End = shownKey(r.Key), shownKey(r.RangeEnd)
	case *pb.PutRequest:
		s.Key = shownKey(r.Key)
	case *pb.DeleteRangeRequest:
		s.Key, s.End = shownKey(r.Key), shownKey(r.RangeEnd)
	case *pb.TxnRequest:
		s.Key, s.End = firstRange(r)
		s.operations = []any{
			"compares", len(r.Compare), "success_operations", len(r.Success), "failure_operations", len(r.Failure),
		}
	}
	switch r := c.response.(type) {
	case *pb.RangeResponse:
		s.Keys = int64(len(r.GetKvs()))
	case *encodedRange:
		s.Keys = r.keys
	case *pb.DeleteRangeResponse:
		s.Keys = r.GetDeleted()
	case *pb.TxnResponse:
		s.Keys = txnKeys(r)
	}
	return s
}

// clientOf says where a call's client is.
func clientOf(ctx context.Context) string {
	address := callerAddress(ctx)
	host := hostOf(address)
	if host == "" {
		address, host = "a Unix socket", "a Unix socket"
	}
	if overHTTP(ctx) {
		return host + " over HTTP"
	}
	return address
}

// attributes are the values in the log line.
func (s slowCall) attributes(c *call) []any {
	all := []any{"client", s.Client, "method", s.Method}
	if s.Key != "" {
		all = append(all, "key", s.Key)
	}
	if s.End != "" {
		all = append(all, "end", s.End)
	}
	all = append(all, s.operations...)
	all = append(all, "request_bytes", messageSize(c.request), "response_bytes", messageSize(c.response),
		"keys", s.Keys, "took", inMilliseconds(c.took))
	if s.WaitedFor != "" {
		all = append(all, "waited_for", s.WaitedFor)
	}
	if c.err != nil {
		all = append(all, "error", c.err)
	}
	return all
}

func inMilliseconds(d time.Duration) string { return d.Round(time.Millisecond).String() }

func messageSize(m any) int {
	switch m := m.(type) {
	case *encodedRange:
		return m.size()
	case proto.Message:
		return proto.Size(m)
	}
	return 0
}

// shownKey is a key for people: printable, and not too long for a line.
func shownKey(key []byte) string {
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
			return shownKey(op.RequestRange.GetKey()), shownKey(op.RequestRange.GetRangeEnd())
		case *pb.RequestOp_RequestPut:
			return shownKey(op.RequestPut.GetKey()), ""
		case *pb.RequestOp_RequestDeleteRange:
			return shownKey(op.RequestDeleteRange.GetKey()), shownKey(op.RequestDeleteRange.GetRangeEnd())
		}
	}
	if len(r.Compare) > 0 {
		return shownKey(r.Compare[0].GetKey()), shownKey(r.Compare[0].GetRangeEnd())
	}
	return "", ""
}

// txnKeys is how many keys a transaction has read and deleted.
func txnKeys(r *pb.TxnResponse) (n int64) {
	for _, op := range r.GetResponses() {
		n += int64(len(op.GetResponseRange().GetKvs()))
		n += op.GetResponseDeleteRange().GetDeleted() + txnKeys(op.GetResponseTxn())
	}
	return n
}

// admit remembers a slow call, and reports whether it may have a line of its own.
func (l *slowLog) admit(s slowCall, took time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.recent) < slowRecentMax {
		l.recent = append(l.recent, s.SlowRequest)
	} else {
		l.recent[l.next%slowRecentMax] = s.SlowRequest
		l.next++
	}
	if l.leftOut == 0 { // otherwise the summary of this window is still due
		if _, ok := l.limiter.Allow(); ok {
			return true
		}
	}
	if l.leftOut++; l.leftOut == 1 {
		l.flood <- struct{}{} // there is room: leftOut was 0, so run has taken the last token
	}
	l.worst = max(l.worst, took)
	return false
}

// run logs, at the end of a period, how many calls had no line of their own in it.
func (l *slowLog) run(ctx context.Context) {
	for {
		select {
		case <-l.flood:
		case <-ctx.Done():
			return
		}
		select {
		case <-time.After(time.Until(l.limiter.WindowEnd())):
		case <-ctx.Done():
		}
		l.mu.Lock()
		leftOut, worst := l.leftOut, l.worst
		l.leftOut, l.worst = 0, 0
		l.mu.Unlock()
		l.logger.Warn("more slow requests, which have no lines of their own",
			"requests", leftOut, "slowest", inMilliseconds(worst))
	}
}

// slowest returns the slow calls of the last minutes, the longest first.
func (l *slowLog) slowest() []*usagepb.SlowRequest {
	l.mu.Lock()
	all := slices.Clone(l.recent)
	l.mu.Unlock()
	since := time.Now().Add(-slowAge).UnixMilli()
	all = slices.DeleteFunc(all, func(s *usagepb.SlowRequest) bool { return s.EndedUnixMs < since })
	slices.SortFunc(all, func(a, b *usagepb.SlowRequest) int { return cmp.Compare(b.TookMs, a.TookMs) })
	return all
}
