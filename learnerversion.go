package balsa

import (
	"context"
	"strconv"
)

// A leader promotes no learner whose command version is too old. Members report their version with each
// acknowledgement. This file has the two cases in which the host needs more: see host/membership_report.go.

// leveled is the server's state machine, whose feature levels take the place of command versions.
type leveled[C, R any] interface {
	FeatureLevels() (known, inUse uint32)
	// FeatureLevelOf returns the highest level that another member supports, or zero if that is unknown.
	FeatureLevelOf(ctx context.Context, n *Node[C, R], member NodeID) uint32
}

// FeatureLevels passes on the levels of a state machine that has any.
func (m *machine[C, R]) FeatureLevels() (known, inUse uint32) {
	if l, ok := m.user.(leveled[C, R]); ok {
		return l.FeatureLevels()
	}
	return 0, 0
}

// AskVersion asks a learner of 0.1.0 or 0.2.0 for its command version.
func (m *machine[C, R]) AskVersion(member NodeID, respond func(uint32)) {
	go func() { respond(m.node.askLearner(member)) }()
}

// askLearner returns the command version that a connected member knows, or zero if it does not respond.
func (n *Node[C, R]) askLearner(member NodeID) uint32 {
	if l, ok := n.machine.user.(leveled[C, R]); ok {
		return l.FeatureLevelOf(n.ctx, n, member)
	}
	question := versionOf + strconv.FormatUint(uint64(n.number), 16)
	switch is, err := n.transport.Ask(n.ctx, n.transport.ConnectedAt()[member], question); {
	case err == nil && is.Member == member:
		return uint32(is.At)
	case err == nil && is.Member == 0: // 0.1.0 does not know the question
		return 1
	}
	return 0
}
