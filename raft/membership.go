package raft

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Membership changes: ch. 4, by joint consensus (§4.3). Configuration shows the states, with an example. Each arrow is
// one log entry, which the leader appends:
//
//	at rest ── startChange ──► pending ── leavePending ──► joint ── afterJoint ──► at rest
//
// startChange runs once, for the caller's request. tendMembers takes the other steps, on whichever server leads. It
// needs only the configuration in force, and the progress of the peers.
//
// Invariant: a step that changes the quorum is appended only when the configuration before it, and an entry of the
// leader's term, are committed. So at most one such step is uncommitted, and the quorums before and after it overlap.
// The exception is the rollback of a joint configuration, which the package documentation justifies.

// Change is a membership change. It specifies the complete new membership.
type Change struct {
	// ID is chosen at random by the caller, and must not be zero. It makes retries idempotent.
	ID uint64
	// Members is the complete new membership, in any order. The core reads ID, Address, Suffrage, Priority, Name and
	// Data. An empty Address, Name or Data keeps the current value.
	Members []Member
	// Base is the expected Configuration.Change, for compare-and-swap. If another change has intervened, this one is
	// rejected.
	Base uint64
	// Force allows the change even if the leader cannot reach a quorum of the new voters.
	Force bool
	// Apart changes each member independently, as soon as it is ready. Without it the change is atomic and waits until
	// all new voters have caught up, so one server that never starts blocks it. With it, removals do not wait for
	// additions, so there may be fewer voters for a while.
	Apart bool
	// Ready rejects the change unless every server that it promotes is a learner that has caught up. Without it the
	// change waits for them.
	Ready bool
}

// ChangeReason is the reason why a membership change was rejected.
type ChangeReason uint8

const (
	// ChangeInvalid: the requested configuration is invalid.
	ChangeInvalid ChangeReason = iota + 1
	// ChangeStale: Change.Base does not match the latest configuration.
	ChangeStale
	// ChangeBusy: another change, or a transfer, is in progress, or the leader has just been elected. Try again.
	ChangeBusy
	// ChangeUnreachable: the leader cannot reach a quorum of the new voters, not counting those that are stalled.
	ChangeUnreachable
	// ChangeNotLeader: the receiver is not the leader. Try again.
	ChangeNotLeader
	// ChangeNotReady: a server that is to become a voter has not caught up. Only with Change.Ready.
	ChangeNotReady
)

// ChangeError reports a rejected membership change. Nothing has changed.
type ChangeError struct {
	ID          uint64 // Change.ID
	Reason      ChangeReason
	Detail      string
	Unreachable []NodeID // with ChangeUnreachable
}

func (e *ChangeError) Error() string { return "raft: membership change rejected: " + e.Detail }

// ChangeMembers starts the membership change c, or forwards it to the leader. It does not wait for new voters to catch
// up as learners.
//
// On success the change has started or was forwarded, and Effects.Changes delivers the leader's response. The change is
// complete when a configuration whose Change is c.ID is AtRest and committed. Until there is a response the change can
// be retried, also with another leader. ChangeMembers fails with *ChangeError or ErrNoLeader.
func (r *Raft) ChangeMembers(c Change) error {
	r.ensureAwake()
	switch {
	case r.role == Leader:
		if e := r.startChange(c); e != nil {
			return e
		}
		r.effects.Changes = append(r.effects.Changes, ChangeAnswer{ID: c.ID})
		return nil
	case r.leader == 0:
		return ErrNoLeader
	}
	r.send(r.leader, ForwardChange{Term: r.currentTerm, Change: c})
	return nil
}

func (r *Raft) onForwardChange(from NodeID, m ForwardChange) {
	r.updateTerm(m.Term)
	e := &ChangeError{ID: m.Change.ID, Reason: ChangeNotLeader, Detail: "the server that was asked is not the leader"}
	//mutant:true 1 forwarded-change-on-a-follower
	//mutant:true 2 forwarded-change-of-a-stale-term
	if r.role == Leader && m.Term == r.currentTerm {
		e = r.startForwardedChange(m.Change)
	}
	reply := ForwardChangeReply{Term: r.currentTerm, ID: m.Change.ID}
	if e != nil {
		reply.Reason, reply.Detail, reply.Unreachable = e.Reason, e.Detail, e.Unreachable
	}
	r.sendWhenTermDurable(from, reply)
}

