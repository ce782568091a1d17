package audit

import (
	"cmp"
	"context"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// auditedStream logs the start of a streaming RPC, and the start and end of each of its watches.
type auditedStream struct {
	grpc.ServerStream
	audit  *Auditor
	ctx    context.Context
	method string
	number int64

	mu             sync.Mutex
	user           string  // see NoteStreamUser
	started        bool    // the log has an entry for the start, or for a watch of this call
	request        any     // the request, unless the client streams
	pendingWatches []Range // create requests without a response yet; bounded by the limit on queued requests
}

// auditedKey is the key of the *auditedStream in its call's context.
type auditedKey struct{}

// WrapStream returns a stream that is audited. CallEnded must be given the returned stream's context.
func (a *Auditor) WrapStream(stream grpc.ServerStream, method string) grpc.ServerStream {
	if a == nil {
		return stream
	}
	s := &auditedStream{ServerStream: stream, audit: a, method: method, number: a.streams.Add(1)}
	s.ctx = context.WithValue(stream.Context(), auditedKey{}, s)
	return s
}

// NoteStreamUser names the user of a stream that only a proxy could authenticate.
func NoteStreamUser(ctx context.Context, user string) {
	if s, ok := ctx.Value(auditedKey{}).(*auditedStream); ok {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.user = user
	}
}

// Context implements grpc.ServerStream.
func (s *auditedStream) Context() context.Context { return s.ctx }

// RecvMsg implements grpc.ServerStream. It is never called for a rejected call, which runs no handler.
func (s *auditedStream) RecvMsg(m any) error {
	err := s.ServerStream.RecvMsg(m)
	s.mu.Lock()
	defer s.mu.Unlock()
	if r, ok := m.(*pb.RangeRequest); ok {
		s.request = r // even if rejected: RangeStream gets one entry, like any other read
	}
	if err != nil || s.request != nil {
		return err
	}
	switch r := m.(type) {
	case *pb.WatchRequest:
		s.started = true
		if create := r.GetCreateRequest(); create != nil {
			s.pendingWatches = append(s.pendingWatches, Range{Key: create.Key, End: create.RangeEnd})
		}
	default:
		if !s.started {
			s.started = true
			s.add("begin", func(e *Entry) { describeRequest(e, m, nil) })
		}
	}
	return nil
}

// SendMsg implements grpc.ServerStream.
func (s *auditedStream) SendMsg(m any) error {
	if r, ok := m.(*pb.WatchResponse); ok && (r.Created || r.Canceled) {
		s.watch(r)
	}
	return s.ServerStream.SendMsg(m)
}

// watch logs that a watch was created, rejected or canceled. Responses come in the order of the requests.
func (s *auditedStream) watch(r *pb.WatchResponse) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var of Range
	if r.Created && len(s.pendingWatches) > 0 {
		of, s.pendingWatches = s.pendingWatches[0], s.pendingWatches[1:]
	}
	event, outcome := "begin", OK
	switch {
	case r.Created && r.Canceled:
		event, outcome = "", Refused
	case r.Canceled:
		event = "end"
	}
	s.add(event, func(e *Entry) {
		e.Range, e.Outcome, e.Error = of, outcome, r.CancelReason
		if outcome == OK {
			e.Watch = &r.WatchId
		}
	})
}

// ended returns whether the call's start was logged, and its request if it has only one.
func (s *auditedStream) ended() (started bool, request any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.started, s.request
}

// add logs an event of the call.
func (s *auditedStream) add(event string, describe func(*Entry)) {
	e := newEntry(s.ctx, s.method)
	e.Event, e.Stream, e.Outcome, e.User = event, s.number, OK, cmp.Or(e.User, s.user)
	describe(&e)
	if s.audit.Wants(s.method, nil, e.Outcome) {
		s.audit.log.Add(&e)
	}
}
