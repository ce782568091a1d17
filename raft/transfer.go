package raft

import (
	"fmt"
	"slices"
)

// Leadership transfer: §3.10.

// transfer is a leader's attempt to transfer leadership. While it lasts nothing is appended: otherwise the target could
// never catch up.
type transfer struct {
	to             NodeID // zero: no transfer is in progress
	since          uint64 // Raft.ticks
	timeoutNowSent bool

	stepsDown bool // this server steps down in any case: see stepDown

	anyTarget   bool   // another voter may replace a target that does not take over
	targetSince uint64 // Raft.ticks when the target was chosen
}

// targetHeartbeats is how many heartbeat intervals a responsive voter needs at most to respond. It is also how long
// the first target has to take over before another voter is asked.
const targetHeartbeats = 2

// TransferError says why leadership cannot be transferred. Nothing has changed.
type TransferError struct {
	To     NodeID
	Reason string
}

func (e *TransferError) Error() string {
	return fmt.Sprintf("raft: leadership cannot be transferred to member %x: %s", e.To, e.Reason)
}

// TransferLeadership starts a leadership transfer to a voter; zero chooses the best candidate. Until the transfer
// ends, Propose fails with ErrTransferring. It ends within an election timeout: with another leader, or with
// EventTransferEnded and this server as leader. If the transfer cannot be expected to succeed, TransferLeadership
// fails with *TransferError and changes nothing.
//
// With zero, the leader tries another voter if the target becomes unreachable or does not take over soon. That also
// applies to a transfer that is already in progress, which the call then joins.
func (r *Raft) TransferLeadership(to NodeID) error {
	r.rouse()
	refuse := func(reason string) error { return &TransferError{To: to, Reason: reason} }
	switch {
	case r.role != Leader:
		return refuse("this server is not the leader")
	case to == r.config.ID:
		return refuse("it is already the leader")
	case r.transfer.to != 0 && to == 0:
		r.transfer.anyTarget = true
		return nil
	case r.transfer.to != 0:
		return refuse(fmt.Sprintf("a transfer to member %x is in progress", r.transfer.to))
	}
	p := r.peer(to)
	if to == 0 {
		p = r.successor(anyPeer)
	}
	switch {
	case p == nil && to == 0 && slices.ContainsFunc(r.peers, func(p *peer) bool { return p.machine.lacksState }):
		return refuse("no other voter with state has responded recently")
	case p == nil && to == 0:
		return refuse("no other server has responded recently")
	case p == nil || !r.isNewVoter(p.id):
		return refuse("it is not a voter")
	case !p.heardWithin(r.ticks, r.config.ElectionTicks):
		return refuse("it has not responded for an election timeout")
	case p.nextIndex < r.log.first:
		return refuse("it needs a snapshot first")
	case p.unreachable:
		return refuse("it is unreachable")
	case p.machine.lacksState:
		return refuse("its state machine has no state yet; try again when it has restored a snapshot")
	}
	r.beginTransfer(p, transfer{anyTarget: to == 0})
	return nil
}

func (r *Raft) beginTransfer(target *peer, t transfer) {
	for _, p := range r.peers {
		p.tried = false
	}
	r.transfer = t
	r.transfer.since = r.ticks
	r.setTarget(target)
}

// setTarget makes p the target of the transfer. An earlier target may still stand for election. That is safe, as
// any two candidates are, and lease.timeoutNowAt covers both: the log does not grow during a transfer.
func (r *Raft) setTarget(p *peer) {
	t := &r.transfer
	t.to, t.targetSince, t.timeoutNowSent, p.tried = p.id, r.ticks, false, true
	r.event(EventTransfer, p.id, r.log.last)
}

// isNewVoter reports whether id will be a voter when the change that may be in progress has ended.
func (r *Raft) isNewVoter(id NodeID) bool {
	m, _ := r.members.inForce().Member(id)
	return m.Suffrage == Voter
}

// successor returns the peer that is best placed to lead, of those that are alive and eligible, or nil.
func (r *Raft) successor(eligible func(*peer) bool) (best *peer) {
	for _, p := range r.peers {
		if r.mayLead(p) && eligible(p) && (best == nil || r.leadsBetter(p, best)) {
			best = p
		}
	}
	return best
}

