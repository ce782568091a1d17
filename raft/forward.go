package raft

import "slices"

// Forwarding proposals from a follower to the leader (§6.2). No proposal is lost while the two are connected, and none
// is appended twice, whatever the network does.
//
// A follower forwards proposals as a stream: messages numbered 1, 2, 3, ... under a stream number. The leader accepts
// only the next message in sequence, and responds with a cumulative acknowledgement. The follower keeps unacknowledged
// messages. If no response comes, it sends a probe: an empty message with number 0, which the leader acknowledges like
// any duplicate. Only if the response shows that the probe has arrived without a message is that message sent again. A
// timeout alone cannot distinguish a lost message from a large one on a thin link.
//
// If the leader cannot accept the next message, it closes the stream. It permanently rejects that message and all later
// ones, so that the rejection can be repeated until it arrives. The follower then opens another stream.
//
// A stream belongs to one term. After a term change, the follower learns the outcome of its proposals only when it
// applies entries of the new term.

// forwards is the follower's end of its stream.
type forwards struct {
	lastStream uint64 // the last stream number; never reused, even after a restart

	term           Term      // the stream's term; the stream is valid only while this is currentTerm
	stream         uint64    // the stream number, or zero if no stream is open
	lastSeq        uint64    // of its last message
	unacknowledged []forward // unacknowledged messages, oldest first
	bytes          uint64    // of unacknowledged

	sent int // how many of unacknowledged are in flight, as far as this server knows
	// probing is set after a broken connection: only the oldest message is sent until there is a response. Otherwise
	// all of them would be queued again for each attempt to connect.
	probing bool
	probes  []uint64 // for each probe in flight, the highest Seq that its response can have
	askedAt uint64   // Raft.ticks when the oldest message or a probe was sent, or the last response came
	wait    uint64   // until the next probe, in ticks from askedAt
}

// forward is one message of the stream.
type forward struct {
	ForwardProposals
	ids    []uint64 // of its commands
	bytes  uint64
	sentAt uint64 // Raft.ticks
}

// forward sends proposals to the leader.
func (r *Raft) forward(ps []Proposal) error {
	f := &r.forwards
	//mutant:false 2 stream-spans-terms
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
	if len(f.unacknowledged) == 0 {
		f.restartTimer(r)
	}
	f.unacknowledged = append(f.unacknowledged, m)
	f.bytes += m.bytes
	r.sendForwards()
	return nil
}

// mayForward reports whether this server follows the leader of its stream's term.
func (r *Raft) mayForward() bool {
	return r.role == Follower && r.leader != 0 && r.forwards.term == r.currentTerm
}

// sendForwards sends the messages that are not in flight.
func (r *Raft) sendForwards() {
	f := &r.forwards
	if !r.mayForward() {
		return
	}
	for f.sent < len(f.unacknowledged) && (!f.probing || f.sent == 0) {
		r.send(r.leader, f.unacknowledged[f.sent].ForwardProposals)
		f.unacknowledged[f.sent].sentAt = r.ticks
		f.sent++
	}
}

// resendForwards retransmits the oldest unacknowledged message.
func (r *Raft) resendForwards() {
	f := &r.forwards
	if len(f.unacknowledged) > 0 {
		f.sent, f.probing, f.probes, f.askedAt = 0, true, nil, r.ticks
		r.sendForwards()
	}
}

func (f *forwards) restartTimer(r *Raft) {
	f.askedAt, f.wait = r.ticks, r.retryTicks()
}

// retryTicks returns how long a follower waits for a response from the leader: half as long again as the last one took,
// between two heartbeats and an election timeout.
func (r *Raft) retryTicks() uint64 {
	return min(max(r.roundTrip*3/2, uint64(2*r.config.HeartbeatTicks)), uint64(r.config.ElectionTicks))
}

// probesMax bounds the probes that are remembered. Older ones count as lost.
const probesMax = 8

// tickForwards probes with exponential backoff, because the leader may be unreachable.
func (r *Raft) tickForwards() {
	f := &r.forwards
	if len(f.unacknowledged) > 0 && r.ticks-f.askedAt >= f.wait && r.mayForward() {
		f.askedAt, f.wait = r.ticks, min(2*f.wait, uint64(r.config.ElectionTicks))
		f.probes = append(f.probes[max(0, len(f.probes)-probesMax+1):], f.unacknowledged[max(f.sent, 1)-1].Seq)
		r.send(r.leader, ForwardProposals{Term: f.term, Stream: f.stream})
	}
}

