package admit

import (
	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/budget/fair"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// This file implements load shedding for when memory nears the limit despite the budget. Calls are rejected by their
// header, before the request is read. Peer traffic, health checks, lease renewals and calls that free memory are never
// shed. Neither are watches: a client would treat a rejection as the end of its watch.
//
// Rejecting a client that holds little would free little, and would last for as long as the memory is full. So its
// reads pass, and the budget limits their size.

// shedding is the set of calls that are rejected.
type shedding int32

const (
	shedNothing shedding = iota
	shedReads            // reads that can use much memory
	ShedWrites           // also writes that grow the store
)

func (s shedding) String() string { return [...]string{"nothing", "reads", "reads and writes"}[s] }

// readsShedPercent and writesShedPercent are the memory usage at which shedding starts.
const (
	readsShedPercent  = 88
	writesShedPercent = 94
)

func sheddingAt(live, limit int64) shedding {
	switch {
	case live > limit/100*writesShedPercent:
		return ShedWrites
	case live > limit/100*readsShedPercent:
		return shedReads
	}
	return shedNothing
}

// unshedBytesMax is the memory of a client's calls from which its reads are shed.
const unshedBytesMax = 1 << 20

var (
	errReadsShed = status.Error(codes.ResourceExhausted, "balsa: this member's memory is nearly full, so it rejects "+
		"reads: send fewer at a time, use another member, or raise --memory")
	errWritesShed = status.Error(codes.ResourceExhausted, "balsa: this member's memory is nearly full, so it rejects "+
		"writes that add data: delete keys and compact, or raise --memory")
)

// Admit returns an error if calls of the method are being shed.
func (b *Budget) Admit(name string, client *fair.Ledger) error {
	level := shedding(b.Shedding.Load())
	if level == shedNothing {
		return nil
	}
	holdsLittle := b.LedgerOf(client).Held(fair.Memory) < unshedBytesMax
	cause := b.oversized()
	method := rpcinfo.Methods[name]
	switch {
	case rpcinfo.LargeReads[name]:
		isCharged := name != pb.Maintenance_Snapshot_FullMethodName // its sort buffers are not
		if holdsLittle && isCharged {
			return nil
		}
		return b.shed(rejectedRead, client, cause, errReadsShed)
	case level == ShedWrites && method != nil && method.Effect == rpcinfo.Grows:
		if holdsLittle && cause != nil { // the write adds nothing to what fills the memory
			return nil
		}
		return b.shed(RejectedWrite, client, cause, errWritesShed)
	}
	return nil
}

// shed counts a rejection. It returns err, unless a share is the cause.
func (b *Budget) shed(kind rejection, client *fair.Ledger, cause *share, err error) error {
	if cause == nil {
		b.CountRejection(kind, fair.MemoryOfProcess, client)
		return err
	}
	b.CountRejection(kind, cause.resource, client)
	return status.Errorf(codes.ResourceExhausted, "balsa: this member's memory is nearly full, and %s take %s of it: "+
		"%s, or raise --memory", cause.what, budget.Text(cause.used()), cause.remedy)
}
