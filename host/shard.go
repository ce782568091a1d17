package host

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/host/internal/queue"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/batchsend"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/trace"
	"github.com/balsa-raft/balsa/wire"
)

// inputKind is the type of an input.
type inputKind uint8

const (
	inputMessage  inputKind = iota + 1
	inputProposed           // callers have put proposals into Group.proposed
	inputRetry              // a proposal must be retried
	inputRead
	inputPersisted   // the writer has made a save durable
	inputApplied     // the applier has applied entries, or restored a snapshot
	inputRecovered   // the applier has restored a state machine that had lost its state
	inputLoaded      // old entries were read back from the log
	inputUnreachable // the connection to a peer broke, or could not be established
	inputWaiter
	inputChangeAbandoned // the caller has abandoned a membership change
	inputConfigured      // a configuration was applied
	inputIntroduced      // a member has presented its incarnation, which the configuration does not have yet
	inputRejected        // a peer rejects this member because of its data directory
	inputSnapshotted     // the snapshotter has made a snapshot durable
	inputSnapshotSent    // the sender has sent a snapshot to a member, or has given up
	inputFailed
	inputJoined // a group was joined while the host is running
	inputLeave  // a group leaves the host
	inputBeat   // a host-level heartbeat has arrived

	inputVersion // a learner has responded with its command version
	inputDigests // another member has sent its digests
)

// input is one item in the shard's inbox. Its kind determines which of the fields after the first two are set.
type input struct {
	kind  inputKind
	group *Group // nil for inputUnreachable, and for an inputFailed of the whole host

	from          raft.NodeID // the peer that the input comes from, or is about
	message       raft.Message
	proposal      *Proposal
	read          *sharedRead
	waiter        waiter
	joined        *shardGroup           // inputJoined
	change        *MembersChange        // inputChangeAbandoned
	configuration *raft.ConfigurationAt // inputConfigured
	incarnation   uint64                // inputIntroduced: the incarnation of from
	version       uint32                // inputVersion: the version that from supports; zero if it did not respond
	seq           uint64                // inputPersisted: raft.Save.Seq of the last save that is durable
	applied       raft.Index            // inputApplied, inputRecovered: the applied index
	compact       raft.Index            // inputSnapshotted: the log can be compacted up to this index
	retention     retention             // inputSnapshotted: see Group.compact
	load          raft.Load             // inputLoaded
	entries       []raft.Entry          // inputLoaded
	err           error                 // inputFailed, inputRejected
}

// Shard owns the cores of its groups: only Step touches them.
type Shard struct {
	host     *Host
	inbox    *queue.Inbox[input]
	groups   []*shardGroup // in the order in which the shard learned of them
	byHandle map[*Group]*shardGroup

	peers       []peerAddress // as reported to the transport
	recheckSoon bool          // call Transport.Recheck at the next tick

	stepping sync.Mutex           // held by the goroutine that steps the shard: see stepInline
	clock    func() time.Duration // for steps in other goroutines; nil if there must be none

	awake    []*shardGroup // those that are ticked: see awakeGroups
	detector failureDetector

	digestSchedule digestSchedule
	scheduled      int // the position of scheduleSnapshots in groups

	batch  []input       // scratch
	active []*shardGroup // groups that may have effects to dispatch

	flusher     batchsend.Sender // the transport's batching interface; nil if it has none
	unflushed   []unflushed
	onlyApplied bool // the current step has no tick, and no input but inputApplied

	tick      time.Duration // the tick interval
	ticked    time.Duration // the time of the last tick
	ticks     uint64        // the number of ticks so far
	now       time.Duration // when the current step started
	suspended bool          // the clock may have stopped since the last step
	idle      idleState

	warnAt     time.Duration // the earliest time for the next warning about an ignored message
	suppressed int           // messages that were ignored since the last warning
}

// Step feeds the cores all queued inputs and the time, and dispatches their effects. It reports whether there is more
// to do. clock must be monotonic.
func (s *Shard) Step(clock func() time.Duration) (more bool) {
	s.take()
	if s.host.config.Tracer != nil && len(s.batch) > 0 {
		s.host.hop(0, trace.Taken, 0, 0)
	}
	// Read the clock after the inbox. Otherwise, if the process paused between the two, inputs that arrived during the
	// pause would be handled at a time before their arrival: a read could be served under an expired lease, and a lease
	// promise would start before the request that it responds to.
	s.now = clock()
	if s.suspended {
		s.handleSuspend()
	}
	s.deliverSkippedTicks()
	for i := range s.batch {
		s.noteInput(&s.batch[i])
		s.handleInput(&s.batch[i])
	}
	s.maybeTick(s.now)
	for _, g := range s.active {
		g.active = false
		if g.shared.Err() == nil {
			g.proposeBatch()
			g.requestHeld(s.now)
			s.carryOut(g)
			s.retryRejected(g)
			g.completeDrains()
			s.park(g)
		}
	}
	s.flush()
	clear(s.active)
	s.active = s.active[:0]
	return s.leavesIdle() || !s.inbox.Empty()
}