// rejectedChangesMax bounds the rejected changes that a leader remembers.
const rejectedChangesMax = 64

// startForwardedChange is startChange for a forwarded change, which may arrive more than once: the follower retries, or
// the network delivers a late duplicate.
//
// A permanent rejection is remembered for the term, and duplicates do not outlive the term. The follower has reported
// that nothing has changed. Otherwise a duplicate could start the change after all, if a learner has caught up or a
// voter has become reachable since.
func (r *Raft) startForwardedChange(c Change) *ChangeError {
	for i := range r.rejectedChanges {
		//mutant:false rejected-change-starts-later
		if r.rejectedChanges[i].ID == c.ID {
			return &r.rejectedChanges[i]
		}
	}
	e := r.startChange(c)
	if e != nil && e.Reason != ChangeBusy { // after ChangeBusy the caller retries with the same ID
		r.rejectedChanges = append(r.rejectedChanges[max(0, len(r.rejectedChanges)+1-rejectedChangesMax):], *e)
	}
	return e
}

func (r *Raft) onForwardChangeReply(m ForwardChangeReply) {
	r.updateTerm(m.Term)
	a := ChangeAnswer{ID: m.ID}
	if m.Reason != 0 {
		a.Err = &ChangeError{ID: m.ID, Reason: m.Reason, Detail: m.Detail, Unreachable: m.Unreachable}
	}
	r.effects.Changes = append(r.effects.Changes, a)
}

// startChange appends the first configuration of the change, or returns why it is rejected.
func (r *Raft) startChange(c Change) *ChangeError {
	now := r.members.inForce()
	reject := func(reason ChangeReason, format string, args ...any) *ChangeError {
		return &ChangeError{ID: c.ID, Reason: reason, Detail: fmt.Sprintf(format, args...)}
	}
	switch {
	case c.ID == 0:
		return reject(ChangeInvalid, "it has no ID")
	case now.Change == c.ID:
		return nil // a retry: the change has already started
	//mutant:false stale-change-accepted
	case c.Base != now.Change:
		return reject(ChangeStale, "the membership has changed since this change was planned; read the members again")
	//mutant:false change-before-first-commit
	case !r.hasCommittedInTerm():
		// Until the term's first commit, this change could race with an uncommitted change of an earlier term, whose
		// leader may yet commit it. Neither leader would know of the other's change.
		return reject(ChangeBusy, "the leader has just been elected")
	//mutant:false change-during-a-transfer
	case r.transfer.to != 0:
		return reject(ChangeBusy, "leadership is being transferred")
	}
	if now.Joint() {
		//mutant:false committed-joint-rolled-back
		if now.Index <= r.commitIndex {
			return reject(ChangeBusy, "a change is in progress, to %s", idList(now.Voters()))
		}
		// The joint configuration is not committed, but an entry of this term is. So the configuration is from this
		// term, and no other leader has advanced from it. It can be rolled back: see "Rolling back a joint
		// configuration" in the package documentation.
		//mutant:skip change-on-top-of-a-joint
		now.Configuration = now.oldHalf()
	}
	if slices.ContainsFunc(c.Members, Member.Labeled) {
		// Otherwise a change of Data alone, just before recordLabels, would drop the member's configured name.
		now.Configuration = now.WithLabels(r.config.Labels)
	}
	next, err := now.withTargets(c)
	if err != nil {
		return reject(ChangeInvalid, "%v", err)
	}
	//mutant:false change-to-unreachable-voters
	if missing := r.missingVoters(next); len(missing) > 0 && !c.Force {
		return r.rejectWithoutQuorum(c.ID, missing)
	}
	for _, m := range next.Members {
		was, _ := now.Member(m.ID) // a learner whose promotion was already pending may keep catching up
		if reason := r.notReady(m); reason != "" && c.Ready && !was.isPromoting() {
			return reject(ChangeNotReady, "member %x %s", m.ID, reason)
		}
	}
	r.appendConfiguration(next)
	return nil
}

