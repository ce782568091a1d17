package member

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa"
)

// leadership is one term of a leader, as this member knows it. It ends when the next leader is known, and not when
// contact is lost: a leader that Raft's connection no longer reaches may still serve renewals on a new one.
type leadership struct {
	id   balsa.NodeID // 0 until there has been a leader
	term balsa.Term
	ctx  context.Context
	end  context.CancelFunc

	previous balsa.NodeID // the leader before this one

	lostAt           atomic.Pointer[time.Time] // since when this member has had no leader
	lacksUnconfirmed atomic.Bool               // the leader runs 0.4.0 or older: see LeasesService
}

func newLeadership(id balsa.NodeID, term balsa.Term) *leadership {
	ctx, end := context.WithCancel(context.Background())
	return &leadership{id: id, term: term, ctx: ctx, end: end}
}

// contactGrace is how long a member without a leader forwards to the last one. It covers the replacement of a dead
// connection. Without a limit, the member would authorize renewals by outdated permissions indefinitely.
const contactGrace = 8 * time.Second

func (l *leadership) isOutOfContact() bool {
	at := l.lostAt.Load()
	return at != nil && time.Since(*at) > contactGrace
}

// bind returns a child of ctx that ends with the leadership.
func (l *leadership) bind(ctx context.Context) (context.Context, context.CancelFunc) {
	return endWith(ctx, l.ctx)
}

// endWith returns a child of ctx that also ends with other.
func endWith(ctx, other context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(other, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// lastLeader returns the latest leadership.
func (v *view) lastLeader() *leadership {
	v.Refresh()
	return v.leadership.Load()
}

// LeaderOf returns the last leader up to a recent term. Only the latest two are remembered.
func (v *view) LeaderOf(term uint64) balsa.NodeID {
	last := v.lastLeader()
	if uint64(last.term) > term {
		return last.previous
	}
	return last.id
}

func (v *view) observeLeader(id balsa.NodeID, term balsa.Term) {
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
func (s *Member) WatchLeader(ctx context.Context, node EventSource) {
	for _, status := range node.Events(ctx) {
		if uint64(status.Leader) != s.View.Leader.Load() {
			s.View.Update()
		}
	}
}
