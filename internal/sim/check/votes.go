package check

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// leadership is the process that leads a term.
type leadership struct {
	Member      raft.NodeID
	incarnation int
}

// ballot identifies a member's vote in one term, from one data directory.
type ballot struct {
	member raft.NodeID
	dir    uint64
	term   raft.Term
}

// voteRequest identifies the receiver and the sender of a RequestVote.
type voteRequest struct{ voter, candidate raft.NodeID }

// elected records that a member leads a term.
func (c *Checker) elected(m *cluster.Member, term raft.Term) {
	now := leadership{Member: m.ID, incarnation: m.Incarnation}
	if was, ok := c.Leaders[term]; ok && was != now {
		c.W.Fail("Election Safety", "term %d has two leaders: n%d in incarnation %d, and n%d in incarnation %d",
			term, was.Member, was.incarnation, now.Member, now.incarnation)
	}
	c.Leaders[term] = now
	c.checkVote(m, term, m.ID, "leads term")
	// Its own vote had to be durable, and so did everything saved before the vote, which is its whole log.
	log := map[raft.Index]raft.Term{0: 0}
	for i, entry := range m.Disk.Durable.Entries {
		log[raft.Index(i+1)] = entry.Term
	}
	c.Logs[term] = log
	_, cfg := c.configurationIn(func(i raft.Index) raft.Term { return log[i] }, raft.Index(len(log)))
	if !cluster.Enough(cfg, func(id raft.NodeID) bool { return id == m.ID || c.hasVoted(cfg, id, term, m.ID) }) {
		c.W.Fail("Election Safety",
			"n%d leads term %d without votes from a quorum of %v, counting only known data directories",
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

// vote records that a member has voted for a candidate, which may be itself.
func (c *Checker) vote(m *cluster.Member, term raft.Term, candidate raft.NodeID, how string) {
	b := ballot{member: m.ID, dir: m.Identity.Incarnation, term: term}
	if was, ok := c.votes[b]; ok && was != candidate {
		c.W.Fail("Vote Once", "n%d has voted for n%d and for n%d in term %d", m.ID, was, candidate, term)
	}
	c.votes[b] = candidate
	if !slices.Contains(c.dirs[m.ID], b.dir) {
		c.dirs[m.ID] = append(c.dirs[m.ID], b.dir)
	}
	c.checkVoterIsMember(m, term, how)
	c.checkLostLog(m, term, candidate)
	c.checkVote(m, term, candidate, how)
	c.W.ReachIf(record.VotesWithoutLog, c.IsBehindLostLog(m))
}

// checkVote checks that a vote is durable before its member sends anything that depends on it.
func (c *Checker) checkVote(m *cluster.Member, term raft.Term, candidate raft.NodeID, how string) {
	h := m.Disk.Durable.HardState
	if h.CurrentTerm < term || h.CurrentTerm == term && h.VotedFor != candidate {
		c.W.Fail("Durable First",
			"n%d %s %d, but its vote for n%d is not durable: the disk has a vote for n%d in term %d",
			m.ID, how, term, candidate, h.VotedFor, h.CurrentTerm)
	}
}

// checkTerm checks that a term is durable before its member sends a message in it.
func (c *Checker) checkTerm(m *cluster.Member, term raft.Term, what string) {
	if h := m.Disk.Durable.HardState; h.CurrentTerm < term {
		c.W.Fail("Durable First", "n%d sends %s in term %d, but its disk has term %d", m.ID, what, term, h.CurrentTerm)
	}
}

// checkPromise checks that a member's promise to a leader not to vote for anyone else survives a restart, whatever
// promise duration is configured afterwards. A vote in a leadership transfer does not break the promise.
func (c *Checker) checkPromise(m *cluster.Member, term raft.Term, candidate raft.NodeID, transfer bool) {
	b := ballot{member: candidate, term: term}
	if transfer {
		c.transfers[b] = true
	}
	if at := m.Clock(); at < m.Disk.Bound && !c.transfers[b] {
		c.W.Fail("Promise",
			"n%d votes for n%d in term %d, %v after it started, but had promised not to vote for %v",
			m.ID, candidate, term, at, m.Disk.Bound)
	}
}

// hasVoted reports whether a member has voted for the candidate in that term, from the data directory that cfg records
// for it. If cfg records none, any of the member's directories counts.
func (c *Checker) hasVoted(cfg raft.Configuration, id raft.NodeID, term raft.Term, candidate raft.NodeID) bool {
	is, _ := cfg.Member(id)
	return slices.ContainsFunc(c.dirs[id], func(dir uint64) bool {
		voted := c.votes[ballot{member: id, dir: dir, term: term}] == candidate
		return voted && (is.Incarnation == 0 || is.Incarnation == dir)
	})
}

// checkVoterIsMember checks that a server that votes or campaigns is a member according to its own log, with its
// current data directory. A server that lost its directory has forgotten its votes.
func (c *Checker) checkVoterIsMember(m *cluster.Member, term raft.Term, how string) {
	if at, cfg, ok := c.findMembership(m); !ok {
		c.W.Fail("Vote of a Member",
			"n%d %s %d, but its data directory %x is not a member in %v at %d, which it "+
				"knows is committed",
			m.ID, how, term, m.Identity.Incarnation, cfg, at)
	}
}

// findMembership searches a member's disk for a configuration that may be in effect and that lists the member with its
// current data directory. The candidates are the last configuration that the member knows is committed, and all later
// ones; if none matches, it returns the committed one. An initial member matches with any directory until a
// configuration records one.
//
// A member whose host has removed the group uses its old log until the new one has caught up.
func (c *Checker) findMembership(m *cluster.Member) (at raft.Index, cfg raft.Configuration, ok bool) {
	has := cluster.DirContent{Snapshot: c.SnapshotOf(m), Log: m.Disk.Durable}
	if f, behind := c.lostLog(m); behind {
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

// Asks records the arrival of a RequestVote, and the data directory from which it was sent.
func (c *Checker) Asks(voter *cluster.Member, p cluster.Packet, msg raft.Message) {
	if q, ok := msg.(raft.RequestVote); ok && !q.PreVote {
		c.requesters[voteRequest{voter.ID, p.From}] = p.Incarnation
	}
}

// checkCandidateDir checks that the candidate's data directory matches some configuration that may be in effect on the
// voter. Otherwise a vote for one directory could be counted for another.
func (c *Checker) checkCandidateDir(m *cluster.Member, candidate raft.NodeID, term raft.Term) {
	dir := c.requesters[voteRequest{m.ID, candidate}]
	if f, behind := c.lostLog(m); behind {
		cfg := c.lastConfigurationOf(&f.Log)
		if is, _ := cfg.Member(candidate); is.Incarnation == dir {
			return
		}
	}
	for last := max(m.Disk.Durable.Last(), c.SnapshotOf(m).Index); ; {
		at, cfg := c.configurationIn(func(i raft.Index) raft.Term { return c.stored(m, i).Term }, last)
		if is, in := cfg.Member(candidate); !in || is.Incarnation == 0 || is.Incarnation == dir {
			return
		}
		if at <= m.Commit {
			c.W.Fail("Identity",
				"n%d votes in term %d for n%d with data directory %x, but entry %d records a different one: %v",
				m.ID, term, candidate, dir, at, cfg)
			return
		}
		last = at - 1
	}
}

// checkLeaderIncarnation checks that a committed configuration records the leader incarnation that a voter confirms.
func (c *Checker) checkLeaderIncarnation(m *cluster.Member, of raft.Vouch) {
	if of == (raft.Vouch{}) {
		return
	}
	at, cfg := c.CommittedConfiguration(of.Index)
	if known, _ := cfg.Member(of.ID); of.Index > c.CommittedTo() || known.Incarnation != of.Incarnation {
		c.W.Fail("Vouch", "n%d confirms leader n%d with data directory %x as of entry %d, but entry %d has %v",
			m.ID, of.ID, of.Incarnation, of.Index, at, cfg)
	}
	c.W.Reach(record.LeaderConfirmed)
}
