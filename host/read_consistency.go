package host

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// Level says how fresh a read must be. The zero Level is Linearizable. Levels can be compared.
type Level struct {
	kind  levelKind
	index raft.Index    // of AtLeast
	age   time.Duration // of AtMostOld
}

type levelKind uint8

const (
	linearizable levelKind = iota
	lease
	local
	atLeast
	atMostOld
	monotonic
)

// These are the levels without a number. See the root package for what they promise.
var (
	Linearizable = Level{kind: linearizable}
	Lease        = Level{kind: lease}
	Local        = Level{kind: local}
	Monotonic    = Level{kind: monotonic}
)

// AtLeast is the level of a state machine that has applied entry i.
func AtLeast(i raft.Index) Level { return Level{kind: atLeast, index: i} }

// AtMostOld is the level of a state machine that reflects everything committed anywhere up to age before the read
// started, by this member's clock.
func AtMostOld(age time.Duration) Level { return Level{kind: atMostOld, age: age} }

func (l Level) String() string {
	switch l.kind {
	case atLeast:
		return fmt.Sprintf("at least %d", l.index)
	case atMostOld:
		return fmt.Sprintf("at most %v old", l.age)
	case monotonic:
		return "monotonic"
	}
	return [...]string{"linearizable", "lease", "local"}[l.kind]
}

// catchUp tracks whether this member reflects everything that was committed before it started. Its disk does not show
// that: it may have applied and served entries whose commit only other members remember. The first read since the start
// that a quorum confirms does.
type catchUp struct {
	done atomic.Bool   // set by the shard, and never cleared: from then on the state only advances
	to   atomic.Uint64 // the entry that such a read waits for; zero while none is known

	// Owned by the shard.
	waiting []*sharedRead // of level Monotonic
	asked   bool          // a linearizable read has started on behalf of all of them
}

var errNotLearned = errors.New("balsa: this member has not learned the commit index from the leader since its start, " +
	"and could serve stale reads")

// awaitCaughtUp lets a Monotonic read wait for the first read that a majority confirms. All Monotonic reads share
// one such read. It is the group's own, so it stays when their callers leave.
func (g *shardSide) awaitCaughtUp(r *sharedRead) {
	c := &g.catchUp
	if c.done.Load() {
		g.endReads([]*sharedRead{r}, g.Executed(), nil)
		return
	}
	c.waiting = append(c.waiting, r)
	if !c.asked {
		c.asked = true
		g.readsWaiting.Add(1)
		g.readers.held = append(g.readers.held, &sharedRead{group: g.Group, done: make(chan struct{}), callers: 1})
	}
}

// caughtUp records the completion of a read that a quorum has confirmed since the start.
func (g *shardSide) caughtUp() {
	c := &g.catchUp
	if c.done.Swap(true) {
		return
	}
	g.endReads(c.waiting, g.Executed(), nil)
	c.waiting = nil
}

// Behind says why this member may reflect less than it has shown before it was started. It returns nil if that
// cannot be, and from then on always; Monotonic reads need not wait then.
func (g *Group) Behind() error {
	c := &g.catchUp
	if c.done.Load() { // first, because each serializable read of a server calls Behind
		return nil
	}
	executed, to := g.Executed(), raft.Index(c.to.Load())
	switch {
	case g.leader.Load() == 0:
		return errorf("%w: this member has not learned the commit index since its start, and could serve stale "+
			"reads", ErrNoLeader)
	case executed < to:
		return fmt.Errorf("balsa: this member is catching up after its start: it has applied entry %d, and could "+
			"serve stale reads until entry %d", executed, to)
	}
	return errNotLearned
}

// suspendDetector detects that the host was suspended, which invalidates leases. The monotonic clock stops during a
// suspend and the wall clock does not, so their difference grows.
type suspendDetector struct {
	ahead time.Duration // how much more the wall clock shows than the monotonic one
}

// suspendMin exceeds the error from reading the two clocks one after the other. A wall clock that is set forward looks
// like a suspend, which is harmless.
const suspendMin = time.Millisecond

// suspended reports whether the monotonic clock has stopped since the last call. Both times count from the same moment.
func (w *suspendDetector) suspended(monotonic, wall time.Duration) bool {
	was := w.ahead
	w.ahead = wall - monotonic
	return w.ahead > was+suspendMin
}
