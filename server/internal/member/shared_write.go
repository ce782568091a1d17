package member

import (
	"context"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa/auth"
	"github.com/balsa-raft/balsa/internal/proposaltag"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
)

// SharedWrite is a forwarded write. The proxy proposes it, and both members await it. Otherwise it would time out if
// the proxy stalled or stopped, although the member that the client has called has applied it.
type SharedWrite struct {
	Request any
	Tag     *proposaltag.Tag // at the proxy: Propose uses it
	Result  *kv.Response     // at the origin: Propose returns it, and proposes nothing
}

// takeSharedWrite returns a call's SharedWrite once, and only for its own request: a call can also propose an alarm.
func takeSharedWrite(ctx context.Context, request proto.Message) (w SharedWrite) {
	if c, ok := ctx.(*CallContext); ok && c.Shared != nil && c.Shared.Request == any(request) {
		w, c.Shared = *c.Shared, nil
	}
	return w
}

// AwaitShared calls send, which has a proxy propose a write with the tag and must not block. It returns the result once
// this member has applied the write, or nil if it cannot tell.
func (s *Member) AwaitShared(ctx context.Context, tag *proposaltag.Tag, send func()) *kv.Response {
	send = sync.OnceFunc(send)
	defer send() // the node may fail before it delegates
	ctx = proposaltag.With(ctx, proposaltag.Use{Tag: tag, Delegate: send})
	result, err := s.Node.Propose(ctx, kv.Command{Txn: &kv.TxnRequest{}}) // the command is not used
	isProposedAgain := result.Value.Err == auth.ErrUserEmpty              // see proposeForCaller
	if err != nil || ctx.Err() != nil || isProposedAgain || etcdapi.IsDropped(result.Value.Err) {
		return nil
	}
	return &result.Value
}

// IsApplied reports whether a handler only makes the response to a SharedWrite.
func IsApplied(ctx context.Context) bool {
	c, ok := ctx.(*CallContext)
	return ok && c.Shared != nil && c.Shared.Result != nil
}
