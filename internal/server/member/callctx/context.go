// Package callctx has the context of a client's call, which the handlers and the parts of a member share.
package callctx

import (
	"context"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa/internal/protocol/proposaltag"
	"github.com/balsa-raft/balsa/internal/server/audit"
	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
	"github.com/balsa-raft/balsa/internal/server/call/ranges"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Unary is the context of a unary call. It belongs to the call's goroutine.
type Unary struct {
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
	audit        audit.Note
}

// Value implements context.Context. It provides the identity for UserOf.
func (c *Unary) Value(key any) any {
	if key == (authn.IdentityKey{}) && c.Identity != nil {
		return c.Identity
	}
	if key == (audit.NoteKey{}) {
		return &c.audit
	}
	return c.Context.Value(key)
}

// SharedWrite is a forwarded write. The proxy proposes it, and both members await it. Otherwise it would time out if
// the proxy stalled or stopped, although the member that the client has called has applied it.
type SharedWrite struct {
	Request any
	Tag     *proposaltag.Tag // at the proxy: Propose uses it
	Result  *kv.Response     // at the origin: Propose returns it, and proposes nothing
}

// TakeSharedWrite returns a call's SharedWrite once, and only for its own request: a call can also propose an alarm.
func TakeSharedWrite(ctx context.Context, request proto.Message) (w SharedWrite) {
	if c, ok := ctx.(*Unary); ok && c.Shared != nil && c.Shared.Request == any(request) {
		w, c.Shared = *c.Shared, nil
	}
	return w
}

// IsApplied reports whether a handler only makes the response to a SharedWrite.
func IsApplied(ctx context.Context) bool {
	c, ok := ctx.(*Unary)
	return ok && c.Shared != nil && c.Shared.Result != nil
}

// WantsLeader reports whether the client would rather fail than wait for a leader.
func WantsLeader(ctx context.Context) bool {
	wanted := metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataRequireLeaderKey)
	return len(wanted) > 0 && wanted[0] == rpctypes.MetadataHasLeader
}

// ResumesWatches reports whether the client is etcd's Go client, which sends its API version. When a watch stream ends
// with Unavailable, it logs in again and resumes all watchers. Other clients may lose them.
func ResumesWatches(ctx context.Context) bool {
	return len(metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataClientAPIVersionKey)) > 0
}

// EndWith returns a child of ctx that also ends with other.
func EndWith(ctx, other context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(other, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// Deadline bounds how long a request may wait for the cluster. If the client's own deadline is earlier, it returns ctx
// unchanged, which saves an allocation.
func Deadline(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) <= timeout {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, timeout)
}
