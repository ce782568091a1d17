package raft

import (
	"fmt"

	"github.com/balsa-raft/balsa/internal/base/must"
)

// Log replication: §3.5, pipelined (§10.2.2), the leader's disk in parallel (§10.2.1).

// replicate sends p its missing entries, as far as its window allows, or an empty request if one is due.
func (r *Raft) replicate(p *peer) {
	if p.nextIndex < r.log.first {
		r.requestSnapshot(p)
		return
	}
	sent := false
	if p.probing {
		if !p.probeSent {
			r.sendAppendEntries(p, r.probeEntries(p))
			p.probeSent, sent = true, true
		}
	} else {
		for p.nextIndex <= r.log.last && !p.loading && r.maySendEntries(p) {
			inMemory := r.sendNext(p)
			if !inMemory {
				break
			}
			sent = true
		}
	}
	if !sent && (r.owesHeartbeat(p) || r.owesCommit(p)) {
		r.sendAppendEntries(p, nil)
	}
	p.heartbeatDue = false
}

// probeBytesMax bounds the entry in a probe, which is often rejected, and repeated with each heartbeat. A
// configuration that follows a no-op is exempt.
const probeBytesMax = 1 << 10

// probeEntries returns the next entry if it is small. That saves a new leader a round trip for its first commit.
func (r *Raft) probeEntries(p *peer) []Entry {
	es, ok := r.log.cached(p.nextIndex, p.nextIndex, 1)
	//mutant:false 2 probe-carries-a-large-entry
	if !ok || es[0].Size() > probeBytesMax {
		return nil
	}
	// A peer with the first no-op, but not the record of the incarnations after it, could be elected by a member that
	// has lost its disk.
	both, _ := r.log.cached(p.nextIndex, p.nextIndex+1, ^uint64(0))
	//mutant:false no-op-sent-without-the-record
	if len(both) == 2 && both[0].Type == EntryNoop && both[1].Type == EntryConfiguration {
		return both
	}
	return es
}

// owesHeartbeat reports whether p is due for a heartbeat, or has not been sent the latest round.
func (r *Raft) owesHeartbeat(p *peer) bool { return p.heartbeatDue || r.owesRound(p) }

// owesCommit reports whether p needs an empty request to learn the commit index. Normally the next entries carry it. If
// there are none, a follower with waiting callers is notified immediately, and the others once this server has applied
// the commit or a tick has passed. By then a local caller often has its next command ready.
func (r *Raft) owesCommit(p *peer) bool {
	return !p.probing && p.commitSent < max(r.commitDue, min(p.awaited, r.commitIndex))
}

// sendNext sends the entries from nextIndex on. If they are not in memory it asks for them to be loaded, and
// returns false.
func (r *Raft) sendNext(p *peer) bool {
	if len(p.loaded) > 0 && p.loaded[0].Index == p.nextIndex {
		r.sendFirstOf(p, p.loaded)
		return true
	}
	p.loaded = nil
	es, ok := r.log.cached(p.nextIndex, r.log.last, r.appendBytesMax(p))
	if !ok {
		p.loading = true
		to := min(r.log.last, r.log.cache.first-1)
		load := Load{For: p.id, From: p.nextIndex, To: to, MaxBytes: r.config.AppendBytesMax}
		r.effects.Load = append(r.effects.Load, load)
		return false
	}
	r.sendAppendEntries(p, es)
	return true
}

// sendLoaded sends entries that were read from the log on disk.
func (r *Raft) sendLoaded(p *peer, es []Entry) {
	p.loading = false
	if len(es) == 0 || es[0].Index != p.nextIndex {
		return // the read failed, or nextIndex has moved: replicate tries again
	}
	//mutant:false 2 stale-loaded-entries-sent
	if p.nextIndex < r.log.first || !r.log.matches(es) {
		return // the log was compacted or truncated during the read
	}
	r.sendFirstOf(p, es)
}

