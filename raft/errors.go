package raft

import (
	"errors"
	"fmt"
)

var (
	// ErrNoLeader is returned by Propose and ReadIndex while no leader is known. The request was dropped: retry after
	// the next EventLeader, or EventFollower with a leader.
	ErrNoLeader = errors.New("raft: no leader is known")
	// ErrOverloaded is returned by Propose when a leader holds UncommittedBytesMax of uncommitted entries. Nothing
	// was appended: try again when some have committed.
	ErrOverloaded = errors.New("raft: too many uncommitted bytes")
	// ErrWindowFull is returned by Propose on a follower that has InflightBytesMax of unacknowledged forwarded
	// commands. The proposal was dropped: retry after the next input.
	ErrWindowFull = errors.New("raft: earlier forwarded commands are still waiting for the leader's response")
	// ErrTransferring is returned by Propose while the leader is transferring leadership. Nothing was appended: try
	// again with the next tick.
	ErrTransferring = errors.New("raft: leadership is being transferred")
)

// BadMessageError is returned by Receive for a message that no correct server sends. It had no effect.
type BadMessageError struct {
	From   NodeID
	Reason string
}

func (e *BadMessageError) Error() string {
	return fmt.Sprintf("raft: bad message from member %x: %s", e.From, e.Reason)
}

// SafetyError is returned by Receive when a message proves that one of Raft's safety properties (Figure 3.2) is
// violated in this cluster: a server has lost durable state, or two servers share an ID. The message has changed
// neither the log nor commitIndex. The host must stop the group on this server, because continuing could destroy data
// that is still correct.
type SafetyError struct {
	Property string // as Figure 3.2 names it
	Detail   string
}

func (e *SafetyError) Error() string {
	return fmt.Sprintf("raft: %s is violated: %s", e.Property, e.Detail)
}
