package conformance

import (
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// allowance is an intended difference from etcd.
type allowance struct {
	name, reason string
	allows       func(request proto.Message, etcd, balsa outcome) bool
}

// allowances lists all intended differences. A full test run fails if one of them was never needed.
var allowances = []allowance{
	{
		name: "unknown compare",
		reason: "etcd takes a compare with a result it does not know for true, and one with a target it does not " +
			"know for equal. A client that is newer than the server would write under a condition that nobody has " +
			"checked.",
		allows: func(request proto.Message, _, balsa outcome) bool {
			return hasUnknownCompare(request) && balsa.code == codes.InvalidArgument &&
				strings.Contains(balsa.message, "invalid comparison")
		},
	},
	{
		name: "stream with a target and no order",
		reason: "etcd sorts each part of a RangeStream by itself, and goes on after the last key of what it has " +
			"sorted: it leaves keys away and counts wrong. Balsa tells what Range does.",
		allows: func(request proto.Message, etcd, balsa outcome) bool {
			r, ok := request.(*pb.RangeRequest)
			return ok && r.SortTarget != pb.RangeRequest_KEY && r.SortOrder == pb.RangeRequest_NONE &&
				balsa.stream != nil && balsa.stream.equal(balsa.withoutStream()) &&
				etcd.withoutStream().equal(balsa.withoutStream())
		},
	},
	{
		name:   "lease of a key without its value",
		reason: "etcd 3.7 leaves the lease away where a range has keys_only. 3.6 had it, as Balsa has.",
		allows: func(request proto.Message, etcd, balsa outcome) bool {
			return hasKeysOnly(request) && withoutLeases(etcd).equal(withoutLeases(balsa))
		},
	},
}

func (o outcome) withoutStream() outcome {
	o.stream = nil
	return o
}

func hasKeysOnly(request proto.Message) bool {
	found := false
	visit(request.ProtoReflect(), func(m protoreflect.Message) {
		if r, ok := m.Interface().(*pb.RangeRequest); ok && r.KeysOnly {
			found = true
		}
	})
	return found
}

// withoutLeases removes the leases of all keys without a value.
func withoutLeases(o outcome) outcome {
	if o.stream != nil {
		stream := withoutLeases(*o.stream)
		o.stream = &stream
	}
	if o.response == nil {
		return o
	}
	o.response = proto.Clone(o.response)
	visit(o.response.ProtoReflect(), func(m protoreflect.Message) {
		if kv, ok := m.Interface().(*mvccpb.KeyValue); ok && len(kv.Value) == 0 {
			kv.Lease = 0
		}
	})
	return o
}

func hasUnknownCompare(request proto.Message) bool {
	found := false
	visit(request.ProtoReflect(), func(m protoreflect.Message) {
		c, ok := m.Interface().(*pb.Compare)
		if ok && (pb.Compare_CompareResult_name[int32(c.Result)] == "" ||
			pb.Compare_CompareTarget_name[int32(c.Target)] == "") {
			found = true
		}
	})
	return found
}

// used records which allowances were needed so far.
var used = map[string]bool{}

// same reports whether Balsa's outcome equals etcd's, or differs from it as intended.
func same(request proto.Message, etcd, balsa outcome) bool {
	if etcd.equal(balsa) {
		return true
	}
	for _, a := range allowances {
		if a.allows(request, etcd, balsa) {
			used[a.name] = true
			return true
		}
	}
	return false
}

// allNeeded reports whether every allowance was needed.
func allNeeded() bool {
	ok := true
	for _, a := range allowances {
		if !used[a.name] && !*etcdTwice {
			say("the allowance %q is not needed: delete it", a.name)
			ok = false
		}
	}
	return ok
}
