package check

import (
	"slices"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/record"
	"github.com/balsa-raft/balsa/vfs/memfs"
	"github.com/balsa-raft/balsa/wal"
)

// place is an entry's index and term. By the Log Matching property they name one entry in all logs.
type place struct {
	index raft.Index
	term  raft.Term
}

// linked is what an entry holds, and the term of the entry before it.
type linked struct {
	sum      uint64
	previous raft.Term
}

// appended records what a leader says of its log.
func (c *Checker) appended(m *cluster.Member, msg *raft.AppendEntries) {
	if was := c.Leaders[msg.Term]; was.Member != m.ID || was.incarnation != m.Incarnation {
		c.W.Fail("Election Safety", "n%d sends AppendEntries in term %d, which it was not elected to lead",
			m.ID, msg.Term)
		return
	}
	log := c.Logs[msg.Term]
	note := func(i raft.Index, t raft.Term) {
		if was, ok := log[i]; ok && was != t {
			c.W.Fail("Leader Append-Only", "n%d leads term %d, had entry %d of term %d and has one of term %d",
				m.ID, msg.Term, i, was, t)
		}
		log[i] = t
	}
	note(msg.PrevLogIndex, msg.PrevLogTerm)
	previous := msg.PrevLogTerm
	for i := range msg.Entries {
		e := &msg.Entries[i]
		note(e.Index, e.Term)
		c.see(m, e, previous)
		previous = e.Term
	}
	c.notSent(m, msg.Term)
	c.commits(m, msg.Term, msg.LeaderCommit)
	c.checkSteps(m, msg)
}

// see records an entry, in whichever log or message it is. If two logs have an entry with the same index and
// term, the logs must be identical up to it.
func (c *Checker) see(m *cluster.Member, e *raft.Entry, previous raft.Term) {
	at, is := place{e.Index, e.Term}, linked{cluster.SumOf(e).Sum, previous}
	switch was, ok := c.entries[at]; {
	case !ok:
		c.reference.saw(e)
		c.traceEntry(e)
	case was != is:
		c.mismatch(m, at, is, was)
	}
	c.entries[at] = is
	if previous != e.Term {
		c.firstOf[e.Term] = place{e.Index, previous}
	}
	c.seeConfiguration(m, e)
}

// Terms returns the terms of the entries in a member's log. Entries of a term follow one another, and begin at the
// same place in each log that has them.
func Terms(m *cluster.Member, s raft.Status) (terms []record.TraceTerm) {
	c := CheckerOf(m.W)
	for last, term := s.LastIndex, s.LastTerm; last >= s.FirstIndex && term > 0; {
		begin, ok := c.firstOf[term]
		if !ok { // a leader has appended it in this step, and has neither sent nor saved it
			begin = place{min(last, m.Disk.Durable.Last()+1), m.Disk.Durable.At(m.Disk.Durable.Last()).Term}
		}
		terms = append(terms, record.TraceTerm{From: max(begin.index, s.FirstIndex), Term: term})
		last, term = begin.index-1, begin.term
	}
	slices.Reverse(terms)
	return terms
}

// mismatch says how an entry differs from the one of the same index and term that was seen first: in the entry
// before it, or in itself.
func (c *Checker) mismatch(m *cluster.Member, at place, is, was linked) {
	if is.previous != was.previous {
		c.W.Fail("Log Matching",
			"n%d took entry %d of term %d behind an entry %d of term %d; n%d, who made it, has one of term %d there",
			m.ID, at.index, at.term, at.index-1, is.previous, c.Leaders[at.term].Member, was.previous)
		return
	}
	c.W.Fail("Log Matching", "n%d has another entry %d of term %d (hash %x) than n%d, who made it (hash %x)",
		m.ID, at.index, at.term, is.sum, c.Leaders[at.term].Member, was.sum)
}

// acknowledged records that a follower says to have what its leader has, up to an index. It must be durable.
func (c *Checker) acknowledged(m *cluster.Member, msg *raft.AppendEntriesReply) {
	want, ok := c.Logs[msg.Term][msg.MatchIndex]
	// Two logs may count. The follower may have a snapshot on disk that it has not taken over yet, and meanwhile
	// acknowledge entries after it to a leader that has been replaced.
	if has := m.Disk.Durable.At(msg.MatchIndex); !ok || has.Term != want && c.held(m, msg.MatchIndex).Term != want {
		c.W.Fail("Durable First",
			"n%d acknowledges entry %d to the leader of term %d, which has one of term %d there; n%d's disk has %s",
			m.ID, msg.MatchIndex, msg.Term, want, m.ID, m.Disk.Durable.Describe(msg.MatchIndex))
	}
	c.coverAcknowledged(msg.Term, msg.MatchIndex)
}

