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
	repairs := r.raft.isBehindFormer()
	for _, n := range s.replicas[:x.servers] {
		if o := x.replicas.values[n]; o != r && (repairs || o.raft.isBehindFormer()) {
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

// knowsAsWiped reports whether the configuration in force records the second data directory of id.
func (r *replica) knowsAsWiped(id NodeID) bool {
	m, _ := r.raft.Configuration().Member(id)
	return m.Incarnation > secondDirectory
}

// admits reports whether the hosts pass m on. They cannot recall what a replaced directory has sent.
func (r *replica) admits(m *mail) bool {
	return m.toWiped == r.wiped && (!m.fromWiped || r.knowsAsWiped(m.from))
}
