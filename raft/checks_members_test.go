package raft

import "slices"

// Membership checks. They compute quorums independently of the core.

// isQuorum reports whether the servers for which yes is true are a quorum of c: a majority of the voters and, while c
// is joint, of the old voters.
func isQuorum(c Configuration, yes func(NodeID) bool) bool {
	voters, old := halves(c)
	return isMajority(voters, yes) && (len(old) == 0 || isMajority(old, yes))
}

func isMajority(voters []NodeID, yes func(NodeID) bool) bool {
	n := 0
	for _, id := range voters {
		if yes(id) {
			n++
		}
	}
	return 2*n > len(voters)
}

// halves returns the voters of a configuration, and those of its old half while it is joint.
func halves(c Configuration) (voters, old []NodeID) {
	for _, m := range c.Members {
		if m.Suffrage == Voter {
			voters = append(voters, m.ID)
		}
		if m.Old == Voter {
			old = append(old, m.ID)
		}
	}
	return voters, old
}

// elected checks that a new leader has the votes of a quorum of the configuration in which it campaigned.
func (k *checks) elected(c *cluster, s *server, t Term) {
	n := len(s.log)
	for n > 0 && s.log[n-1].Term == t {
		n--
	}
	at := c.configurationOf(s.log[:n])
	voted := func(id NodeID) bool {
		if id == s.id {
			return s.disk.hardState == HardState{CurrentTerm: t, VotedFor: id}
		}
		return k.ballots[ballot{voter: id, candidate: s.id, term: t}]
	}
	if !isQuorum(at.Configuration, voted) {
		violate("Election Safety", "n%d leads term %d without the votes of a majority in %v", s.id, t, at)
	}
}

// tally computes what is committed in term t, from how much of its leader's log each server has persisted. It uses the
// leader's configuration, because only the leader can commit.
func (k *checks) tally(c *cluster, t Term, log []Entry) {
	if l := k.leaders[t]; l != nil {
		log = l.log
	}
	configuration := c.configurationOf(log).Configuration
	stored := k.stored[t]
	var reached Index
	for _, n := range stored {
		enough := func(id NodeID) bool { return stored[id] >= n }
		if n > reached && int(n) <= len(log) && isQuorum(configuration, enough) {
			reached = n
		}
	}
	k.commit(t, log[:reached])
}

// onLeaderAppend records entries that a leader has appended but not yet issued in a save. It may never save them, but
// it has already counted quorums with a configuration among them.
func (k *checks) onLeaderAppend(c *cluster, s *server) {
	l := k.leaders[k.termOf(s)]
	if l == nil || s.raft.role != Leader || int(s.raft.log.last) <= len(l.log) {
		return
	}
	n := len(s.log)
	es, _ := s.raft.log.cached(Index(n+1), s.raft.log.last, ^uint64(0))
	k.extend(s.chain[:n:n], es)
	l.log = append(s.log[:n:n], es...)
	k.tally(c, k.termOf(s), nil)
}

// trackConfigurations records the configurations in a server's log, which now ends with es. It checks those that a
// leader appends.
func (k *checks) trackConfigurations(c *cluster, s *server, es []Entry) {
	if len(es) == 0 {
		return
	}
	for n := len(s.configs); n > 0 && s.configs[n-1].Index >= es[0].Index; n-- {
		c.seen["configurations undone"]++
		s.configs = s.configs[: n-1 : n-1]
	}
	for _, at := range configurationsOf(es) {
		if s.raft.role == Leader {
			k.checkTransition(c, s, at)
		}
		s.configs = append(s.configs, at)
	}
}

