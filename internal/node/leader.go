package node

import (
	"context"
	"errors"

	"github.com/balsa-raft/balsa/internal/host"
)

func (n *Node[C, R]) WaitLeadership(ctx context.Context) (leading context.Context, term Term, err error) {
	for _, status := range n.Events(ctx) {
		if status.Leader != status.ID {
			continue
		}
		leading, cancel := n.source.trackLeadership(ctx, status.ID, status.Term)
		if _, err = n.Read(leading, host.Linearizable); leading.Err() != nil || n.group.Err() != nil {
			continue // a later event reports the change
		}
		if err != nil {
			cancel(err)
			return nil, 0, err
		}
		n.usesLead.Store(true)
		return context.WithValue(leading, leaderKey{n.source}, status.Term), status.Term, nil
	}
	if ctx.Err() != nil {
		return nil, 0, ctx.Err()
	}
	return nil, 0, n.Err()
}

// leaderKey is the context key for the term in which a Node is the leader.
type leaderKey struct{ *source }

// leadership tracks a context from Node.WaitLeadership until it is canceled.
type leadership struct {
	leader NodeID
	term   Term
	cancel context.CancelCauseFunc
}

// trackLeadership returns a context that is canceled as soon as this member is not the leader in term.
func (s *source) trackLeadership(ctx context.Context, id NodeID, term Term) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	l := &leadership{id, term, cancel}
	s.leaderships.Store(l, nil)
	context.AfterFunc(ctx, func() { s.leaderships.Delete(l) })
	if now := s.status(); now.Leader != id || now.Term != term || now.Stopped != nil { // its event may have passed
		cancel(host.ErrNotLeader)
	}
	return ctx, cancel
}

// cancelLeaderships cancels the contexts that e invalidates. It runs synchronously with the event, so that they are
// canceled by the time TransferLeadership or Close returns.
func (s *source) cancelLeaderships(e Event) {
	if e.Kind != EventLeader && e.Kind != EventStopped {
		return
	}
	for key := range s.leaderships.Range {
		if l := key.(*leadership); l.leader != e.Leader || l.term != e.Term {
			l.cancel(host.ErrNotLeader)
		}
	}
}

// leaderTerm returns the term of a context from WaitLeadership, or zero for any other context.
func (r *replica) leaderTerm(ctx context.Context) (term Term) {
	if r.usesLead.Load() { // applications that never call WaitLeadership skip the lookup
		term, _ = ctx.Value(leaderKey{r.source}).(Term)
	}
	return term
}

// withLeadershipLoss adds ErrNotLeader to err if ctx was canceled by a loss of leadership.
func withLeadershipLoss(ctx context.Context, err error) error {
	if err != nil && context.Cause(ctx) == host.ErrNotLeader && !errors.Is(err, host.ErrNotLeader) {
		return errorf("%w: %w", err, host.ErrNotLeader)
	}
	return err
}

func (n *Node[C, R]) TransferLeadership(ctx context.Context, to NodeID) error {
	t := n.group.Transfer(to)
	select {
	case <-t.Done():
		return t.Err()
	case <-ctx.Done():
		return errorf("balsa: the leadership transfer is still in progress: %w", ctx.Err())
	}
}
