package raft

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Membership changes: ch. 4, by joint consensus (§4.3).

// Change says what the members are to be.
type Change struct {
	// ID is drawn at random by the caller, and never zero. A change with the same ID is the same change.
	ID uint64
	// Members is everything that is wanted, in any order. Of each member the core reads ID, Address, Suffrage,
	// Priority, Name and Data. An empty Address, Name or Data keeps the current one.
	Members []Member
	// Base is Configuration.Change of the configuration that the change was decided on. If another change has come
	// between, this one is rejected.
	Base uint64
	// Force allows the change although no majority of the new voters is heard.
	Force bool
	// Apart lets each member become what it is to be as soon as it can. Without it the whole change is made at
	// once, when all new voters have caught up, so that one server that never starts holds up everything. With it,
	// members that are to leave do not wait for those that are to come, so there may be fewer voters for a while.
	Apart bool
	// Ready rejects the change unless all servers that it makes voters are learners that have caught up. Without
	// it the change waits for them.
	Ready bool
}

// ChangeReason says why a change was not started.
type ChangeReason uint8

const (
	// ChangeInvalid: there can be no such configuration.
	ChangeInvalid ChangeReason = iota + 1
	// ChangeStale: the change was decided on a configuration that is not the latest.
	ChangeStale
	// ChangeBusy: another change, or a transfer, is in progress, or the leader has just been elected. Try again.
	ChangeBusy
	// ChangeUnreachable: the new voters that are heard would be no majority.
	ChangeUnreachable
	// ChangeNotLeader: the server that was asked does not lead. Try again.
	ChangeNotLeader
	// ChangeNotReady: a server that is to become a voter has not caught up. Only with Change.Ready.
	ChangeNotReady
)

// ChangeError says why a change was not started. Nothing has changed.
type ChangeError struct {
	ID          uint64 // Change.ID
	Reason      ChangeReason
	Detail      string
	Unreachable []NodeID // with ChangeUnreachable
}

func (e *ChangeError) Error() string { return "raft: membership change rejected: " + e.Detail }

