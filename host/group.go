package host

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/host/internal/queue"
	"github.com/balsa-raft/balsa/host/internal/session"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/recording"
	"github.com/balsa-raft/balsa/snapshot"
)

// Group is one replicated state machine on this host.
//
// Several parts of the host work on a group. Each part has a side of its own, which no other part touches; what
// several parts need is in shared and guarded. Only the shard calls the methods of shardSide, and only the applier
// those of applierSide, except while Join recovers the group.
type Group struct {
	// Set before the first step.
	id      raft.GroupID
	host    *Host
	machine Machine
	durable Durable       // machine, if it keeps its state itself
	sole    SoleKeeper    // machine, if small snapshots may do for it
	leveled leveled       // machine, if it records the version of commands itself
	origin  uint64        // marks the proposals of this start
	began   bool          // this member is one of the cluster's initial members
	resumed snapshot.Meta // from which the state machine was restored by Join; zero: from none

	files    checkpoint.Store // of machine, if it sends and restores checkpoints
	timeline archive.Recorder // nil unless the group is archived

	cameBack   bool // after a removal from this host: its log may be far behind what this directory once had
	mayBeAhead bool // the log is being repaired, and may lack entries that the state machine has applied

	recovering bool          // Join is reading the log and the snapshot; no part knows the group yet
	halted     chan struct{} // closed when the group stops

	onShard     shardSide
	onApplier   applierSide
	toApply     queue.FIFO[applyWork]
	toSnapshot  queue.FIFO[snapshotWork]
	incoming    incoming      // owned by the receiver
	unwritten   error         // owned by the snapshotter: why the last snapshot of this member's own was not written
	repairAgain time.Duration // owned by the sender: from then on it tries again to replace a corrupt snapshot

	checkpointing bool // owned by the sender: it has asked for a checkpoint

	schedule         snapshotSchedule
	sendUncompressed atomic.Bool // set by the sender: see snapshot_outgoing.go
	rejoin           unsafeRejoin

	shared
	guarded
}

// shardSide is what the shard owns of a group.
type shardSide struct {
	*Group
	raft       recording.Core
	quiescence quiescence
	active     bool // has had input since its effects were last carried out

	// Proposals that wait to be given to the core.
	held         []*Proposal
	heldBytes    int
	heldFenced   bool            // some may have a LeaderTerm
	ordered      int             // how many of them may have an Order
	passes       uint64          // calls of apart that have looked at them
	batcher      batcher         // those that other members forward
	rejectedTerm raft.Term       // the leader of this term has rejected proposals: they wait for a later term
	pausedTerm   raft.Term       // the leader of this term is transferring leadership: they await a later term or tick
	takenBack    bool            // the core has rejected some that may be retried at once
	batch        []raft.Proposal // scratch
	uncommitted  int64           // what Host.uncommitted knows of the core

	// Other calls that wait.
	readers readers
	waiters []waiter // and some that have ended since the last tick

	// Whether this member was removed: see checkRemoval.
	committed raft.ConfigurationAt // the last configuration that was applied
	member    bool                 // this member was in some configuration that was applied
	followed  []raft.Member        // other members, as reported to the transport for this group
	silence   int                  // ticks since a leader was heard, or since stranger was set
	stranger  raft.NodeID          // a member that has said since then that this server is no member; or zero

	report raft.MachineReport // the last report to the core about the state machine

	savedFirst raft.Index // First of the last Save
	known      knownCommit
	prints     fingerprinter

	applied raft.Index
	told    raft.Index // the Tracer knows that all entries up to here are committed
	waits   waits      // what a leader measures for the Meter
	outline outline    // what was last reported to Config.Notify
}

