package raft

// Servers that rejoin without their log.
//
// A host that removes a group deletes its member's log, and the member can rejoin later. Two guarantees must outlive
// the log: the member's vote in the current term, and that no server is elected without the entries that the member has
// acknowledged, which may be committed by then. So the host keeps the hard state and the position where the previous
// log ended.
//
// Until the new log reaches that position, the server votes as if it still had the previous one. So it votes neither
// for a server whose log ends before that position, nor for itself. The previous log's configuration also decides
// whether it may vote. Every election has the same outcome as without the removal. Only copies of entries are missing,
// and the leader resends them.
//
// That is enough. Let e be an entry of term T that the server has acknowledged to the leader of T. The previous log had
// e then, so it ended with e or after it, by the order of §3.6.1. A log that does not end before the previous one does
// not end before e. It has e, by the same argument as without a removal (§3.6.3): if its last entry is of term T, then
// it is the log of the leader of T up to there. If it is of a later term, the leader of that term had e.

// Former is a lost log position: it describes the log that a server had before its group was removed from its host, or
// before a part of it was found corrupt (repair.go). It is zero if there was none.
type Former struct {
	LastIndex Index         // the last index that it may have acknowledged, or a later one
	LastTerm  Term          // the term of that entry
	Members   Configuration // the last configuration in that log, if known
}

// isAhead reports whether the previous log is more up-to-date (§3.6.1) than one that ends at (lastTerm, last).
func (f *Former) isAhead(lastTerm Term, last Index) bool {
	//mutant:false 1 lost-log-term-ignored
	//mutant:false 3 lost-log-length-ignored
	return f.LastTerm > lastTerm || f.LastTerm == lastTerm && f.LastIndex > last
}

// IsOutgrown reports whether the log has caught up with the lost log position, which is then no longer needed.
func (s LogState) IsOutgrown() bool { return !s.Former.isAhead(s.LastTerm(), s.Last) }

// isBehindLostLog reports whether this server's log ends before its lost log position.
func (r *Raft) isBehindLostLog() bool { return r.lostLog.LastIndex > 0 }

// clearLostLogIfReached drops the lost log position once the log has caught up with it. Call it when the log has grown.
func (r *Raft) clearLostLogIfReached() {
	//mutant:true 2 lost-position-cleared-early
	if r.isBehindLostLog() && !r.lostLog.isAhead(r.log.lastTerm(), r.log.last) {
		r.lostLog = Former{}
	}
}

// wasMember reports whether this server is behind its lost log position, and was a member at that position.
func (r *Raft) wasMember() bool {
	_, ok := r.lostLog.Members.Member(r.config.ID)
	return ok
}

// lastKnownConfiguration returns the previous log's configuration if there is one, and otherwise the one in force.
func (r *Raft) lastKnownConfiguration() Configuration {
	if c := r.lostLog.Members; len(c.Members) > 0 {
		return c
	}
	return r.members.inForce().Configuration
}
