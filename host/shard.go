package host

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/host/internal/queue"
	"github.com/balsa-raft/balsa/internal/network/batchsend"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/trace"
	"github.com/balsa-raft/balsa/wire"
)

// inputKind says what has come in.
type inputKind uint8

const (
	inputMessage  inputKind = iota + 1
	inputProposed           // callers have put proposals into Group.proposed
	inputRetry              // one is to be proposed again
	inputRead
	inputPersisted   // the writer has made a save durable
	inputApplied     // the applier has applied entries, or restored a snapshot
	inputRefilled    // the applier has restored a state machine that had lost its state
	inputLoaded      // old entries were read back from the log
	inputUnreachable // the connection to a peer broke, or could not be made
	inputWaiter
	inputChangeAbandoned // the caller of a change of the members has left
	inputConfigured      // a configuration was applied
	inputIntroduced      // a member has presented its incarnation, which the configuration does not have yet
	inputRejected        // a peer rejects this member because of its data directory
	inputSnapshotted     // the snapshotter has made a snapshot durable
	inputSnapshotSent    // the sender has sent a snapshot to a member, or has given up
	inputFailed
	inputJoined // a group was joined while the host is running
	inputLeave  // a group leaves the host
	inputBeat   // another host gives a sign of life

	inputVersion // a learner was asked for its command version
	inputDigests // another member has sent its digests
)

// input is one thing that has come in for a group. Its kind says which of the fields after the first two are set.
type input struct {
	kind  inputKind
	group *Group // nil for inputUnreachable, and for an inputFailed of the whole host

	from          raft.NodeID // the peer that the input comes from, or is about
	message       raft.Message
	proposal      *Proposal
	read          *sharedRead
	waiter        waiter
	change        *MembersChange        // inputChangeAbandoned
	configuration *raft.ConfigurationAt // inputConfigured
	incarnation   uint64                // inputIntroduced: of the data directory of from
	version       uint32                // inputVersion: that from knows; zero if it did not respond
	seq           uint64                // inputPersisted: raft.Save.Seq of the last save that is durable
	applied       raft.Index            // inputApplied, inputRefilled: the last entry that was applied
	compact       raft.Index            // inputSnapshotted: up to here the log can go
	spare         spare                 // inputSnapshotted: see Group.compact
	load          raft.Load             // inputLoaded
	entries       []raft.Entry          // inputLoaded
	err           error                 // inputFailed, inputRejected
}

// Shard owns the cores of its groups: only Step touches them.
type Shard struct {
	host   *Host
	inbox  *queue.Inbox[input]
	groups []*Group // in the order in which it has heard of them

	stepping sync.Mutex           // held by the goroutine that steps the shard: see stepInline
	clock    func() time.Duration // for steps in other goroutines; nil if there must be none

	awake    []*Group // those that are ticked: see awakeGroups
	detector failureDetector

	digestSchedule digestSchedule
	scheduled      int // the position of scheduleSnapshots in groups

	batch  []input  // scratch
	active []*Group // those that may have effects to carry out

	flusher     batchsend.Sender // of the host's transport; nil if it has none
	unflushed   []unflushed
	onlyApplied bool // the current step has no tick, and no input but inputApplied

	tick   time.Duration // how long a tick is
	ticked time.Duration // when the last tick was
	ticks  uint64        // how many there were
	now    time.Duration // when the current step started
	slept  bool          // the clock may have stood still since the last step
	idle   idleState

	warnAt  time.Duration // the next warning of an ignored message comes no sooner
	leftOut int           // messages that were ignored since the last warning
}

// Step gives the cores all that has come in, and the time, and carries out their effects. It reports whether there
// is more to do. clock returns the time since some fixed moment, and never goes back.
func (s *Shard) Step(clock func() time.Duration) (more bool) {
	s.take()
	if s.host.config.Tracer != nil && len(s.batch) > 0 {
		s.host.hop(0, trace.Taken, 0, 0)
	}
	// The clock is read after the inbox. Suppose it was read before, and the process paused between the two. What
	// came during the pause would then be handled at a time before it came: a read could be served under a lease
	// that has ended, and a promise would start before the request that it responds to.
	s.now = clock()
	if s.slept {
		s.wakeUp()
	}
	s.catchUp()
	for i := range s.batch {
		s.noteInput(&s.batch[i])
		s.accept(&s.batch[i])
	}
	s.passTime(s.now)
	for _, g := range s.active {
		g.onShard.active = false
		if g.Err() == nil {
			g.onShard.proposeBatch()
			g.onShard.askHeld(s.now)
			s.carryOut(g)
			s.giveAgain(g)
			g.onShard.followDrains()
			s.park(g)
		}
	}
	s.flush()
	clear(s.active)
	s.active = s.active[:0]
	return s.endsSleep() || !s.inbox.Empty()
}

