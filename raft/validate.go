package raft

import "fmt"

// validate returns an error for a message that no correct server sends. The handlers rely on it.
func (r *Raft) validate(from NodeID, m Message) error {
	reason := ""
	switch m := m.(type) {
	case RequestVote:
		reason = m.validate(from)
	case RequestVoteReply:
		reason = r.validateVoteReply(m)
	case AppendEntries:
		reason = m.validate(from)
	case TimeoutNow:
		reason = validTerm(m.Term)
	case InstallSnapshot:
		reason = m.validate(from)
	case AppendEntriesReply:
		reason = r.validateReply(m)
	case ForwardProposals:
		reason = validTerm(m.Term)
	case ForwardReply:
		reason = validTerm(m.Term)
	case ReadIndex:
		reason = validTerm(m.Term)
	case Awake:
		reason = validTerm(m.Term)
	case ForwardChange:
		reason = m.validate()
	case ForwardChangeReply:
		reason = validTerm(m.Term)
	case ReadIndexReply:
		reason = r.validateIndex(m)
	case Repair:
		reason = m.validate()
	default:
		reason = fmt.Sprintf("unknown type %T", m)
	}
	if t := termOf(m); t > r.currentTerm && t-r.currentTerm > termGapMax {
		reason = fmt.Sprintf("its term %d is too far ahead of the current term %d", t, r.currentTerm)
	}
	if _, repair := m.(Repair); from == 0 || from == r.config.ID && !repair { // a host reads its own previous WAL
		reason = fmt.Sprintf("member %x cannot be the sender", from)
	}
	if reason != "" {
		return &BadMessageError{From: from, Reason: reason}
	}
	return nil
}

// validateReply returns the reason why m cannot be a response to any request of this server, or "".
func (r *Raft) validateReply(m AppendEntriesReply) string {
	switch {
	case m.Term == 0:
		return "term zero"
	case r.role != Leader || m.Term != r.currentTerm:
		return ""
	//mutant:false acknowledgement-beyond-the-log
	case m.Success && m.MatchIndex > r.log.last:
		return fmt.Sprintf("it acknowledges entry %d where the leader's log ends in %d", m.MatchIndex, r.log.last)
	case m.PrevLogIndex > r.log.last:
		return fmt.Sprintf("it answers a request after entry %d where the leader's log ends in %d",
			m.PrevLogIndex, r.log.last)
	//mutant:false acknowledgement-of-a-future-round
	case m.ReadSeq > r.reads.round:
		return fmt.Sprintf("it returns round %d of reads where the last was %d", m.ReadSeq, r.reads.round)
	}
	return ""
}

// validateIndex rejects a read index that no leader can have reached. The read would wait for it forever.
func (r *Raft) validateIndex(m ReadIndexReply) string {
	if m.Index > r.log.last && m.Index-r.log.last > indexGapMax {
		return fmt.Sprintf("it waits for entry %d where the log ends in %d", m.Index, r.log.last)
	}
	return validTerm(m.Term)
}

// indexGapMax bounds how far a server can lag behind a leader, in entries. At a million entries per second, reaching it
// takes twelve days.
const indexGapMax = 1 << 40

// termGapMax bounds how far a term can be ahead of ours. At one election per tick, reaching it takes a year. Without
// it, a forged message could exhaust the term numbers and disable the group permanently.
const termGapMax = 1 << 32

func termOf(m Message) Term {
	switch m := m.(type) {
	case RequestVote:
		return m.Term
	case RequestVoteReply:
		return m.Term
	case AppendEntries:
		return m.Term
	case AppendEntriesReply:
		return m.Term
	case TimeoutNow:
		return m.Term
	case InstallSnapshot:
		return m.Term
	case ForwardProposals:
		return m.Term
	case ForwardReply:
		return m.Term
	case ReadIndex:
		return m.Term
	case Awake:
		return m.Term
	case ForwardChange:
		return m.Term
	case ForwardChangeReply:
		return m.Term
	case ReadIndexReply:
		return m.Term
	case Repair: // it does not change the term
	}
	return 0
}

func validTerm(t Term) string {
	if t == 0 {
		return "term zero"
	}
	return ""
}

func (m RequestVote) validate(from NodeID) string {
	switch {
	case m.Term == 0:
		return "term zero"
	case m.CandidateID != from:
		return fmt.Sprintf("candidate %x is not its sender", m.CandidateID)
	case m.LastLogTerm >= m.Term:
		return fmt.Sprintf("its log ends in term %d, it campaigns in %d", m.LastLogTerm, m.Term)
	case (m.LastLogTerm == 0) != (m.LastLogIndex == 0):
		return fmt.Sprintf("no entry has index %d and term %d", m.LastLogIndex, m.LastLogTerm)
	}
	return ""
}

func (r *Raft) validateVoteReply(m RequestVoteReply) string {
	if m.VoteGranted && (m.Founded || m.Stranger != 0 || m.Leader.ID != 0) {
		return "it grants the vote, but has fields of a rejection"
	}
	if far := r.log.last + indexGapMax; m.Leader.Index > far || m.Stranger > far {
		return "it refers to an index that no leader can have reached"
	}
	if v := m.Leader; v != (Vouch{}) && (v.ID == 0 || v.Incarnation == 0 || v.Index == 0) {
		return "its leader confirmation has a zero ID, incarnation or index"
	}
	if m.PreVote && !m.VoteGranted {
		return "" // from a server with an empty disk, which has no term yet
	}
	return validTerm(m.Term)
}

