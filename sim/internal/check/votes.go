package check

import (
	"slices"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/record"
)

// leadership is the process that leads a term.
type leadership struct {
	Member      raft.NodeID
	incarnation int
}

// ballot is one member's vote in one term, with one data directory.
type ballot struct {
	member raft.NodeID
	folder uint64
	term   raft.Term
}

// askedBy is a candidate that asks a voter.
type askedBy struct{ voter, candidate raft.NodeID }

// elected records that a member leads a term.
func (c *Checker) elected(m *cluster.Member, term raft.Term) {
	now := leadership{Member: m.ID, incarnation: m.Incarnation}
	if was, ok := c.Leaders[term]; ok && was != now {
		c.W.Fail("Election Safety", "term %d has two leaders: n%d in incarnation %d, and n%d in incarnation %d",
			term, was.Member, was.incarnation, now.Member, now.incarnation)
	}
	c.Leaders[term] = now
	c.checkVote(m, term, m.ID, "leads the term")
	// Its own vote had to be durable, and so had everything that was to be saved before the vote: its whole log.
	log := map[raft.Index]raft.Term{0: 0}
	for i, entry := range m.Disk.Durable.Entries {
		log[raft.Index(i+1)] = entry.Term
	}
	c.Logs[term] = log
	_, cfg := c.configurationIn(func(i raft.Index) raft.Term { return log[i] }, raft.Index(len(log)))
	if !cluster.Enough(cfg, func(id raft.NodeID) bool { return id == m.ID || c.hasVoted(cfg, id, term, m.ID) }) {
		c.W.Fail("Election Safety",
			"n%d leads term %d without the votes of a majority of %v, of the folders that it knows",
			m.ID, term, cfg)
	}
	for i, entry := range c.Committed {
		if has := m.Disk.Durable.At(raft.Index(i + 1)); entry.in < term && has.Term != entry.term {
			c.W.Fail("Leader Completeness",
				"n%d leads term %d without entry %d of term %d, which was committed in term %d; it has one of term %d",
				m.ID, term, raft.Index(i+1), entry.term, entry.in, has.Term)
			return
		}
	}
}

// lastLed returns the last term that this incarnation of a member has led.
func (c *Checker) lastLed(m *cluster.Member) (last raft.Term, ok bool) {
	for term, l := range c.Leaders {
		if l.Member == m.ID && l.incarnation == m.Incarnation {
			last, ok = max(last, term), true
		}
	}
	return last, ok
}

// vote records that a member says to have voted for a candidate, or for itself.
func (c *Checker) vote(m *cluster.Member, term raft.Term, candidate raft.NodeID, how string) {
	b := ballot{member: m.ID, folder: m.Identity.Incarnation, term: term}
	if was, ok := c.votes[b]; ok && was != candidate {
		c.W.Fail("Vote Once", "n%d has voted for n%d and for n%d in term %d", m.ID, was, candidate, term)
	}
	c.votes[b] = candidate
	if !slices.Contains(c.folders[m.ID], b.folder) {
		c.folders[m.ID] = append(c.folders[m.ID], b.folder)
	}
	c.checkPart(m, term, how)
	c.checkLostLog(m, term, candidate)
	c.checkVote(m, term, candidate, how)
	c.W.ReachIf(record.VotesWithoutLog, c.LacksFormer(m))
}

// checkVote checks that a vote is durable before its member says anything that depends on it.
func (c *Checker) checkVote(m *cluster.Member, term raft.Term, candidate raft.NodeID, how string) {
	h := m.Disk.Durable.HardState
	if h.CurrentTerm < term || h.CurrentTerm == term && h.VotedFor != candidate {
		c.W.Fail("Durable First",
			"n%d %s %d and its vote for n%d is not durable: the disk has a vote for n%d in term %d",
			m.ID, how, term, candidate, h.VotedFor, h.CurrentTerm)
	}
}

// checkTerm checks that a term is durable before its member speaks in it: the member must not forget it.
func (c *Checker) checkTerm(m *cluster.Member, term raft.Term, what string) {
	if h := m.Disk.Durable.HardState; h.CurrentTerm < term {
		c.W.Fail("Durable First", "n%d sends %s in term %d, and the disk has term %d", m.ID, what, term, h.CurrentTerm)
	}
}

// keepsPromise checks that a member that has promised a leader to vote for nobody else does not break the promise
// by restarting, whatever it is configured to promise then. A vote that the leader itself has asked for breaks
// none.
func (c *Checker) keepsPromise(m *cluster.Member, term raft.Term, candidate raft.NodeID, transfer bool) {
	b := ballot{member: candidate, term: term}
	if transfer {
		c.handed[b] = true
	}
	if at := m.Clock(); at < m.Disk.Bound && !c.handed[b] {
		c.W.Fail("Promise",
			"n%d votes for n%d in term %d, %v after it began, and had promised before that to vote for nobody for %v",
			m.ID, candidate, term, at, m.Disk.Bound)
	}
}

