package balsa

import (
	"context"
	"errors"

	"github.com/balsa-raft/balsa/internal/host"
)

// ErrNotLeader is the cause with which a context of Node.WaitLeadership ends, and is wrapped by the errors of its
// proposals from then on.
var ErrNotLeader = host.ErrNotLeader

// WaitLeadership is for work that only the leader may do. It waits until this member is the leader, and has applied all
// entries of earlier terms. It returns that term, and a child of ctx that ends when the member steps down or stops.
//
//	for {
//		leading, _, err := node.WaitLeadership(ctx)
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
func (n *Node[C, R]) WaitLeadership(ctx context.Context) (leading context.Context, term Term, err error) {
	for _, status := range n.Events(ctx) {
		if status.Leader != status.ID {
			continue
		}
		leading, cancel := n.source.trackLeadership(ctx, status.ID, status.Term)
		if _, err = n.Read(leading, Linearizable); leading.Err() != nil || n.group.Err() != nil {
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
	if now := s.status(); now.Leader != id || now.Term != term || now.Stopped != "" { // its event may have passed
		cancel(ErrNotLeader)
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
			l.cancel(ErrNotLeader)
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
	if err != nil && context.Cause(ctx) == ErrNotLeader && !errors.Is(err, ErrNotLeader) {
		return errorf("%w: %w", err, ErrNotLeader)
	}
	return err
}

// TransferLeadership transfers leadership to the member to, which must be a live voter with an almost complete log. Its
// state machine must not have lost its state, or be restoring a snapshot. If to is zero, this member picks a voter, and
// tries another if the first does not take over. Call it on the leader.
//
// TransferLeadership returns nil once another member is the leader. If the transfer is impossible, or does not complete
// within two election timeouts, it returns an error, and this member remains the leader. Proposals wait during a
// transfer.
func (n *Node[C, R]) TransferLeadership(ctx context.Context, to NodeID) error {
	t := n.group.Transfer(to)
	select {
	case <-t.Done():
		return t.Err()
	case <-ctx.Done():
		return errorf("balsa: the leadership transfer is still in progress: %w", ctx.Err())
	}
}
