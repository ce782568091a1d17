package raft

import "slices"

// Forwarding: proposals on their way from a follower to the leader (§6.2). None is lost while the two are
// connected, and none is appended twice, whatever the network does.
//
// What a follower forwards in a term is a stream: messages numbered 1, 2, 3, ... under the stream's own number.
// The leader takes only the next message, and reports how far it has taken the stream. The follower keeps the
// messages that have no response, and sends them again.
//
// If the leader cannot take the next message, it ends the stream. It rejects this message and all after it, for
// ever, so that the rejection can be repeated until it arrives. The follower then starts another stream.
//
// A stream belongs to one term. What the leader of another term has done with it is not known here before entries
// of that term are applied.

// forwards is the follower's end of its stream.
type forwards struct {
	lastStream uint64 // the last stream's number; never used again, not even after a restart

	term       Term      // the stream's; it is of use only while this is currentTerm
	stream     uint64    // its number; zero: none is open
	lastSeq    uint64    // of its last message
	unanswered []forward // its messages without a response, oldest first
	bytes      uint64    // of unanswered

	sent int // how many of unanswered are in flight, as far as this server knows
	// probing: some messages were lost, and the oldest goes alone until there is a response. Otherwise a slow
	// leader would be sent all of them again and again.
	probing bool
	askedAt uint64 // Raft.ticks when the oldest was sent, or the last response came
	wait    uint64 // ticks from askedAt until the oldest is sent again
}

// forward is one message of the stream.
type forward struct {
	ForwardProposals
	ids   []uint64 // of its commands
	bytes uint64
}

// forward passes proposals on to the leader.
func (r *Raft) forward(ps []Proposal) error {
	f := &r.forwards
	if f.stream == 0 || f.term != r.currentTerm {
		*f = forwards{lastStream: f.lastStream + 1, term: r.currentTerm, stream: f.lastStream + 1}
	}
	if f.bytes >= r.config.InflightBytesMax {
		return ErrWindowFull
	}
	f.lastSeq++
	m := forward{
		ForwardProposals: ForwardProposals{
			Term: f.term, Stream: f.stream, Seq: f.lastSeq, Commands: make([][]byte, len(ps)),
		},
		ids: make([]uint64, len(ps)),
	}
	for i := range ps {
		m.Commands[i], m.ids[i] = ps[i].Data, ps[i].ID
		m.bytes += Entry{Data: ps[i].Data}.Size()
	}
	if len(f.unanswered) == 0 {
		f.restartTimer(r)
	}
	f.unanswered = append(f.unanswered, m)
	f.bytes += m.bytes
	r.sendForwards()
	return nil
}

// sendForwards sends the messages that are not in flight.
func (r *Raft) sendForwards() {
	f := &r.forwards
	if r.role != Follower || r.leader == 0 || f.term != r.currentTerm {
		return
	}
	for f.sent < len(f.unanswered) && (!f.probing || f.sent == 0) {
		r.send(r.leader, f.unanswered[f.sent].ForwardProposals)
		f.sent++
	}
}

// resendForwards sends the oldest message without a response again.
func (r *Raft) resendForwards() {
	f := &r.forwards
	if len(f.unanswered) > 0 {
		f.sent, f.probing, f.askedAt = 0, true, r.ticks
		r.sendForwards()
	}
}

func (f *forwards) restartTimer(r *Raft) {
	f.askedAt, f.wait = r.ticks, uint64(2*r.config.HeartbeatTicks)
}

// tickForwards sends again what got no response, less and less often: a leader that cannot be reached has no use for
// it.
func (r *Raft) tickForwards() {
	f := &r.forwards
	if len(f.unanswered) > 0 && r.ticks-f.askedAt >= f.wait {
		f.wait = min(2*f.wait, uint64(r.config.ElectionTicks))
		r.resendForwards()
	}
}

func (r *Raft) onForwardReply(m ForwardReply) {
	f := &r.forwards
	if f.stream == 0 || m.Stream != f.stream || m.Term != f.term || m.Seq > f.lastSeq {
		return // it responds to an earlier stream
	}
	n := 0
	for n < len(f.unanswered) && f.unanswered[n].Seq <= m.Seq {
		f.bytes -= f.unanswered[n].bytes
		n++
	}
	if n > 0 {
		f.unanswered = slices.Delete(f.unanswered, 0, n)
		f.sent = max(0, f.sent-n)
		f.probing = false
		f.restartTimer(r)
	}
	if m.Reason != 0 {
		r.refusedForwards(m.Reason)
	}
	r.sendForwards()
}

// refusedForwards ends the stream. Its messages without a response are in no log.
func (r *Raft) refusedForwards(reason RefuseReason) {
	f := &r.forwards
	refused := Refused{Term: f.term, Reason: reason}
	for i := range f.unanswered {
		refused.IDs = append(refused.IDs, f.unanswered[i].ids...)
	}
	if len(refused.IDs) > 0 {
		r.effects.Refused = append(r.effects.Refused, refused)
	}
	*f = forwards{lastStream: f.lastStream}
}

