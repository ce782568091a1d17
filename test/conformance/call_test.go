package conformance

import (
	"context"
	"fmt"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// call is one request, to etcd and to one of Balsa's members. Its positive revisions are relative to the start of its
// sequence, so that it can be replayed on stores at a later revision.
type call struct {
	request proto.Message
	member  int
}

func (c call) String() string {
	return fmt.Sprintf("%-8s %s", verb(c.request), text(c.request))
}

// text returns a message on one line.
func text(m proto.Message) string { return prototext.MarshalOptions{}.Format(m) }

// outcome is the result of a call: a response or an error.
type outcome struct {
	response proto.Message // nil if the call has failed
	code     codes.Code
	message  string
	// stream is set for a range. It is the outcome of the same request sent to RangeStream, with its parts merged.
	stream *outcome
}

func (o outcome) String() string {
	if o.stream != nil {
		stream := *o.stream
		o.stream = nil
		if o.equal(stream) {
			return o.String()
		}
		return fmt.Sprintf("%s and as a stream %s", o.String(), stream.String())
	}
	if o.response == nil {
		return fmt.Sprintf("%s: %s", o.code, o.message)
	}
	return "{" + text(o.response) + "}"
}

func (o outcome) equal(other outcome) bool {
	if o.stream != nil && other.stream != nil && !o.stream.equal(*other.stream) {
		return false
	}
	return o.code == other.code && o.message == other.message && proto.Equal(o.response, other.response)
}

// failure returns the outcome of a call that failed with err.
func failure(err error) outcome {
	return outcome{code: status.Code(err), message: status.Convert(err).Message()}
}

// verb returns the name of a request's kind in the case files.
func verb(request proto.Message) string {
	switch request.(type) {
	case *pb.RangeRequest:
		return "range"
	case *pb.PutRequest:
		return "put"
	case *pb.DeleteRangeRequest:
		return "delete"
	case *pb.TxnRequest:
		return "txn"
	case *pb.CompactionRequest:
		return "compact"
	case *pb.WatchRequest:
		return "watch"
	case *pb.LeaseGrantRequest:
		return "grant"
	case *pb.LeaseRevokeRequest:
		return "revoke"
	case *pb.LeaseKeepAliveRequest:
		return "keepalive"
	case *pb.LeaseTimeToLiveRequest:
		return "timetolive"
	case *pb.LeaseLeasesRequest:
		return "leases"
	case *pb.AlarmRequest:
		return "alarm"
	}
	panic(fmt.Sprintf("no verb for %T", request))
}

// newRequest returns an empty request of the named kind, or nil if there is no such kind.
func newRequest(name string) proto.Message {
	for _, r := range []proto.Message{
		&pb.RangeRequest{}, &pb.PutRequest{}, &pb.DeleteRangeRequest{}, &pb.TxnRequest{}, &pb.CompactionRequest{},
		&pb.WatchRequest{},
		&pb.LeaseGrantRequest{}, &pb.LeaseRevokeRequest{}, &pb.LeaseKeepAliveRequest{}, &pb.LeaseTimeToLiveRequest{},
		&pb.LeaseLeasesRequest{}, &pb.AlarmRequest{},
	} {
		if name == verb(r) {
			return r
		}
	}
	return nil
}

// send sends a request, and returns its outcome with cluster-specific fields masked.
func (m *member) send(t testing.TB, request proto.Message) outcome {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	if readsLocally(request) {
		// A member's local state may be stale, as in etcd. This linearizable read brings it up to date.
		if _, err := m.kv.Range(ctx, &pb.RangeRequest{Key: []byte("a")}); err != nil {
			t.Fatalf("%s: linearizable read: %v", m.name, err)
		}
	}
	var response proto.Message
	var err error
	var stream *outcome
	switch r := request.(type) {
	case *pb.RangeRequest:
		response, err = m.kv.Range(ctx, r)
		if has("KV/RangeStream") {
			o := m.rangeStream(ctx, r)
			stream = &o
		}
	case *pb.PutRequest:
		response, err = m.kv.Put(ctx, r)
	case *pb.DeleteRangeRequest:
		response, err = m.kv.DeleteRange(ctx, r)
	case *pb.TxnRequest:
		response, err = m.kv.Txn(ctx, r)
	case *pb.CompactionRequest:
		response, err = m.kv.Compact(ctx, r)
	case *pb.LeaseGrantRequest:
		response, err = m.lease.LeaseGrant(ctx, r)
	case *pb.LeaseRevokeRequest:
		response, err = m.lease.LeaseRevoke(ctx, r)
	case *pb.LeaseKeepAliveRequest:
		response, err = m.keepAlive(ctx, r)
	case *pb.LeaseTimeToLiveRequest:
		response, err = m.lease.LeaseTimeToLive(ctx, r)
	case *pb.LeaseLeasesRequest:
		response, err = m.lease.LeaseLeases(ctx, r)
	case *pb.AlarmRequest:
		response, err = m.maintenance.Alarm(ctx, r)
	default:
		t.Fatalf("cannot send %T", request)
	}
	if err != nil {
		o := failure(err)
		o.stream = stream
		return o
	}
	maskHeader(response)
	maskLease(request, response)
	sortAlarms(response)
	return outcome{response: response, stream: stream}
}

// maskHeader reduces the cluster-specific fields (the two IDs and the term) to whether they are set.
func maskHeader(response proto.Message) {
	h := response.(interface{ GetHeader() *pb.ResponseHeader }).GetHeader()
	if h == nil {
		return
	}
	for _, field := range []*uint64{&h.ClusterId, &h.MemberId, &h.RaftTerm} {
		*field = min(*field, 1)
	}
}

// readsLocally reports whether the request contains a serializable read. Lease requests count too, because their
// response has the member's own revision.
func readsLocally(request proto.Message) bool {
	switch request.(type) {
	case *pb.LeaseKeepAliveRequest, *pb.LeaseTimeToLiveRequest, *pb.LeaseLeasesRequest:
		return true
	}
	found := false
	visit(request.ProtoReflect(), func(m protoreflect.Message) {
		if r, ok := m.Interface().(*pb.RangeRequest); ok && r.Serializable {
			found = true
		}
	})
	return found
}

// visit calls f for m and for every message in it.
func visit(m protoreflect.Message, f func(protoreflect.Message)) {
	f(m)
	m.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		switch {
		case field.Message() == nil:
		case field.IsList():
			for i := range value.List().Len() {
				visit(value.List().Get(i).Message(), f)
			}
		default:
			visit(value.Message(), f)
		}
		return true
	})
}

// relativeMax is the highest revision that is relative to the start of a sequence. Higher ones are absolute.
const relativeMax = 1 << 40

// rebase returns the request with its revisions counted from base.
func rebase(request proto.Message, base int64) proto.Message {
	request = proto.Clone(request)
	visit(request.ProtoReflect(), func(m protoreflect.Message) {
		m.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
			if field.Kind() != protoreflect.Int64Kind || !strings.HasSuffix(string(field.Name()), "revision") {
				return true
			}
			if v := value.Int(); v > 0 && v < relativeMax {
				m.Set(field, protoreflect.ValueOfInt64(v+base))
			}
			return true
		})
	})
	return request
}