// SavedAll records that the batch is durable that was given to the log last.
func SavedAll(m *cluster.Member, batch []wal.Save) {
	c := CheckerOf(m.W)
	overTail := slices.ContainsFunc(batch, func(s wal.Save) bool { return s.Reset && m.Disk.Durable.Last() >= s.First })
	c.Saved(m, batch)
	m.Disk.Saving = nil
	if overTail { // now, before other entries replace those that must be gone
		c.Audit(m)
	}
}

// Saved records that a batch is durable.
func (c *Checker) Saved(m *cluster.Member, batch []wal.Save) {
	g := &m.Disk.Durable
	for i := range batch {
		c.coverSave(m, g, &batch[i])
		if batch[i].Reset || batch[i].First > g.First {
			c.begins(m, g, &batch[i])
		}
		for k := range batch[i].Entries {
			e := &batch[i].Entries[k]
			previous := g.At(e.Index - 1).Term
			if k > 0 {
				previous = batch[i].Entries[k-1].Term
			}
			c.see(m, e, previous)
		}
		Add(g, c, batch[i:i+1])
		if !c.LacksFormer(m) { // a leader may truncate the log again
			m.Disk.Outgrown = len(m.Disk.Former)
		}
	}
}

// Add does to the image of a log what a batch does to the log.
func Add(g *cluster.Image, c *Checker, batch []wal.Save) {
	for i := range batch {
		s := &batch[i]
		if first := max(s.First, 1); first != g.First || s.Reset {
			begin(g, c, first, s.BaseTerm, s.Reset)
		}
		g.HardState = batch[i].HardState
		if es := batch[i].Entries; len(es) > 0 {
			g.Entries = g.Entries[:es[0].Index-1]
			for k := range es {
				g.Entries = append(g.Entries, cluster.SumOf(&es[k]))
			}
		}
	}
}

// Recovered records how a member starts. It must have what was durable, and perhaps the batch that was being
// written when it died, as a whole.
func Recovered(m *cluster.Member) {
	c := CheckerOf(m.W)
	c.rejoins(m)
	d := &m.Disk
	has, err := imageOf(m)
	if err != nil {
		c.W.Fail("Recovery", "what n%d has on disk after it has started cannot be read: %v", m.ID, err)
		return
	}
	if d.Rotten {
		c.recoveredCorrupt(m, &has)
	}
	d.Kept.Stale = true
	newest := c.SnapshotOf(m)
	without, with := d.Durable.Clone(), d.Durable.Clone()
	resume(&without, c, newest)
	Add(&with, c, d.Saving)
	resume(&with, c, newest)
	switch {
	case has.Equal(&without):
	case len(d.Saving) > 0 && has.Equal(&with):
		c.Saved(m, d.Saving)
	default:
		c.W.Fail("Recovery", "n%d starts with %v on disk; durable was %v, under way %s",
			m.ID, &has, &d.Durable, record.DescribeSaves(d.Saving))
		return
	}
	d.Saving = nil
	resume(&d.Durable, c, newest)
	s := m.Group.Status()
	c.started(m, s, newest)
	h := raft.HardState{CurrentTerm: s.Term, VotedFor: s.VotedFor}
	sameEnd := s.LastIndex == has.Last() && s.LastTerm == has.At(has.Last()).Term
	if h != has.HardState || s.FirstIndex != has.First || !sameEnd {
		c.W.Fail("Recovery", "n%d starts as %v, and its disk has %v", m.ID, s.Status, &has)
	}
}

// imageOf returns the log that a crash would leave now. If the log has nothing of the group, what the member has
// promised is where its host has put it when it removed the group.
func imageOf(m *cluster.Member) (cluster.Image, error) {
	has, err := cluster.ReadImage(m.Disk.FS.CrashClone(memfs.CrashConfig{}), m.LogOptions())
	if has.HardState == (raft.HardState{}) {
		has.HardState = m.Disk.Promised
	}
	return has, err
}

// Audit compares what a crash would leave on a member's disk now with what must be there.
func (c *Checker) Audit(m *cluster.Member) {
	c.W.Report.Audits++
	has, err := imageOf(m)
	switch {
	case m.DiskFailed || m.Disk.Rotten:
	case err != nil:
		c.W.Fail("Committed Is Durable", "a crash would leave n%d with a log that cannot be read: %v", m.ID, err)
	case !has.Equal(&m.Disk.Durable):
		c.W.Fail("Committed Is Durable", "a crash would leave n%d with %v; durable is %v", m.ID, &has, &m.Disk.Durable)
	default:
		m.Disk.Kept.Stale = true
		if s := c.SnapshotOf(m); s.Index+1 < has.First {
			c.W.Fail("Compaction", "a crash would leave n%d with %v, and a snapshot at %d", m.ID, &has, s.Index)
		}
	}
}