func (s *Shard) stepAt(now time.Duration) (more bool) {
	return s.Step(func() time.Duration { return now })
}

// take moves the inbox into the batch. No read may join the batch afterwards: it would count as if it had started
// before the clock was read.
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

// maybeTick ticks the cores if a tick is due. Step delivers messages first, so that after a process pause the cores see
// what arrived meanwhile before their timeouts fire. For the same reason a long pause counts as one tick, besides those
// that deliverSkippedTicks has delivered.
func (s *Shard) maybeTick(now time.Duration) {
	if now < s.ticked+s.tick {
		return
	}
	if s.host.config.Meter != nil {
		s.measureStall(now)
	}
	s.ticked += s.tick
	if now >= s.ticked+s.tick {
		s.ticked = now
	}
	s.tickGroups()
}

func (s *Shard) tickGroups() {
	s.ticks++
	s.onlyApplied = false
	s.dropPeers()
	s.followReplacedHosts()
	s.tickDetector()
	s.checkDigests()
	for _, g := range s.awakeGroups() {
		if g.shared.Err() == nil {
			s.tickGroup(g)
		}
	}
	s.scheduleSnapshots()
}

func (s *Shard) tickGroup(g *shardGroup) {
	pending := g.hasPendingWork()
	if pending {
		s.idle.busy = s.ticks
		s.activate(g)
	} else {
		g.raft.Clock(raft.Nanos(s.now))
	}
	g.raft.Tick()
	g.pausedTerm = 0
	g.dropAbandonedReads()
	g.dropFinished()
	g.tickWaiters()
	g.followCommitted()
	g.history.DropForks()
	g.history.RecordCommit()
	g.checkRemoval()
	g.tickRejoin()
	g.requestState()
	g.tickFetch()
	s.mayQuiesce(g)
	if !pending && !g.raft.IsIdle() {
		s.noteEffects(g)
		s.markActive(g) // not activate, which would wake a group that has just quiesced
	}
}

// hasPendingWork reports whether the group has work that the next step may advance even without input.
func (g *shardGroup) hasPendingWork() bool {
	r := &g.readers
	calls := len(g.held) + len(g.batcher.forwards) + len(g.waiters)
	reads := len(r.held) + len(r.leased) + len(r.requests) + len(r.ready)
	isBehind := g.lag.awaited > 0 || g.shared.lagging.Load() || g.shared.recovery.stateLost.Load()
	return calls+reads > 0 || isBehind || g.raft.Asleep()
}

// retryRejected resubmits the proposals that have just been rejected, if another leader is known by now.
func (s *Shard) retryRejected(g *shardGroup) {
	if g.retryNow {
		g.retryNow = false
		g.proposeHeld()
		s.carryOut(g)
	}
}

// activate schedules the group's effects for the end of this step. It must precede any input to the group's core,
// because it also sets the core's clock.
func (s *Shard) activate(g *shardGroup) {
	if !g.active {
		s.markActive(g)
		g.raft.Clock(raft.Nanos(s.now))
		s.unpark(g)
	}
}

func (s *Shard) markActive(g *shardGroup) {
	g.active = true
	s.active = append(s.active, g)
}

func (s *Shard) noteSuspend() { s.suspended = true }

// handleSuspend handles a possible stop of the clock: the time since the last step is unknown.
func (s *Shard) handleSuspend() {
	s.suspended = false
	for _, g := range s.groups {
		switch {
		case g.shared.Err() != nil:
		case g.quiescence.parked: // its core has no lease
			g.noteSuspend(s.now)
		default:
			s.activate(g)
			g.raft.Slept()
			g.noteSuspend(s.now)
		}
	}
}

func (s *Shard) handleInput(in *input) {
	if in.group == nil {
		s.handleHostInput(in)
		return
	}
	if in.kind == inputJoined {
		s.adopt(in.joined)
	}
	g := s.byHandle[in.group] // nil once it has left
	switch {
	case in.kind == inputLeave: // also if the group has stopped by itself
		g.history.RecordCommit()
		s.leave(g)
		return
	case in.group.Err() != nil:
		in.reject(in.group.Err())
		return
	case in.kind == inputDigests: // before activate, which would wake a quiescent group
		g.receiveDigests(in.from, in.message.(raft.Digests))
		return
	case g.staysQuiescent(in):
		return
	}
	s.activate(g)
	s.handleGroupInput(g, in)
}

