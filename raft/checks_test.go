package raft

import (
	"fmt"
	"hash/fnv"
	"slices"
)

// checks is the test oracle. It records the whole history of a cluster, across crashes, and checks every step against
// the properties of Figure 3.2 and the contract of effects. It trusts only what is on disk, never what a server
// reports.
type checks struct {
	// Log Matching: an index and a term identify one entry, and one log before it.
	entries map[entryID]uint64 // hash of the entry
	chains  map[entryID]uint64 // hash of the log that ends in it

	// Election Safety: the leader of each term, across restarts.
	leaders map[Term]*leadership
	terms   []Term // the keys of leaders, ascending
	votes   map[vote]NodeID
	ballots map[ballot]bool // the votes that have been sent

	// stored is how much of a term's leader's log each server had on disk while it was in that term. What a majority
	// has stored is committed, whether or not any server knows it: no later leader can be elected without it.
	stored     map[Term]map[NodeID]Index
	committed  []commitment // by index-1
	commitSeen Index        // the largest commitIndex of any server ever

	proposals map[string]*proposed // by command
	byID      map[uint64]*proposed
	reads     map[readKey]Index // what each read must reflect
	forwards  map[[2]uint64]bool
}

type entryID struct {
	index Index
	term  Term
}

type vote struct {
	voter       NodeID
	incarnation uint64
	term        Term
}

type ballot struct {
	voter, candidate NodeID
	term             Term
}

// leadership is a term's leader and its log.
type leadership struct {
	server NodeID
	start  uint64
	log    []Entry // at its longest
	chain  []uint64
}

// commitment is a committed entry, and the term in which it was committed.
type commitment struct {
	entry Entry
	chain uint64
	term  Term
}

// proposed tracks the outcome of a proposal.
type proposed struct {
	id       uint64
	term     Term
	by       *server
	start    uint64  // by.starts at the time of the proposal
	rejected bool    // it must never be in any log
	appended entryID // the only index and term that it may have
	commits  int
}

type readKey struct {
	server NodeID
	start  uint64
	id     ReadID
}

// violation is the panic value for a violated property.
type violation string

func violate(property, format string, args ...any) {
	panic(violation(property + ": " + fmt.Sprintf(format, args...)))
}

func newChecks() *checks {
	return &checks{
		entries: map[entryID]uint64{}, chains: map[entryID]uint64{},
		leaders: map[Term]*leadership{}, votes: map[vote]NodeID{}, ballots: map[ballot]bool{},
		stored:    map[Term]map[NodeID]Index{},
		proposals: map[string]*proposed{}, byID: map[uint64]*proposed{}, reads: map[readKey]Index{},
		forwards: map[[2]uint64]bool{},
	}
}

func hashEntry(before uint64, e Entry) uint64 {
	h := fnv.New64a()
	var b [25]byte
	for i := range 8 {
		b[i], b[8+i], b[16+i] = byte(before>>(8*i)), byte(e.Index>>(8*i)), byte(e.Term>>(8*i))
	}
	b[24] = byte(e.Type)
	h.Write(b[:])
	h.Write(e.Data)
	return h.Sum64()
}

// chainOf returns the hashes of all prefixes of a log, and checks Log Matching for it.
func (k *checks) chainOf(log []Entry) []uint64 { return k.extend(nil, log) }

func (k *checks) extend(chain []uint64, es []Entry) []uint64 {
	for _, e := range es {
		var before uint64
		if len(chain) > 0 {
			before = chain[len(chain)-1]
		}
		h := hashEntry(before, e)
		p := entryID{e.Index, e.Term}
		if known, ok := k.chains[p]; ok && known != h {
			violate("Log Matching",
				"two logs have an entry %d of term %d, and are not identical up to it", e.Index, e.Term)
		}
		k.chains[p], k.entries[p] = h, hashEntry(0, e)
		chain = append(chain, h)
	}
	return chain
}

// appended records that a server's log now ends with es.
func (k *checks) appended(s *server, es []Entry) {
	if len(es) == 0 {
		return
	}
	l := k.leaders[k.termOf(s)]
	led := l != nil && l.server == s.id && l.start == s.starts // after a restart it may repair its log
	if led && int(es[0].Index) <= len(l.chain) {
		violate("Leader Append-Only", "n%d, leader of term %d, replaces its entry %d", s.id, k.termOf(s), es[0].Index)
	}
	keep := es[0].Index - 1
	s.chain = k.extend(s.chain[:keep:keep], es)
	for _, e := range es {
		p := k.proposals[string(e.Data)]
		here := entryID{e.Index, e.Term}
		switch {
		case p == nil:
		case p.rejected:
			violate("refused", "%v is in the log of n%d", e, s.id)
		case p.term != e.Term:
			violate("term of a proposal", "%v was proposed in term %d", e, p.term)
		case p.appended != entryID{} && p.appended != here:
			violate("appended once", "%v is also entry %d of term %d", e, p.appended.index, p.appended.term)
		default:
			p.appended = here
		}
	}
}

