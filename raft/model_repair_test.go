package raft

// Corruption, repair and replacement in a model: see repair.go and replace.go.

// expandRepair lets a server lose any suffix of its log, and lets any other respond to its request for entries. The
// request arrives at once, because all that matters is when the response is made and when it arrives.
func (x *explorer) expandRepair(s *state, r *replica, can func(inputKind, ...uint32)) {
	if r.disk.hardState.CurrentTerm > 0 && len(r.disk.snapshot) == 0 {
		for keep := range uint32(r.durable.n) {
			can(inputHole, keep)
			can(inputLoseTail, keep)
		}
		can(inputLoseTail, uint32(r.durable.n))
	}
	repairs := r.raft.isBehindLostLog()
	for _, n := range s.replicas[:x.servers] {
		if o := x.replicas.values[n]; o != r && (repairs || o.raft.isBehindLostLog()) {
			can(inputFetch, uint32(o.id)|uint32(o.memory.n)<<8|uint32(o.raft.config.Epoch)<<16)
		}
	}
}

// corrupt restarts a server with the first keep entries of its log. With unknownEnd it knows only its term, not where
// its log ended.
func (s *step) corrupt(keep int, unknownEnd bool) {
	s.logf("n%d finds its log corrupt after entry %d; the end is unknown: %v", s.id, keep, unknownEnd)
	s.disk.saves = nil
	s.disk.corrupt(keep, unknownEnd)
	s.crash(0)
}

func (s *step) serveFetch(arg uint32) {
	to := NodeID(arg & 0xff)
	if m := s.disk.repair(s.raft, Index(arg>>8&0xff), uint64(arg>>16)); m.LedTerm > 0 || len(m.Entries) > 0 {
		s.logf("n%d responds to n%d: %+v", s.id, to, m)
		s.post(Envelope{to, m}, nil)
	}
}

// secondDirectory is added to the incarnation of a member's first data directory, which is its ID.
const secondDirectory = 16

// wipe restarts a server on its second data directory, which is empty.
func (s *step) wipe() {
	s.logf("n%d loses its disk", s.id)
	s.disk, s.wiped = disk{first: 1}, true
	s.crash(0)
}

// mayWipe reports whether docs/guarantees.md allows r to lose its disk. In a model all members are connected from the
// start, so it is enough that each of the others has an entry.
func (x *explorer) mayWipe(s *state, r *replica) bool {
	for _, n := range s.replicas[:x.servers] {
		if o := x.replicas.values[n]; o != r && o.durable.n == 0 {
			return false
		}
	}
	return !r.wiped
}

// lacksConnection reports whether m was queued for any directory of its receiver, and the sender's host rejects the
// second one by now. It would need a new connection.
func (x *explorer) lacksConnection(s *state, m *mail) bool {
	from, to := x.replicas.values[s.replicas[m.from-1]], x.replicas.values[s.replicas[m.To-1]]
	return m.toFirst && to.wiped && hostRejects(from.raft, m.To, uint64(m.To)+secondDirectory)
}

// admits reports whether the hosts pass m on. They cannot recall what a replaced directory has sent. No model is deep
// enough for a replacement to lead, so no host confirms a leader's incarnation.
func (r *replica) admits(m *mail) bool {
	senderAdmits := m.toFirst && !r.wiped || m.toWiped && r.wiped
	return senderAdmits && !(m.fromWiped && hostRejects(r.raft, m.from, uint64(m.from)+secondDirectory))
}
