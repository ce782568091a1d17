package member

import (
	"context"
	"time"

	"github.com/balsa-raft/balsa/internal/server/grpcmem"
	"github.com/balsa-raft/balsa/server/internal/auditing"
	"github.com/balsa-raft/balsa/server/internal/authn"
	"github.com/balsa-raft/balsa/server/internal/ranges"
)

// CallContext is the context of a unary call. It belongs to the call's goroutine.
type CallContext struct {
	context.Context
	Began         time.Time
	Term          uint64          // the term that this member knew when the call started
	Identity      *authn.Identity // nil while authentication is off
	ReadIndexTook time.Duration   // how long a read waited until this member was fresh enough; 0 for writes
	// Encoded is the response to a list, and replaces the handler's. The context's creator frees it.
	Encoded  *ranges.Response
	Memory   *grpcmem.Call
	Rejected error        // why the request was not decoded
	Shared   *SharedWrite // nil unless the call is a forwarded write
	// WasForwarded means that the call went to a proxy at once, and has not waited for this member's disk.
	WasForwarded bool
	audit        auditing.Note
}

// Value implements context.Context. It provides the identity for UserOf.
func (c *CallContext) Value(key any) any {
	if key == (authn.IdentityKey{}) && c.Identity != nil {
		return c.Identity
	}
	if key == (auditing.NoteKey{}) {
		return &c.audit
	}
	return c.Context.Value(key)
}
