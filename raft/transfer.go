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

	stepsDown bool // this server steps down even if the transfer fails: see stepDown
	// The target is asked only once the whole log is committed. That shows that a quorum's disks still work.
	awaitsCommit bool

	anyTarget   bool   // another voter may replace a target that does not take over
	targetSince uint64 // Raft.ticks when the target was chosen, or was sent TimeoutNow
}

// targetHeartbeats is the number of heartbeat intervals within which a responsive voter responds. It is also how long
// the first target has to take over before another voter is tried.
const targetHeartbeats = 2

// TransferError reports a rejected leadership transfer. Nothing has changed.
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
	r.ensureAwake()
	reject := func(reason string) error { return &TransferError{To: to, Reason: reason} }
	switch {
	case r.role != Leader:
		return reject("this server is not the leader")
	case to == r.config.ID:
		return reject("it is already the leader")
	case r.transfer.to != 0 && to == 0:
		r.transfer.anyTarget = true
		return nil
	case r.transfer.to != 0:
		return reject(fmt.Sprintf("a transfer to member %x is in progress", r.transfer.to))
	}
	p := r.peer(to)
	if to == 0 {
		p = r.successor(anyPeer)
	}
	switch {
	case p == nil && to == 0 && slices.ContainsFunc(r.peers, func(p *peer) bool { return p.machine.lacksState }):
		return reject("no other voter with state has responded recently")
	case p == nil && to == 0:
		return reject("no other server has responded recently")
	case p == nil || !r.isNewVoter(p.id):
		return reject("it is not a voter")
	case !p.heardWithin(r.ticks, r.config.ElectionTicks):
		return reject("it has not responded for an election timeout")
	case p.nextIndex < r.log.first:
		return reject("it needs a snapshot first")
	case p.unreachable:
		return reject("it is unreachable")
	case p.machine.lacksState:
		return reject("its state machine has no state yet; try again when it has restored a snapshot")
	}
	r.startTransfer(p, transfer{anyTarget: to == 0})
	return nil
}

func (r *Raft) startTransfer(target *peer, t transfer) {
	for _, p := range r.peers {
		p.tried = false
	}
	r.transfer = t
	r.transfer.since = r.ticks
	r.setTarget(target)
}

// setTarget makes p the target of the transfer. An earlier target may still campaign. That is as safe as any two
// candidates are, and lease.timeoutNowAt covers both, because the log does not grow during a transfer.
func (r *Raft) setTarget(p *peer) {
	t := &r.transfer
	t.to, t.targetSince, t.timeoutNowSent, p.tried = p.id, r.ticks, false, true
	r.event(EventTransfer, p.id, r.log.last)
}

// isNewVoter reports whether id is a voter; in a joint configuration, whether it is one in the new half.
func (r *Raft) isNewVoter(id NodeID) bool {
	m, _ := r.members.inForce().Member(id)
	return m.Suffrage == Voter
}

// successor returns the best transfer target among the live, eligible peers, or nil.
func (r *Raft) successor(eligible func(*peer) bool) (best *peer) {
	for _, p := range r.peers {
		if !r.mayLead(p) || !eligible(p) {
			continue
		}
		if best == nil || r.isBetterTarget(p, best) {
			best = p
		}
	}
	return best
}

// mayLead reports whether p is a live voter that needs no snapshot, and is not known to have lost its state.
func (r *Raft) mayLead(p *peer) bool {
	alive := p.heardWithin(r.ticks, r.config.ElectionTicks) && !p.unreachable
	needsSnapshot := p.nextIndex < r.log.first || p.machine.lacksState
	return alive && !needsSnapshot && r.isNewVoter(p.id)
}

func anyPeer(*peer) bool { return true }

// isBetterTarget reports whether p is a better transfer target than q. Servers that have missed heartbeats come last:
// they may be paused or partitioned. Before them come those that lag or are degraded. Servers that have all committed
// entries come first, by priority, and then the server with the highest matchIndex.
func (r *Raft) isBetterTarget(p, q *peer) bool {
	recentTicks := targetHeartbeats*r.config.HeartbeatTicks + 1
	if responsive := p.heardWithin(r.ticks, recentTicks); responsive != q.heardWithin(r.ticks, recentTicks) {
		return responsive
	}
	isSlow := func(p *peer) bool { return r.hasApplyLag(p) || p.placement.health.Degraded }
	if isSlow(p) != isSlow(q) {
		return isSlow(q)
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

// stepDown transfers leadership to the best candidate, so that the group is not leaderless for an election timeout.
// This server becomes a follower as soon as it has sent TimeoutNow, and after an election timeout at the latest. If
// there is no candidate, it becomes a follower immediately.
func (r *Raft) stepDown() {
	if t := &r.transfer; t.to != 0 {
		t.stepsDown, t.anyTarget, t.awaitsCommit = true, true, false
		return
	}
	p := r.successor(anyPeer)
	if p == nil {
		r.becomeFollower(0)
		return
	}
	r.startTransfer(p, transfer{stepsDown: true, anyTarget: true})
}

// maybeSendTimeoutNow sends TimeoutNow to the transfer target once its log has caught up with the leader's.
func (r *Raft) maybeSendTimeoutNow() {
	t := &r.transfer
	if t.to == 0 || t.timeoutNowSent {
		return
	}
	//mutant:false transfer-into-a-shared-stall
	if t.awaitsCommit && r.commitIndex < r.log.last {
		return
	}
	//mutant:true 2 transfer-before-catch-up
	if p := r.peer(t.to); p != nil && p.matchIndex == r.log.last {
		t.timeoutNowSent = true
		//mutant:skip next-target-races-a-distant-one
		t.targetSince = r.ticks // its time starts again, or on a distant link two targets would campaign
		//mutant:skip transfer-not-noted-for-the-lease
		r.lease.timeoutNowAt = r.log.last
		r.send(t.to, TimeoutNow{Term: r.currentTerm, LastLogIndex: r.log.last})
		if t.stepsDown {
			r.becomeFollower(0)
		}
	}
}

// tickTransfer aborts the transfer after an election timeout: the target did not catch up or lost the election, or a
// message was lost. Before that, it replaces a slow target with a voter that has responded since and can campaign
// immediately.
func (r *Raft) tickTransfer() {
	t := r.transfer
	if t.to != 0 && r.ticks-t.since >= uint64(r.config.ElectionTicks) {
		r.abortTransfer()
		return
	}
	// Each target gets more time than the previous one. Otherwise slow disks would make every voter a candidate, and
	// split the vote.
	timeout := uint64(targetHeartbeats*r.config.HeartbeatTicks) + t.targetSince - t.since
	if !t.anyTarget || r.ticks-t.targetSince < timeout {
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

// onTimeoutNow campaigns immediately, as if the election timeout had elapsed, unless something has changed since the
// leader sent m. A delayed message from an aborted transfer is ignored, because by then the log, the term or the leader
// has changed.
func (r *Raft) onTimeoutNow(from NodeID, m TimeoutNow) {
	r.updateTerm(m.Term)
	//mutant:true 1 timeout-now-of-a-stale-term
	//mutant:true 3 timeout-now-from-a-non-leader
	fromLeader := m.Term == r.currentTerm && r.role == Follower && r.leader == from
	//mutant:false 2 delayed-timeout-now-obeyed
	if !fromLeader || r.log.last != m.LastLogIndex {
		return
	}
	//mutant:true 1 transfer-makes-anyone-campaign
	//mutant:true 3 transfer-to-a-member-without-state
	if r.mayStand() && !r.stalled() && !r.lacksState() {
		r.startElection(true)
	}
}
