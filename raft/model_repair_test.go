package raft

// Corruption and repair in a model: see repair.go.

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
	kept := s.disk.log[:keep:keep]
	s.disk.removeGroup()
	s.disk.log, s.disk.first = kept, 1
	if f := &s.disk.former; unknownEnd {
		f.LastIndex, f.LastTerm = UnknownIndex, s.disk.hardState.CurrentTerm
	}
	s.crash(0)
}

func (s *step) serveFetch(arg uint32) {
	to, after := NodeID(arg&0xff), int(arg>>8&0xff)
	m := Repair{Epoch: uint64(arg >> 16)}
	m.LedTerm, m.LedIndex = s.raft.Led()
	if log := s.disk.log; after < len(log) {
		if m.PrevLogIndex, m.Entries = Index(after), log[after:]; after > 0 {
			m.PrevLogTerm = log[after-1].Term
		}
	}
	if m.LedTerm > 0 || len(m.Entries) > 0 {
		s.logf("n%d responds to n%d: %+v", s.id, to, m)
		s.out.sends = append(s.out.sends, mail{from: s.id, Envelope: Envelope{to, m}})
	}
}

// endRepair drops the tombstone as a host does: when the core has caught up, and that is durable.
func (s *step) endRepair() {
	if s.disk.former.LastIndex == UnknownIndex && !s.raft.isBehindFormer() && len(s.disk.saves) == 0 {
		s.disk.former = Former{}
	}
}
