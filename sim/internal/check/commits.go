package check

import (
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/record"
)

// Committed is what is known of a committed entry.
type Committed struct {
	term     raft.Term
	in       raft.Term     // the term in which it was first declared committed
	At       time.Duration // when that was
	executed bool          // some state machine has applied it; state is the state machine's state after it
	state    uint64
}

// CommittedTo returns the last entry that was ever declared committed.
func (c *Checker) CommittedTo() raft.Index { return raft.Index(len(c.Committed)) }

// committedBy returns the last entry that had been declared committed by a moment.
func (c *Checker) committedBy(t time.Duration) raft.Index {
	n := sort.Search(len(c.Committed), func(i int) bool { return c.Committed[i].At > t })
	return raft.Index(n)
}

// CommittedEntry returns the committed entry at i, or a zero one if there is none.
func (c *Checker) CommittedEntry(i raft.Index) cluster.EntrySum {
	if i == 0 || i > c.CommittedTo() {
		return cluster.EntrySum{}
	}
	term := c.Committed[i-1].term
	return cluster.EntrySum{Term: term, Sum: c.entries[place{i, term}].sum}
}

// commits records that the leader of a term says that entries up to last are committed.
func (c *Checker) commits(m *cluster.Member, term raft.Term, last raft.Index) {
	before := c.CommittedTo() + 1
	if last < before {
		return
	}
	log := c.Logs[term]
	if c.Leaders[term].Member == m.ID { // a leader without followers sends nothing: its disk has the entries
		for i := c.CommittedTo() + 1; i <= last; i++ {
			if _, ok := log[i]; !ok {
				log[i] = c.held(m, i).Term
			}
		}
	}
	for i := c.CommittedTo() + 1; i <= last; i++ {
		if !c.mayCommit(log, i) {
			c.W.Fail("Committed Is Durable",
				"n%d says in term %d that entry %d of term %d is committed, and no majority has it on disk: %s",
				m.ID, term, i, log[i], c.holders(i))
			return
		}
		c.Committed = append(c.Committed, Committed{term: log[i], in: term, At: c.W.Now})
		c.reference.commit(place{i, log[i]})
		if cfg, ok := c.Configurations.at[place{i, log[i]}]; ok {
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

// mayCommit reports whether the leader with that log may count entry i as committed. A majority must have it on
// disk: of the configuration that was in force when the entry was appended, or of a later one. But a joint
// configuration is committed by its own majorities alone, because the next one may be appended only after that. The
// exception is a configuration that takes the joint one back.
func (c *Checker) mayCommit(log map[raft.Index]raft.Term, i raft.Index) bool {
	has := func(id raft.NodeID) bool { return c.counts(c.W.Member(id), i, log[i]) }
	at := func(i raft.Index) raft.Term { return log[i] }
	index, cfg := c.configurationIn(at, i)
	if cluster.Enough(cfg, has) {
		return true
	}
	itself := index == i && cfg.Joint()
	for _, next := range c.Configurations.indexes {
		later, ok := c.Configurations.at[place{next, log[next]}]
		if ok && next > i && cluster.Enough(later, has) && (!itself || abandons(later, cfg) && log[next] == log[i]) {
			c.W.ReachIf(record.JointBack, itself)
			return true
		}
	}
	return false
}

// abandons reports whether later goes back to the old half of a joint configuration. The leader may do that as
// long as it alone knows the joint one, which is therefore not committed.
func abandons(later, joint raft.Configuration) bool {
	return !later.Joint() && slices.Equal(later.Voters(), oldVoters(joint))
}

// holders says which term each member has at i.
func (c *Checker) holders(i raft.Index) (s string) {
	for _, m := range c.W.Members {
		s += fmt.Sprintf(" n%d t%d", m.ID, c.held(m, i).Term)
	}
	return s
}

// held returns the entry at i that counts as being on a member's disk. What is at or before the newest snapshot is
// in the snapshot. If the log does not have the snapshot's last entry, whatever the log has after it does not
// count: after a restart, the member's log would restart after the snapshot.
func (c *Checker) held(m *cluster.Member, i raft.Index) cluster.EntrySum {
	return entryIn(cluster.Folder{Snapshot: c.SnapshotOf(m), Log: m.Disk.Durable}, c, i)
}

// counts reports whether a leader may count on a member for the entry of that term at i. What was in a lost data
// directory counts, too. Its member will not vote again, so every later majority has another member that had the
// entry. And so does what a host had when it removed the group: the member will vote as if it still had that.
func (c *Checker) counts(m *cluster.Member, i raft.Index, term raft.Term) bool {
	if m.Shelf != nil && entryIn(m.Shelf.Has, c, i).Term == term {
		return true
	}
	had := func(f cluster.Folder) bool { return entryIn(f, c, i).Term == term }
	return c.held(m, i).Term == term || m.Wiped && had(m.Had) || slices.ContainsFunc(m.Disk.Former, had)
}

// entryIn returns the entry at i that counts as being in a data directory: see held.
func entryIn(f cluster.Folder, c *Checker, i raft.Index) cluster.EntrySum {
	switch {
	case i == 0 || i > f.Snapshot.Index && f.Log.At(f.Snapshot.Index).Term != f.Snapshot.Term:
		return cluster.EntrySum{}
	case i <= f.Snapshot.Index:
		return c.CommittedEntry(i)
	}
	return f.Log.At(i)
}
