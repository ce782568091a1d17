package membudget

import (
	"github.com/balsa-raft/balsa/server/internal/rpcinfo"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// This file decides which calls are refused when the memory nears its limit despite the budget. They are refused by
// their header, before the request is read. What members say to each other, health checks, renewals of leases, and all
// that frees memory go on. So do watches: a client would take a refusal for the end of its watch.

// shedding says which calls are refused.
type shedding int32

const (
	shedNothing shedding = iota
	shedReads            // those that can take much memory
	ShedWrites           // also those that make the store grow
)

func (s shedding) String() string { return [...]string{"nothing", "reads", "reads and writes"}[s] }

// readsShedPercent and writesShedPercent are how much of the limit is in use when calls are refused. A store that is as
// large as its default quota allows stays below both.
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

var (
	errReadsShed = status.Error(codes.ResourceExhausted, "balsa: this member's memory is nearly full, and it "+
		"takes no reads for now: try again later, ask another member, or raise --memory")
	errWritesShed = status.Error(codes.ResourceExhausted, "balsa: this member's memory is nearly full, and it takes "+
		"nothing that makes the store grow for now: delete keys and compact, or raise --memory")
)

// Admit returns the error for a method that is refused for now.
func (b *Budget) Admit(name string) error {
	refuses := shedding(b.Shedding.Load())
	switch {
	case refuses == shedNothing:
	case rpcinfo.LargeReads[name]:
		b.Rejected[rejectedRead].Add(1)
		return errReadsShed
	case refuses == ShedWrites && rpcinfo.Methods[name] != nil && rpcinfo.Methods[name].Effect == rpcinfo.Grows:
		b.Rejected[RejectedWrite].Add(1)
		return errWritesShed
	}
	return nil
}
