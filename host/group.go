package host

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/host/internal/history"
	"github.com/balsa-raft/balsa/host/internal/queue"
	"github.com/balsa-raft/balsa/host/internal/receiver"
	"github.com/balsa-raft/balsa/host/internal/sender"
	"github.com/balsa-raft/balsa/host/internal/session"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/capability"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/recording"
	"github.com/balsa-raft/balsa/snapshot"
)

// Group is one replicated state machine on this host.
//
// It has only what callers and the host's parts share. Each field is constant, atomic, or guarded by a mutex. The Raft
// core is in a shardGroup and the state machine in an applierGroup, to which no field here leads.
type Group struct {
	// Constant after Join.
	id            raft.GroupID
	host          *Host
	origin        uint64           // random; identifies the proposals made since this Join
	initialMember bool             // this member is one of the cluster's initial members
	rejoined      bool             // joined again after Remove: the log may be far behind what this directory once had
	timeline      archive.Recorder // nil unless the group is archived
	halted        chan struct{}    // closed when the group stops

	// The group's queues, and its handles in the other parts.
	toApply     queue.FIFO[applyWork]
	toSnapshot  queue.FIFO[snapshotWork]
	applier     worker[applyWork]
	snapshotter worker[snapshotWork]
	sending     *sender.Group
	receiving   *receiver.Group

	published
	guarded
}

// shardGroup owns a group's Raft core. Only the shard calls its methods, once Join has passed it on.
type shardGroup struct {
	id     raft.GroupID
	host   *Host
	shard  *Shard // nil during Join
	shared *Group

	raft       recording.Core
	quiescence quiescence
	active     bool // has had input since its effects were last dispatched

	// Proposals that have not been submitted to the core yet.
	held         []*Proposal
	heldBytes    int
	heldFenced   bool            // some may have a LeaderTerm
	ordered      int             // how many of them may have an Order
	passes       uint64          // calls of deferOutOfOrder that have examined them
	batcher      batcher         // proposals forwarded by other members
	rejectedTerm raft.Term       // the leader of this term has rejected proposals: they wait for a later term
	pausedTerm   raft.Term       // the leader of this term is transferring leadership: they await a later term or tick
	retryNow     bool            // the core has rejected some that may be retried immediately
	batch        []raft.Proposal // scratch
	uncommitted  int64           // the core's uncommitted bytes, as counted in Host.uncommitted

	// Other pending calls.
	readers readers
	waiters []waiter // may include some that have completed since the last tick

	// Whether this member was removed: see checkRemoval.
	committed       raft.ConfigurationAt // the last configuration that was applied
	wasMember       bool                 // this member was in some configuration that was applied
	peers           []raft.Member        // other members, as reported to the transport for this group
	silentTicks     int                  // ticks since a leader was last heard from, or since removalReporter was set
	removalReporter raft.NodeID          // a member that has since reported that this server is not a member; or zero

	report       raft.MachineReport      // the last report to the core about the state machine
	versionAsker capability.VersionAsker // the state machine, if it can ask; the shard must call no other method
	stateTicks   int                     // since the last request for lost state

	savedFirst raft.Index // First of the last Save
	history    history.Group
	fetch      fetch
	rejoin     unsafeRejoin
	digests    digestCheck
	schedule   snapshotSchedule
	lag        lag

	applied      raft.Index
	tracedCommit raft.Index    // the last commit index reported to the Tracer
	timers       leaderTimers  // the latencies that a leader measures for the Meter
	notified     notifiedState // the state last reported to Config.Notify
}

// applierGroup owns a group's state machine and session table. One of the applier's workers at a time calls its methods.
// Before that, Join calls them to recover the group.
type applierGroup struct {
	id     raft.GroupID
	host   *Host
	shared *Group

	machine     Machine
	durable     Durable            // machine, if it stores its state on disk
	sole        SoleKeeper         // machine, if metadata-only snapshots may suffice for it
	leveled     capability.Leveled // machine, if it records the version of commands itself
	checkpoints checkpoint.Store   // machine's checkpoint store, if it has one

	recovering bool          // Join is reading the log and the snapshot; no part knows the group yet
	mayBeAhead bool          // the log is being repaired, and may be missing entries that the state machine has applied
	resumed    snapshot.Meta // the snapshot from which Join restored the state machine; zero if none

	wroteScheduled   bool       // a scheduled snapshot was started after the last outgoing one
	deferredOutgoing raft.Index // minIndex of a takeOutgoing call that waits for that snapshot

	// processed is the last index that the applier has taken from the log or a snapshot. resumeIndex is the index that
	// a durable state machine had applied before this start: entries up to it are not passed to it again.
	processed, resumeIndex raft.Index
	position               directory.Position // the state machine's last command; valid if hasPosition is set
	hasPosition            bool
	outgoingAt             [2]raft.Index // indexes of outgoing snapshots: see noteOutgoing
	appliedTerm            raft.Term
	appliedConfig          []byte  // the encoded configuration in force at processed
	broken                 bool    // the state machine has failed, and is not called again
	entries                []Entry // scratch
	sessions               session.Table
	settled                []settled // scratch: proposals that complete without being applied
	compaction             compaction
	unapplied              []applyWork    // batches that wait until the state machine is restored
	replay                 replayProgress // progress of the log replay after a start
}

