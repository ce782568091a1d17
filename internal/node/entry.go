package node

import (
	"context"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/raft"
)

// Entry and balsa.Entry have the same underlying type, so a state machine takes either without a copy of its batch.
type Entry[C, R any] entryFields[C, R]

type entryFields[C, R any] = struct {
	Index   raft.Index
	Term    raft.Term
	Command C

	// waiter is nil if another member proposed the entry.
	waiter *waiter[R]
	digest *host.Digest // receives SetDigest; may be nil

	session replyEncoder[R] // set only for the command of a session
}

func (e Entry[C, R]) Reply(r R) {
	if e.waiter == nil {
		return
	}
	e.waiter.value, e.waiter.replied = r, true
	if e.waiter.reply != nil {
		e.waiter.reply(r)
	}
}

func (e Entry[C, R]) Awaited() (ctx context.Context, ok bool) {
	if e.waiter == nil || e.waiter.ctx == nil {
		return context.Background(), e.waiter != nil
	}
	return e.waiter.ctx, true
}

func (e Entry[C, R]) SetDigest(d host.Digest) {
	if e.digest != nil {
		*e.digest = d
	}
}

func (e Entry[C, R]) CaptureDigest(d *host.Digest) Entry[C, R] {
	e.digest = d
	return e
}

func NewEntry[C, R any](i Index, t Term, command C, reply func(R)) Entry[C, R] {
	e := Entry[C, R]{Index: i, Term: t, Command: command}
	if reply != nil {
		e.waiter = &waiter[R]{reply: reply}
	}
	return e
}

func (e Entry[C, R]) ReplyForStore(r R) (record []byte) {
	e.Reply(r)
	if e.session == nil {
		return nil
	}
	var response host.Response
	e.session.storeReply(&response, r)
	return response.Record(e.Index)
}

// replyEncoder is a machine.
type replyEncoder[R any] interface {
	storeReply(*host.Response, R)
}
