package check

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// entryID is an entry's index and term. By the Log Matching property, they identify one entry across all logs.
type entryID struct {
	index raft.Index
	term  raft.Term
}

// entryInfo is an entry's checksum, and the term of the preceding entry.
type entryInfo struct {
	sum      uint64
	previous raft.Term
}

// checkAppend records and checks what a leader's AppendEntries reveals about its log.
func (c *Checker) checkAppend(m *cluster.Member, msg *raft.AppendEntries) {
	if was := c.Leaders[msg.Term]; was.Member != m.ID || was.incarnation != m.Incarnation {
		c.W.Fail("Election Safety", "n%d sends AppendEntries in term %d, which it was not elected to lead",
			m.ID, msg.Term)
		return
	}
	log := c.Logs[msg.Term]
	note := func(i raft.Index, t raft.Term) {
		if was, ok := log[i]; ok && was != t {
			c.W.Fail("Leader Append-Only",
				"n%d leads term %d and overwrites its entry %d of term %d with one of term %d",
				m.ID, msg.Term, i, was, t)
		}
		log[i] = t
	}
	note(msg.PrevLogIndex, msg.PrevLogTerm)
	previous := msg.PrevLogTerm
	for i := range msg.Entries {
		e := &msg.Entries[i]
		note(e.Index, e.Term)
		c.observeEntry(m, e, previous)
		previous = e.Term
	}
	c.recordUnsentConfiguration(m, msg.Term)
	c.recordCommit(m, msg.Term, msg.LeaderCommit)
	c.checkTransitions(m, msg)
}

// observeEntry records an entry from any log or message. If two logs have an entry with the same index and term, they
// must be identical up to it.
func (c *Checker) observeEntry(m *cluster.Member, e *raft.Entry, previous raft.Term) {
	at, is := entryID{e.Index, e.Term}, entryInfo{cluster.SumOf(e).Sum, previous}
	switch was, ok := c.entries[at]; {
	case !ok:
		c.reference.observe(e)
		c.traceEntry(e)
	case was != is:
		c.failMismatch(m, at, is, was)
	}
	c.entries[at] = is
	if previous != e.Term {
		c.firstOf[e.Term] = entryID{e.Index, previous}
	}
	c.observeConfiguration(m, e)
}

// Terms returns the terms of the entries in a member's log. A term's entries are contiguous, and start at the same
// index in every log that has them.
func Terms(m *cluster.Member, s raft.Status) (terms []record.TraceTerm) {
	c := CheckerOf(m.W)
	for last, term := s.LastIndex, s.LastTerm; last >= s.FirstIndex && term > 0; {
		first, ok := c.firstOf[term]
		if !ok { // a leader has appended it in this step, and has neither sent nor saved it
			first = entryID{min(last, m.Disk.Durable.Last()+1), m.Disk.Durable.At(m.Disk.Durable.Last()).Term}
		}
		terms = append(terms, record.TraceTerm{From: max(first.index, s.FirstIndex), Term: term})
		last, term = first.index-1, first.term
	}
	slices.Reverse(terms)
	return terms
}

// failMismatch reports how an entry differs from the first one seen with the same index and term: in its predecessor,
// or in its content.
func (c *Checker) failMismatch(m *cluster.Member, at entryID, is, was entryInfo) {
	if is.previous != was.previous {
		c.W.Fail("Log Matching",
			"n%d accepted entry %d of term %d after entry %d of term %d; its author n%d has one of term %d there",
			m.ID, at.index, at.term, at.index-1, is.previous, c.Leaders[at.term].Member, was.previous)
		return
	}
	c.W.Fail("Log Matching", "n%d's entry %d of term %d (hash %x) differs from that of its author n%d (hash %x)",
		m.ID, at.index, at.term, is.sum, c.Leaders[at.term].Member, was.sum)
}

// checkAcknowledged checks that the entry at the match index that a follower reports is durable.
func (c *Checker) checkAcknowledged(m *cluster.Member, msg *raft.AppendEntriesReply) {
	want, ok := c.Logs[msg.Term][msg.MatchIndex]
	// Either of two logs may count. The follower may have a snapshot on disk that it has not installed yet, and
	// meanwhile acknowledge later entries to a deposed leader.
	if has := m.Disk.Durable.At(msg.MatchIndex); !ok || has.Term != want && c.stored(m, msg.MatchIndex).Term != want {
		c.W.Fail("Durable First",
			"n%d acknowledges entry %d to the leader of term %d, which has one of term %d there; n%d's disk has %s",
			m.ID, msg.MatchIndex, msg.Term, want, m.ID, m.Disk.Durable.Describe(msg.MatchIndex))
	}
	c.coverAcknowledged(msg.Term, msg.MatchIndex)
}

