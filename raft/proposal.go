package raft

// Proposals: appending client commands to the log (§6.2).
//
// A proposal is bound to the term in which it was made. That term's leader appends it in that term, or it never enters
// the log. So when a server applies an entry of a later term, it knows that older proposals that have not been applied
// by then never will be.

// proposals tracks the size of a leader's accepted but uncommitted commands. If its own entries counted, a command as
// large as the limit would be rejected right after the first election.
type proposals struct {
	termFirst   Index  // the first entry of the term
	uncommitted uint64 // bytes of the term's commands that are not committed, or not durable here
	released    Index  // the entries up to here no longer count
}

// startTerm resets the accounting for a new term as leader.
func (s *proposals) startTerm(first Index) {
	s.termFirst, s.uncommitted = first, 0
}

// release subtracts the entries up to i, which are committed and locally durable. If they were subtracted on commit, a
// leader with a stalled disk would accumulate unsaved entries without bound.
func (s *proposals) release(l *log, i Index) {
	from := max(s.released, s.termFirst)
	if from >= i {
		return
	}
	es, _ := l.cached(from+1, i, ^uint64(0))
	for k := range es {
		if es[k].Type == EntryCommand {
			s.uncommitted -= es[k].Size()
		}
	}
	s.released = i
}

// Uncommitted returns how many bytes a leader has accepted that are not committed, or not durable here.
func (r *Raft) Uncommitted() uint64 {
	if r.role != Leader {
		return 0
	}
	return r.proposals.uncommitted
}

// LimitUncommitted changes Config.UncommittedBytesMax, for hosts whose groups share their memory.
func (r *Raft) LimitUncommitted(bytesMax uint64) { r.config.UncommittedBytesMax = bytesMax }

// Propose appends commands to the leader's log: directly if this server leads, otherwise by forwarding them. It returns
// the term to which they are bound.
//
// On success, each command appears in Effects.Apply with that term, or in Effects.Refused, or never enters the log. The
// last is certain once an entry of a later term is applied. On error, all commands were dropped.
func (r *Raft) Propose(ps ...Proposal) (Term, error) {
	r.ensureAwake()
	switch {
	//mutant:false proposal-during-a-transfer
	case r.transfer.to != 0:
		return 0, ErrTransferring
	case r.role == Leader:
		es := make([]Entry, len(ps))
		for i := range ps {
			es[i].Data = ps[i].Data
		}
		return r.currentTerm, r.appendProposed(es)
	case r.leader == 0:
		return 0, ErrNoLeader
	}
	return r.currentTerm, r.forward(ps)
}

// appendProposed is the figure's rule for leaders: if command received from client, append entry to local log. Checking
// the role, assigning the term and appending are one atomic step: an entry with a term that this server does not lead
// would pass for an entry of that term's leader.
func (r *Raft) appendProposed(es []Entry) error {
	var size uint64
	for i := range es {
		size += es[i].Size()
	}
	if r.proposals.uncommitted > 0 && r.proposals.uncommitted+size > r.config.UncommittedBytesMax {
		return ErrOverloaded
	}
	r.proposals.uncommitted += size
	for i := range es {
		es[i].Term, es[i].Index = r.currentTerm, r.log.last+1+Index(i)
	}
	r.append(es...)
	return nil
}
