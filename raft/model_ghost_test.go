package raft

// ghost holds the history variables that the properties need besides the state: which server led, which votes were
// sent, and what is committed, by a rule that is stricter than anything a server knows. It is a comparable value, so
// histories with equal ghosts are merged.
type ghost struct {
	leaders [modelTermsMax + 1]leaderGhost
	votes   [modelTermsMax + 1][modelServersMax + 1]uint8 // the candidate of each vote sent, by term and voter
	// stored is how much of a term's leader's log each server had on disk while it was in that term. What a majority
	// has stored is committed, whether or not any server knows it: no later leader can be elected without it.
	stored      [modelTermsMax + 1][modelServersMax + 1]uint8
	committed   *chain
	committedIn [modelLogMax + 1]uint8   // the term, by index
	commitSeen  uint8                    // the largest commitIndex of any server ever
	reads       [modelReadsMax + 1]uint8 // by id: what the read must reflect, plus one; zero when it has ended
}

const (
	modelTermsMax, modelServersMax, modelLogMax, modelReadsMax = 5, 4, 12, 2
)

// leaderGhost is the leader of a term, and its log at its longest.
type leaderGhost struct {
	id   uint8
	over bool // it no longer leads, and must never lead this term again
	log  *chain
}

// write writes the ghost into a key.
func (g *ghost) write(e *encoder, m *model, names int) {
	for t := range g.leaders {
		l := &g.leaders[t]
		e.id(NodeID(l.id))
		e.flags(l.over)
		e.number(m.chainHash(l.log, names))
		e.inOrder(func(id NodeID) {
			e.id(NodeID(g.votes[t][id]))
			e.number(uint64(g.stored[t][id]))
		})
	}
	e.number(m.chainHash(g.committed, names))
	e.b = append(e.b, g.committedIn[:]...)
	e.b = append(e.b, g.commitSeen)
	e.b = append(e.b, g.reads[:]...)
}

// advance records a step, and checks the properties that span servers. docs/internals/models.md lists them.
func (g *ghost) advance(m *model, out *outcome) {
	s := out.next
	if out.crashed {
		for t := range g.leaders {
			if g.leaders[t].id == uint8(s.id) {
				g.leaders[t].over = true
			}
		}
	}
	for _, sent := range out.sends {
		// A member that starts without a record cannot know that it has lost its disk, and votes again. Its peers must
		// not count that.
		if initial, _ := m.configuration.Member(s.id); !s.wiped || s.rejected || initial.Incarnation != 0 {
			g.recordVote(sent)
		}
	}
	g.store(m, s) // before the leader's log grows: a commit may count under the previous configuration
	g.recordLeader(m, s, out)
	g.store(m, s)
	g.checkLogMatching(s, s.memory)
	g.checkLogMatching(s, s.durable)
	for _, a := range out.acks {
		if l := g.leaders[a.term].log; l == nil || !a.match.isPrefixOf(l) {
			violate("S6 committed is durable",
				"n%d acknowledges entry %d to the leader of term %d, whose log differs", s.id, a.match.n, a.term)
		}
	}
	i := s.raft.commitIndex
	if i > g.committed.n {
		violate("S6 committed is durable",
			"n%d says that entry %d is committed; a majority has stored, in one term, only up to %d",
			s.id, i, g.committed.n)
	}
	if s.memory.to(i) != g.committed.to(i) {
		violate("S5 State Machine Safety",
			"n%d says that its entry %v is committed, it is %v", s.id, s.log[i-1], g.committed.to(i).entry)
	}
	g.commitSeen = max(g.commitSeen, uint8(i))
	for _, r := range out.ready {
		for _, id := range r.IDs {
			if need := Index(g.reads[id]) - 1; g.reads[id] == 0 || r.Index < need {
				violate("S13 fresh reads",
					"n%d may serve read %d at index %d, but when it started, %d was committed",
					s.id, id, r.Index, need)
			}
			g.reads[id] = 0
		}
	}
	for _, id := range out.aborted {
		g.reads[id] = 0
	}
}

// recordVote records and checks the vote in a message.
func (g *ghost) recordVote(sent mail) {
	var t Term
	var candidate NodeID
	switch v := sent.Message.(type) {
	case RequestVote:
		if !v.PreVote {
			t, candidate = v.Term, sent.from
		}
	case RequestVoteReply:
		if v.VoteGranted && !v.PreVote {
			t, candidate = v.Term, sent.To
		}
	}
	if candidate == 0 {
		return
	}
	known := &g.votes[t][sent.from]
	if *known != 0 && NodeID(*known) != candidate {
		violate("S7 one vote a term",
			"n%d votes for n%d in term %d, after it has voted for n%d", sent.from, candidate, t, *known)
	}
	*known = uint8(candidate)
}

