package part

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
)

// Leadership is one term of a leader, as this member knows it. It ends when the next leader is known, and not when
// contact is lost: a leader that Raft's connection no longer reaches may still serve renewals on a new one.
type Leadership struct {
	id   balsa.NodeID // 0 until there has been a leader
	term balsa.Term
	ctx  context.Context
	end  context.CancelFunc

	previous balsa.NodeID // the leader before this one

	lostAt atomic.Pointer[time.Time] // since when this member has had no leader
}

// ID returns the leader, or 0 until there has been one.
func (l *Leadership) ID() balsa.NodeID { return l.id }

// Context ends when the next leader is known.
func (l *Leadership) Context() context.Context { return l.ctx }

// LostAt returns since when this member has had no leader, or nil.
func (l *Leadership) LostAt() *time.Time { return l.lostAt.Load() }

func newLeadership(id balsa.NodeID, term balsa.Term) *Leadership {
	ctx, end := context.WithCancel(context.Background())
	return &Leadership{id: id, term: term, ctx: ctx, end: end}
}

// contactGrace is how long a member without a leader forwards to the last one. It covers the replacement of a dead
// connection. Without a limit, the member would authorize renewals by outdated permissions indefinitely.
const contactGrace = 8 * time.Second

// IsOutOfContact reports whether contactGrace has passed without a leader.
func (l *Leadership) IsOutOfContact() bool {
	at := l.lostAt.Load()
	return at != nil && time.Since(*at) > contactGrace
}

// Bind returns a child of ctx that ends with the leadership.
func (l *Leadership) Bind(ctx context.Context) (context.Context, context.CancelFunc) {
	return callctx.EndWith(ctx, l.ctx)
}

// LastLeader returns the latest leadership.
func (v *View) LastLeader() *Leadership {
	v.Refresh()
	return v.leadership.Load()
}

// LeaderOf returns the last leader up to a recent term. Only the latest two are remembered.
func (v *View) LeaderOf(term uint64) balsa.NodeID {
	last := v.LastLeader()
	if uint64(last.term) > term {
		return last.previous
	}
	return last.id
}

func (v *View) observeLeader(id balsa.NodeID, term balsa.Term) {
	for last := v.leadership.Load(); id != 0 && term > last.term; last = v.leadership.Load() {
		next := newLeadership(id, term)
		next.previous = last.id
		if v.leadership.CompareAndSwap(last, next) {
			last.end()
		}
	}
	switch lostAt := &v.leadership.Load().lostAt; {
	case id != 0:
		lostAt.Store(nil)
	case lostAt.Load() == nil:
		lostAt.Store(new(time.Now()))
	}
}

// WatchLeader updates the view at each leader change, until ctx is done. Otherwise pending renewals would wait at the
// old leader until the lessor's next tick.
func (v *View) WatchLeader(ctx context.Context, node EventSource) {
	for _, status := range node.Events(ctx) {
		if uint64(status.Leader) != v.Leader.Load() {
			v.Update()
		}
	}
}