// checkTransition checks that a configuration that a leader appends may follow the previous one (§4.3). The voters
// change only through a joint configuration. That is entered and left only when its predecessor is committed, and new
// voters must have caught up.
func (k *checks) checkTransition(c *cluster, s *server, at ConfigurationAt) {
	t := k.termOf(s)
	was := c.configurationOf(s.log[:at.Index-1])
	voters, old := halves(at.Configuration)
	wasVoters, wasOld := halves(was.Configuration)
	fail := func(why string) {
		violate("Configurations", "n%d puts %v after %v at %d: %s", s.id, at, was, was.Index, why)
	}
	// The highest index that the leader of this term has committed.
	committed := Index(0)
	for i := len(k.committed); i > 0 && committed == 0; i-- {
		if k.committed[i-1].term == t && k.committed[i-1].entry.Term == t {
			committed = Index(i)
		}
	}
	switch {
	case len(wasOld) == 0 && len(old) == 0:
		replaced := was.ids(func(m Member) bool {
			is, ok := at.Member(m.ID)
			return ok && m.Suffrage == Voter && is.Suffrage == Learner && is.Incarnation != m.Incarnation
		})
		if len(replaced) == 1 && committed >= max(1, was.Index) { // see replace.go
			wasVoters = was.ids(func(m Member) bool { return m.Suffrage == Voter && m.ID != replaced[0] })
		}
		if !slices.Equal(voters, wasVoters) {
			fail("the voters change in one step")
		}
		if was.Pending() && !at.Pending() {
			c.seen["changes made"]++
		}
	case len(wasOld) == 0:
		c.seen["joint configurations"]++
		if !slices.Equal(old, wasVoters) {
			fail("its old half is not the previous configuration")
		}
		if committed == 0 || committed < was.Index {
			fail("the previous configuration is not committed in this term")
		}
		for _, id := range voters {
			if !slices.Contains(wasVoters, id) {
				k.mayVote(c, id, was, fail)
			}
		}
	case len(old) > 0:
		fail("a joint configuration can only be left, or rolled back")
	case slices.Equal(voters, wasVoters):
		c.seen["changes made"]++
		if !at.IsVoter(s.id) {
			c.seen["leaders removed"]++
		}
		if committed == 0 || committed < was.Index {
			fail("the previous configuration is not committed in this term")
		}
	case slices.Equal(voters, wasOld):
		c.seen["joint configurations cancelled"]++
		if committed == 0 {
			fail("nothing is committed in this term: another leader may have advanced from it")
		}
	default:
		fail("it is neither half of the joint configuration")
	}
}

// mayVote checks that a new voter's incarnation is recorded, and that its own log shows that it has caught up.
func (k *checks) mayVote(c *cluster, id NodeID, was ConfigurationAt, fail func(string)) {
	s := c.server(id)
	m, _ := was.Member(id)
	log := s.disk.recovered()
	switch {
	case m.Incarnation == 0 || m.Incarnation != s.incarnation:
		fail("a new voter's recorded incarnation is not its current one")
	case len(configurationsOf(log)) == 0 && s.disk.lostLog.LastIndex == 0: // with a lost log, it votes as if it had one
		fail("a new voter has not caught up")
	case m.Incarnation%100 > 1:
		c.seen["voters that had lost their disk"]++
	}
}

// checkInForce checks that a server uses the last configuration in its log, or else the one that precedes its log.
func (k *checks) checkInForce(c *cluster, s *server) {
	at := s.raft.Configuration()
	want := c.initialConfig(s)
	if len(s.configs) > 0 {
		want = s.configs[len(s.configs)-1].Configuration
	} else if s.joins && len(at.Members) > 0 {
		want = c.config.Configuration // it came with a snapshot
	}
	if !at.Configuration.equal(want) {
		violate("in force on append", "n%d uses %v at %d, the last in its log is %v", s.id, at, at.Index, want)
	}
	if h := s.raft.members.configurations; len(h) > 1 && h[1].Index < s.raft.log.first {
		violate("bounds", "n%d keeps a configuration at %d that can never take effect again", s.id, h[0].Index)
	}
	if q := s.raft.members.quorum; !slices.Equal(q.voters, at.Voters()) {
		violate("in force on append", "n%d counts %v, but the configuration is %v", s.id, q, at)
	}
}

// wiped records that a server has lost its disk.
func (k *checks) wiped(s *server) {
	for _, stored := range k.stored {
		delete(stored, s.id)
	}
}