// withTargets returns the pending configuration with which change starts, from c, which is not joint. No member's
// Suffrage changes, and new servers start as learners, so the quorum stays the same. For the voters 1, 2 and 4:
//
//	(1 2 3)  becomes  (1 2 3) learners 4, to be (1 2 4)
//
// The targets of an earlier change are overwritten, which abandons that change.
func (c Configuration) withTargets(change Change) (Configuration, error) {
	next := Configuration{Change: change.ID, Forced: change.Force, Apart: change.Apart}
	for _, m := range c.Members {
		m.Target = NonMember // a member that the change does not list leaves
		next.Members = append(next.Members, m)
	}
	seen := map[NodeID]bool{}
	for _, want := range change.Members {
		if seen[want.ID] {
			return next, fmt.Errorf("member %x is listed twice", want.ID)
		}
		seen[want.ID] = true
		if want.Suffrage == NonMember {
			continue
		}
		i, ok := slices.BinarySearchFunc(next.Members, Member{ID: want.ID}, byID)
		if !ok {
			next.Members = slices.Insert(next.Members, i, Member{ID: want.ID, Suffrage: Learner})
		}
		m := &next.Members[i]
		m.Target, m.Priority = want.Suffrage, want.Priority
		m.Name, m.Data = cmp.Or(want.Name, m.Name), cmp.Or(want.Data, m.Data)
		if want.Address != "" {
			m.Address = want.Address
		}
	}
	if !slices.ContainsFunc(next.Members, func(m Member) bool { return m.Target == Voter }) {
		return next, fmt.Errorf("no voters would be left")
	}
	return next, cmp.Or(next.validate(), next.checkNames())
}

// oldHalf returns the old half of a joint configuration, as a configuration at rest:
//
//	(1 2 3)->(1 2 4)  becomes  (1 2 3) learners 4
func (c Configuration) oldHalf() Configuration {
	old := c
	//mutant:skip rollback-alters-the-joint-configuration
	old.Members = slices.Clone(c.Members)
	for i := range old.Members {
		m := &old.Members[i]
		m.Suffrage, m.Target, m.Old = m.Old, m.Old, NonMember
	}
	return old
}

// afterPending returns the successor of a pending configuration, in which every member has its target role. That is the
// joint configuration, C_old,new in §4.3, or the final one if the voters stay the same:
//
//	(1 2 3) learners 4, to be (1 2 4)  becomes  (1 2 3)->(1 2 4)
//	(1 2 3) learners 4, to be (1 2 3)  becomes  (1 2 3)
func (c Configuration) afterPending() Configuration {
	next := c
	next.Members = slices.Clone(c.Members)
	for i := range next.Members {
		m := &next.Members[i]
		m.Old, m.Suffrage = m.Suffrage, m.Target
	}
	//mutant:true joint-consensus-skipped
	if slices.Equal(c.Voters(), next.Voters()) {
		return next.afterJoint()
	}
	return next
}

// afterJoint returns the successor of a joint configuration, C_new in §4.3. It drops the old half, and the members that
// only that half has:
//
//	(1 2 3)->(1 2 4)  becomes  (1 2 4)
func (c Configuration) afterJoint() Configuration {
	next := c
	next.Members = nil
	for _, m := range c.Members {
		if m.Suffrage != NonMember {
			m.Old = NonMember // a member that stays pending is still to become a voter
			next.Members = append(next.Members, m)
		}
	}
	return next
}