// handleGroupInput handles an input of a group that is running and awake.
func (s *Shard) handleGroupInput(g *shardGroup, in *input) {
	switch in.kind {
	case inputJoined:
		s.joined(g)
	case inputMessage:
		s.receive(g, in)
	case inputProposed:
		g.holdProposed()
	case inputRetry:
		g.hold(in.proposal)
	case inputRead:
		g.startRead(in.read, s.now)
	case inputWaiter:
		g.startWaiter(in.waiter)
	case inputChangeAbandoned:
		in.change.abandon(g)
	case inputConfigured:
		g.configured(*in.configuration)
	case inputIntroduced:
		g.introduced(in.from, in.incarnation)
	case inputRejected:
		g.rejectedByPeer(in.err)
	case inputPersisted:
		g.raft.Persisted(in.seq)
		if s.host.config.Tracer != nil {
			s.host.hop(g.id, trace.Matched, 0, g.raft.Status().DurableIndex)
		}
	case inputApplied:
		g.applied = in.applied
		g.reportMachine()
		g.raft.Applied(in.applied)
		g.completeReady()
	case inputRecovered:
		g.applied = in.applied
		g.reportMachine()
		g.completeReady()
	case inputVersion:
		g.raft.ReportMachine(raft.MachineReport{ID: in.from, CommandVersion: in.version})
	case inputLoaded:
		g.raft.Loaded(in.load, in.entries)
	case inputSnapshotted:
		g.compact(in.compact, in.retention)
	case inputSnapshotSent:
		g.raft.SnapshotSent(in.from)
	case inputFailed:
		g.fail(in.err)
	}
}

func (s *Shard) handleHostInput(in *input) {
	switch in.kind {
	case inputBeat:
		s.handleBeat(in.from, in.message.(raft.Beat))
		return
	case inputUnreachable:
		s.markUnreachable(in.from)
	}
	for _, g := range s.groups {
		switch {
		case g.shared.Err() != nil:
		case in.kind == inputUnreachable && g.quiescence.parked: // tickDetector wakes it if needed
		case in.kind == inputUnreachable:
			s.activate(g)
			g.raft.Unreachable(in.from)
		case in.kind == inputFailed:
			g.fail(in.err)
		}
	}
}

// reject fails the input's call, if it is one, because its group has stopped. Proposals were failed when the group
// stopped.
func (in *input) reject(err error) {
	switch in.kind {
	case inputWaiter:
		in.waiter.complete(err)
	case inputRead:
		in.group.completeReads([]*sharedRead{in.read}, 0, err)
	}
}

func (s *Shard) receive(g *shardGroup, in *input) {
	switch m := in.message.(type) {
	case raft.ForwardProposals:
		g.batcher.put(in.from, m)
		return
	case raft.InstallSnapshotReply:
		g.serveFetch(in.from, m)
		return
	case raft.Repair:
		s.handleFetched(g, in.from, m)
		return
	case raft.TimeoutNow:
		s.host.observeTransfer(m.Term + 1)
	case raft.RequestVote:
		if m.Transfer {
			s.host.observeTransfer(m.Term)
		}
	}
	if !g.checkDuplicateBootstrap(in.from, in.message) && !g.declines(in.message) {
		s.deliver(g, in.from, in.message)
	}
}

func (s *Shard) deliver(g *shardGroup, from raft.NodeID, m raft.Message) {
	if g.history.RevealsLostWrite(from, m) {
		g.stopOnLostWrite(from)
		return
	}
	err := g.raft.Receive(from, m)
	if m, ok := m.(raft.AppendEntries); ok && err == nil {
		g.lag.committed = max(g.lag.committed, m.LeaderCommit)
		if g.shared.timeline != nil && g.raft.Leader() == from {
			g.shared.timeline.Heard(m.Term, m.LeaderCommit)
		}
	}
	var bad *raft.BadMessageError
	switch {
	case errors.As(err, &bad):
		s.warnIgnored(g, err)
	case err != nil && isIncompleteLeader(err):
		g.stopOnLostWrite(from)
	case err != nil:
		g.fail(err)
	case g.raft.HearsLeader(): // check now: the leader's connection may have broken by the next tick
		g.silentTicks, g.removalReporter = 0, 0
	}
}

// warnEvery is how often ignored messages are reported. A peer that floods this member must not flood its logger,
// too.
const warnEvery = time.Minute

func (s *Shard) warnIgnored(g *shardGroup, err error) {
	if s.now < s.warnAt {
		s.suppressed++
		return
	}
	s.host.logger.Warn("ignored an invalid message", "group", uint64(g.id), "error", err, "leftOut", s.suppressed)
	s.warnAt, s.suppressed = s.now+warnEvery, 0
}