// take makes what has come in the batch. No read joins the batch afterwards: it would count as if it had started before
// the clock was read.
func (s *Shard) take() {
	s.batch, s.onlyApplied = s.inbox.Take(s.batch), true
	for i := range s.batch {
		in := &s.batch[i]
		if in.kind == inputRead {
			in.group.closeRead(in.read)
		}
		s.onlyApplied = s.onlyApplied && in.kind == inputApplied
	}
}

// passTime gives the cores a tick, if it is time for one. Step gives them messages first. So after a pause of the
// process they hear what arrived meanwhile before they conclude from the time that nobody has spoken. For the same
// reason a long pause counts as one tick, besides those that catchUp has delivered.
func (s *Shard) passTime(now time.Duration) {
	if now < s.ticked+s.tick {
		return
	}
	if s.host.config.Meter != nil {
		s.measureStall(now)
	}
	if s.ticked += s.tick; now >= s.ticked+s.tick {
		s.ticked = now
	}
	s.tickGroups()
}

func (s *Shard) tickGroups() {
	s.ticks++
	s.onlyApplied = false
	s.host.dropPeers()
	s.followReplacedHosts()
	s.watch()
	s.checkDigests()
	for _, g := range s.awakeGroups() {
		if g.Err() == nil {
			s.tickGroup(g)
		}
	}
	s.scheduleSnapshots()
}

func (s *Shard) tickGroup(g *Group) {
	waits := g.onShard.awaitsTick()
	if waits {
		s.idle.busy = s.ticks
		s.activate(g)
	} else {
		g.onShard.raft.Clock(raft.Nanos(s.now))
	}
	g.onShard.raft.Tick()
	g.onShard.pausedTerm = 0
	g.onShard.dropAbandonedReads()
	g.onShard.dropFinished()
	g.onShard.tickWaiters()
	g.onShard.followCommitted()
	g.onShard.dropForks()
	g.onShard.recordCommit()
	g.onShard.checkRemoval()
	g.onShard.tickRejoin()
	g.onShard.askForState()
	g.onShard.tickFetch()
	s.mayQuiesce(g)
	if !waits && !g.onShard.raft.IsIdle() {
		s.noteEffects(g)
		s.enlist(g) // not activate, which would wake a group that has just quiesced
	}
}

// awaitsTick reports whether anything waits here that the next step may bring forward, though nothing comes in.
func (g *shardSide) awaitsTick() bool {
	r := &g.readers
	return len(g.held)+len(g.batcher.forwards)+len(g.waiters)+len(r.held)+len(r.leased)+len(r.asked)+len(r.ready) > 0 ||
		g.lag.awaited > 0 || g.lag.late.Load() || g.refill.lacks.Load() || g.raft.Asleep()
}

// giveAgain gives the core the proposals that have just been rejected, if another leader is known by now.
func (s *Shard) giveAgain(g *Group) {
	if g.onShard.takenBack {
		g.onShard.takenBack = false
		g.onShard.proposeHeld()
		s.carryOut(g)
	}
}

// activate has the group's effects carried out at the end of this step. It comes before any input to the group's
// core, which thus knows the time of the step.
func (s *Shard) activate(g *Group) {
	if !g.onShard.active {
		s.enlist(g)
		g.onShard.raft.Clock(raft.Nanos(s.now))
		s.unpark(g)
	}
}

func (s *Shard) enlist(g *Group) {
	g.onShard.active = true
	s.active = append(s.active, g)
}

// wakeUp takes in that the clock may have stood still: nobody knows how much time has passed since the last step.
func (s *Shard) wakeUp() {
	s.slept = false
	for _, g := range s.groups {
		switch {
		case g.Err() != nil:
		case g.onShard.quiescence.parked: // its core has no lease
			g.onShard.sleptUntil(s.now)
		default:
			s.activate(g)
			g.onShard.raft.Slept()
			g.onShard.sleptUntil(s.now)
		}
	}
}