// recordLeader records an election, and the entries that a leader appends.
func (g *ghost) recordLeader(m *model, s *replica, out *outcome) {
	now := Term(0)
	if s.raft.role == Leader {
		now = s.raft.currentTerm
	}
	for _, sent := range out.sends {
		if a, ok := sent.Message.(AppendEntries); ok {
			now = a.Term // the server may have stepped down since
		}
	}
	if now > 0 {
		l := &g.leaders[now]
		switch {
		case l.id == 0:
			*l = leaderGhost{id: uint8(s.id), log: s.memory}
			g.elected(m, s, now)
		case l.id != uint8(s.id) || l.over:
			violate("S1 Election Safety",
				"n%d leads term %d, after n%d (whose leadership is over: %v)", s.id, now, l.id, l.over)
		case !l.log.isPrefixOf(s.memory):
			violate("S2 Leader Append-Only",
				"n%d, leader of term %d, had the log up to %v, and now has %v", s.id, now, l.log.entry, s.memory.entry)
		}
		l.log = s.memory
		g.tally(m, now) // another configuration may be in force, or this server may be a majority alone
	}
	for t := range g.leaders {
		if l := &g.leaders[t]; l.id == uint8(s.id) && (s.raft.role != Leader || s.raft.currentTerm != Term(t)) {
			l.over = true
		}
	}
}

// elected checks that a new leader has the votes of a quorum of the configuration in which it campaigned, and has all
// committed entries.
func (g *ghost) elected(m *model, s *replica, t Term) {
	stood := s.memory
	for stood.n > 0 && stood.term() == t {
		stood = stood.before
	}
	voted := func(id NodeID) bool {
		return g.votes[t][id] == uint8(s.id) || id == s.id && s.raft.disk.term == s.raft.hardState()
	}
	if !isQuorum(stood.config, voted) {
		violate("S1 Election Safety", "n%d leads term %d without the votes of a majority in %v", s.id, t, stood.config)
	}
	for i := g.committed.n; i > 0; i-- {
		if Term(g.committedIn[i]) < t {
			g.checkComplete(t, i)
			break
		}
	}
}

// checkComplete checks that the leader of a term has the committed entries up to i.
func (g *ghost) checkComplete(t Term, i Index) {
	if c := g.committed.to(i); !c.isPrefixOf(g.leaders[t].log) {
		violate("S4 Leader Completeness",
			"n%d leads term %d without entry %v, committed in term %d", g.leaders[t].id, t, c.entry, g.committedIn[i])
	}
}

// checkLogMatching checks that a log is a prefix of the log of the leader of its last term. If two logs have an entry
// with the same index and term, both are then prefixes of that leader's log up to there, and so identical.
func (g *ghost) checkLogMatching(s *replica, log *chain) {
	if log.n == 0 {
		return
	}
	if l := g.leaders[log.term()].log; l == nil || !log.isPrefixOf(l) {
		violate("S3 Log Matching",
			"the log of n%d ends in %v and is not what the leader of term %d had", s.id, log.entry, log.term())
	}
}

// store records how much of its term's leader's log a server has on disk.
func (g *ghost) store(m *model, s *replica) {
	t, n := s.raft.currentTerm, uint8(s.durable.n)
	kept := s.durable.to(Index(g.stored[t][s.id]))
	if lost := kept == nil || !kept.isPrefixOf(g.leaders[t].log); lost && s.disk.lostLog.LastIndex == 0 && !s.wiped {
		violate("S6 committed is durable",
			"n%d had stored the log of the leader of term %d up to %d, and is in that term, and has no more than %v",
			s.id, t, g.stored[t][s.id], s.durable.entry)
	}
	if n > 0 && s.durable.term() == t && g.stored[t][s.id] < n {
		g.stored[t][s.id] = n
		g.tally(m, t)
	}
}

// tally computes what is committed in a term, under its leader's configuration.
func (g *ghost) tally(m *model, t Term) {
	l := g.leaders[t].log
	if l == nil {
		return
	}
	var reached Index
	for _, n := range g.stored[t] {
		enough := func(id NodeID) bool { return g.stored[t][id] >= n }
		if Index(n) > reached && Index(n) <= l.n && isQuorum(l.config, enough) {
			reached = Index(n)
		}
	}
	c := l.to(reached)
	if c.n <= g.committed.n {
		if !c.isPrefixOf(g.committed) {
			violate("S5 State Machine Safety", "%v is committed in term %d, and so is %v in term %d",
				c.entry, t, g.committed.to(c.n).entry, g.committedIn[c.n])
		}
	} else {
		if !g.committed.isPrefixOf(c) {
			violate("S5 State Machine Safety",
				"%v is committed in term %d, but does not follow the committed %v", c.entry, t, g.committed.entry)
		}
		for i := g.committed.n + 1; i <= c.n; i++ {
			g.committedIn[i] = uint8(t)
		}
		g.committed = c
	}
	for later := t + 1; int(later) < len(g.leaders); later++ {
		if g.leaders[later].id != 0 && c.n > 0 {
			g.checkComplete(later, c.n)
		}
	}
}