// applierSide is what the applier owns of a group.
type applierSide struct {
	*Group
	// taken is the last entry that came from the log, or in a snapshot. kept is the last one that a state machine that
	// keeps its state had applied before this start: it is not given the entries up to there again.
	taken, kept raft.Index
	place       directory.Position // the last command of the state machine; valid if placed is set
	placed      bool
	outgoingAt  [2]raft.Index // of outgoing snapshots: see noteOutgoing
	appliedTerm raft.Term
	machineAt   []byte  // the configuration that is in force at taken, encoded
	broken      bool    // the state machine has failed, and is given nothing more
	entries     []Entry // scratch
	sessions    session.Table
	settled     []settled // scratch: proposals that need not be applied
	compaction  compaction
	unapplied   []applyWork // what waits until the state machine is restored
	execution   execution   // progress of the log replay after a start
}

// shared is what several parts need, and callers. Its values are atomic, or say who owns them.
type shared struct {
	// Stored by the shard.
	leader        atomic.Uint64
	term          atomic.Uint64
	takesPart     atomic.Bool                          // see raft.TakesPart
	configuration atomic.Pointer[raft.ConfigurationAt] // in force
	vouch         vouch
	introductions introductions
	replacement   atomic.Bool  // see awaitReplacement
	rounds        atomic.Int32 // read rounds in flight
	catchUp       catchUp
	lag           lag
	diskStuck     atomic.Bool
	refill        refill
	fetch         fetch

	digests digests

	copies atomic.Int32 // that callers have: see snapshot_request.go

	openRead       openRead
	readsWaiting   atomic.Int64
	readsAbandoned atomic.Int64 // since abandoned reads were last dropped

	// Stored by the applier.
	executed       atomic.Uint64 // the last entry that the state machine has applied
	sessionsKnown  atomic.Int64  // in the table
	commandVersion atomic.Uint32 // in the table
	featureLevel   atomic.Uint32 // see leveled

	statusMu      sync.Mutex
	status        raft.Status // written by the shard
	leaderChanges uint64      // since the start

	down    atomic.Bool             // guarded.stopped is set
	leaving atomic.Pointer[Leaving] // nil until Leave
}

// guarded is what mu guards: the proposals that wait here for their outcome. mu also guards the fields of Proposal
// that say how far it is.
type guarded struct {
	mu           sync.Mutex
	waiting      map[uint64]*Proposal // by id
	proposed     []*Proposal          // those that the shard has not taken yet; its inbox has an inputProposed for them
	lastID       uint64
	pendingBytes int // of all proposals that are not finished
	gathering    gathering
	stopped      error       // why the group takes nothing more; nil while it does
	draining     bool        // the group takes no more proposals
	failed       bool        // it has stopped by itself
	onStop       func(error) // may be nil
	outcomes     Outcomes
}

// ID returns the group's id.
func (g *Group) ID() raft.GroupID { return g.id }

// OnStop sets what is called, once, when the group stops by itself. If the group has stopped already, OnStop calls f.
// Otherwise the shard calls it, and no group goes on before it has returned.
func (g *Group) OnStop(f func(error)) {
	g.mu.Lock()
	g.onStop = f
	failed, err := g.failed, g.stopped
	g.mu.Unlock()
	if failed {
		f(err)
	}
}

// Status is the state of a group. The shard renews it at least once a tick.
type Status struct {
	raft.Status
	LeaderChanges uint64 // since the start, as this member saw them
	Pending       int    // proposals that wait here for their outcome
	Reads         int    // reads that wait here; some of their callers may have left
	Sessions      int    // in the table
	LacksState    bool   // the state machine has lost its state, and waits for a snapshot
	SnapshotBytes int64  // size of the last snapshot that was written or restored since the start; or zero
	Outcomes      Outcomes
	// Divergence describes a mismatch with another member's digests that no majority has decided, or is nil.
	Divergence error
	// What is wrong though the member goes on, if somebody is notified of it: see NoticeDisk and NoticeLag.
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
	core.Peers = slices.Clone(core.Peers) // the shard writes the next ones over them
	return Status{
		Status: core, LeaderChanges: g.leaderChanges, Pending: pending, Reads: int(g.readsWaiting.Load()),
		Sessions: int(g.sessionsKnown.Load()), LacksState: g.refill.lacks.Load(),
		Divergence:    valueOf(g.digests.unresolved.Load()),
		SnapshotBytes: g.onApplier.compaction.snapshotSize.Load(), Outcomes: outcomes,
		Disk: valueOf(g.diskError()), Lag: g.lagError(),
		Repair: g.repairError(), Corruptions: g.host.repairs.found.Load(),
	}
}