// SavedAll records that the last batch submitted to the log is durable.
func SavedAll(m *cluster.Member, batch []wal.Save) {
	c := CheckerOf(m.W)
	overTail := slices.ContainsFunc(batch, func(s wal.Save) bool { return s.Reset && m.Disk.Durable.Last() >= s.First })
	c.Saved(m, batch)
	m.Disk.Saving = nil
	if overTail { // audit now, before new entries overwrite those that must be gone
		c.Audit(m)
	}
}

// Saved records that a batch is durable.
func (c *Checker) Saved(m *cluster.Member, batch []wal.Save) {
	g := &m.Disk.Durable
	for i := range batch {
		c.coverSave(m, g, &batch[i])
		if batch[i].Reset || batch[i].First > g.First {
			c.checkFirstIndex(m, g, &batch[i])
		}
		for k := range batch[i].Entries {
			e := &batch[i].Entries[k]
			previous := g.At(e.Index - 1).Term
			if k > 0 {
				previous = batch[i].Entries[k-1].Term
			}
			c.observeEntry(m, e, previous)
		}
		Add(g, c, batch[i:i+1])
		if !c.IsBehindLostLog(m) { // a leader may truncate the log again
			m.Disk.Outgrown = len(m.Disk.Lost)
		}
	}
}

// Add applies a batch to the image of a log.
func Add(g *cluster.Image, c *Checker, batch []wal.Save) {
	for i := range batch {
		s := &batch[i]
		if first := max(s.First, 1); first != g.First || s.Reset {
			setFirstIndex(g, c, first, s.BaseTerm, s.Reset)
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

// Recovered checks a member's state after a restart. It must have everything that was durable, and either all or none
// of the batch that was being written when it died.
func Recovered(m *cluster.Member) {
	c := CheckerOf(m.W)
	c.recordRejoin(m)
	d := &m.Disk
	has, err := imageOf(m)
	if err != nil {
		c.W.Fail("Recovery", "n%d's disk cannot be read after it has started: %v", m.ID, err)
		return
	}
	if d.Rotten {
		c.recoveredCorrupt(m, &has)
	}
	d.Kept.Stale = true
	newest := c.SnapshotOf(m)
	without, with := d.Durable.Clone(), d.Durable.Clone()
	recoverImage(&without, c, newest)
	Add(&with, c, d.Saving)
	recoverImage(&with, c, newest)
	switch {
	case has.Equal(&without):
	case len(d.Saving) > 0 && has.Equal(&with):
		c.Saved(m, d.Saving)
	default:
		c.W.Fail("Recovery", "n%d starts with %v on disk; durable: %v; in flight: %s",
			m.ID, &has, &d.Durable, record.DescribeSaves(d.Saving))
		return
	}
	d.Saving = nil
	recoverImage(&d.Durable, c, newest)
	s := m.Group.Status()
	c.checkStartState(m, s, newest)
	h := raft.HardState{CurrentTerm: s.Term, VotedFor: s.VotedFor}
	sameEnd := s.LastIndex == has.Last() && s.LastTerm == has.At(has.Last()).Term
	if h != has.HardState || s.FirstIndex != has.First || !sameEnd {
		c.W.Fail("Recovery", "n%d starts as %v, but its disk has %v", m.ID, s.Status, &has)
	}
}

// imageOf returns the log that a crash would leave now. If the log has nothing for the group, the hard state is the one
// that the host saved when it removed the group.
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
		c.W.Fail("Committed Is Durable", "a crash would leave n%d with %v, want %v", m.ID, &has, &m.Disk.Durable)
	default:
		m.Disk.Kept.Stale = true
		if s := c.SnapshotOf(m); s.Index+1 < has.First {
			c.W.Fail("Compaction", "a crash would leave n%d with %v, and a snapshot at %d", m.ID, &has, s.Index)
		}
	}
}