func (s *Shard) accept(in *input) {
	g := in.group
	switch {
	case g == nil:
		s.acceptForAll(in)
		return
	case in.kind == inputLeave: // also if the group has stopped by itself
		g.onShard.recordCommit()
		s.leave(g)
		return
	case g.Err() != nil:
		in.refuse(g.Err())
		return
	case in.kind == inputDigests: // before activate, which would wake a quiescent group
		g.onShard.receiveDigests(in.from, in.message.(raft.Digests))
		return
	case g.onShard.staysQuiescent(in):
		return
	}
	s.activate(g)
	switch in.kind {
	case inputJoined:
		s.joined(g)
	case inputMessage:
		s.receive(g, in)
	case inputProposed:
		g.onShard.holdProposed()
	case inputRetry:
		g.onShard.hold(in.proposal)
	case inputRead:
		g.onShard.beginRead(in.read, s.now)
	case inputWaiter:
		g.onShard.beginWaiter(in.waiter)
	case inputChangeAbandoned:
		in.change.abandon(g)
	case inputConfigured:
		g.onShard.configured(*in.configuration)
	case inputIntroduced:
		g.onShard.introduced(in.from, in.incarnation)
	case inputRejected:
		g.onShard.rejectedByPeer(in.err)
	case inputPersisted:
		g.onShard.raft.Persisted(in.seq)
		if s.host.config.Tracer != nil {
			s.host.hop(g.id, trace.Matched, 0, g.onShard.raft.Status().DurableIndex)
		}
	case inputApplied:
		g.onShard.applied = in.applied
		g.onShard.reportMachine()
		g.onShard.raft.Applied(in.applied)
		g.onShard.endReady()
	case inputRefilled:
		g.onShard.applied = in.applied
		g.onShard.reportMachine()
		g.onShard.endReady()
	case inputVersion:
		g.onShard.raft.ReportMachine(raft.MachineReport{ID: in.from, CommandVersion: in.version})
	case inputLoaded:
		g.onShard.raft.Loaded(in.load, in.entries)
	case inputSnapshotted:
		g.compact(in.compact, in.spare)
	case inputSnapshotSent:
		g.onShard.raft.SnapshotSent(in.from)
	case inputFailed:
		g.onShard.fail(in.err)
	}
}

func (s *Shard) acceptForAll(in *input) {
	switch in.kind {
	case inputBeat:
		s.heardBeat(in.from, in.message.(raft.Beat))
		return
	case inputUnreachable:
		s.broke(in.from)
	}
	for _, g := range s.groups {
		switch {
		case g.Err() != nil:
		case in.kind == inputUnreachable && g.onShard.quiescence.parked: // watch wakes it, if it must wake
		case in.kind == inputUnreachable:
			s.activate(g)
			g.onShard.raft.Unreachable(in.from)
		case in.kind == inputFailed:
			g.onShard.fail(in.err)
		}
	}
}

// refuse ends the call that has come in, if it is one, because its group has stopped. Proposals ended when the
// group stopped.
func (in *input) refuse(err error) {
	switch in.kind {
	case inputWaiter:
		in.waiter.end(err)
	case inputRead:
		in.group.endReads([]*sharedRead{in.read}, 0, err)
	}
}

func (s *Shard) receive(g *Group, in *input) {
	switch m := in.message.(type) {
	case raft.ForwardProposals:
		g.onShard.batcher.put(in.from, m)
		return
	case raft.InstallSnapshotReply:
		g.onShard.serveFetch(in.from, m)
		return
	case raft.Repair:
		s.fetched(g, in.from, m)
		return
	case raft.TimeoutNow:
		s.host.observeTransfer(m.Term + 1)
	case raft.RequestVote:
		if m.Transfer {
			s.host.observeTransfer(m.Term)
		}
	}
	if !g.onShard.leadsTwice(in.from, in.message) && !g.declines(in.message) {
		s.deliver(g, in.from, in.message)
	}
}

func (s *Shard) deliver(g *Group, from raft.NodeID, m raft.Message) {
	if g.onShard.known.contradicts(m) || g.onShard.leadsFork(from, m) {
		g.onShard.keepLostWrite(from)
		return
	}
	err := g.onShard.raft.Receive(from, m)
	if m, ok := m.(raft.AppendEntries); ok && err == nil {
		g.lag.committed = max(g.lag.committed, m.LeaderCommit)
		if g.timeline != nil && g.onShard.raft.Leader() == from {
			g.timeline.Heard(m.Term, m.LeaderCommit)
		}
	}
	var bad *raft.BadMessageError
	switch {
	case errors.As(err, &bad):
		s.ignored(g, err)
	case err != nil && isIncompleteLeader(err):
		g.onShard.keepLostWrite(from)
	case err != nil:
		g.onShard.fail(err)
	case g.onShard.raft.HearsLeader(): // asked now, because the leader's connection may have broken by the next tick
		g.onShard.silence, g.onShard.stranger = 0, 0
	}
}

// warnEvery is how often ignored messages are reported. A peer that floods this member must not flood its logger,
// too.
const warnEvery = time.Minute

