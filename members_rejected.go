package balsa

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// rejectedVoter returns an error if the server of a member that is to become a voter rejects this one. If only is not
// zero, it checks just that member.
func (p *process) rejectedVoter(c raft.Configuration, only NodeID) error {
	for _, peer := range p.transport.Stats().Peers {
		m, _ := c.Member(peer.ID)
		// A member that is leaving may still respond at the address of its replacement.
		shares := func(o raft.Member) bool { return o.ID != m.ID && o.Address != "" && o.Address == m.Address }
		if m.Suffrage == raft.Learner && m.Target == raft.Voter && (only == 0 || only == m.ID) &&
			!peer.Connected && errors.Is(peer.LastErr, ErrRejected) && !slices.ContainsFunc(c.Members, shares) {
			return errorf("balsa: member %x at %s cannot join: %w", uint64(m.ID), peer.Address, peer.LastErr)
		}
	}
	return nil
}

// rejectedTimeouts is for how many election timeouts a rejection must last before it ends a membership change. A
// removed member needs about three to stop, and only then can its server restart as a new member.
const rejectedTimeouts = 5

// unlessRejected runs a membership change, and ends it early if a new voter's server rejects this member persistently.
// only is as in rejectedVoter.
func (n *Node[C, R]) unlessRejected(ctx context.Context, only NodeID, change func(context.Context) error) error {
	rejected := func() error { return n.rejectedVoter(n.group.Configuration().Configuration, only) }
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
			if last = rejected(); last == nil {
				timeouts = 0
			}
		}
		cancel(last)
	})
	err := change(ctx)
	if err == nil || ctx.Err() == nil {
		return err
	}
	if cause := context.Cause(ctx); errors.Is(cause, ErrRejected) {
		return cause
	}
	if why := rejected(); why != nil { // the caller's deadline came first
		return errorf("%w; %w", err, why)
	}
	return err
}