func (r *Raft) sendAppendEntries(p *peer, es []Entry) {
	prev := p.nextIndex - 1
	prevTerm, ok := r.log.term(prev)
	must.Be1(ok, "the term of PrevLogIndex %d is known: the entry is not compacted", prev)
	quiesces := len(es) == 0 && r.mayQuiescePeer(p)
	r.send(p.id, AppendEntries{
		Term: r.currentTerm, LeaderID: r.config.ID,
		PrevLogIndex: prev, PrevLogTerm: prevTerm, Entries: es,
		LeaderCommit: r.commitIndex, ReadSeq: r.reads.round, Sleep: quiesces,
	})
	p.quiesced = p.quiesced && quiesces // any other request wakes it
	p.commitSent, p.readSeqSent = r.commitIndex, r.reads.round
	if len(es) > 0 && !p.probing {
		var bytes uint64
		for i := range es {
			bytes += es[i].Size()
		}
		catchesUp := r.isCatchingUp(p)
		p.sent(es[len(es)-1].Index, bytes)
		p.entriesAt = r.ticks
		if catchesUp {
			r.sentCatchUp(p, bytes)
		}
	}
}

// onAppendEntries is the receiver of Figure 3.1's AppendEntries RPC (§3.5) and HandleAppendEntriesRequest in
// raft.tla. The numbers are the figure's steps.
func (r *Raft) onAppendEntries(from NodeID, m AppendEntries) error {
	r.updateTerm(m.Term)

	// 1. Reply false if term < currentTerm (§3.3).
	//mutant:false append-from-a-stale-leader
	if m.Term < r.currentTerm {
		// The reply has no PrevLogIndex. The sender may become leader again, in our term and with another log, and must
		// not mistake this for a response to a request that it sends then.
		r.sendWhenTermDurable(from, AppendEntriesReply{Term: r.currentTerm})
		return nil
	}
	if err := r.acceptLeader(from); err != nil {
		return err
	}
	//mutant:false 1 bootstrap-forgotten
	r.bootstrapped = r.bootstrapped || m.LeaderCommit > 0
	r.reportedCommit = max(r.reportedCommit, m.LeaderCommit)
	//mutant:later read-round-never-new
	newRound := m.ReadSeq > r.ack.readSeq
	r.ack.readSeq = max(r.ack.readSeq, m.ReadSeq)
	r.quiescence.woken = r.quiescence.woken && !newRound // an earlier round may be from before the leader quiesced

	// 2. Reply false if log doesn't contain an entry at prevLogIndex whose term matches prevLogTerm (§3.5). What is
	//    committed is in every later leader's log (Leader Completeness), so there the logs agree even where the entry
	//    has been compacted away.
	//mutant:false leader-contradicts-the-snapshot
	if r.contradictsCompacted(m.PrevLogIndex, m.PrevLogTerm) {
		return r.incomplete(m.PrevLogIndex, m.PrevLogTerm)
	}
	//mutant:false append-without-a-match
	if m.PrevLogIndex >= r.log.first && !r.log.has(m.PrevLogTerm, m.PrevLogIndex) {
		//mutant:boundary leader-contradicts-the-commit
		if m.PrevLogIndex <= r.commitIndex {
			return r.incomplete(m.PrevLogIndex, m.PrevLogTerm)
		}
		term, index := r.log.conflict(m.PrevLogIndex)
		r.sendWhenTermDurable(from, AppendEntriesReply{
			Term: r.currentTerm, PrevLogIndex: m.PrevLogIndex, ConflictTerm: term, ConflictIndex: index,
			ReadSeq: r.ack.readSeq, Promise: r.config.Promise,
		})
		return nil
	}

	// 3. If an existing entry conflicts with a new one (same index but different terms), delete the existing entry and
	//    all that follow it.
	// 4. Append any new entries not already in the log.
	if err := r.appendMissing(m.Entries); err != nil {
		return err
	}

	// 5. If leaderCommit > commitIndex, set commitIndex = min(leaderCommit, index of last new entry). The last new
	//    entry is the last that a request of this term has proved equal to the leader's, which need not be our last
	//    entry. Earlier requests count, because a heartbeat that has overtaken entries proves nothing by itself.
	match := m.PrevLogIndex + Index(len(m.Entries))
	before := r.commitIndex
	//mutant:min 1 commit-beyond-the-match
	r.commitIndex = max(r.commitIndex, min(m.LeaderCommit, max(match, r.ack.match)))

	// The leader may count this server only for what survives a crash (§3.8).
	matched := match <= r.ack.match
	repeated := matched && r.termIsDurable()
	r.ack.prev = m.PrevLogIndex
	r.ack.match = max(r.ack.match, match)
	r.ack.pending = r.ack.match > r.disk.index
	//mutant:later 4 quiescence-after-the-response
	if m.Sleep {
		r.maybeQuiesceFollower(match) // before the response, which reports it
	}
	announcesCommit := len(m.Entries) == 0 && r.commitIndex > before
	nothingToReport := matched && !newRound && !r.ack.pending
	checksLiveness := len(m.Entries) == 0 || newRound || repeated
	switch {
	case announcesCommit && nothingToReport && !r.ack.silent:
		// The request only announces a commit, and the leader already knows that we have all its entries. So it gets no
		// response, even if it is a heartbeat. The next request always gets one, or the leader would consider us dead.
		r.ack.silent = true
	case !r.ack.pending || checksLiveness:
		// Heartbeats and read rounds are acknowledged without waiting for the disk: the response shows that this server
		// is alive, and reports what is durable so far. So is a repeated probe. A new leader sends nothing else, so
		// without that response it would hear from no peer until its first entry is on our disk, and might step down.
		r.sendAcknowledgement()
	}
	return nil
}