func (k *checks) termOf(s *server) Term { return s.raft.Term() }

// sent checks that a message depends on no state that a crash could lose.
func (k *checks) sent(s *server, e Envelope) {
	durable := s.disk.hardState
	switch m := e.Message.(type) {
	case RequestVote:
		if !m.PreVote {
			k.voted(s, m.Term, s.id)
		}
	case RequestVoteReply:
		if m.VoteGranted && !m.PreVote {
			k.voted(s, m.Term, e.To)
		} else if !m.VoteGranted && durable.CurrentTerm < m.Term {
			violate("durable before sent",
				"n%d responds in term %d, but its durable term is %d", s.id, m.Term, durable.CurrentTerm)
		}
	case AppendEntries:
		l := k.leaders[m.Term]
		if l == nil || l.server != s.id {
			violate("Election Safety", "n%d sends AppendEntries of term %d, which it does not lead", s.id, m.Term)
		}
		if durable != (HardState{m.Term, s.id}) {
			violate("durable before sent", "n%d leads term %d, but its durable state is %v", s.id, m.Term, durable)
		}
		k.checkEntries(m.Entries)
	case AppendEntriesReply:
		if durable.CurrentTerm < m.Term {
			violate("durable before sent",
				"n%d responds in term %d, but its durable term is %d", s.id, m.Term, durable.CurrentTerm)
		}
		if m.Success {
			k.acknowledged(s, m)
		}
	}
}

// voted checks a vote that a message carries or implies.
func (k *checks) voted(s *server, t Term, candidate NodeID) {
	if s.disk.hardState != (HardState{t, candidate}) {
		violate("durable before sent",
			"n%d sends its vote for n%d in term %d, but has persisted %v", s.id, candidate, t, s.disk.hardState)
	}
	v := vote{voter: s.id, incarnation: s.incarnation, term: t}
	if other, ok := k.votes[v]; ok && other != candidate {
		violate("one vote a term", "n%d votes for n%d and for n%d in term %d", s.id, other, candidate, t)
	}
	k.votes[v], k.ballots[ballot{s.id, candidate, t}] = candidate, true
}

// acknowledged checks that what a server acknowledges is on its disk, and equal to the leader's.
func (k *checks) acknowledged(s *server, m AppendEntriesReply) {
	if m.MatchIndex == 0 {
		return
	}
	l := k.leaders[m.Term]
	if l == nil || m.MatchIndex > Index(len(l.chain)) {
		violate("acknowledged",
			"n%d acknowledges entry %d to the leader of term %d, which does not have it", s.id, m.MatchIndex, m.Term)
	}
	log := s.disk.recovered()
	if m.MatchIndex > Index(len(log)) {
		violate("durable before sent",
			"n%d acknowledges entry %d, but its durable log ends at %d", s.id, m.MatchIndex, len(log))
	}
	last := log[m.MatchIndex-1]
	if k.chains[entryID{last.Index, last.Term}] != l.chain[m.MatchIndex-1] {
		violate("durable before sent",
			"n%d acknowledges entry %d, but has persisted %v, which is not the leader's", s.id, m.MatchIndex, last)
	}
}

// received checks that a message holds what its sender's log holds.
func (k *checks) received(p *packet) {
	if m, ok := p.Message.(AppendEntries); ok {
		k.checkEntries(m.Entries)
	}
}

// checkEntries finds entries whose bytes have changed since they were appended.
func (k *checks) checkEntries(es []Entry) {
	for _, e := range es {
		if h, ok := k.entries[entryID{e.Index, e.Term}]; ok && h != hashEntry(0, e) {
			violate("immutable entries", "%v is not what was appended", e)
		}
	}
}

