package balsa

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/internal/host"
)

// RequestID identifies a command of a remote client: see Node.ProposeOnce. The client chooses it, and sends the same
// one with every attempt.
type RequestID struct {
	Session Index  // from Node.RegisterSession
	Serial  uint64 // 1 for the session's first command, and higher for each new one
	// Oldest is the lowest serial for which the client still waits, at most 1,023 below Serial. Commands with lower
	// serials are rejected from now on, and their results are dropped. Zero means Serial, which is right for a client
	// that sends one command at a time.
	Oldest uint64
}

// RegisterSession registers a session for a remote client, and returns its ID for RequestID.Session. The ID is valid on
// every member of this Node's group. It is safe to retry: a session whose ID was lost is eventually evicted.
func (n *Node[C, R]) RegisterSession(ctx context.Context) (Index, error) {
	if err := n.machine.checkResults(n.config.Logger); err != nil {
		return 0, err
	}
	id, err := n.proposeIdempotent(ctx, func(p *host.Proposal) { p.RegisterSession(host.SessionLimits{}) })
	if err != nil {
		return 0, errorf("balsa: failed to register the session: %w", err)
	}
	return id, nil
}

// EndSession deletes a session on all members, and frees its results. Its commands that have no outcome by then never
// get one. It is safe to retry.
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

// ProposeOnce replicates a remote client's command exactly once, and returns its result. Every call with the same ID
// returns the result of the first one that was applied, on any member, and also if the calls are concurrent. So a
// client must never use an ID for a second command.
//
//	result, err := node.ProposeOnce(ctx, request.ID, request.Command)
//	if balsa.Retryable(err) {
//		// The client sends the same request again, to any member.
//	}
//
// No error wraps ErrNotCommitted, because this member cannot know what became of the client's earlier attempts.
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