// acceptLeader records that from is the leader of currentTerm, and resets the election timer.
func (r *Raft) acceptLeader(from NodeID) error {
	//mutant:false second-leader-accepted
	if r.role == Leader || r.leader != 0 && r.leader != from {
		detail := fmt.Sprintf("member %x and member %x both lead term %d", from, r.leader, r.currentTerm)
		return &SafetyError{"Election Safety", detail}
	}
	if r.role != Follower || r.leader != from {
		r.becomeFollower(from) // the term has a leader, so a candidate gives up (§3.4)
	}
	r.leaderUnreachable, r.rivals = false, rivals{}
	r.resetElectionTimer()
	//mutant:skip lease-promise-not-kept
	r.promise()
	return nil
}

// incomplete returns the SafetyError for a leader that is missing a committed entry.
func (r *Raft) incomplete(i Index, t Term) error {
	return &SafetyError{"Leader Completeness", fmt.Sprintf(
		"member %x leads term %d with entry %d of term %d, where another one is committed",
		r.leader, r.currentTerm, i, t)}
}

// appendMissing appends the entries of es that are not in the log yet. Only a term mismatch truncates: a delayed or
// duplicated request must not cut off what a newer one appended.
func (r *Raft) appendMissing(es []Entry) error {
	for i := range es {
		e := &es[i]
		//mutant:true 2 entry-contradicts-the-snapshot
		compacted := e.Index < r.log.first && !r.contradictsCompacted(e.Index, e.Term)
		//mutant:false 2 matching-entries-truncated
		if compacted || r.log.has(e.Term, e.Index) {
			continue
		}
		//mutant:boundary committed-entry-truncated
		if e.Index <= r.commitIndex {
			return r.incomplete(e.Index, e.Term)
		}
		if e.Index <= r.log.last {
			//mutant:skip conflicting-entries-kept
			r.truncate(e.Index)
		}
		r.append(es[i:]...)
		return nil
	}
	return nil
}

// acknowledgement is a follower's pending response to the leader of currentTerm. Requests that wait for the same save
// share one response.
type acknowledgement struct {
	match   Index // the log matches the leader's up to this index
	prev    Index // PrevLogIndex of the last request that was not rejected
	readSeq uint64
	pending bool // a request awaits its reply
	silent  bool // the last request got no response, because it only announced a commit
}