func (r *Raft) onForwardReply(m ForwardReply) {
	f := &r.forwards
	//mutant:true 2 response-to-another-stream
	//mutant:true 3 response-to-a-stream-of-another-term
	isOpen := f.stream != 0 && m.Stream == f.stream && m.Term == f.term
	if !isOpen || m.Seq > f.lastSeq {
		return // a response to an earlier stream
	}
	n := 0
	for n < len(f.unacknowledged) && f.unacknowledged[n].Seq <= m.Seq {
		f.bytes -= f.unacknowledged[n].bytes
		n++
	}
	switch {
	case n > 0:
		r.roundTrip = r.ticks - f.unacknowledged[n-1].sentAt
		f.unacknowledged = slices.Delete(f.unacknowledged, 0, n)
		f.sent = max(0, f.sent-n)
		f.probing = false
		f.restartTimer(r)
		f.probes = slices.DeleteFunc(f.probes, func(seq uint64) bool { return seq < m.Seq })
	case len(f.probes) > 0:
		r.onProbeReply(m.Seq)
	default:
		f.askedAt = r.ticks // more responses to forgotten probes may follow, and would be taken for a new probe's
	}
	if m.Reason != 0 {
		r.onForwardsRejected(m.Reason)
	}
	r.sendForwards()
}

// onProbeReply handles a response without progress, which belongs to the oldest probe.
func (r *Raft) onProbeReply(acknowledged uint64) {
	f := &r.forwards
	expected := f.probes[0]
	f.probes = f.probes[1:]
	//mutant:false forward-resent-without-a-loss
	//mutant:true lost-forward-never-resent
	if acknowledged >= expected {
		return
	}
	interval := f.wait
	f.sent, f.probing = 0, false
	f.restartTimer(r)
	if len(f.probes) > 0 {
		// The other probes are lost, or report the same loss again. The next one waits until those responses end.
		f.probes, f.wait = nil, 2*interval
	}
}

// onForwardsRejected closes the stream, and reports its unacknowledged proposals as rejected. They are in no log.
func (r *Raft) onForwardsRejected(reason RefuseReason) {
	f := &r.forwards
	rejected := Refused{Term: f.term, Reason: reason}
	for i := range f.unacknowledged {
		rejected.IDs = append(rejected.IDs, f.unacknowledged[i].ids...)
	}
	if len(rejected.IDs) > 0 {
		r.effects.Refused = append(r.effects.Refused, rejected)
	}
	*f = forwards{lastStream: f.lastStream}
}

// inflow is the receiver's state for the streams that other servers forward to it.
type inflow struct {
	// Messages of terms up to forgotten are dropped. This server may have accepted them before a restart, or as the
	// leader of an earlier term, and has no record of that.
	forgotten Term
	// streams holds the latest stream for each sender and incarnation. Only members get a slot, so its length is
	// bounded by the number of incarnations that members have had.
	streams []inStream
}

// inStream is the receiver's end of a stream.
type inStream struct {
	from        NodeID
	incarnation uint64 // the sender's incarnation, or zero if not known yet
	term        Term
	stream      uint64
	takenSeq    uint64       // the messages up to this one are in the log
	rejection   RefuseReason // if not zero, the messages after takenSeq are rejected permanently
	replyDue    bool
}

// startTerm resets the streams for a new term as leader. No stream spans terms.
func (f *inflow) startTerm(t Term) { *f = inflow{forgotten: t - 1} }

// find returns the stream of the sender with this incarnation. If either incarnation is unknown, it returns the
// sender's last stream.
func (f *inflow) find(from NodeID, incarnation uint64) (last *inStream) {
	for i := range f.streams {
		s := &f.streams[i]
		unknown := s.incarnation == 0 || incarnation == 0
		if s.from == from && (unknown || s.incarnation == incarnation) {
			last = s
		}
	}
	return last
}

