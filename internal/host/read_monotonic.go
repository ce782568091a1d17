package host

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/balsa-raft/balsa/raft"
)

// catchUp tracks whether this member reflects everything that was committed before it started. After a crash its disk
// does not show that: it may have applied and served entries whose commit only other members remember. The first read
// since the start that a quorum confirms does.
type catchUp struct {
	recovered raft.Index // see Group.Recovered

	done atomic.Bool   // set by the shard, and never cleared: from then on the state only advances
	to   atomic.Uint64 // the read index of that read; zero until it is known
}

var errNotLearned = errors.New("balsa: this member has not learned the commit index from the leader since its start, " +
	"and could serve stale reads")

// Behind returns an error while this member may have applied less than it served before its start. Once it returns nil
// it always does, and Monotonic reads need not wait.
func (g *Group) Behind() error {
	c := &g.catchUp
	//mutant:replace c.done.Load() c.to.Load()!=0 caught-up-before-apply
	if c.done.Load() { // first, because each serializable read of a server calls Behind
		return nil
	}
	applied, to := g.AppliedIndex(), raft.Index(c.to.Load())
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