// published holds the fields through which the parts and callers see each other's progress.
type published struct {
	// Stored by the shard.
	leader        atomic.Uint64
	term          atomic.Uint64
	takesPart     atomic.Bool                          // see raft.TakesPart
	configuration atomic.Pointer[raft.ConfigurationAt] // in force
	confirmations confirmations
	introductions introductions
	replacement   atomic.Bool  // see awaitReplacement
	rounds        atomic.Int32 // read rounds in flight
	catchUp       catchUp
	lagging       atomic.Bool // see lag
	admitsAny     atomic.Bool // Admit accepts any incarnation: see unsafeRejoin
	diskStuck     atomic.Bool

	// The repair of a log: see shard_fetch.go.
	repairErr   atomic.Pointer[error]                // describes it, until the tombstone is removed
	lostMembers atomic.Pointer[raft.ConfigurationAt] // the lost log's configuration, until the log has caught up

	recovery  stateRecovery
	snapshots snapshotStatus
	digests   digests

	copies atomic.Int32 // open copies: see snapshot_request.go

	openRead       openRead
	readsWaiting   atomic.Int64
	readsAbandoned atomic.Int64 // since abandoned reads were last dropped

	// Stored by the applier.
	appliedIndex   atomic.Uint64 // the last entry that the state machine has applied
	sessionCount   atomic.Int64  // size of the session table
	commandVersion atomic.Uint32 // from the session table
	featureLevel   atomic.Uint32 // see capability.Leveled

	statusMu      sync.Mutex
	status        raft.Status // written by the shard
	leaderChanges uint64      // since the start

	down    atomic.Bool             // guarded.stopped is set
	leaving atomic.Pointer[Leaving] // nil until Leave
}

// guarded holds the fields that mu guards: the pending proposals. mu also guards the fields of Proposal that track its
// progress.
type guarded struct {
	mu           sync.Mutex
	waiting      map[uint64]*Proposal // by id
	proposed     []*Proposal          // not yet taken by the shard, whose inbox has an inputProposed for them
	lastID       uint64
	pendingBytes int // total size of the unfinished proposals
	queueTimer   queueTimer
	stopped      error       // why the group has stopped; nil while it is running
	draining     bool        // the group accepts no more proposals
	failed       bool        // it has stopped by itself
	onStop       func(error) // may be nil
	outcomes     Outcomes
}

// ID returns the group's id.
func (g *Group) ID() raft.GroupID { return g.id }

// OnStop registers f, which is called once when the group stops by itself. If it already has, OnStop calls f directly.
// Otherwise the shard calls it, and all groups are blocked until it returns.
func (g *Group) OnStop(f func(error)) {
	g.mu.Lock()
	g.onStop = f
	failed, err := g.failed, g.stopped
	g.mu.Unlock()
	if failed {
		f(err)
	}
}

// Status is the state of a group. The shard refreshes it at least once per tick.
type Status struct {
	raft.Status
	LeaderChanges uint64 // since the start, as this member saw them
	Pending       int    // proposals pending on this member
	Reads         int    // reads pending on this member, including some abandoned ones
	Sessions      int    // size of the session table
	LacksState    bool   // the state machine has lost its state, and waits for a snapshot
	SnapshotBytes int64  // size of the last snapshot that was written or restored since the start; or zero
	Outcomes      Outcomes
	// Divergence describes a mismatch with another member's digests that no majority has decided, or is nil.
	Divergence error
	// Problems that do not stop the member, if Config.Notify is set: see NoticeDisk and NoticeLag.
	Disk, Lag error

	Repair      error  // see NoticeRepair
	Corruptions uint64 // corrupt files that the host has found since the start
}

// Status returns the group's state.
func (g *Group) Status() Status {
	g.mu.Lock()
	pending, outcomes := len(g.waiting), g.outcomes
	g.mu.Unlock()
	g.statusMu.Lock()
	defer g.statusMu.Unlock()
	core := g.status
	core.Peers = slices.Clone(core.Peers) // the shard reuses the slice
	return Status{
		Status: core, LeaderChanges: g.leaderChanges, Pending: pending, Reads: int(g.readsWaiting.Load()),
		Sessions: int(g.sessionCount.Load()), LacksState: g.recovery.stateLost.Load(),
		Divergence:    valueOf(g.digests.unresolved.Load()),
		SnapshotBytes: g.snapshots.size.Load(), Outcomes: outcomes,
		Disk: valueOf(g.diskError()), Lag: g.lagError(),
		Repair: g.repairError(), Corruptions: g.host.repairs.Found(),
	}
}

