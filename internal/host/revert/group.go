package revert

import (
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// Core is what a Group reads of its Raft core.
type Core interface {
	Term() raft.Term
	Leader() raft.NodeID
	Configuration() raft.ConfigurationAt
	DurableCommit() (raft.Index, raft.Term)
}

// Group records what one group has committed, and checks its leaders against that.
type Group struct {
	detector *Detector
	id       raft.GroupID
	raft     Core
	known    knownCommit
	prints   fingerprinter
}

// Join returns the Group of a log that was just recovered.
func (d *Detector) Join(id raft.GroupID, log raft.LogState, entries lineage.EntryReader, core Core) Group {
	g := Group{detector: d, id: id, raft: core}
	//mutant:skip commit-forgotten-on-restart
	g.loadCommit(log)
	g.loadFingerprint(log.Last)
	//mutant:skip unsaved-election-forgotten
	g.loadUnsaved(log, entries)
	return g
}

// RevealsLostWrite reports whether m is from a leader that is missing an entry which this member has committed.
func (g *Group) RevealsLostWrite(from raft.NodeID, m raft.Message) bool {
	return g.known.contradicts(m) || g.isFromForkedLeader(from, m)
}

// IsFromDeposedLeader reports whether m contradicts the recovered commit index, and is from a term before the one that
// has committed it. The caller must drop m. If the WAL has lost that later term in a crash, the core would accept the
// leader, find it incomplete, and stop the member permanently.
func (g *Group) IsFromDeposedLeader(m raft.Message) bool {
	if g.known.log == nil {
		return false
	}
	request, ok := m.(raft.AppendEntries)
	isAccepted := ok && request.Term >= g.raft.Term()
	return isAccepted && request.Term < g.known.KnownIn && g.known.differsFrom(request)
}

// Recovered returns the commit index from before this Join, or zero if the log does not have that entry. Call it before
// RecordCommit.
func (g *Group) Recovered() raft.Index { return g.known.Index }

// Committed returns the last commit index that was recorded, even if the log has lost that entry.
func (g *Group) Committed() raft.Index {
	d := g.detector
	d.mu.Lock()
	defer d.mu.Unlock()
	if i, ok := d.findCommit(g.id); ok {
		return max(g.known.Index, d.commits[i].Index)
	}
	return g.known.Index
}