// carryOut starts all work that the core has requested. Disk and network run in parallel (§10.2.1): the core itself
// withholds the messages that must wait for the disk.
func (s *Shard) carryOut(g *shardGroup) {
	if s.host.config.Tracer != nil {
		s.host.hop(g.id, trace.Stepped, 0, 0)
	}
	e := g.raft.Effects()
	if s.host.config.Tracer != nil {
		g.hopEffects(&e)
	}
	for _, ev := range e.Events { // first, so that the Observer sees an election before the resulting messages
		s.observe(g, ev)
	}
	if e.Configuration != nil || g.shared.confirmations.list.Load() != nil { // before the messages: some may be to new members
		g.followConfiguration(e.Configuration)
	}
	g.dropLostMembers()
	if e.Stranger != 0 {
		g.reportedRemoved(e.Stranger)
	}
	if e.Vouch.ID != 0 {
		g.confirmLeader(e.Vouch)
	}
	for _, peer := range e.AskVersion {
		g.askVersion(peer)
	}
	for _, a := range e.Changes {
		g.handleChangeResponse(a)
	}
	g.noteQuiescence(e.Messages)
	g.markCommit()
	for _, m := range e.Messages {
		s.send(g, m)
	}
	if e.Restore != nil {
		s.host.applier.put(applyWork{group: g.shared, restore: e.Restore})
	}
	for _, peer := range e.Send {
		s.host.sender.SendSnapshot(g.shared.sending, peer)
	}
	if len(e.Apply) > 0 {
		g.history.Fingerprint(e.Apply)
		s.host.applier.put(applyWork{group: g.shared, entries: e.Apply, since: s.now})
	}
	if e.Save != nil { // after the applier: Go runs the most recently woken goroutine first
		g.save(e.Save)
	}
	for _, l := range e.Load {
		if l.For == 0 {
			s.host.reader.inbox.Put(loadWork{group: g.shared, load: l}, 0, 0)
		} else {
			s.host.sender.SendEntries(g.shared.sending, l)
		}
	}
	for _, r := range e.Reads {
		g.handleReadReady(r)
	}
	for _, r := range e.Refused {
		g.handleRejected(r)
	}
	if len(e.Aborted) > 0 {
		g.handleAborted(e.Aborted)
	}
	g.publish()
	g.notifyChanges(e.Events)
	for _, ev := range e.Events { // after publish: the caller of a transfer may read the leader immediately
		g.updateTransfers(ev)
	}
}

// close fails all pending calls. Proposals have been failed before.
func (s *Shard) close(err error) {
	s.inbox.Close()
	for _, g := range s.groups {
		g.failCalls(err)
	}
	s.take()
	for i := range s.batch {
		s.batch[i].reject(err)
	}
}

// unflushed is a peer for which the current step has queued messages.
type unflushed struct {
	peer    raft.NodeID
	mayWait bool // all of them only announce a commit that no caller is known to wait for
}

// send passes a message to the transport. It is sent by the end of the step: see flush.
func (s *Shard) send(g *shardGroup, m raft.Envelope) {
	//mutant:false fenced-peer-contacted
	if g.shared.isFenced(m.To) {
		return
	}
	p := wire.Packet{Group: g.id, Message: m.Message}
	if s.flusher == nil {
		s.host.transport.Send(m.To, p)
		return
	}
	s.flusher.Queue(m.To, p)
	// A peer that waits for a commit is notified immediately. Messages caused by Applied alone go to the other peers.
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

// warnOfLostLog handles raft.EventLostLog. On a multi-group host, a peer that checks its own directory has removed the
// group and joined it again, which is routine.
func (g *shardGroup) warnOfLostLog(e raft.Event) {
	h := g.host
	m, _ := g.raft.Configuration().Member(e.Node)
	if h.config.KeepFounders && h.history.Recorded(m.ID, m.Incarnation).Position > 0 {
		return
	}
	h.logger.Warn("peer has lost entries that it acknowledged; unless it is repairing its WAL or has rejoined the "+
		"group, its data directory was reverted: replace that member",
		"group", uint64(g.id), "member-id", e.Node.Hex(), "acknowledged-index", uint64(e.Index))
}

func isIncompleteLeader(err error) bool {
	var violation *raft.SafetyError
	return errors.As(err, &violation) && violation.Property == "Leader Completeness"
}

// stopOnLostWrite stops the group, now and at all later starts, because leader is missing committed entries.
func (g *shardGroup) stopOnLostWrite(leader raft.NodeID) {
	committed := max(g.history.Committed(), g.raft.Status().CommitIndex)
	g.fail(g.host.history.MarkLostWrite(datadir.LostWrite{Group: g.id, Leader: leader, Committed: committed}))
}

func (s *Shard) recordCommits() {
	for _, g := range s.groups {
		g.history.RecordCommit()
	}
}

// save passes a save to the writer.
func (g *shardGroup) save(s *raft.Save) {
	bytes := g.host.writer.Put(g.shared, g.id, s, g.savedFirst)
	g.savedFirst = s.First
	g.host.appended.Add(uint64(bytes))
}
