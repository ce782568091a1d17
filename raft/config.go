package raft

import (
	"errors"
	"fmt"
)

// Rand is the randomness of election timeouts. *rand.Rand of math/rand/v2 satisfies it.
type Rand interface {
	IntN(n int) int // in [0, n)
}

// Config is what a server is started with. The first group of fields is required.
type Config struct {
	// ID is this server.
	ID NodeID
	// Configuration is the set of servers with which the group first started. It counts as long as the log has
	// none. A server that is to join an existing group has the empty one: it waits for a leader.
	Configuration Configuration
	// Labels has a Name and Data for members that have neither. A leader records them once all members can read them.
	Labels []Member
	// Incarnation is the number of this server's data directory; see Member.Incarnation. Zero is none: such a server
	// cannot be added to a group as a voter.
	Incarnation uint64
	// Epoch is the number after which this start of the server numbers its requests to leaders. It must be larger
	// than all numbers that earlier starts have used. A start uses its Epoch, and one number more for each request
	// for reads and each stream of commands. The time in nanoseconds will do. A count of starts will do only if it
	// is shifted far to the left.
	//
	// If numbers repeat, a late response to an earlier start can make a read stale. If they fall, the leader takes
	// this server's commands for copies and drops them until the term ends.
	Epoch uint64
	// Rand spreads election timeouts.
	Rand Rand

	// ElectionTicks is the election timeout: a follower that hears from no leader for a random number of ticks
	// in [ElectionTicks, 2 x ElectionTicks) stands for election, and a leader that hears from no majority for
	// ElectionTicks steps down. 100 by default.
	ElectionTicks int
	// HeartbeatTicks is the interval of heartbeats; ElectionTicks/10 by default.
	HeartbeatTicks int
	// StepDownTicks, if set, replaces ElectionTicks as the time after which a leader without a majority steps down.
	StepDownTicks int
	// UnsafeRejoin lets a server that has lost its disk vote, and a leader record the new incarnation of a voter that
	// its host has admitted. Committed entries can then be lost.
	UnsafeRejoin bool

	// FirstLeader is the initial member that is to lead first, the same on all of them. At the group's very first start
	// it stands for election at once. Zero, the default, is nobody: the first leader comes after an election timeout.
	FirstLeader NodeID

	// Promise is for how long a server that hears a leader votes for no other, by its own clock. Leases rest on
	// promises (§6.4.1). Zero, the default, means no promises and no leases. An election timeout is a good choice:
	// until then no server stands for election anyway.
	Promise Nanos
	// Lease is for how long a leader counts on a promise, by its own clock. It is less than Promise, by as much as
	// the clocks of two servers can differ in speed. Promises that are shorter than the leader's own Promise do
	// not count. Zero means no leases.
	Lease Nanos
	// Promised is the longest Promise of this start and all before: a server that starts may still be bound by
	// one.
	Promised Nanos

	// AppendBytesMax bounds the entries of one AppendEntries, except that one entry is always sent; 1 MiB by default.
	AppendBytesMax uint64
	// InflightBytesMax bounds the entries sent to one peer and not yet acknowledged, and the commands forwarded to
	// a leader and not yet acknowledged, up to one message more; 4 MiB by default.
	InflightBytesMax uint64
	// UncommittedBytesMax bounds what a leader accepts and has not committed; 64 MiB by default.
	UncommittedBytesMax uint64
	// ApplyBytesMax bounds the entries handed out in Effects.Apply and not yet reported Applied, up to one entry more;
	// 16 MiB by default.
	ApplyBytesMax uint64
	// CacheBytesMax bounds the committed and durable entries that are kept in memory for peers. Those that all
	// peers have may take an eighth of it. 16 MiB by default.
	CacheBytesMax uint64
}

func (c Config) withDefaults() Config {
	setDefault(&c.ElectionTicks, 100)
	setDefault(&c.HeartbeatTicks, max(1, c.ElectionTicks/10))
	setDefault(&c.AppendBytesMax, 1<<20)
	setDefault(&c.InflightBytesMax, 4<<20)
	setDefault(&c.UncommittedBytesMax, 64<<20)
	setDefault(&c.ApplyBytesMax, 16<<20)
	setDefault(&c.CacheBytesMax, 16<<20)
	return c
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// Validate reports the first field that cannot work.
func (c Config) Validate() error {
	c = c.withDefaults()
	switch {
	case c.ID == 0:
		return errors.New("raft: Config.ID is zero")
	case c.Configuration.validate() != nil:
		return fmt.Errorf("raft: Config.Configuration: %w", c.Configuration.validate())
	case !c.Configuration.AtRest():
		return errors.New("raft: Config.Configuration has a membership change in progress; an initial configuration " +
			"must not")
	case c.Rand == nil:
		return errors.New("raft: Config.Rand is nil")
	case c.HeartbeatTicks < 1 || c.ElectionTicks < 2*c.HeartbeatTicks:
		return fmt.Errorf("raft: Config.ElectionTicks %d is less than two heartbeats of %d ticks",
			c.ElectionTicks, c.HeartbeatTicks)
	case c.StepDownTicks != 0 && (c.StepDownTicks < 2*c.HeartbeatTicks || c.StepDownTicks > c.ElectionTicks):
		return fmt.Errorf("raft: Config.StepDownTicks %d is not between two heartbeats and Config.ElectionTicks",
			c.StepDownTicks)
	case c.Lease > 0 && c.Lease >= c.Promise:
		return fmt.Errorf("raft: Config.Lease %d must be less than Config.Promise %d to allow for clock drift",
			c.Lease, c.Promise)
	case c.Promised < c.Promise:
		return fmt.Errorf("raft: Config.Promised %d is less than Config.Promise %d", c.Promised, c.Promise)
	}
	return nil
}