// hasVoted reports whether a member has voted for the candidate in that term, with the data directory that cfg
// records for it. If cfg records none, any directory counts that the member has had.
func (c *Checker) hasVoted(cfg raft.Configuration, id raft.NodeID, term raft.Term, candidate raft.NodeID) bool {
	is, _ := cfg.Member(id)
	return slices.ContainsFunc(c.folders[id], func(folder uint64) bool {
		voted := c.votes[ballot{member: id, folder: folder, term: term}] == candidate
		return voted && (is.Incarnation == 0 || is.Incarnation == folder)
	})
}

// checkPart checks that a member that votes, for another or for itself, is a member by its own log, with the data
// directory that it has. A server that has lost its directory has forgotten how it voted.
func (c *Checker) checkPart(m *cluster.Member, term raft.Term, how string) {
	if at, cfg, ok := c.takesPart(m); !ok {
		c.W.Fail("Vote of a Member",
			"n%d %s %d, and it is no member with the folder that it has, %x, since %v at %d, which it "+
				"knows to be committed",
			m.ID, how, term, m.Identity.Incarnation, cfg, at)
	}
}

// takesPart looks on a member's disk for a configuration that may be in force and names the member with the data
// directory that it has. Those that may be in force are the last one that the member knows to be committed, and all
// after it; if none of them fits, takesPart returns the former. Until a configuration records the directory of one of
// the first members, whatever directory it has is the right one.
//
// A member whose host has removed the group goes by the log that it had, until it has as much again.
func (c *Checker) takesPart(m *cluster.Member) (at raft.Index, cfg raft.Configuration, ok bool) {
	has := cluster.Folder{Snapshot: c.SnapshotOf(m), Log: m.Disk.Durable}
	if f, lacks := c.lacksFormer(m); lacks {
		has = f
	}
	for last := max(has.Log.Last(), has.Snapshot.Index); ; last = at - 1 {
		at, cfg = c.configurationIn(func(i raft.Index) raft.Term { return entryIn(has, c, i).Term }, last)
		if at == 0 && m.Joins {
			cfg = raft.Configuration{}
		}
		is, in := cfg.Member(m.ID)
		if in && (is.Incarnation == m.Identity.Incarnation || is.Incarnation == 0 && !m.Joins) {
			return at, cfg, true
		}
		if at <= m.Commit {
			return at, cfg, false
		}
	}
}

// Asks records that a candidate's request for a vote arrives, and the data directory with which it was sent.
func (c *Checker) Asks(voter *cluster.Member, p cluster.Packet, msg raft.Message) {
	if q, ok := msg.(raft.RequestVote); ok && !q.PreVote {
		c.asked[askedBy{voter.ID, p.From}] = p.Incarnation
	}
}

// checkKnown checks that a voter knows the candidate with the data directory that has asked for the vote, by some
// configuration that may be in force. Otherwise a vote for one directory could be taken for a vote for another.
func (c *Checker) checkKnown(m *cluster.Member, candidate raft.NodeID, term raft.Term) {
	folder := c.asked[askedBy{m.ID, candidate}]
	if f, lacks := c.lacksFormer(m); lacks {
		cfg := c.lastConfigurationOf(&f.Log)
		if is, _ := cfg.Member(candidate); is.Incarnation == folder {
			return
		}
	}
	for last := max(m.Disk.Durable.Last(), c.SnapshotOf(m).Index); ; {
		at, cfg := c.configurationIn(func(i raft.Index) raft.Term { return c.held(m, i).Term }, last)
		if is, in := cfg.Member(candidate); !in || is.Incarnation == 0 || is.Incarnation == folder {
			return
		}
		if at <= m.Commit {
			c.W.Fail("Identity",
				"n%d votes in term %d for n%d with folder %x, and knows it with another one by entry %d: %v",
				m.ID, term, candidate, folder, at, cfg)
			return
		}
		last = at - 1
	}
}

// checkVouch checks what a voter says of its leader's data directory: a committed configuration must record it.
func (c *Checker) checkVouch(m *cluster.Member, of raft.Vouch) {
	if of == (raft.Vouch{}) {
		return
	}
	at, cfg := c.CommittedConfiguration(of.Index)
	if known, _ := cfg.Member(of.ID); of.Index > c.CommittedTo() || known.Incarnation != of.Incarnation {
		c.W.Fail("Vouch", "n%d says that n%d leads with folder %x by entry %d, and entry %d has it in %v",
			m.ID, of.ID, of.Incarnation, of.Index, at, cfg)
	}
	c.W.Reach(record.LeaderVouchedFor)
}
