package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/balsa-raft/balsa/internal/host"
)

type RequestID struct {
	Session Index
	Serial  uint64
	Oldest  uint64
}

func (n *Node[C, R]) RegisterSession(ctx context.Context) (Index, error) {
	if err := n.machine.checkResults(n.config.Logger); err != nil {
		return 0, err
	}
	id, err := n.register(ctx)
	if err != nil {
		return 0, errorf("balsa: failed to register the session: %w", err)
	}
	return id, nil
}

func (n *Node[C, R]) register(ctx context.Context) (Index, error) {
	if err := n.checkSessionSupport(ctx); err != nil {
		return 0, withLeadershipLoss(ctx, host.Outcome(host.ErrNotCommitted, err))
	}
	var id Index
	index, err := n.proposeIdempotent(ctx, func(p *host.Proposal) {
		id = n.newSessionID() // an earlier attempt may have registered its ID
		p.RegisterSession(id, host.SessionLimits{})
	})
	return cmp.Or(id, index), err
}

// checkSessionSupport makes this member find out whether the cluster supports random session IDs, unless it knows that.
func (n *Node[C, R]) checkSessionSupport(ctx context.Context) error {
	if n.runtime.AllowsRandomSessionIDs() {
		return nil
	}
	// The other members of a new cluster may not have started yet, and the list of members must be current.
	if _, err := n.Read(ctx, host.Linearizable); err != nil {
		return err
	}
	return n.runtime.AwaitSessionSupportCheck(ctx)
}

// newSessionID returns a random ID, or zero while a member may be too old for one.
func (n *Node[C, R]) newSessionID() Index {
	if !n.runtime.AllowsRandomSessionIDs() {
		return 0
	}
	return host.RandomSessionID(rand.Uint64())
}

func (n *Node[C, R]) EndSession(ctx context.Context, id Index) error {
	_, err := n.proposeIdempotent(ctx, func(p *host.Proposal) { p.EndSession(id) })
	return err
}

// proposeIdempotent proposes an entry that does no harm if it is applied twice.
func (n *Node[C, R]) proposeIdempotent(ctx context.Context, fill func(*host.Proposal)) (Index, error) {
	for {
		p := &host.Proposal{}
		fill(p)
		index, err := n.propose(ctx, p)
		if !errors.Is(err, host.ErrSkipped) {
			return index, markIdempotent(err)
		}
	}
}

func (n *Node[C, R]) ProposeOnce(ctx context.Context, id RequestID, command C) (Result[R], error) {
	oldest := cmp.Or(id.Oldest, id.Serial)
	switch {
	case id.Session == 0 || id.Serial == 0:
		return Result[R]{}, fmt.Errorf("balsa: invalid request ID %+v: register a session, and number its commands "+
			"from 1", id)
	case oldest > id.Serial || id.Serial-oldest >= openMax:
		return Result[R]{}, fmt.Errorf("balsa: invalid request ID %+v: Oldest must be Serial, or at most %d below it",
			id, openMax-1)
	}
	session := &Session[C, R]{node: n, id: id.Session, lowest: oldest}
	request, err := session.newRetry(id.Serial, command)
	if err != nil {
		return Result[R]{}, err
	}
	return request.Propose(ctx)
}