// Configuration returns the configuration in force. It must not be changed.
func (g *Group) Configuration() raft.ConfigurationAt { return *g.configuration.Load() }

// publish makes the core's state visible to others. Called by the shard.
func (g *shardSide) publish() {
	g.countUncommitted()
	g.rounds.Store(int32(len(g.readers.asked)))
	g.takesPart.Store(g.raft.TakesPart())
	g.statusMu.Lock()
	defer g.statusMu.Unlock()
	s, leader := &g.status, g.status.Leader
	g.raft.Renew(s)
	if s.Leader != leader && s.Leader != 0 {
		g.leaderChanges++
	}
	g.leader.Store(uint64(s.Leader))
	g.term.Store(uint64(s.Term))
	if g.host.config.Meter != nil {
		g.measure(s)
	}
}

// Err says why the group has stopped, or is nil.
func (g *Group) Err() error {
	if !g.down.Load() {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.stopped
}

// stop ends all proposals that wait here with err. From then on the group takes nothing more.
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
		if p := g.waiting[id]; p != nil { // else its order was broken by one before it
			g.finish(p, 0, errorf("%w: %w", g.undecided(p), err))
		}
	}
}

// Fail stops the group on this host, as a failure of its state machine would: its calls end with an error that wraps
// ErrFailed and err. It does not wait. Leave must still follow.
func (g *Group) Fail(err error) {
	g.host.shard.inbox.Put(input{kind: inputFailed, group: g, err: err}, 0, 0)
}

// fail stops the group because of err. Called by the shard.
func (g *shardSide) fail(err error) {
	if g.Err() != nil {
		return
	}
	err = errorf("%w: %w", ErrFailed, directory.MarkCorrupt(err))
	g.host.logger.Error("group stopped", "group", uint64(g.id), "error", err)
	g.stop(err)
	g.endCalls(err)
	g.host.shard.stopped(g.Group)
	g.mu.Lock()
	g.failed = true
	f := g.onStop
	g.mu.Unlock()
	if f != nil {
		f(err)
	}
}

// endCalls ends all calls that wait here, except proposals, which stop has ended. Called by the shard.
func (g *shardSide) endCalls(err error) {
	g.failReads(err)
	g.endWaiters(err)
	g.raft.EndTapes(err)
}

// budget bounds the total use of a resource that all groups of a host share.
//
// A group can use as much as it leaves free for the others. So a single busy group gets half, and several that are busy
// from the start get equal shares. One that comes when nearly everything is taken still gets groupBytesMin.
type budget struct {
	max  int64 // zero: there is no bound
	used atomic.Int64
}

// groupBytesMin is what a group can have in any case.
const groupBytesMin = 4 << 10

// allows reports whether a group that has so much can take more.
func (b *budget) allows(has, more int) bool {
	return b.max == 0 || int64(has)+int64(more) <= max(b.left(), groupBytesMin)
}

// add records that a group uses so many bytes more. Without a bound nothing is counted: all CPUs would contend for it.
func (b *budget) add(bytes int) {
	if b.max != 0 {
		b.used.Add(int64(bytes))
	}
}

// left is how much a single group can have.
func (b *budget) left() int64 { return max(0, b.max-b.used.Load()) }

// limitUncommitted bounds what the group's core may hold as a leader that is not committed yet. Called by the shard.
func (g *shardSide) limitUncommitted() {
	if b := &g.host.uncommitted; b.max != 0 {
		g.raft.LimitUncommitted(uint64(b.left()))
	}
}

// countUncommitted updates the budget with what the core holds now. Called by the shard.
func (g *shardSide) countUncommitted() {
	if b := &g.host.uncommitted; b.max != 0 {
		now := int64(g.raft.Uncommitted())
		b.used.Add(now - g.uncommitted)
		g.uncommitted = now
	}
}