func (s *Shard) ignored(g *Group, err error) {
	if s.now < s.warnAt {
		s.leftOut++
		return
	}
	s.host.logger.Warn("ignored an invalid message", "group", uint64(g.id), "error", err, "leftOut", s.leftOut)
	s.warnAt, s.leftOut = s.now+warnEvery, 0
}

// carryOut starts everything that the core wants done. Disk and network work in parallel (§10.2.1): the core
// itself withholds what must wait for the disk.
func (s *Shard) carryOut(g *Group) {
	if s.host.config.Tracer != nil {
		s.host.hop(g.id, trace.Stepped, 0, 0)
	}
	e := g.onShard.raft.Effects()
	if s.host.config.Tracer != nil {
		g.onShard.hopEffects(&e)
	}
	for _, ev := range e.Events { // first: the Observer hears of an election before the messages that follow from it
		s.host.observe(g, ev)
	}
	if e.Configuration != nil || g.vouch.words.Load() != nil { // before the messages: some may be to new members
		g.onShard.followConfiguration(e.Configuration)
	}
	g.onShard.outgrowMembers()
	if e.Stranger != 0 {
		g.onShard.unknownTo(e.Stranger)
	}
	if e.Vouch.ID != 0 {
		g.vouchedFor(e.Vouch)
	}
	for _, peer := range e.AskVersion {
		g.onShard.askVersion(peer)
	}
	for _, a := range e.Changes {
		g.changeAnswered(a)
	}
	g.onShard.noteQuiescence(e.Messages)
	g.onShard.markCommit()
	for _, m := range e.Messages {
		s.send(g, m)
	}
	if e.Restore != nil {
		s.host.applier.put(applyWork{group: g, restore: e.Restore})
	}
	for _, peer := range e.Send {
		s.host.sender.inbox.Put(sendWork{group: g, peer: peer}, 0, 0)
	}
	if len(e.Apply) > 0 {
		g.onShard.fingerprint(e.Apply)
		s.host.applier.put(applyWork{group: g, entries: e.Apply, since: s.now})
	}
	if e.Save != nil { // after the applier: Go runs the goroutine first that was woken last
		s.host.writer.put(g, e.Save)
	}
	for _, l := range e.Load {
		if l.For == 0 {
			s.host.reader.inbox.Put(loadWork{group: g, load: l}, 0, 0)
		} else {
			s.host.sender.inbox.Put(sendWork{group: g, load: &l}, 0, 0)
		}
	}
	for _, r := range e.Reads {
		g.onShard.confirmed(r)
	}
	for _, r := range e.Refused {
		g.onShard.refused(r)
	}
	if len(e.Aborted) > 0 {
		g.onShard.aborted(e.Aborted)
	}
	g.onShard.publish()
	g.onShard.notifyChanges(e.Events)
	for _, ev := range e.Events { // after publish: the caller of a transfer may ask at once who leads
		g.followTransfers(ev)
	}
}

// close ends all calls that wait. Proposals have ended before.
func (s *Shard) close(err error) {
	s.inbox.Close()
	for _, g := range s.groups {
		g.onShard.endCalls(err)
	}
	s.take()
	for i := range s.batch {
		s.batch[i].refuse(err)
	}
}

// unflushed is a peer for which the current step has queued messages.
type unflushed struct {
	peer    raft.NodeID
	mayWait bool // all of them only announce a commit that nobody is known to wait for
}

// send passes a message to the transport. It leaves by the end of the step: see flush.
func (s *Shard) send(g *Group, m raft.Envelope) {
	if g.isFenced(m.To) {
		return
	}
	p := wire.Packet{Group: g.id, Message: m.Message}
	if s.flusher == nil {
		s.host.transport.Send(m.To, p)
		return
	}
	s.flusher.Queue(m.To, p)
	// A peer that waits for a commit gets it at once. What follows from Applied alone is for the others.
	request, ok := m.Message.(raft.AppendEntries)
	mayWait := s.onlyApplied && ok && len(request.Entries) == 0
	if i := slices.IndexFunc(s.unflushed, func(u unflushed) bool { return u.peer == m.To }); i >= 0 {
		s.unflushed[i].mayWait = s.unflushed[i].mayWait && mayWait
	} else {
		s.unflushed = append(s.unflushed, unflushed{m.To, mayWait})
	}
}

// flush sends the messages of this step, with one write for each peer.
func (s *Shard) flush() {
	for _, u := range s.unflushed {
		s.flusher.Flush(u.peer, u.mayWait)
	}
	s.unflushed = s.unflushed[:0]
}