// inflow is what a server knows of the streams that others send it.
type inflow struct {
	// forgotten: messages of terms up to this one are dropped. This server may have taken them before its last
	// start, or in an earlier leadership, and does not know it any more.
	forgotten Term
	// streams has the latest stream of each sender and data directory. Only members get a slot, so there are never
	// more streams than data directories that members have had.
	streams []inStream
}

// inStream is the receiver's end of a stream.
type inStream struct {
	from        NodeID
	incarnation uint64 // the sender's data directory; zero: not known yet
	term        Term
	stream      uint64
	takenSeq    uint64       // the messages up to this one are in the log
	refusal     RefuseReason // not zero: the messages after takenSeq never will be
	answerDue   bool
}

// beginTerm starts a term as leader. No stream reaches from an earlier term into it.
func (f *inflow) beginTerm(t Term) { *f = inflow{forgotten: t - 1} }

// of returns the stream of a sender with this data directory. If either directory is not known, it returns the sender's
// last stream.
func (f *inflow) of(from NodeID, incarnation uint64) (last *inStream) {
	for i := range f.streams {
		s := &f.streams[i]
		if s.from == from && (s.incarnation == incarnation || s.incarnation == 0 || incarnation == 0) {
			last = s
		}
	}
	return last
}

func (r *Raft) onForwardProposals(from NodeID, m ForwardProposals) {
	r.updateTerm(m.Term)
	//mutant:boundary forwarded-proposal-rejected-after-restart
	if m.Term <= r.inflow.forgotten {
		return // it may be in the log: appended again it would be applied twice, and a rejection could be a lie
	}
	is, member := r.members.inForce().Member(from)
	s := r.inflow.of(from, is.Incarnation)
	if s == nil {
		if !member {
			return // otherwise any server could fill the memory
		}
		r.inflow.streams = append(r.inflow.streams, inStream{from: from, incarnation: is.Incarnation})
		s = &r.inflow.streams[len(r.inflow.streams)-1]
	}
	if s.incarnation != 0 && is.Incarnation == 0 && (member || m.Stream != s.stream) {
		// The sender was removed, or added again, and its present data directory is not recorded yet. When it is, the
		// directory's stream starts with nothing taken. A message that is taken now would then be taken a second
		// time, and the messages after it never.
		return
	}
	switch {
	case m.Term < s.term || m.Term == s.term && m.Stream < s.stream:
		return // its stream has ended
	case m.Term > s.term || m.Stream > s.stream:
		*s = inStream{from: from, incarnation: s.incarnation, term: m.Term, stream: m.Stream}
	}
	if r.role != Leader || m.Term != r.currentTerm {
		s.refusal = RefusedNotLeader // it does not lead that term, and never will again
	}
	switch {
	case s.refusal != 0:
	//mutant:boundary forwarded-proposal-duplicated
	case m.Seq <= s.takenSeq: // a copy: the response may have been lost
	//mutant:false forwarded-proposals-reordered
	case m.Seq > s.takenSeq+1:
		return // a message before it is missing, and will be sent again
	default:
		s.take(r, m.Commands)
	}
	s.answerDue = true
}

// learnIncarnations records which data directories the members have by the configuration that is in force now.
//
// A member that comes back with an empty directory has forgotten how it numbered its streams, and may start with a
// smaller number. All its messages would be taken for copies until the term ends. So a stream belongs to a data
// directory. If it came before the sender's directory was recorded, it belongs to the first that is. What is known of
// the old directory's stream is kept, because the configuration with the new directory may yet be undone.
func (f *inflow) learnIncarnations(c Configuration) {
	for i := range f.streams {
		if s := &f.streams[i]; s.incarnation == 0 {
			is, _ := c.Member(s.from)
			s.incarnation = is.Incarnation
		}
	}
}

// take appends the commands of the stream's next message, or ends the stream.
func (s *inStream) take(r *Raft, commands [][]byte) {
	es := make([]Entry, len(commands))
	for i := range es {
		es[i].Data = commands[i]
	}
	switch {
	case r.transfer.to != 0:
		s.refusal = RefusedTransferring
	case r.appendProposed(es) != nil:
		s.refusal = RefusedOverloaded
	default:
		s.takenSeq++
		if p := r.peer(s.from); p != nil {
			p.awaited = r.log.last
		}
	}
}

// answerForwards reports how far streams are taken, once for all messages that have come.
func (r *Raft) answerForwards() {
	for i := range r.inflow.streams {
		if s := &r.inflow.streams[i]; s.answerDue {
			s.answerDue = false
			reply := ForwardReply{Term: s.term, Stream: s.stream, Seq: s.takenSeq, Reason: s.refusal}
			r.sendWhenTermDurable(s.from, reply)
		}
	}
}