// acknowledge replies to requests whose entries have become durable.
func (r *Raft) acknowledge() {
	if r.ack.pending && r.termIsDurable() {
		r.sendAcknowledgement()
		r.ack.pending = r.ack.match > r.disk.index
	}
}

func (r *Raft) sendAcknowledgement() {
	r.ack.silent = false
	//mutant:min 1 append-acknowledged-before-sync
	r.sendWhenTermDurable(r.leader, AppendEntriesReply{
		Term: r.currentTerm, Success: true, MatchIndex: min(r.ack.match, r.disk.index),
		PrevLogIndex: r.ack.prev, ReadSeq: r.ack.readSeq, Promise: r.config.Promise, Asleep: r.quiescence.quiesced,
		LacksState: r.lacksState(), CommandVersion: max(1, r.machine.version), Applied: r.lastApplied,
	})
}

func (r *Raft) onAppendEntriesReply(from NodeID, m AppendEntriesReply) {
	r.updateTerm(m.Term)
	p := r.peer(from)
	//mutant:false 2 stale-acknowledgement-counted
	if p == nil || m.Term < r.currentTerm {
		return // this server is not the leader, the response is stale, or the sender is not a member
	}
	//mutant:false lost-entries-counted
	if m.ReadSeq < p.since {
		return // from before the peer lost its log
	}
	p.heard, p.heardAt, p.unreachable = true, r.ticks, false
	p.readSeq = max(p.readSeq, m.ReadSeq)
	p.quiesced = m.Asleep && r.quiescence.round != 0 && m.ReadSeq >= r.quiescence.round
	r.countPromise(p, m)
	r.confirmReads()
	if m.Success {
		r.onMachineReport(p, m)
		r.onMatch(p, m)
	} else {
		r.onConflict(p, m)
	}
	if from == r.transfer.to && p.machine.lacksState {
		r.dropTarget()
	}
}

// onMatch is the figure's rule for leaders: if successful, update nextIndex and matchIndex for follower (§3.5).
func (r *Raft) onMatch(p *peer, m AppendEntriesReply) {
	// A heartbeat with PrevLogIndex 0 may have overtaken requests whose rejections are still to come.
	//
	//mutant:true early-heartbeat-ends-probing
	isInOrder := m.PrevLogIndex != 0 || m.MatchIndex > p.matchIndex
	p.acknowledged(m.MatchIndex)
	r.deliveredCatchUp(p, m)
	if p.nextIndex < r.log.first {
		return // the response is to a heartbeat; the peer waits for a snapshot
	}
	p.snapshot = false
	confirmsProbe := m.PrevLogIndex == p.nextIndex-1 || isInOrder && m.MatchIndex == p.nextIndex-1
	if p.probing && confirmsProbe {
		p.probing = false
		r.event(EventReplicating, p.id, p.nextIndex)
	}
	r.countRound(p)
	r.advanceCommitIndex()
}

// onConflict is the figure's rule for leaders: if AppendEntries fails because of log inconsistency, decrement
// nextIndex and retry (§3.5). The conflict hint lets it back up a term at a time.
func (r *Raft) onConflict(p *peer, m AppendEntriesReply) {
	if m.PrevLogIndex <= p.matchIndex {
		r.suspectLostLog(p, m)
		return
	}
	earlierProbe := p.probing && m.PrevLogIndex != p.nextIndex-1
	if p.snapshot || earlierProbe {
		return
	}
	next := m.ConflictIndex
	if m.ConflictTerm != 0 {
		// The logs may match up to our last entry of that term. If we have none, skip the whole term.
		if last, ok := r.log.lastOf(m.ConflictTerm); ok {
			next = last + 1
		}
	}
	// Back up by at least one entry, or the same hint could repeat forever, but never below matchIndex.
	r.probe(p, max(p.matchIndex+1, min(next, m.PrevLogIndex)))
}

func (r *Raft) probe(p *peer, next Index) {
	p.probeAt(next)
	r.event(EventProbing, p.id, next)
}