// missingVoters returns the new voters that are silent or stalled, if the others are not a quorum. Voters that are not
// yet promoted do not count as missing: the change waits for them as learners. If member 2 is down:
//
//	(1 2 3), to be (1 2)                2, because 1 alone is no majority of (1 2)
//	(1 2 3) learners 4, to be (1 2 4)   none, because 1 and 4 will be a majority of (1 2 4)
func (r *Raft) missingVoters(c Configuration) []NodeID {
	voters := c.targetVoters()
	changesQuorum := !slices.Equal(voters, c.Voters()) // a stall must not block a new address or priority
	missing := c.ids(func(m Member) bool {
		staysVoter := m.Suffrage == Voter && m.Target == Voter
		return staysVoter && (r.isSilent(m.ID) || changesQuorum && r.isReportedStalled(m.ID))
	})
	if len(voters)-len(missing) >= majority(voters) {
		return nil
	}
	return missing
}

// targetVoters returns the voters after the change.
func (c Configuration) targetVoters() []NodeID {
	return c.ids(func(m Member) bool { return m.Target == Voter })
}

func (r *Raft) rejectWithoutQuorum(change uint64, missing []NodeID) *ChangeError {
	format := "without %s, which the leader cannot reach, the new voters have no quorum"
	switch {
	case slices.ContainsFunc(missing, r.isReportedStalled):
		format = "without the stalled or unreachable %s, the new voters have no quorum"
	case r.ticks-r.ledSince < uint64(r.config.ElectionTicks):
		detail := "the leader has just been elected, and has not yet heard from " + idList(missing)
		return &ChangeError{ID: change, Reason: ChangeBusy, Detail: detail}
	}
	detail := fmt.Sprintf(format, idList(missing))
	return &ChangeError{ID: change, Reason: ChangeUnreachable, Detail: detail, Unreachable: missing}
}

func (r *Raft) isSilent(id NodeID) bool { return id != r.config.ID && !r.isActive(r.peer(id)) }

// isReportedStalled reports whether a member's Health shows a stall that the others do not share. Such a member still
// responds to heartbeats.
func (r *Raft) isReportedStalled(id NodeID) bool {
	h := r.placement.health
	if id != r.config.ID {
		h = r.peer(id).placement.health
	}
	return h.Stalled && h.Degraded
}

// isActive reports whether p has responded to this leader within an election timeout. It is false until p's first
// response in this term.
func (r *Raft) isActive(p *peer) bool {
	return p.heard && p.heardWithin(r.ticks, r.config.ElectionTicks)
}

// appendConfiguration appends the entry that puts c in force.
func (r *Raft) appendConfiguration(c Configuration) {
	e := Entry{Term: r.currentTerm, Index: r.log.last + 1, Type: EntryConfiguration, Data: AppendConfiguration(nil, c)}
	r.append(e)
}

// tendMembers advances a membership change by one step, whichever leader started it.
func (r *Raft) tendMembers() {
	r.dropRemovedPeers()
	if r.members.steady {
		return
	}
	//mutant:false change-advances-during-a-transfer
	if r.transfer.to != 0 {
		return // nothing is appended during a transfer
	}
	r.recordIncarnations()
	r.recordLabels()
	c := r.members.inForce()
	// The next step waits until both the configuration in force and an entry of this term are committed. Suppose that
	// an earlier leader appended a joint configuration. If this leader advanced from it sooner, the new voters alone
	// would commit it, and the old ones might never learn of it.
	//mutant:false 1 joint-left-before-commit
	//mutant:false 2 change-advances-before-first-commit
	//mutant:replace r.commitIndex r.disk.index joint-left-once-durable
	if c.Index > r.commitIndex || !r.hasCommittedInTerm() {
		return
	}
	switch {
	case c.Joint():
		r.appendConfiguration(c.afterJoint())
	case !c.IsVoter(r.config.ID):
		r.stepDown() // not before the commit (§4.2.2): perhaps no other server could commit the configuration
	case c.Pending():
		if next, ok := r.leavePending(c.Configuration); ok {
			r.appendConfiguration(next)
		}
	}
}