func (m InstallSnapshot) validate(from NodeID) string {
	switch {
	case m.LeaderID != from:
		return fmt.Sprintf("leader %x is not its sender", m.LeaderID)
	case m.LastIncludedIndex == 0 || m.LastIncludedTerm == 0 || m.LastIncludedTerm > m.Term:
		return fmt.Sprintf("a snapshot sent in term %d cannot end at entry %d of term %d",
			m.Term, m.LastIncludedIndex, m.LastIncludedTerm)
	}
	if _, err := DecodeConfiguration(m.Configuration); err != nil {
		return err.Error()
	}
	return ""
}

func (m ForwardChange) validate() string {
	if m.Term == 0 || m.Change.ID == 0 {
		return "its term or change ID is zero"
	}
	for _, member := range m.Change.Members {
		if member.ID == 0 || member.Suffrage > Voter {
			return fmt.Sprintf("the change has an invalid member: ID %x, suffrage %v", member.ID, member.Suffrage)
		}
	}
	return ""
}

// validate returns why no correct leader sends m, or "".
func (m AppendEntries) validate(from NodeID) string {
	switch {
	case m.Term == 0:
		return "term zero"
	case m.LeaderID != from:
		return fmt.Sprintf("leader %x is not its sender", m.LeaderID)
	case (m.PrevLogTerm == 0) != (m.PrevLogIndex == 0):
		return fmt.Sprintf("no entry has index %d and term %d", m.PrevLogIndex, m.PrevLogTerm)
	}
	index, term := m.PrevLogIndex, m.PrevLogTerm
	for i := range m.Entries {
		e := &m.Entries[i]
		follows := e.Index == index+1 && e.Term >= term
		if !follows || e.Term == 0 || !e.Type.Valid() {
			return fmt.Sprintf("entry %d of term %d, type %d, follows entry %d of term %d",
				e.Index, e.Term, e.Type, index, term)
		}
		index, term = e.Index, e.Term
		if e.Type == EntryConfiguration {
			if c, err := DecodeConfiguration(e.Data); err != nil || len(c.Members) == 0 {
				return fmt.Sprintf("entry %d is not a configuration: %v", e.Index, err)
			}
		}
	}
	if term > m.Term {
		return fmt.Sprintf("an entry of term %d from the leader of term %d", term, m.Term)
	}
	return ""
}

// validate returns an error for a state that no log on disk can have.
func (s LogState) validate() error {
	if s.First == 0 || s.Last+1 < s.First {
		return fmt.Errorf("raft: a log cannot span entries %d..%d", s.First, s.Last)
	}
	if (s.First > 1) != (s.BaseTerm > 0) {
		return fmt.Errorf("raft: a log with first index %d cannot have base term %d", s.First, s.BaseTerm)
	}
	if s.Applied < s.First-1 || s.Applied > s.Last {
		return fmt.Errorf("raft: the state machine has applied %d, the log spans entries %d..%d: "+
			"entries between them are missing", s.Applied, s.First, s.Last)
	}
	if s.Committed > s.Last {
		return fmt.Errorf("raft: entry %d is committed, the log spans entries %d..%d", s.Committed, s.First, s.Last)
	}
	if (s.Last >= s.First) != (len(s.Runs) > 0) {
		return fmt.Errorf("raft: a log of entries %d..%d has %d runs of terms", s.First, s.Last, len(s.Runs))
	}
	at := s.Base.Index
	for _, c := range s.Configurations {
		if c.Index <= at || c.Index > s.Last {
			return fmt.Errorf("raft: the log of entries %d..%d cannot have a configuration at %d after one at %d",
				s.First, s.Last, c.Index, at)
		}
		at = c.Index
	}
	// A run is consecutive entries of one term. The runs must cover the log from its first entry, and each must have a
	// higher term than the one before it. next is the lowest index at which the next run may start, and term the
	// highest term that it may not have.
	next, term := s.First, Term(0)
	if s.BaseTerm > 0 {
		// BaseTerm is the term of the last compacted entry. A compaction can end in the middle of a term, so the first
		// run may have that term too.
		term = s.BaseTerm - 1
	}
	for i, run := range s.Runs {
		leavesGap := i == 0 && run.First != s.First
		outOfRange := run.First < next || run.First > s.Last
		if leavesGap || outOfRange || run.Term <= term {
			return fmt.Errorf("raft: the log's run of term %d cannot start at entry %d", run.Term, run.First)
		}
		next, term = run.First+1, run.Term
	}
	term = max(term, s.BaseTerm, s.Former.LastTerm)
	//mutant:false start-with-a-lost-term
	if term > s.HardState.CurrentTerm {
		return fmt.Errorf("raft: the log ends in term %d, the stored current term is %d: the term was lost",
			term, s.HardState.CurrentTerm)
	}
	return nil
}