func (r *Raft) onForwardProposals(from NodeID, m ForwardProposals) {
	r.updateTerm(m.Term)
	//mutant:boundary forwarded-proposal-rejected-after-restart
	if m.Term <= r.inflow.forgotten {
		return // it may be in the log already: appending could apply it twice, and a rejection could be wrong
	}
	sender, member := r.members.inForce().Member(from)
	s := r.inflow.find(from, sender.Incarnation)
	if s == nil {
		if !member {
			return // otherwise non-members could exhaust the memory
		}
		//mutant:false forward-of-a-replaced-directory-accepted
		if r.mayBeFromReplaced(from) {
			return // its stream would start from scratch: a duplicate would be appended, or rejected although it was
		}
		r.inflow.streams = append(r.inflow.streams, inStream{from: from, incarnation: sender.Incarnation})
		s = &r.inflow.streams[len(r.inflow.streams)-1]
	}
	noLongerRecorded := s.incarnation != 0 && sender.Incarnation == 0
	//mutant:false stream-of-an-unrecorded-directory
	if noLongerRecorded && (member || m.Stream != s.stream) {
		// The sender was removed or re-added, and its current incarnation is not recorded yet. Once it is, that
		// incarnation's stream starts from scratch. A message accepted now would then be accepted a second time, and
		// the messages after it never.
		return
	}
	switch {
	//mutant:false 1 stream-of-an-earlier-term-reopened
	//mutant:false 3 closed-stream-reopened
	case m.Term < s.term || m.Term == s.term && m.Stream < s.stream:
		return // the stream is closed
	case m.Term > s.term || m.Stream > s.stream:
		*s = inStream{from: from, incarnation: s.incarnation, term: m.Term, stream: m.Stream}
	}
	//mutant:false 1 forwarded-proposal-on-a-follower
	if r.role != Leader || m.Term != r.currentTerm {
		s.rejection = RefusedNotLeader // this server is not the leader of that term, and never will be
	}
	switch {
	//mutant:false rejected-proposal-accepted-later
	case s.rejection != 0:
	//mutant:boundary forwarded-proposal-duplicated
	case m.Seq <= s.takenSeq: // a probe or a duplicate: the response may have been lost
	//mutant:false forwarded-proposals-reordered
	case m.Seq > s.takenSeq+1:
		return // an earlier message is missing, and will be retransmitted
	default:
		s.accept(r, m.Commands)
	}
	s.replyDue = true
}

// mayBeFromReplaced reports whether a member's message may have been queued since before Replace. A message does not
// name its data directory. The doubt ends when the new one responds to the leader.
func (r *Raft) mayBeFromReplaced(from NodeID) bool {
	if r.role != Leader {
		return r.inflow.find(from, 0) != nil
	}
	p := r.peer(from)
	return p != nil && p.since != 0 && !p.heard
}

// learnIncarnations assigns the incarnations in c, the configuration in force, to the streams that have none.
//
// A member that rejoins with an empty data directory has forgotten its stream numbers, and may start with a smaller
// one. All its messages would be treated as duplicates until the term ends. So a stream belongs to an incarnation. A
// stream that predates the sender's first recorded incarnation belongs to that one. The old incarnation's stream is
// kept, because the configuration with the new incarnation may still be truncated.
func (f *inflow) learnIncarnations(c Configuration) {
	for i := range f.streams {
		if s := &f.streams[i]; s.incarnation == 0 {
			sender, _ := c.Member(s.from)
			s.incarnation = sender.Incarnation
		}
	}
}

// accept appends the commands of the stream's next message, or closes the stream.
func (s *inStream) accept(r *Raft, commands [][]byte) {
	es := make([]Entry, len(commands))
	for i := range es {
		es[i].Data = commands[i]
	}
	//mutant:false forwarded-proposal-during-a-transfer
	if r.transfer.to != 0 {
		s.rejection = RefusedTransferring
		return
	}
	if err := r.appendProposed(es); err != nil {
		s.rejection = RefusedOverloaded
		return
	}
	s.takenSeq++
	if p := r.peer(s.from); p != nil {
		p.awaited = r.log.last
	}
}

// replyToForwards sends one cumulative acknowledgement for each stream that has received messages.
func (r *Raft) replyToForwards() {
	for i := range r.inflow.streams {
		if s := &r.inflow.streams[i]; s.replyDue {
			s.replyDue = false
			reply := ForwardReply{Term: s.term, Stream: s.stream, Seq: s.takenSeq, Reason: s.rejection}
			r.sendWhenTermDurable(s.from, reply)
		}
	}
}