// onElected records a server's election. It is called once the server's log is known, before its messages are sent.
func (k *checks) onElected(c *cluster, s *server) {
	if s.raft.role != Leader {
		return
	}
	t := k.termOf(s)
	l := k.leaders[t]
	if l != nil {
		if l.server != s.id || l.start != s.starts {
			violate("Election Safety", "n%d leads term %d, in its incarnation %d, after n%d in its incarnation %d",
				s.id, t, s.starts, l.server, l.start)
		}
		grown := len(s.log) > len(l.log)
		l.log, l.chain = s.log, s.chain
		if grown {
			k.tally(c, t, nil) // another configuration may be in force
		}
		return
	}
	k.elected(c, s, t)
	l = &leadership{server: s.id, start: s.starts, log: s.log, chain: s.chain}
	k.leaders[t] = l
	i, _ := slices.BinarySearch(k.terms, t)
	k.terms = slices.Insert(k.terms, i, t)
	for i := len(k.committed); i > 0; i-- {
		if c := k.committed[i-1]; c.term < t {
			k.checkComplete(t, l, Index(i))
			break
		}
	}
}

// checkComplete checks Leader Completeness for the entry at i, which is committed.
func (k *checks) checkComplete(t Term, l *leadership, i Index) {
	c := k.committed[i-1]
	if Index(len(l.chain)) < i || l.chain[i-1] != c.chain {
		violate("Leader Completeness",
			"n%d leads term %d without entry %v, committed in term %d", l.server, t, c.entry, c.term)
	}
}

// step checks a server when all its effects have been carried out.
func (k *checks) step(c *cluster, s *server) {
	r := s.raft
	if r.log.last != Index(len(s.log)) {
		violate("saves",
			"the log of n%d ends at %d, but its saves end at %d", s.id, r.log.last, len(s.log))
	}
	k.store(c, s)
	i := r.commitIndex
	if i > Index(len(k.committed)) {
		violate("committed is durable",
			"n%d says that %d is committed, a majority has stored only up to %d", s.id, i, len(k.committed))
	}
	if i > 0 && s.chain[i-1] != k.committed[i-1].chain {
		violate("State Machine Safety",
			"n%d says that its entry %v is committed, it is %v", s.id, s.log[i-1], k.committed[i-1].entry)
	}
	k.commitSeen = max(k.commitSeen, i)
	k.checkInForce(c, s)
	k.checkLimits(s)
}

// store records how much of its term's leader's log a server has on disk, and what that commits.
func (k *checks) store(c *cluster, s *server) {
	log := s.disk.recovered()
	n := Index(len(log))
	t := k.termOf(s)
	if n == 0 || log[n-1].Term != t {
		return // the last entries are from an earlier leader, or this leader's have not arrived yet
	}
	stored := k.stored[t]
	if stored == nil {
		stored = map[NodeID]Index{}
		k.stored[t] = stored
	}
	if stored[s.id] >= n {
		return
	}
	stored[s.id] = n
	k.tally(c, t, log)
}

// commit records that a prefix of a log is committed in term t.
func (k *checks) commit(t Term, log []Entry) {
	for i, e := range log {
		chain := k.chains[entryID{e.Index, e.Term}]
		if i < len(k.committed) {
			if k.committed[i].chain != chain {
				violate("State Machine Safety", "%v is committed in term %d, and so is %v in term %d",
					e, t, k.committed[i].entry, k.committed[i].term)
			}
			continue
		}
		k.committed = append(k.committed, commitment{entry: e, chain: chain, term: t})
		if p := k.proposals[string(e.Data)]; p != nil {
			if p.commits++; p.commits > 1 {
				violate("committed once", "%v", e)
			}
		}
	}
	for _, later := range k.terms {
		if later > t && len(log) > 0 {
			k.checkComplete(later, k.leaders[later], Index(len(log)))
		}
	}
}

// checkLimits checks the bounds that Config promises.
func (k *checks) checkLimits(s *server) {
	r := s.raft
	for _, p := range r.peers {
		if n := len(p.inflight); n > 0 && p.inflightBytes-p.inflight[n-1].bytes >= r.config.InflightBytesMax {
			violate("InflightBytesMax", "n%d has %d bytes in flight to n%d", s.id, p.inflightBytes, p.id)
		}
	}
	if len(r.disk.withheld) > withheldMax {
		violate("withheldMax", "n%d withholds %d messages", s.id, len(r.disk.withheld))
	}
	var cached uint64
	in := &r.log.cache
	for _, b := range in.blocks {
		for _, e := range b {
			cached += e.Size()
		}
	}
	if in.bytes != cached {
		violate("cache.bytes", "n%d counts %d bytes, they are %d", s.id, in.bytes, cached)
	}
	if in.next() > in.first && in.bytes > r.config.CacheBytesMax && in.first <= min(r.commitIndex, r.disk.index) {
		violate("CacheBytesMax", "n%d keeps %d bytes, from %d on", s.id, in.bytes, in.first)
	}
	wanted := min(r.commitIndex, r.disk.index, r.applying)
	for _, p := range r.peers {
		wanted = min(wanted, p.matchIndex)
	}
	if in.next() > in.first && in.bytes > r.config.CacheBytesMax/idleCacheShare && in.first <= wanted {
		violate("idleCacheShare", "n%d keeps %d bytes, from %d on, and all members have the entries up to %d",
			s.id, in.bytes, in.first, wanted)
	}
}

