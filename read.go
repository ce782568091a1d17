package balsa

import (
	"context"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
)

// Read is a read barrier: it waits until this member's state machine is as fresh as level requires. The caller then
// reads the state machine directly. Read returns an index that the state machine has applied. It works on every member.
func (n *Node[C, R]) Read(ctx context.Context, level ReadConsistency) (Index, error) {
	return n.internal().Read(ctx, level)
}

// ReadConsistency is the consistency level of a read. The zero value is Linearizable. Values are comparable with ==.
//
// Definition:
//
//	type Level struct {
//		// Has unexported fields.
//	}
//
//	func (Level) String() string
type ReadConsistency = host.Level

var (
	// Linearizable reads see every command that was applied on any member before the read started. They use ReadIndex
	// (thesis §6.4): one round trip from the leader to a quorum, shared by all waiting reads, and no disk write. They
	// do not depend on clocks.
	Linearizable = host.Linearizable
	// Lease reads are linearizable reads that use the leader's lease (thesis §6.4.1). A leader with a valid lease
	// serves them at once, and a follower needs only a round trip to the leader. They are correct as long as the clocks
	// stay within Config.ClockDrift. Without ClockDrift, Lease is Linearizable.
	Lease = host.Lease
	// Local reads see what this member has applied. They never wait, and may be arbitrarily stale. After a crash they
	// may even go back in time: the member learns only from a leader that its last entries are committed.
	Local = host.Local
	// Monotonic reads are like Local ones, but never older than anything that this member has served before, even
	// across restarts. After a start they wait until the member has caught up once, which takes one shared Linearizable
	// read. From then on they cost nothing and need no leader. Node.CheckCaughtUp reports what they wait for.
	Monotonic = host.Monotonic
)

// MinIndex returns the level for read-your-writes: the read sees the command at index i, a Result.Index from any
// member, and all commands before it. It needs no leader, and waits until this member has applied i, or until ctx ends.
func MinIndex(i Index) ReadConsistency { return host.AtLeast(i) }

// MaxStaleness returns the level for bounded staleness: the read sees every command that was applied on any member up
// to age before the read started, by this member's clock. It costs nothing if this member has served a Linearizable or
// MaxStaleness read that started at most age ago. Otherwise it is a Linearizable read, and waits while no leader has a
// quorum. A deposed leader cannot confirm it.
func MaxStaleness(age time.Duration) ReadConsistency { return host.AtMostOld(age) }

// CheckCaughtUp returns nil if this member serves Monotonic reads without waiting. Otherwise the error says what they
// wait for: a leader (ErrNoLeader), its response, or a number of entries to be applied. CheckCaughtUp does not block
// and sends nothing: only a read makes the member ask for the commit index.
func (n *Node[C, R]) CheckCaughtUp() error { return n.internal().CheckCaughtUp() }