// leavePending returns the successor of the pending configuration c, or false while the change has to wait. Usually it
// waits until all new voters have caught up (§4.2.1), and then enters the joint configuration, C_old,new in §4.3:
//
//	c       (1 2 3) learners 4 5, to be (1 2 4 5)
//	result  (1 2 3)->(1 2 4 5)
//
// With c.Apart it does the part of the change that is possible now. If learner 5 is lagging:
//
//	c       (1 2 3) learners 4 5, to be (1 2 4 5)
//	step    (1 2 3) learners 4 5, to be (1 2 4) learners 5
//	result  (1 2 3)->(1 2 4) learners 5, to be (1 2 4 5)
//
// After that joint configuration the next one is pending again, until 5 is ready.
func (r *Raft) leavePending(c Configuration) (Configuration, bool) {
	// The learners that are to become voters, and are not ready for it.
	lagging := c.ids(func(m Member) bool { return r.promotionBlocker(m) != "" })
	//mutant:false atomic-change-split
	if len(lagging) > 0 && !c.Apart {
		return c, false
	}

	// The step is the change without their promotions. There may be nothing else left to do, or it may remove all the
	// voters that the lagging servers are to replace.
	step := c.retarget(lagging, Learner)
	anyVoter := slices.ContainsFunc(step.Members, func(m Member) bool { return m.Target == Voter })
	//mutant:false 2 change-leaves-no-voter
	if !step.Pending() || !anyVoter {
		return c, false
	}

	// From the joint configuration on, nothing commits without a quorum of the new voters. And the servers that leave
	// may be the only ones whose state machine has the state.
	//mutant:false 1 joint-with-unreachable-voters
	//mutant:false 2 change-drops-the-last-state
	if !r.hasNewQuorum(step) || r.dropsLastState(step) {
		return c, false
	}

	// The lagging servers get their target back, or no later step would promote them.
	return step.afterPending().retarget(lagging, Voter), true
}

// retarget returns c with a new target role for the members in ids.
func (c Configuration) retarget(ids []NodeID, target Suffrage) Configuration {
	if len(ids) == 0 {
		return c
	}
	c.Members = slices.Clone(c.Members)
	for i := range c.Members {
		if m := &c.Members[i]; slices.Contains(ids, m.ID) {
			m.Target = target
		}
	}
	return c
}

// hasNewQuorum reports whether a quorum of the new voters works, or the change is forced.
//
// That quorum must have persisted the pending configuration. No report shows a disk that has only just stalled, or had
// nothing to write, and a joint configuration that depends on it would block all writes.
func (r *Raft) hasNewQuorum(c Configuration) bool {
	return c.Forced || len(r.missingVoters(c)) == 0 && hasMajority(c.targetVoters(), r.hasConfiguration)
}

// hasConfiguration reports whether a member has persisted the configuration in force.
func (r *Raft) hasConfiguration(id NodeID) bool { return r.reached(id) >= r.members.inForce().Index }

// promotionBlocker returns the reason why a learner cannot be promoted yet (§4.2.1). It returns "" if the member is
// ready, or is not being promoted.
func (r *Raft) promotionBlocker(m Member) string {
	if !m.isPromoting() || m.ID == r.config.ID {
		return ""
	}
	p := r.peer(m.ID)
	switch {
	case p == nil:
		return "is not a learner yet"
	case r.versionProblem(m, p) != "": // checked first: it is the most likely reason why the learner has stopped
		return r.versionProblem(m, p)
	case !r.isActive(p):
		return "is not responding"
	case r.isReportedStalled(m.ID):
		return "is stalled"
	//mutant:false promotion-without-an-incarnation
	case m.Incarnation == 0:
		return "has not identified its data directory" // a lost disk would go undetected
	case !r.isCaughtUp(p), p.matchIndex < r.members.inForce().Index: // it needs that entry to vote: see mayVote
		return "is catching up"
	}
	return r.machineBlocker(p)
}

// notReady is promotionBlocker for Change.Ready, which also rejects a learner that applies entries too slowly.
func (r *Raft) notReady(m Member) string {
	if !m.isPromoting() || m.ID == r.config.ID {
		return ""
	}
	reason := r.promotionBlocker(m)
	if reason == "" && r.hasApplyLag(r.peer(m.ID)) {
		return "applies entries more than an election timeout after the leader"
	}
	return reason
}

