package raft

import "fmt"

// Repair of a corrupt log (ADR 24). The server starts with the readable prefix, and votes as if it had the rest
// (rejoin.go). A leader then resends the rest. Two cases need more, and Repair handles both.
//
// There may be no leader, because every server is missing entries. So a leaderless server extends its log from any
// other log that contains its last entry. The result is a prefix of a leader's log, so Log Matching holds. Nothing is
// truncated, acknowledged or committed, so the argument for Leader Completeness (§3.6.3) is unchanged.
//
// The server may also not know where its log ended. It knows its term, so the previous log ended no later than the last
// entry of that term: UnknownIndex. Any entry of a later term is past that position. Alternatively, the leader of the
// term reports its last index after this server has started: it had sent no entry beyond that one.

// UnknownIndex is the Former.LastIndex of a previous log whose end is known only to be in LastTerm or earlier.
const UnknownIndex Index = 1 << 62

// Repair is the response to a server that has asked its peers for the entries after its last one. Hosts send it.
type Repair struct {
	Epoch        uint64 // Config.Epoch of the requester, or zero
	LedTerm      Term   // these two are the result of the sender's Led
	LedIndex     Index
	PrevLogIndex Index
	PrevLogTerm  Term
	Entries      []Entry // none if the sender cannot read them
}

func (Repair) isMessage() {}

func (m Repair) validate() string {
	if (m.LedTerm == 0) != (m.LedIndex == 0) || m.LedIndex >= UnknownIndex {
		return fmt.Sprintf("no entry has index %d and term %d", m.LedIndex, m.LedTerm)
	}
	as := AppendEntries{Term: ^Term(0), PrevLogIndex: m.PrevLogIndex, PrevLogTerm: m.PrevLogTerm, Entries: m.Entries}
	return as.validate(0)
}

// Led returns the term and index of the last log entry if this server appended it as leader since it started. No log
// has a later entry of that term. Otherwise it returns zeros.
func (r *Raft) Led() (Term, Index) {
	//mutant:false 2 led-reports-a-later-entry
	if r.ledTerm == 0 || r.ledTerm != r.log.lastTerm() {
		return 0, 0
	}
	return r.ledTerm, r.log.last
}

// LacksFormer reports whether this server's log ends before LogState.Former.
func (r *Raft) LacksFormer() bool { return r.isBehindLostLog() }

func (r *Raft) onRepair(m Repair) {
	if r.boundsLostLog(m) {
		r.lostLog.LastIndex = m.LedIndex
		r.clearLostLogIfReached()
	}
	// A candidate's votes are for the configuration that it had when it asked for them.
	//mutant:false 1 repair-under-a-leader
	//mutant:false 2 repair-of-a-candidate
	if r.leader != 0 || r.role == Candidate || !r.continuesLog(m) {
		return
	}
	if r.role == PreCandidate {
		//mutant:skip pre-votes-survive-a-repair
		r.becomeFollower(0)
	}
	r.append(m.Entries...)
}

// boundsLostLog reports whether m says where a lost log with an unknown end has ended at the latest.
func (r *Raft) boundsLostLog(m Repair) bool {
	// A response to a request from before a restart may predate entries that this server has acknowledged since.
	//mutant:false repair-for-an-earlier-run
	if m.Epoch != r.config.Epoch {
		return false
	}
	//mutant:true 1 known-lost-position-overwritten
	//mutant:true 2 lost-log-bounded-by-another-term
	return r.lostLog.LastIndex == UnknownIndex && m.LedTerm == r.lostLog.LastTerm
}

// continuesLog reports whether m has entries that follow the log's last one, and none beyond the current term.
func (r *Raft) continuesLog(m Repair) bool {
	n := len(m.Entries)
	//mutant:false 2 repair-beyond-the-current-term
	if n == 0 || m.Entries[n-1].Term > r.currentTerm {
		return false
	}
	//mutant:true 1 repair-at-another-index
	//mutant:true 2 repair-after-another-term
	return m.PrevLogIndex == r.log.last && m.PrevLogTerm == r.log.lastTerm()
}
