package balsa

import (
	"context"
	"errors"

	"github.com/balsa-raft/balsa/host"
)

// ErrNotLeader is the cause with which a context of Node.Lead ends, and is wrapped by the errors of its proposals from
// then on.
var ErrNotLeader = host.ErrNotLeader

// Lead is for work that only the leader may do. It waits until this member is the leader, and has applied all entries
// of earlier terms. It returns that term, and a child of ctx that ends when the member steps down or stops.
//
//	for {
//		leading, _, err := node.Lead(ctx)
//		if err != nil {
//			return err // ctx has ended, or the node has stopped
//		}
//		schedule(leading) // returns when leading ends
//	}
//
// A command that is proposed to this Node with that context, or one derived from it, takes effect in that term or not
// at all. It is never forwarded to the next leader. That also holds for sessions, pipelines and context.WithoutCancel.
//
// A leader that is paused or partitioned learns late that it was replaced, so two members can briefly have such a
// context. To protect another system, pass it the term as a fencing token.
func (n *Node[C, R]) Lead(ctx context.Context) (leading context.Context, term Term, err error) {
	for _, status := range n.Events(ctx) {
		if status.Leader != status.ID {
			continue
		}
		leading, end := n.source.beginLeadership(ctx, status.ID, status.Term)
		if _, err = n.Read(leading, Linearizable); leading.Err() != nil || n.group.Err() != nil {
			continue // an event follows
		}
		if err != nil {
			end(err)
			return nil, 0, err
		}
		n.fences.Store(true)
		return context.WithValue(leading, leaderKey{n.source}, status.Term), status.Term, nil
	}
	if ctx.Err() != nil {
		return nil, 0, ctx.Err()
	}
	return nil, 0, n.Err()
}

// leaderKey is the context key of the term in which a Node leads.
type leaderKey struct{ *source }

// leadership is a context of Node.Lead that has not ended.
type leadership struct {
	leader NodeID
	term   Term
	end    context.CancelCauseFunc
}

// beginLeadership returns a context that ends unless, or as soon as, this member does not lead in term.
func (s *source) beginLeadership(ctx context.Context, id NodeID, term Term) (context.Context, context.CancelCauseFunc) {
	ctx, end := context.WithCancelCause(ctx)
	l := &leadership{id, term, end}
	s.leaderships.Store(l, nil)
	context.AfterFunc(ctx, func() { s.leaderships.Delete(l) })
	if now := s.status(); now.Leader != id || now.Term != term || now.Stopped != "" { // its event may have passed
		end(ErrNotLeader)
	}
	return ctx, end
}

// endLeaderships is synchronous with the event, so that the contexts have ended when Transfer or Close returns.
func (s *source) endLeaderships(e Event) {
	if e.Kind != EventLeader && e.Kind != EventStopped {
		return
	}
	for key := range s.leaderships.Range {
		if l := key.(*leadership); l.leader != e.Leader || l.term != e.Term {
			l.end(ErrNotLeader)
		}
	}
}

// leaderTerm returns the term of a context of Lead, or zero.
func (r *replica) leaderTerm(ctx context.Context) (term Term) {
	if r.fences.Load() { // saves other applications the lookup
		term, _ = ctx.Value(leaderKey{r.source}).(Term)
	}
	return term
}

// withLeadershipLoss adds ErrNotLeader to the error of a call whose context has ended for that reason.
func withLeadershipLoss(ctx context.Context, err error) error {
	if err != nil && context.Cause(ctx) == ErrNotLeader && !errors.Is(err, ErrNotLeader) {
		return errorf("%w: %w", err, ErrNotLeader)
	}
	return err
}
