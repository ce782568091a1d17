package host

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/host/queue"
	"github.com/balsa-raft/balsa/internal/host/receiver"
	"github.com/balsa-raft/balsa/internal/host/sender"
	"github.com/balsa-raft/balsa/internal/protocol/proposaltag"
	"github.com/balsa-raft/balsa/raft"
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

// published holds the fields through which the parts and callers see each other's progress.
type published struct {
	// Stored by the shard.
	leader        atomic.Uint64
	term          atomic.Uint64
	takesPart     atomic.Bool                          // see raft.TakesPart
	configuration atomic.Pointer[raft.ConfigurationAt] // in force
	confirmations confirmations
	introductions introductions
	replacement   atomic.Bool // see awaitReplacement
	readsHeld     atomic.Bool // new reads need not wake the shard: they would wait for a round to end
	catchUp       catchUp
	lagging       atomic.Bool // see lag
	admitsAny     atomic.Bool // Admit accepts any incarnation: see unsafeRejoin
	diskStuck     atomic.Bool

	// The repair of a log: see shard_fetch.go.
	repairErr   atomic.Pointer[error]                // describes it, until the tombstone is removed
	lostMembers atomic.Pointer[raft.ConfigurationAt] // the lost log's configuration, until the log has caught up

	starting atomic.Bool // a server has known no leader since its restart: see shard_first_election.go

	hold atomic.Pointer[error] // why the group is held: see shard_hold.go

	recovery  stateRecovery
	snapshots snapshotStatus
	digests   digests
	lookups   lookupStatus

	copies atomic.Int32 // open copies: see snapshot_request.go

	openRead       openRead
	readsWaiting   atomic.Int64
	readsAbandoned atomic.Int64 // since abandoned reads were last dropped

	// Stored by the applier.
	appliedIndex   atomic.Uint64 // the last entry that the state machine has applied
	sessionCount   atomic.Int64  // size of the session table
	commandVersion atomic.Uint32 // from the session table
	featureLevel   atomic.Uint32 // see Features.FeatureLevels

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

	tagged map[proposaltag.Tag]*Proposal // the unfinished proposals with a tag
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

// stateRecovery tracks the recovery of a state machine that has lost its state.
type stateRecovery struct {
	stateLost atomic.Bool // set before the start, and cleared by the applier
	received  atomic.Bool // a snapshot has arrived; set by the receiver

	minIndex raft.Index // the lowest acceptable snapshot index; constant after Join
}
