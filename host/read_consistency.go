package host

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// Level is a read consistency level. The zero Level is Linearizable. Levels are comparable.
type Level struct {
	kind  levelKind
	index raft.Index    // for AtLeast
	age   time.Duration // for AtMostOld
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

// The levels without a parameter. Package balsa documents their guarantees.
var (
	Linearizable = Level{kind: linearizable}
	Lease        = Level{kind: lease}
	Local        = Level{kind: local}
	Monotonic    = Level{kind: monotonic}
)

// AtLeast is read-your-writes consistency: the state machine has applied entry i.
func AtLeast(i raft.Index) Level { return Level{kind: atLeast, index: i} }

// AtMostOld is bounded staleness: the state machine reflects everything committed anywhere up to age before the read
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
	to   atomic.Uint64 // the read index of that read; zero until it is known
}

var errNotLearned = errors.New("balsa: this member has not learned the commit index from the leader since its start, " +
	"and could serve stale reads")

// awaitCaughtUp makes a Monotonic read wait for the first read that a quorum confirms. All Monotonic reads share one
// such read. The group owns it, so it continues when they are abandoned.
func (g *shardGroup) awaitCaughtUp(r *sharedRead) {
	if g.shared.catchUp.done.Load() {
		g.shared.completeReads([]*sharedRead{r}, g.shared.Executed(), nil)
		return
	}
	g.readers.monotonic = append(g.readers.monotonic, r)
	if !g.readers.catchingUp {
		g.readers.catchingUp = true
		g.shared.readsWaiting.Add(1)
		g.readers.held = append(g.readers.held, &sharedRead{group: g.shared, done: make(chan struct{}), callers: 1})
	}
}

// caughtUp records the completion of a read that a quorum has confirmed since the start.
func (g *shardGroup) caughtUp() {
	if g.shared.catchUp.done.Swap(true) {
		return
	}
	g.shared.completeReads(g.readers.monotonic, g.shared.Executed(), nil)
	g.readers.monotonic = nil
}

// Behind returns an error while this member may have applied less than it served before its start. Once it returns nil
// it always does, and Monotonic reads need not wait.
func (g *Group) Behind() error {
	c := &g.catchUp
	if c.done.Load() { // first, because each serializable read of a server calls Behind
		return nil
	}
	applied, to := g.Executed(), raft.Index(c.to.Load())
	switch {
	case g.leader.Load() == 0:
		return errorf("%w: this member has not learned the commit index since its start, and could serve stale "+
			"reads", ErrNoLeader)
	case applied < to:
		return fmt.Errorf("balsa: this member is catching up after its start: it has applied entry %d, and could "+
			"serve stale reads until entry %d", applied, to)
	}
	return errNotLearned
}

// suspendDetector detects that the host was suspended, which invalidates leases. The monotonic clock stops during a
// suspend and the wall clock does not, so their difference grows.
type suspendDetector struct {
	ahead time.Duration // wall clock minus monotonic clock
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