// ChangeMembers makes the configuration what c wants, or asks the leader to. It does not wait until new voters
// have caught up as learners.
//
// Without an error the change has started or was forwarded, and Effects.Changes has the leader's response. The change
// has ended when a configuration whose Change is c.ID is AtRest and committed. Until a response comes the change
// can be given again, also to another leader. ChangeMembers fails with *ChangeError, or ErrNoLeader.
func (r *Raft) ChangeMembers(c Change) error {
	r.rouse()
	switch {
	case r.role == Leader:
		if e := r.beginChange(c); e != nil {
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
	if r.role == Leader && m.Term == r.currentTerm {
		e = r.beginForwarded(m.Change)
	}
	reply := ForwardChangeReply{Term: r.currentTerm, ID: m.Change.ID}
	if e != nil {
		reply.Reason, reply.Detail, reply.Unreachable = e.Reason, e.Detail, e.Unreachable
	}
	r.sendWhenTermDurable(from, reply)
}

// refusalsMax bounds the rejected changes that a leader remembers.
const refusalsMax = 64

// beginForwarded is beginChange for a forwarded change, which may come more than once: the follower asks again, or
// the network delivers a late copy.
//
// A change that was rejected permanently stays rejected in this term, and copies of it do not outlive the term. The
// follower was told that nothing has changed. If a learner has caught up since, or a voter is heard again, a copy
// would otherwise start the change after all.
func (r *Raft) beginForwarded(c Change) *ChangeError {
	for i := range r.refusals {
		if r.refusals[i].ID == c.ID {
			return &r.refusals[i]
		}
	}
	e := r.beginChange(c)
	if e != nil && e.Reason != ChangeBusy { // a caller that is told to try again does so under the same id
		r.refusals = append(r.refusals[max(0, len(r.refusals)+1-refusalsMax):], *e)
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

// beginChange appends the first configuration of the change, or returns why it does not.
func (r *Raft) beginChange(c Change) *ChangeError {
	now := r.members.inForce()
	refuse := func(reason ChangeReason, format string, args ...any) *ChangeError {
		return &ChangeError{ID: c.ID, Reason: reason, Detail: fmt.Sprintf(format, args...)}
	}
	switch {
	case c.ID == 0:
		return refuse(ChangeInvalid, "it has no ID")
	case now.Change == c.ID:
		return nil // the change has started before
	//mutant:false stale-change-accepted
	case c.Base != now.Change:
		return refuse(ChangeStale, "the membership has changed since this change was planned; read the members again")
	//mutant:false change-before-first-commit
	case r.commitIndex < r.proposals.termFirst:
		// Before that, this change could stand beside one of an earlier term, whose leader may yet commit it:
		// neither leader would know of the other's.
		return refuse(ChangeBusy, "the leader has just been elected")
	case r.transfer.to != 0:
		return refuse(ChangeBusy, "leadership is being transferred")
	}
	if now.Joint() {
		if now.Index <= r.commitIndex {
			return refuse(ChangeBusy, "a change is in progress, to %s", names(now.Voters()))
		}
		// The joint configuration is not committed, but an entry of this term is. So the configuration is of this
		// term, and no other leader has gone on from it. It can be rolled back: see "Rolling back a joint
		// configuration" in the package documentation.
		now.Configuration = now.oldHalf()
	}
	if slices.ContainsFunc(c.Members, Member.Labeled) {
		// Otherwise a change of Data alone, just before recordLabels, would cost the member its configured name.
		now.Configuration = now.WithLabels(r.config.Labels)
	}
	next, err := now.withTargets(c)
	if err != nil {
		return refuse(ChangeInvalid, "%v", err)
	}
	if next.labeled() {
		if e := r.rejectLabels(c.ID); e != nil {
			return e
		}
	}
	if silent := r.silentVoters(next); len(silent) > 0 && !c.Force {
		if r.ticks-r.ledSince < uint64(r.config.ElectionTicks) {
			return refuse(ChangeBusy, "the leader has just been elected, and has not yet heard from %s", names(silent))
		}
		e := refuse(ChangeUnreachable,
			"without %s, which the leader cannot reach, the new voters have no quorum", names(silent))
		e.Unreachable = silent
		return e
	}
	for _, m := range next.Members {
		was, _ := now.Member(m.ID) // a server that was to become a voter before may go on catching up
		if lacks := r.notReady(m); lacks != "" && c.Ready && !was.isPromoting() {
			return refuse(ChangeNotReady, "member %x %s", m.ID, lacks)
		}
	}
	r.appendConfiguration(next)
	return nil
}

// withTargets is c with what the change wants as its target. New servers start as learners.
func (c Configuration) withTargets(change Change) (Configuration, error) {
	next := Configuration{Change: change.ID, Forced: change.Force, Apart: change.Apart}
	for _, m := range c.Members {
		m.Target = NonMember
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

// oldHalf is the old half of a joint configuration, at rest.
func (c Configuration) oldHalf() Configuration {
	back := c
	back.Members = slices.Clone(c.Members)
	for i := range back.Members {
		m := &back.Members[i]
		m.Suffrage, m.Target, m.Old = m.Old, m.Old, NonMember
	}
	return back
}

// afterPending is what follows a pending configuration: the joint one, or the end of the change if the voters stay
// the same.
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

// afterJoint is what follows a joint configuration.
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

// silentVoters returns the new voters that are not heard, if the others are no majority. Voters that are still to
// be added do not count as silent: the change waits for them as learners.
func (r *Raft) silentVoters(c Configuration) []NodeID {
	var silent []NodeID
	voters := 0
	for _, m := range c.Members {
		if m.Target != Voter {
			continue
		}
		voters++
		if m.Suffrage == Voter && m.ID != r.config.ID && !r.hears(r.peer(m.ID)) {
			silent = append(silent, m.ID)
		}
	}
	if voters-len(silent) > voters/2 {
		return nil
	}
	return silent
}

// hears reports whether p has responded to this leader lately. A new leader has heard no server yet.
func (r *Raft) hears(p *peer) bool { return p.heard && p.heardWithin(r.ticks, r.config.ElectionTicks) }

// appendConfiguration appends the entry that puts c in force.
func (r *Raft) appendConfiguration(c Configuration) {
	e := Entry{Term: r.currentTerm, Index: r.log.last + 1, Type: EntryConfiguration, Data: AppendConfiguration(nil, c)}
	r.proposals.uncommitted += e.Size()
	r.append(e)
}

// tendMembers takes the next step of a change, whichever leader started it.
func (r *Raft) tendMembers() {
	r.dropRemovedPeers()
	if r.members.steady {
		return
	}
	if r.transfer.to != 0 {
		return // nothing is appended during a transfer
	}
	r.recordIncarnations()
	r.recordLabels()
	c := r.members.inForce()
	// The next step waits until the configuration in force is committed, and an entry of this term too. Suppose
	// that an earlier leader has appended a joint configuration. If this leader went on from it sooner, the new
	// voters alone would commit it, and the old ones might know nothing of it.
	//mutant:false 1 joint-left-before-commit
	if c.Index > r.commitIndex || r.commitIndex < r.proposals.termFirst {
		return
	}
	switch {
	case c.Joint():
		r.appendConfiguration(c.afterJoint())
	case !c.IsVoter(r.config.ID):
		r.stepDown() // only now (§4.2.2): before, perhaps no other server could have committed the configuration
	case c.Pending():
		if next, ok := r.enter(c.Configuration); ok {
			r.appendConfiguration(next)
		}
	}
}

// enter returns what follows a pending configuration, or false as long as the new voters could not decide at once.
func (r *Raft) enter(c Configuration) (Configuration, bool) {
	late := c.ids(func(m Member) bool { return r.lacks(m) != "" })
	if len(late) > 0 && !c.Apart {
		return c, false
	}
	now := c.retarget(late, Learner) // a server that is late stays a learner for now
	anyVoter := slices.ContainsFunc(now.Members, func(m Member) bool { return m.Target == Voter })
	if !now.Pending() || !anyVoter || !r.maySettle(now) || r.dropsLastState(now) {
		return c, false
	}
	return now.afterPending().retarget(late, Voter), true
}

// retarget is c with another target for some members.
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

// maySettle reports whether a majority of the new voters is heard, or need not be.
func (r *Raft) maySettle(c Configuration) bool { return c.Forced || len(r.silentVoters(c)) == 0 }

// lacks says what a learner lacks to become a voter (§4.2.1). It is empty for a member that lacks nothing, or is
// not to become a voter.
func (r *Raft) lacks(m Member) string {
	if !m.isPromoting() || m.ID == r.config.ID {
		return ""
	}
	if lacks := r.behind(m); lacks != "" {
		return lacks
	}
	return r.onProbation(r.peer(m.ID))
}

// notReady is lacks for Change.Ready, before the change starts. A probation is no reason to reject the change: the
// host asks for the learner's version only once it has started.
func (r *Raft) notReady(m Member) string {
	if !m.isPromoting() || m.ID == r.config.ID {
		return ""
	}
	lacks := r.behind(m)
	if lacks == "" && r.appliesLate(r.peer(m.ID)) {
		return "applies entries more than an election timeout after the leader"
	}
	return lacks
}

// behind says in what a learner's log or state machine is behind, or is empty.
func (r *Raft) behind(m Member) string {
	p := r.peer(m.ID)
	switch {
	case p == nil:
		return "is not a learner yet"
	case r.tooOld(m, p) != "": // first: it has most likely stopped because of that
		return r.tooOld(m, p)
	case !r.hears(p):
		return "is not responding"
	case m.Incarnation == 0:
		return "has not identified its data directory" // without it, its loss would go unnoticed
	case !r.isCaughtUp(p), p.matchIndex < r.members.inForce().Index: // without that entry it does not vote: see mayVote
		return "is catching up"
	}
	return r.machineLacks(p)
}

// recordIncarnations writes the data directories that members have shown into the configuration. That changes no
// quorum. A joint configuration is left alone, because its index in the log says whether it can be taken back.
func (r *Raft) recordIncarnations() {
	c := r.members.inForce()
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

func (r *Raft) isUnrecorded(m Member) bool {
	shown := r.incarnationOf(m.ID)
	return shown != 0 && (m.Incarnation == 0 || r.config.UnsafeRejoin && m.Incarnation != shown)
}

// isCaughtUp reports whether p's last round was short, and the one in progress is not yet longer. A server that is
// not heard starts no new round.
func (r *Raft) isCaughtUp(p *peer) bool {
	return p.caughtUp && r.ticks-p.roundBegan < uint64(r.config.ElectionTicks)
}

// countRound measures how long a server takes to catch up with the log as it was when the round started, again and
// again (§4.2.1). If a round was faster than an election timeout, the rest will be, too.
func (r *Raft) countRound(p *peer) {
	if p.matchIndex < p.roundEnd {
		return
	}
	p.caughtUp = r.ticks-p.roundBegan < uint64(r.config.ElectionTicks)
	p.roundEnd, p.roundBegan = r.log.last, r.ticks
}

// ChangeWaits says what the change in progress waits for, as far as this server knows. It is empty at rest. Only a
// leader knows much.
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
			return "for quorums of the old and of the new voters; it is not yet on " + names(behind)
		}
		return "for a quorum of the voters; it is not yet on " + names(behind)
	}
	var waits []string
	for _, m := range c.Members {
		lacks := r.lacks(m)
		if lacks == "" {
			continue
		}
		waits = append(waits, fmt.Sprintf("member %x %s", m.ID, lacks))
		if p := r.peer(m.ID); p.heard {
			waits[len(waits)-1] += fmt.Sprintf(", at entry %d of %d", p.matchIndex, r.log.last)
		}
	}
	if silent := r.silentVoters(c.Configuration); len(silent) > 0 && !c.Forced {
		waits = append(waits, names(silent)+" are not responding")
	}
	if len(waits) == 0 && r.dropsLastState(c.Configuration) {
		return "for one of the new voters to have the state, which only members that are leaving have"
	}
	return strings.Join(waits, "; ")
}
