package host

import (
	"cmp"
	"errors"
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
)

// A reverted member that meets only peers that cannot detect it may help to elect a leader without a committed entry.
// A member that still has the entry must then keep it. The core rejects such a leader, but it forgets its commit index
// at a restart. So the history has a recent one, which the host enforces until the core has caught up with it.

// ErrLostWrite is wrapped, with ErrFailed, if this member has committed entries that the leader lacks.
var ErrLostWrite = datadir.ErrLostWrite

// commitsMax bounds the groups whose commit index is stored. Further ones forget it at a restart.
const commitsMax = 1 << 16

// knownCommit is a group's commit index in the history. Owned by the shard.
type knownCommit struct {
	datadir.Commit
	log *raft.LogState // as recovered; nil once the core knows that Commit is committed
}

func (y *history) findCommit(id raft.GroupID) (int, bool) {
	return slices.BinarySearchFunc(y.commits, id, func(c datadir.Commit, id raft.GroupID) int {
		return cmp.Compare(c.Group, id)
	})
}

// recallCommit loads the commit index from before this Join.
func (g *Group) recallCommit(log raft.LogState) {
	y := &g.host.history
	y.mu.Lock()
	defer y.mu.Unlock()
	i, ok := y.findCommit(g.id)
	if ok && holds(log, snapshot.Meta{Index: y.commits[i].Index, Term: y.commits[i].Term}) {
		log.Runs = slices.Clone(log.Runs)
		g.known = knownCommit{y.commits[i], &log}
	}
}

// recordCommit copies the core's commit index to the history.
func (g *Group) recordCommit() {
	index, term := g.raft.DurableCommit()
	if index <= g.known.Index {
		return
	}
	c := datadir.Commit{Group: g.id, Index: index, Term: term, KnownIn: g.raft.Term()}
	g.known = knownCommit{Commit: c}
	if len(g.raft.Configuration().Members) > 1 {
		g.host.history.storeCommit(c)
	}
}

func (y *history) storeCommit(c datadir.Commit) {
	y.mu.Lock()
	defer y.mu.Unlock()
	if i, ok := y.findCommit(c.Group); ok {
		y.commits[i], y.dirty = c, true
	} else if len(y.commits) < commitsMax {
		y.commits, y.dirty = slices.Insert(y.commits, i, c), true
	}
}

// contradicts reports whether m proves that a leader lacks an entry that was committed before this Join.
func (k *knownCommit) contradicts(m raft.Message) bool {
	if k.log == nil {
		return false
	}
	request, ok := m.(raft.AppendEntries)
	if !ok || request.Term < k.KnownIn { // an earlier leader may lack it
		return false
	}
	differs := func(i raft.Index, t raft.Term) bool {
		return k.log.First <= i && i <= k.Index && !holds(*k.log, snapshot.Meta{Index: i, Term: t})
	}
	return differs(request.PrevLogIndex, request.PrevLogTerm) ||
		slices.ContainsFunc(request.Entries, func(e raft.Entry) bool { return differs(e.Index, e.Term) })
}

func isIncompleteLeader(err error) bool {
	var violation *raft.SafetyError
	return errors.As(err, &violation) && violation.Property == "Leader Completeness"
}

// keepLostWrite stops the group, now and at all later starts, because leader lacks committed entries.
func (g *Group) keepLostWrite(leader raft.NodeID) {
	y := &g.host.history
	lost := datadir.LostWrite{Group: g.id, Leader: leader, Committed: max(g.known.Index, g.raft.Status().CommitIndex)}
	y.marking.Lock()
	if len(y.stopped.LostWrites) < commitsMax {
		y.stopped.LostWrites = append(y.stopped.LostWrites, lost)
		y.mark()
	}
	y.marking.Unlock()
	g.fail(lost.Err(y.host.config.Dir))
}

// checkLostWrite fails for a group that keepLostWrite has stopped.
func (y *history) checkLostWrite(id raft.GroupID) error {
	y.marking.Lock()
	defer y.marking.Unlock()
	for _, lost := range y.stopped.LostWrites {
		if lost.Group == id {
			return errorf("%w: %w", ErrFailed, lost.Err(y.host.config.Dir))
		}
	}
	return nil
}

// forget drops what is known of a group that is removed.
func (y *history) forget(id raft.GroupID) {
	y.mu.Lock()
	if i, ok := y.findCommit(id); ok {
		y.commits, y.dirty = slices.Delete(y.commits, i, i+1), true
	}
	y.prints = withoutGroup(y.prints, id)
	for i := range y.theirs {
		y.theirs[i].prints = withoutGroup(y.theirs[i].prints, id)
	}
	y.forks = slices.DeleteFunc(y.forks, func(f fork) bool { return f.group == id })
	y.mu.Unlock()
	y.marking.Lock()
	defer y.marking.Unlock()
	if i := slices.IndexFunc(y.stopped.LostWrites, func(l datadir.LostWrite) bool { return l.Group == id }); i >= 0 {
		y.stopped.LostWrites = slices.Delete(y.stopped.LostWrites, i, i+1)
		y.mark()
	}
}
