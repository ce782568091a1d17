package revert

import (
	"cmp"
	"slices"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
)

// If none of its peers can detect it, a reverted member may help to elect a leader that is missing a committed entry. A
// member that still has the entry must then keep it. The core rejects such a leader, but it forgets its commit index at
// a restart. So the detector stores a recent one. Join replays the log up to it, and the host enforces it until the
// core has passed it.

// commitsMax bounds the groups whose commit index is stored. Further ones forget it at a restart.
const commitsMax = 1 << 16

// knownCommit is a group's commit index in the stored evidence.
type knownCommit struct {
	datadir.Commit
	log *raft.LogState // as recovered; nil once the core knows that Commit is committed
}

func (d *Detector) findCommit(id raft.GroupID) (int, bool) {
	return slices.BinarySearchFunc(d.commits, id, func(c datadir.Commit, id raft.GroupID) int {
		return cmp.Compare(c.Group, id)
	})
}

// loadCommit loads the commit index from before this Join.
func (g *Group) loadCommit(log raft.LogState) {
	d := g.detector
	d.mu.Lock()
	defer d.mu.Unlock()
	i, ok := d.findCommit(g.id)
	if ok && directory.Holds(log, snapshot.Meta{Index: d.commits[i].Index, Term: d.commits[i].Term}) {
		log.Runs = slices.Clone(log.Runs)
		g.known = knownCommit{d.commits[i], &log}
	}
}

// RecordCommit copies the core's commit index to the detector.
func (g *Group) RecordCommit() {
	index, term := g.raft.DurableCommit()
	if index <= g.known.Index {
		return
	}
	c := datadir.Commit{Group: g.id, Index: index, Term: term, KnownIn: g.raft.Term()}
	g.known = knownCommit{Commit: c}
	// A member that has always been alone needs no record, and so no write: its whole log is committed.
	members := g.raft.Configuration().Members
	isAlone := len(members) == 1 && members[0].ID == g.detector.config.identity().Member &&
		g.raft.Configuration().Change == 0
	if len(members) > 0 && !isAlone {
		g.detector.storeCommit(c)
	}
}

// storeCommit keeps a later commit that the log has lost. It may be the only evidence that this member had the newest
// log: without it, reverted peers would resume from an older one.
func (d *Detector) storeCommit(c datadir.Commit) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch i, ok := d.findCommit(c.Group); {
	case ok && positionOf(c).Compare(positionOf(d.commits[i])) >= 0:
		d.commits[i], d.dirty = c, true
	case !ok && len(d.commits) < commitsMax:
		d.commits, d.dirty = slices.Insert(d.commits, i, c), true
	}
}

func positionOf(c datadir.Commit) lineage.Position {
	return lineage.Position{Term: c.Term, Index: c.Index}
}

// contradicts reports whether m proves that a leader is missing an entry that was committed before this Join.
func (k *knownCommit) contradicts(m raft.Message) bool {
	if k.log == nil {
		return false
	}
	request, ok := m.(raft.AppendEntries)
	if !ok || request.Term < k.KnownIn { // a leader of an earlier term need not have it
		return false
	}
	return k.differsFrom(request)
}

// differsFrom reports whether a request has another entry in place of a committed one.
func (k *knownCommit) differsFrom(request raft.AppendEntries) bool {
	differs := func(i raft.Index, t raft.Term) bool {
		return k.log.First <= i && i <= k.Index && !directory.Holds(*k.log, snapshot.Meta{Index: i, Term: t})
	}
	return differs(request.PrevLogIndex, request.PrevLogTerm) ||
		slices.ContainsFunc(request.Entries, func(e raft.Entry) bool { return differs(e.Index, e.Term) })
}