// mayLead reports whether p is a voter that is alive, needs no snapshot, and is not known to lack state.
func (r *Raft) mayLead(p *peer) bool {
	alive := p.heardWithin(r.ticks, r.config.ElectionTicks) && !p.unreachable
	return alive && r.isNewVoter(p.id) && p.nextIndex >= r.log.first && !p.machine.lacksState
}

func anyPeer(*peer) bool { return true }

// leadsBetter reports whether p is better placed to lead than q. Servers that have missed heartbeats come last: they
// may be paused or partitioned. Before them come those that apply late. Servers that have everything that is committed
// come first, by priority, and then the server that would be the first to catch up.
func (r *Raft) leadsBetter(p, q *peer) bool {
	lately := targetHeartbeats*r.config.HeartbeatTicks + 1
	if responsive := p.heardWithin(r.ticks, lately); responsive != q.heardWithin(r.ticks, lately) {
		return responsive
	}
	if late := r.appliesLate(p); late != r.appliesLate(q) {
		return !late
	}
	ready := p.matchIndex >= r.commitIndex
	if ready != (q.matchIndex >= r.commitIndex) {
		return ready
	}
	if a, b := r.priority(p.id), r.priority(q.id); ready && a != b {
		return a > b
	}
	return p.matchIndex > q.matchIndex
}

// stepDown transfers leadership to the best candidate, so that there is no election timeout without a leader.
// This server becomes a follower as soon as it has asked that voter to stand for election, and after an election
// timeout at the latest. If there is no such voter, it becomes a follower at once.
func (r *Raft) stepDown() {
	if t := &r.transfer; t.to != 0 {
		t.stepsDown, t.anyTarget = true, true
		return
	}
	p := r.successor(anyPeer)
	if p == nil {
		r.becomeFollower(0)
		return
	}
	r.beginTransfer(p, transfer{stepsDown: true, anyTarget: true})
}

// askTarget asks the target to stand for election once its log equals the leader's.
func (r *Raft) askTarget() {
	t := &r.transfer
	if t.to == 0 || t.timeoutNowSent {
		return
	}
	if p := r.peer(t.to); p != nil && p.matchIndex == r.log.last {
		t.timeoutNowSent = true
		r.lease.timeoutNowAt = r.log.last
		r.send(t.to, TimeoutNow{Term: r.currentTerm, LastLogIndex: r.log.last})
		if t.stepsDown {
			r.becomeFollower(0)
		}
	}
}

// tickTransfer gives up after an election timeout: the target did not catch up or lost the election, or a message
// was lost. Before that it replaces a slow target by a voter that has responded since and can stand at once.
func (r *Raft) tickTransfer() {
	t := r.transfer
	if t.to != 0 && r.ticks-t.since >= uint64(r.config.ElectionTicks) {
		r.abortTransfer()
		return
	}
	// Each target has longer than the one before. Otherwise slow disks would make every voter a candidate, and split
	// the vote.
	patience := uint64(targetHeartbeats*r.config.HeartbeatTicks) + t.targetSince - t.since
	if !t.anyTarget || r.ticks-t.targetSince < patience {
		return
	}
	ready := func(p *peer) bool { return !p.tried && p.heardAt > t.targetSince && p.matchIndex == r.log.last }
	if p := r.successor(ready); p != nil {
		r.setTarget(p)
	}
}

// dropTarget tries the next voter, or ends the transfer so that writes do not wait for a target that is dead or has no
// state.
func (r *Raft) dropTarget() {
	if p := r.successor(func(p *peer) bool { return !p.tried }); p != nil && r.transfer.anyTarget {
		r.setTarget(p)
		return
	}
	r.abortTransfer()
}

func (r *Raft) abortTransfer() {
	t := r.transfer
	if t.stepsDown {
		r.becomeFollower(0)
		return
	}
	r.transfer = transfer{}
	r.event(EventTransferEnded, t.to, 0)
}

// onTimeoutNow stands for election at once, as if the election timeout had run out, if nothing has changed since
// the leader asked. A message that comes late, after the leader gave up and went on, finds a longer log, another
// term or another leader.
func (r *Raft) onTimeoutNow(from NodeID, m TimeoutNow) {
	r.updateTerm(m.Term)
	if m.Term == r.currentTerm && r.role == Follower && r.leader == from && r.log.last == m.LastLogIndex &&
		r.mayStand() && !r.stalled() && !r.lacksState() {
		r.startElection(true)
	}
}
