package balsa

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// unconnectedVoter returns why there is no connection to a member that is to become a voter, and prefers a rejection.
// If among is not nil, it checks only those members.
func (p *process) unconnectedVoter(c raft.Configuration, among []Member) (err error) {
	for _, peer := range p.transport.Stats().Peers {
		m, _ := c.Member(peer.ID)
		wanted := among == nil || slices.ContainsFunc(among, func(o Member) bool { return o.ID == m.ID })
		// A member that is leaving may still respond at the address of its replacement.
		shares := func(o raft.Member) bool { return o.ID != m.ID && o.Address != "" && o.Address == m.Address }
		if wanted && m.Suffrage == raft.Learner && m.Target == raft.Voter && !peer.Connected && peer.LastErr != nil &&
			!errors.Is(err, ErrRejected) && !slices.ContainsFunc(c.Members, shares) {
			err = errorf("balsa: cannot connect to member %x at %s: %w", uint64(m.ID), peer.Address, peer.LastErr)
		}
	}
	return err
}

// rejectedTimeouts is for how many election timeouts a rejection must last before it ends a membership change. A
// removed member needs about three to stop, and only then can its server restart as a new member.
const rejectedTimeouts = 5

// unlessRejected runs a membership change, and ends it early if a new voter among members rejects this member
// persistently.
func (n *Node[C, R]) unlessRejected(ctx context.Context, members []Member, change func(context.Context) error) error {
	unconnected := func() error { return n.unconnectedVoter(n.group.Configuration().Configuration, members) }
	ctx, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel(nil)
	watching.Go(func() {
		var last error
		for timeouts := 0; timeouts < rejectedTimeouts; {
			select {
			case <-time.After(n.config.ElectionTimeout):
			case <-ctx.Done():
				return
			}
			timeouts++
			if last = unconnected(); !errors.Is(last, ErrRejected) {
				timeouts = 0
			}
		}
		cancel(last)
	})
	err := change(ctx)
	if err == nil || ctx.Err() == nil {
		return err
	}
	if cause := context.Cause(ctx); errors.Is(cause, ErrRejected) { // the caller's context has not ended
		return errorf("%w: the membership change has not completed: %w", ErrUnknownOutcome, cause)
	}
	if why := unconnected(); why != nil {
		return errorf("%w; %w", err, why)
	}
	return err
}