// recordIncarnations writes the incarnations that members have reported into the configuration. That changes no quorum.
// A joint configuration is left alone, because its log index determines whether it can be rolled back.
func (r *Raft) recordIncarnations() {
	c := r.members.inForce()
	//mutant:false 1 incarnation-recorded-while-joint
	if c.Joint() || !slices.ContainsFunc(c.Members, r.isUnrecorded) {
		return
	}
	c.Members = slices.Clone(c.Members)
	for i := range c.Members {
		if m := &c.Members[i]; r.isUnrecorded(*m) {
			m.Incarnation = r.incarnationOf(m.ID)
		}
	}
	r.appendConfiguration(c.Configuration)
}

// isUnrecorded reports whether m has presented an incarnation that the configuration should have, and does not. A
// recorded one is final, except with UnsafeRejoin: a member that presents another has lost its disk.
func (r *Raft) isUnrecorded(m Member) bool {
	reported := r.incarnationOf(m.ID)
	if reported == 0 || reported == m.Incarnation {
		return false
	}
	//mutant:true 2 recorded-incarnation-overwritten
	return m.Incarnation == 0 || r.config.UnsafeRejoin
}

// isCaughtUp reports whether p's last catch-up round and the current one have each taken less than an election timeout.
// A server that does not respond starts no new round.
func (r *Raft) isCaughtUp(p *peer) bool {
	return p.caughtUp && r.ticks-p.roundStartedAt < uint64(r.config.ElectionTicks)
}

// countRound times catch-up rounds (§4.2.1). A round ends when the peer has the log as it was at the round's start. If
// one round took less than an election timeout, the remaining entries will, too.
func (r *Raft) countRound(p *peer) {
	if p.matchIndex < p.roundEnd {
		return
	}
	p.caughtUp = r.ticks-p.roundStartedAt < uint64(r.config.ElectionTicks)
	p.roundEnd, p.roundStartedAt = r.log.last, r.ticks
}

// ChangeWaits describes what the membership change in progress is waiting for, or returns "" if there is none. Only the
// leader knows the details.
func (r *Raft) ChangeWaits() string {
	c := r.members.inForce()
	switch {
	case r.members.steady || c.AtRest():
		return ""
	case r.role != Leader:
		return "for the leader"
	case r.transfer.to != 0:
		return fmt.Sprintf("for member %x to take over leadership", r.transfer.to)
	}
	if settled := max(c.Index, r.proposals.termFirst); r.commitIndex < settled {
		behind := c.ids(func(m Member) bool { return c.IsVoter(m.ID) && r.reached(m.ID) < settled })
		if c.Joint() {
			return "for quorums of the old and of the new voters; it is not yet on " + idList(behind)
		}
		return "for a quorum of the voters; it is not yet on " + idList(behind)
	}
	var waits []string
	for _, m := range c.Members {
		reason := r.promotionBlocker(m)
		if reason == "" {
			continue
		}
		waits = append(waits, fmt.Sprintf("member %x %s", m.ID, reason))
		if p := r.peer(m.ID); p.heard {
			waits[len(waits)-1] += fmt.Sprintf(", at entry %d of %d", p.matchIndex, r.log.last)
		}
	}
	switch missing := r.missingVoters(c.Configuration); {
	case c.Forced:
	case slices.ContainsFunc(missing, r.isReportedStalled):
		waits = append(waits, idList(missing)+" are stalled or not responding")
	case len(missing) > 0:
		waits = append(waits, idList(missing)+" are not responding")
	case len(waits) == 0 && !r.hasNewQuorum(c.Configuration):
		behind := slices.DeleteFunc(c.targetVoters(), r.hasConfiguration)
		return "for a quorum of the new voters; it is not yet on " + idList(behind)
	}
	if len(waits) == 0 && r.dropsLastState(c.Configuration) {
		return "for one of the new voters to have the state, which only members that are leaving have"
	}
	return strings.Join(waits, "; ")
}
