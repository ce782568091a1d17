package auditing

import (
	"context"
	"sync"

	"github.com/balsa-raft/balsa/server/audit"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// auditedStream is a call that lasts. It logs when the call begins, and when its watches begin and end.
type auditedStream struct {
	grpc.ServerStream
	audit  *Auditor
	ctx    context.Context
	method string
	number int64

	mu             sync.Mutex
	begun          bool          // the log has said so, or has a watch of this call
	request        any           // the only one, if the client sends only one
	pendingWatches []audit.Range // by the client to be watched, and not answered; as many as requests may wait
}

// auditedKey is the key of the *auditedStream in its call's context.
type auditedKey struct{}

// WrapStream returns the stream of a call that lasts. Its context has to be the call's when ended is called.
func (a *Auditor) WrapStream(stream grpc.ServerStream, method string) grpc.ServerStream {
	if a == nil {
		return stream
	}
	s := &auditedStream{ServerStream: stream, audit: a, method: method, number: a.streams.Add(1)}
	s.ctx = context.WithValue(stream.Context(), auditedKey{}, s)
	return s
}

// Context implements grpc.ServerStream.
func (s *auditedStream) Context() context.Context { return s.ctx }

// RecvMsg implements grpc.ServerStream. Only handlers call it, and a call that is refused has none.
func (s *auditedStream) RecvMsg(m any) error {
	err := s.ServerStream.RecvMsg(m)
	s.mu.Lock()
	defer s.mu.Unlock()
	if r, ok := m.(*pb.RangeRequest); ok {
		s.request = r // also if it is refused. A range in parts is a read like any other, and has one line
	}
	if err != nil || s.request != nil {
		return err
	}
	switch r := m.(type) {
	case *pb.WatchRequest:
		s.begun = true
		if create := r.GetCreateRequest(); create != nil {
			s.pendingWatches = append(s.pendingWatches, audit.Range{Key: create.Key, End: create.RangeEnd})
		}
	default:
		if !s.begun {
			s.begun = true
			s.add("begin", func(e *audit.Entry) { describeRequest(e, m, nil) })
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

// watch logs that a watch has begun, was refused, or has ended. Requests are answered in their order.
func (s *auditedStream) watch(r *pb.WatchResponse) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var of audit.Range
	if r.Created && len(s.pendingWatches) > 0 {
		of, s.pendingWatches = s.pendingWatches[0], s.pendingWatches[1:]
	}
	event, outcome := "begin", audit.OK
	switch {
	case r.Created && r.Canceled:
		event, outcome = "", audit.Refused
	case r.Canceled:
		event = "end"
	}
	s.add(event, func(e *audit.Entry) {
		e.Range, e.Outcome, e.Error = of, outcome, r.CancelReason
		if outcome == audit.OK {
			e.Watch = &r.WatchId
		}
	})
}

// ended returns what the log has of the call when it ends.
func (s *auditedStream) ended() (begun bool, request any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.begun, s.request
}

// add logs what has happened in the call.
func (s *auditedStream) add(event string, describe func(*audit.Entry)) {
	e := newEntry(s.ctx, s.method)
	e.Event, e.Stream, e.Outcome = event, s.number, audit.OK
	describe(&e)
	if s.audit.Wants(s.method, nil, e.Outcome) {
		s.audit.log.Add(&e)
	}
}
