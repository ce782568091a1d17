package history

import (
	"github.com/balsa-raft/balsa/internal/lifecycle/lineage"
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
	history *History
	id      raft.GroupID
	raft    Core
	known   knownCommit
	prints  fingerprinter
}

// Join returns the Group of a log that was just recovered.
func (y *History) Join(id raft.GroupID, log raft.LogState, entries lineage.EntryReader, core Core) Group {
	g := Group{history: y, id: id, raft: core}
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

// Committed returns the last commit index that was recorded, even if the log has lost that entry.
func (g *Group) Committed() raft.Index {
	y := g.history
	y.mu.Lock()
	defer y.mu.Unlock()
	if i, ok := y.findCommit(g.id); ok {
		return max(g.known.Index, y.commits[i].Index)
	}
	return g.known.Index
}
