package node

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/raft"
)

// syncMembers waits until this member has applied every completed membership change.
func (n *Node[C, R]) syncMembers(ctx context.Context) error {
	if n.group.Status().LacksState { // reads would block forever, and a change may be needed to restore the state
		return ctx.Err()
	}
	if _, err := n.Read(ctx, host.Linearizable); err != nil {
		return errorf("balsa: the members are not changed: failed to read the current membership: %w", err)
	}
	return nil
}

// membersPollMax bounds the backoff of pollMembers.
const membersPollMax = 20 * time.Millisecond

// pollMembers polls the configuration, and calls step whenever it is committed and not joint. It returns when step
// fails, or reports that there is nothing left to wait for.
func (n *Node[C, R]) pollMembers(ctx context.Context, step func(raft.Configuration) (waits string, err error)) error {
	for pause := time.Millisecond; ; pause = min(2*pause, membersPollMax) {
		var err error
		s, waits := n.group.Status(), "a quorum"
		if c := s.Configuration; c.Index <= s.CommitIndex && !c.Joint() {
			if waits, err = step(c.Configuration); waits == "" || err != nil {
				return err
			}
		}
		select {
		case <-time.After(pause):
			continue
		case <-n.done:
			err = cmp.Or(n.Err(), host.ErrClosed)
		case <-ctx.Done():
			err = ctx.Err()
		}
		if s.Role == raft.Leader && s.ChangeWaits != "" {
			waits += " (" + s.ChangeWaits + ")"
		}
		return errorf("%w: the membership change was waiting for %s: %w", host.ErrUnknownOutcome, waits, err)
	}
}

// unconnectedVoter returns the connection error of a learner that is being promoted, preferring a rejection. If among
// is not nil, it checks only those members.
func (p *shared) unconnectedVoter(c raft.Configuration, among []Member) (err error) {
	for _, peer := range p.runtime.Transport.Stats().Peers {
		m, _ := c.Member(peer.ID)
		wanted := among == nil || slices.ContainsFunc(among, func(o Member) bool { return o.ID == m.ID })
		// A member that is leaving may still respond at the address of its replacement.
		sharesAddress := func(o raft.Member) bool { return o.ID != m.ID && o.Address != "" && o.Address == m.Address }
		if wanted && m.Suffrage == raft.Learner && m.Target == raft.Voter && !peer.Connected && peer.LastErr != nil &&
			!errors.Is(err, transport.ErrRejected) && !slices.ContainsFunc(c.Members, sharesAddress) {
			err = errorf("balsa: cannot connect to member %x at %s: %w", uint64(m.ID), peer.Address, peer.LastErr)
		}
	}
	return err
}

// rejectedTimeouts is how many election timeouts a rejection must last before it fails a membership change. A removed
// member needs about three to stop, and only then can its server restart as a new member.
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
			if !wakeup.Sleep(ctx, n.config.ElectionTimeout) {
				return
			}
			timeouts++
			if last = unconnected(); !errors.Is(last, transport.ErrRejected) {
				timeouts = 0
			}
		}
		cancel(last)
	})
	err := change(ctx)
	if err == nil || ctx.Err() == nil {
		return err
	}
	if cause := context.Cause(ctx); errors.Is(cause, transport.ErrRejected) { // the caller's context has not ended
		return errorf("%w: the membership change has not completed: %w", host.ErrUnknownOutcome, cause)
	}
	if connErr := unconnected(); connErr != nil {
		return errorf("%w; %w", err, connErr)
	}
	return err
}