// checkLoad checks that the entries that a core requests are on disk.
func (k *checks) checkLoad(s *server, l Load) {
	if l.From < s.raft.log.first {
		violate("loads", "n%d requests %s, but its first index is %d", s.id, describeLoad(l), s.raft.log.first)
	}
	for i := l.From; i <= l.To; i++ {
		if i > Index(len(s.disk.log)) || s.disk.log[i-1].Term != s.log[i-1].Term {
			violate("loads", "n%d requests %s, but entry %d is not on its disk", s.id, describeLoad(l), i)
		}
	}
}

// checkApply checks the entries that a core passes to its state machine.
func (k *checks) checkApply(s *server, es []Entry) {
	for i, e := range es {
		if e.Index != s.lastIssued+1+Index(i) {
			violate("applied in order", "n%d applies entry %d after %d", s.id, e.Index, s.lastIssued+Index(i))
		}
		log := s.disk.recovered()
		if e.Index > Index(len(log)) || hashEntry(0, log[e.Index-1]) != hashEntry(0, e) {
			violate("applied when durable", "n%d applies %v, which is not on its disk", s.id, e)
		}
	}
}

// applied checks what a state machine applies.
func (k *checks) applied(s *server, es []Entry) {
	for _, e := range es {
		if e.Index > Index(len(k.committed)) {
			violate("State Machine Safety", "n%d applies %v, which is not committed", s.id, e)
		}
		if c := k.committed[e.Index-1].entry; hashEntry(0, c) != hashEntry(0, e) {
			violate("State Machine Safety", "n%d applies %v, but the committed entry is %v", s.id, e, c)
		}
	}
}

// newProposal registers a command, which must be a new one, and returns its ID.
func (k *checks) newProposal(command string) uint64 {
	if k.proposals[command] != nil {
		panic(fmt.Sprintf("%q was proposed before: the checks tell commands apart by their bytes", command))
	}
	p := &proposed{id: uint64(len(k.proposals) + 1)}
	k.proposals[command], k.byID[p.id] = p, p
	return p.id
}

// proposed records the response to a proposal.
func (k *checks) proposed(s *server, ps []Proposal, t Term, err error) {
	for _, p := range ps {
		known := k.byID[p.ID]
		known.term, known.rejected, known.by, known.start = t, err != nil, s, s.starts
	}
}

// forwarded counts retransmitted messages.
func (k *checks) forwarded(c *cluster, m ForwardProposals) {
	key := [2]uint64{m.Stream, m.Seq}
	if k.forwards[key] {
		c.seen["forwards sent again"]++
	}
	k.forwards[key] = true
}

func (k *checks) rejected(r Refused) {
	for _, id := range r.IDs {
		p := k.byID[id]
		if p.appended != (entryID{}) {
			violate("refused",
				"proposal %d was rejected, but is entry %d of term %d", id, p.appended.index, p.appended.term)
		}
		if p.term != r.Term {
			violate("refused", "proposal %d was made in term %d, but rejected in term %d", id, p.term, r.Term)
		}
		p.rejected = true
	}
}

// startRead records what a read must reflect: everything that any server knows to be committed by now.
func (k *checks) startRead(s *server, id ReadID) {
	if _, ok := s.outcomes[id]; ok {
		panic(fmt.Sprintf("n%d was asked read %d before", s.id, id))
	}
	s.outcomes[id] = ""
	k.reads[readKey{s.id, s.starts, id}] = k.commitSeen
}

func (k *checks) confirmRead(s *server, id ReadID, i Index) {
	k.endRead(s, id, "confirmed")
	if need := k.reads[readKey{s.id, s.starts, id}]; i < need {
		violate("fresh reads",
			"n%d may serve read %d at index %d, but when it started, %d was committed", s.id, id, i, need)
	}
}

func (k *checks) endRead(s *server, id ReadID, how string) {
	was, asked := s.outcomes[id]
	if !asked || was != "" {
		violate("reads end once", "read %d of n%d is %s, it was %q", id, s.id, how, was)
	}
	s.outcomes[id] = how
}
