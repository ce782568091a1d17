package check

import (
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// Committed describes a committed entry.
type Committed struct {
	term    raft.Term
	in      raft.Term     // the term in which it was first declared committed
	At      time.Duration // when it was first declared committed
	applied bool          // some state machine has applied it, resulting in state
	state   uint64
}

// CommittedTo returns the highest commit index ever reported.
func (c *Checker) CommittedTo() raft.Index { return raft.Index(len(c.Committed)) }

// commitIndexAt returns the highest commit index reported up to time t.
func (c *Checker) commitIndexAt(t time.Duration) raft.Index {
	n := sort.Search(len(c.Committed), func(i int) bool { return c.Committed[i].At > t })
	return raft.Index(n)
}

// CommittedEntry returns the committed entry at i, or a zero one if there is none.
func (c *Checker) CommittedEntry(i raft.Index) cluster.EntrySum {
	if i == 0 || i > c.CommittedTo() {
		return cluster.EntrySum{}
	}
	term := c.Committed[i-1].term
	return cluster.EntrySum{Term: term, Sum: c.entries[entryID{i, term}].sum}
}

// recordCommit records that the leader of a term has advanced its commit index to last.
func (c *Checker) recordCommit(m *cluster.Member, term raft.Term, last raft.Index) {
	before := c.CommittedTo() + 1
	if last < before {
		return
	}
	log := c.Logs[term]
	if c.Leaders[term].Member == m.ID { // a leader without followers sends nothing: its disk has the entries
		for i := c.CommittedTo() + 1; i <= last; i++ {
			if _, ok := log[i]; !ok {
				log[i] = c.stored(m, i).Term
			}
		}
	}
	for i := c.CommittedTo() + 1; i <= last; i++ {
		if !c.mayCommit(log, i) {
			c.W.Fail("Committed Is Durable",
				"n%d reports in term %d that entry %d of term %d is committed, but no quorum has it on disk: %s",
				m.ID, term, i, log[i], c.describeTerms(i))
			return
		}
		c.Committed = append(c.Committed, Committed{term: log[i], in: term, At: c.W.Now})
		c.reference.commit(entryID{i, log[i]})
		if cfg, ok := c.Configurations.at[entryID{i, log[i]}]; ok {
			c.committedChange(cfg)
			c.coverConfiguration(cfg, m.ID)
		}
	}
	for _, f := range c.W.Hooks.Commits {
		f(m, term)
	}
	c.W.ReachIf(record.FigureE, log[last] == term && c.CommittedEntry(before).Term < term)
	if log[last] != term {
		c.W.Fail("Committed Is Durable", "n%d leads term %d and commits entry %d of term %d by counting replicas",
			m.ID, term, last, log[last])
	}
}

// checkRecoveredCommit checks the commit index with which a member starts. A sole voter commits its whole log then. Any
// other member only remembers what a leader has committed.
func (c *Checker) checkRecoveredCommit(m *cluster.Member, s raft.Status) {
	isSoleVoter := !s.Configuration.Joint() && slices.Equal(s.Configuration.Voters(), []raft.NodeID{m.ID})
	if isSoleVoter && s.CommitIndex == s.LastIndex && s.CommitIndex > c.CommittedTo() {
		c.recordUnsentConfiguration(m, s.LastTerm)
		c.recordCommit(m, s.LastTerm, s.CommitIndex)
	}
	if c.stored(m, s.CommitIndex).Term != c.CommittedEntry(s.CommitIndex).Term {
		c.W.Fail("Recovery", "n%d starts as %v, but its entry %d is not committed", m.ID, s, s.CommitIndex)
	}
}

// mayCommit reports whether the leader with the given log may commit entry i. The entry must be durable on a quorum,
// either of the configuration in effect when it was appended or of a later one. A joint configuration must be committed
// by its own quorums, because its successor may be appended only after that. The exception is a successor that rolls
// the joint configuration back.
func (c *Checker) mayCommit(log map[raft.Index]raft.Term, i raft.Index) bool {
	has := func(id raft.NodeID) bool { return c.isReplica(c.W.Member(id), i, log[i]) }
	at := func(i raft.Index) raft.Term { return log[i] }
	index, cfg := c.configurationIn(at, i)
	if cluster.Enough(cfg, has) {
		return true
	}
	itself := index == i && cfg.Joint()
	for _, next := range c.Configurations.indexes {
		later, ok := c.Configurations.at[entryID{next, log[next]}]
		if ok && next > i && cluster.Enough(later, has) && (!itself || rollsBack(later, cfg) && log[next] == log[i]) {
			c.W.ReachIf(record.JointBack, itself)
			return true
		}
	}
	return false
}

// rollsBack reports whether later returns to the old voters of a joint configuration. A leader may do that while no
// other member has the joint configuration, which is therefore uncommitted.
func rollsBack(later, joint raft.Configuration) bool {
	return !later.Joint() && slices.Equal(later.Voters(), oldVoters(joint))
}

// describeTerms lists the term of each member's entry at i.
func (c *Checker) describeTerms(i raft.Index) (s string) {
	for _, m := range c.W.Members {
		s += fmt.Sprintf(" n%d t%d", m.ID, c.stored(m, i).Term)
	}
	return s
}

// stored returns the entry at i that counts as durable on a member. The newest snapshot covers all entries up to its
// index. If the log does not contain the snapshot's last entry, later entries do not count: a restart would discard
// them.
func (c *Checker) stored(m *cluster.Member, i raft.Index) cluster.EntrySum {
	return entryIn(cluster.DirContent{Snapshot: c.SnapshotOf(m), Log: m.Disk.Durable}, c, i)
}

// isReplica reports whether a leader may count a member as a replica of the entry with that term at i. A lost data
// directory counts too: its member never votes again, so every later quorum has another member that had the entry. So
// does a log that a host deleted when it removed the group: the member votes as if it still had that log.
func (c *Checker) isReplica(m *cluster.Member, i raft.Index, term raft.Term) bool {
	if m.Shelf != nil && entryIn(m.Shelf.Has, c, i).Term == term {
		return true
	}
	had := func(f cluster.DirContent) bool { return entryIn(f, c, i).Term == term }
	return c.stored(m, i).Term == term || m.Wiped && had(m.Had) || slices.ContainsFunc(m.Disk.Lost, had)
}

// entryIn returns the entry at i that counts as durable in a data directory: see stored.
func entryIn(f cluster.DirContent, c *Checker, i raft.Index) cluster.EntrySum {
	switch {
	case i == 0 || i > f.Snapshot.Index && f.Log.At(f.Snapshot.Index).Term != f.Snapshot.Term:
		return cluster.EntrySum{}
	case i <= f.Snapshot.Index:
		return c.CommittedEntry(i)
	}
	return f.Log.At(i)
}