// Configuration returns the configuration in force. It must not be changed.
func (g *Group) Configuration() raft.ConfigurationAt { return *g.configuration.Load() }

// publish makes the core's state visible to others. Called by the shard.
func (g *shardGroup) publish() {
	g.countUncommitted()
	g.shared.rounds.Store(int32(len(g.readers.requests)))
	g.shared.takesPart.Store(g.raft.TakesPart())
	g.shared.statusMu.Lock()
	defer g.shared.statusMu.Unlock()
	s, leader := &g.shared.status, g.shared.status.Leader
	g.raft.Renew(s)
	if s.Leader != leader && s.Leader != 0 {
		g.shared.leaderChanges++
	}
	g.shared.leader.Store(uint64(s.Leader))
	g.shared.term.Store(uint64(s.Term))
	if g.host.config.Meter != nil && g.shard != nil {
		g.measure(s)
	}
}

// Err returns the reason why the group has stopped, or nil.
func (g *Group) Err() error {
	if !g.down.Load() {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.stopped
}

// stop fails all pending proposals with err. From then on the group accepts no calls.
func (g *Group) stop(err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.stopped != nil {
		return
	}
	g.stopped, g.proposed = err, nil
	g.down.Store(true)
	close(g.halted)
	for _, id := range slices.Sorted(maps.Keys(g.waiting)) {
		if p := g.waiting[id]; p != nil { // nil: already failed by an earlier proposal of its Order
			g.finish(p, 0, errorf("%w: %w", g.abandonedError(p), err))
		}
	}
}

// Fail stops the group on this host, as a failure of its state machine would: its calls fail with an error that wraps
// ErrFailed and err. It does not wait. The caller must still call Leave.
func (g *Group) Fail(err error) {
	g.host.shard.inbox.Put(input{kind: inputFailed, group: g, err: err}, 0, 0)
}

// fail stops the group because of err. Called by the shard.
func (g *shardGroup) fail(err error) {
	if g.shared.Err() != nil {
		return
	}
	err = errorf("%w: %w", ErrFailed, directory.MarkCorrupt(err))
	g.host.logger.Error("group stopped", "group", uint64(g.id), "error", err)
	g.shared.stop(err)
	g.failCalls(err)
	g.shard.stopped(g)
	g.shared.mu.Lock()
	g.shared.failed = true
	f := g.shared.onStop
	g.shared.mu.Unlock()
	if f != nil {
		f(err)
	}
}

// failCalls fails all pending calls, except proposals, which stop has failed already. Called by the shard.
func (g *shardGroup) failCalls(err error) {
	g.failReads(err)
	g.failWaiters(err)
	g.raft.EndTapes(err)
}

// budget bounds the total use of a resource that all groups of a host share.
//
// A group may use as much as it leaves free for the others. So a single busy group gets half, and several that are busy
// from the start get equal shares. A group that starts when the budget is nearly exhausted still gets groupBytesMin.
type budget struct {
	max  int64 // zero: there is no bound
	used atomic.Int64
}

// groupBytesMin is the share that every group is guaranteed.
const groupBytesMin = 4 << 10

// allows reports whether a group that already uses the given number of bytes may use more.
func (b *budget) allows(used, more int) bool {
	return b.max == 0 || int64(used)+int64(more) <= max(b.left(), groupBytesMin)
}

// add adjusts the usage by bytes. Without a bound nothing is counted, because all CPUs would contend for the counter.
func (b *budget) add(bytes int) {
	if b.max != 0 {
		b.used.Add(int64(bytes))
	}
}

// left returns the unused budget, which is the most that one group may use.
func (b *budget) left() int64 { return max(0, b.max-b.used.Load()) }

// limitUncommitted bounds the uncommitted bytes that the core may hold as leader. Called by the shard.
func (g *shardGroup) limitUncommitted() {
	if b := &g.host.uncommitted; b.max != 0 {
		g.raft.LimitUncommitted(uint64(b.left()))
	}
}

// countUncommitted updates the budget with what the core holds now. Called by the shard.
func (g *shardGroup) countUncommitted() {
	if b := &g.host.uncommitted; b.max != 0 {
		now := int64(g.raft.Uncommitted())
		b.used.Add(now - g.uncommitted)
		g.uncommitted = now
	}
}
