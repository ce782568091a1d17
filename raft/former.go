package raft

// Servers that come back without their log.
//
// A host that removes a group deletes the log of its member, and the member can come back later. What it has promised
// must not be lost with the log. That is its vote in the current term, and that no server is elected without the
// entries that it has acknowledged: by then they may be committed. So the host keeps the hard state and the position
// where the previous log ended.
//
// Until the new log has come as far, the server votes as if it still had the previous one. So it votes for no server
// whose log ends before that position, and not for itself either. The configuration, too, by which it may vote is the
// previous log's. Each election goes as it would have gone; only copies of entries are missing, which the leader sends
// again.
//
// That is enough. Let e be an entry of term T that the server has acknowledged to the leader of T. The previous log had
// e then, so it ended with e or after it, by the order of §3.6.1. A log that does not end before the previous one does
// not end before e. It has e, by the same argument as without a removal (§3.6.3): if its last entry is of term T, then
// it is the log of the leader of T up to there. If it is of a later term, the leader of that term had e.

// Former is a lost log position: it describes the log that a server had before its group was removed from its host, or
// before a part of it was found corrupt (repair.go). It is zero if there was none.
type Former struct {
	LastIndex Index         // of the last entry that it may have acknowledged, or a later one
	LastTerm  Term          // that entry's
	Members   Configuration // the last one in that log, if it is known
}

// isAhead reports whether a log that ends with entry last, of lastTerm, ends before the previous one (§3.6.1).
func (f *Former) isAhead(lastTerm Term, last Index) bool {
	return f.LastTerm > lastTerm || f.LastTerm == lastTerm && f.LastIndex > last
}

// IsOutgrown reports whether the log has come as far as the previous one, which is of no use any more then.
func (s LogState) IsOutgrown() bool { return !s.Former.isAhead(s.LastTerm(), s.Last) }

// lacksFormer reports whether this server's log ends before its previous one.
func (r *Raft) lacksFormer() bool { return r.former.LastIndex > 0 }

// outgrowFormer is called when the log has grown. Once it has come as far as the previous one, the server is like any
// other.
func (r *Raft) outgrowFormer() {
	if r.lacksFormer() && !r.former.isAhead(r.log.lastTerm(), r.log.last) {
		r.former = Former{}
	}
}

// wasMember reports whether this server lacks a part of its previous log, and was a member at the end of that.
func (r *Raft) wasMember() bool {
	_, ok := r.former.Members.Member(r.config.ID)
	return ok
}

// lastKnown returns the latest configuration that this server has known.
func (r *Raft) lastKnown() Configuration {
	if c := r.former.Members; len(c.Members) > 0 {
		return c
	}
	return r.members.inForce().Configuration
}
