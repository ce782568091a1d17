package host

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"path"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/host/internal/history"
	"github.com/balsa-raft/balsa/host/internal/receiver"
	"github.com/balsa-raft/balsa/host/internal/repair"
	"github.com/balsa-raft/balsa/host/internal/sender"
	"github.com/balsa-raft/balsa/host/internal/walwriter"
	"github.com/balsa-raft/balsa/internal/capability/private"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/stamp"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/trace"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/wal"
	"github.com/balsa-raft/balsa/wire"
)

// Transport carries packets to other members. It may lose them.
type Transport interface {
	// Send never blocks, and retains nothing of p after it returns.
	Send(to raft.NodeID, p wire.Packet)
	// SetPeer sets a member's address. An empty address removes the peer.
	SetPeer(id raft.NodeID, address string)
	// Recheck calls Host.Admit again for all connections.
	Recheck()
}

// Config configures a host. The first group of fields is required.
type Config struct {
	FS        vfs.FS
	Dir       string // created if it does not exist
	ID        raft.NodeID
	ClusterID uint64
	Rand      Rand
	// Epoch should increase with every start, like the wall clock in nanoseconds. If it does not, the host derives a
	// larger one from a file in the data directory.
	Epoch uint64

	Tick           time.Duration // one unit of the core's time; 10 ms by default
	Promise, Lease time.Duration // as in raft.Config; zero by default, which disables leases
	// Sleep is the idle time after which a group quiesces: it uses no messages and no CPU until it gets input. Groups
	// quiesce only among hosts that all have this set. Zero, the default, disables quiescence.
	Sleep time.Duration
	// Addresses override the members' addresses in the configuration; none by default.
	Addresses       map[raft.NodeID]string
	CommandBytesMax int // 8 MiB by default
	PendingBytesMax int // bounds the pending proposals of one group; 64 MiB by default
	// SharedBytesMax bounds the pending proposals of all groups together, and likewise the uncommitted entries of all
	// leaders on this host. By default only the per-group bounds apply.
	SharedBytesMax int
	// KeepFounders stores each group's initial members, which makes Join durable: the group is in Stored from then on,
	// and can be joined again without them. The lower 48 bits of the group IDs must be unique and nonzero. Of the IDs
	// that start with 0xffff only the largest is allowed, and its initial members are not stored.
	KeepFounders bool
	// ScrubInterval is how often all files are read and verified: 24 hours by default, and never if it is negative.
	ScrubInterval time.Duration
	// AutoReplace keeps a member with an empty log running if a peer knows it with another data directory: Replacing
	// becomes true, and the caller has the leader call Group.Replace. By default the member stops with ErrReplaced.
	AutoReplace bool

	Log        wal.Options
	Compaction CompactionOptions
	Logger     *slog.Logger // none by default
	Observer   Observer     // none by default
	Tracer     trace.Tracer // none by default
	Meter      trace.Meter  // none by default
	// Notify is called for each change in a group, by the component that made it; none by default. It must not block
	// or call the host, except for Group.Status.
	Notify func(raft.GroupID, Notice)
	// Progress receives the progress of startup; none by default. Calls are serialized. They come from Open, and then
	// from the goroutines that join groups and replay their logs. They do not identify the group.
	Progress func(Progress)
	// Stray is notified of messages for groups that this host has not joined; none by default. It must not block.
	Stray func(from raft.NodeID, of raft.GroupID)
	// AnyCluster ignores ClusterID. An existing data directory stays in its cluster, and a new one waits for Bind.
	AnyCluster bool
}

// inboxBytesMax bounds the peer messages queued for the shard. Further messages are dropped, as if the network had lost
// them.
const inboxBytesMax = 64 << 20

func (c Config) withDefaults() Config {
	if c.Tick == 0 {
		c.Tick = 10 * time.Millisecond
	}
	if c.CommandBytesMax == 0 {
		c.CommandBytesMax = 8 << 20
	}
	if c.PendingBytesMax == 0 {
		c.PendingBytesMax = 64 << 20
	}
	if c.ScrubInterval == 0 {
		c.ScrubInterval = 24 * time.Hour
	}
	c.Compaction = c.Compaction.withDefaults()
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return c
}

// Host is one member: a data directory, a log, and the groups that it takes part in.
type Host struct {
	stamps

	config         Config
	logger         *slog.Logger
	identity       atomic.Pointer[Identity] // replaced by Bind
	bound          chan struct{}            // see Bound
	previousIDs    []uint64                 // the directory's previous cluster IDs
	longestPromise time.Duration            // the longest Config.Promise of all starts
	lock           io.Closer
	log            *wal.Log
	snapshots      *snapshot.Store
	transport      Transport

	outgoing   atomic.Pointer[snapshot.Store] // outgoing snapshots; nil until openOutgoing
	opening    sync.Mutex                     // held to open it
	progressMu sync.Mutex                     // held while Config.Progress is called

	registry  *registry
	joins     joinQueue
	presented presented
	history   *history.History

	repairs      *repair.Dir
	repairSource *repair.Source // only for sender.Run
	scrubber     *repair.Scrubber
	corruption   atomic.Pointer[error] // what is being repaired from memory

	replacing atomic.Bool
	replaced  replacedHosts

	// The parts. No field here leads to the state that one of them owns.
	shard    shardHandle
	writer   *walwriter.Writer[*Group]
	applier  *Applier
	reader   *Reader
	preparer preparerHandle

	snapshotter *Snapshotter
	sender      *sender.Sender
	receiver    *receiver.Receiver

	appended    atomic.Uint64 // bytes of all entries that were passed to the writer
	pending     budget        // pending proposals of all groups
	uncommitted budget        // uncommitted entries of all leaders on this host

	runner runner
	clock  func() time.Duration // the shard's; nil without a Meter, and before Start

	pools pools

	prepareErr atomic.Pointer[error] // why the next WAL segment cannot be preallocated; stored by the preparer

	closing  sync.Once
	closeErr error // what the first Close returned

	mu  sync.Mutex
	err error // why the host has stopped
}

// stamps is what stamp.TrackerOf finds in a Host.
type stamps = private.Capability[stamp.Tracker]

var _ private.Provider[stamp.Tracker] = (*Host)(nil)

// Open opens a member's data directory and recovers its log. Call Connect and then Start next. Groups can be joined
// before and after that. On error, nothing is left open.
func Open(config Config) (_ *Host, err error) {
	config = config.withDefaults()
	fsys, dir := config.FS, config.Dir
	if err := fsys.MkdirAll(dir); err != nil {
		return nil, errorf("balsa: create the data directory: %w", err)
	}
	lock, err := datadir.Lock(fsys, dir)
	if err != nil {
		return nil, err
	}
	state, err := datadir.Inspect(fsys, dir)
	defer func() {
		if errors.Is(err, ErrReplaced) && state.Kind == datadir.Forked { // it must not be replaced
			err = errorf("%w: %w", ErrFailed, state.Condition())
		}
		if err != nil {
			lock.Close()
		}
	}()
	if err := cmp.Or(err, checkComplete(state)); err != nil {
		return nil, err
	}
	h := &Host{config: config, logger: config.Logger, lock: lock}
	h.replacing.Store(state.Replacing)
	h.makeParts()
	random := config.Rand.Uint64()
	if err := h.openMetadata(random); err != nil {
		return nil, err
	}
	if err := h.openSnapshots(); err != nil {
		return nil, err
	}
	h.sender, h.receiver = newSender(h), newReceiver(h)
	h.log, err = h.repairs.OpenLog(config.logOptions(h.Identity().Incarnation), state.LacksWAL, h.snapshots,
		h.previousIDs)
	if err != nil {
		return nil, err
	}
	h.pin()
	h.pending.max, h.uncommitted.max = int64(config.SharedBytesMax), int64(config.SharedBytesMax)
	h.config.Rand = &sharedRand{rand: config.Rand}
	if err := h.openHistory(random ^ h.config.Epoch); err != nil {
		return nil, errors.Join(err, h.log.Close())
	}
	if err := h.repairs.FinishRemovals(); err != nil {
		return nil, errors.Join(err, h.log.Close())
	}
	return h, nil
}

// checkComplete rejects a directory that has only some of a member's files, or files of several members.
func checkComplete(s datadir.State) error {
	switch s.Kind {
	case datadir.Unreadable, datadir.Discarding, datadir.Unidentified, datadir.ForeignStore, datadir.RollingBack,
		datadir.Restoring, datadir.Restored:
		return s.Condition()
	}
	// Check before the mirror is created, or the next start would mistake this for a new directory. A fenced directory,
	// whose files an interrupted recovery may have moved, must not be replaced.
	if s.LacksWAL && !s.Mirrored && s.Successor == 0 {
		return datadir.PromisesLost(directory.MissingWAL(s.Dir))
	}
	return nil
}

// openMetadata repairs, checks and updates the metadata files. A new data directory gets the given incarnation.
func (h *Host) openMetadata(incarnation uint64) error {
	config, fsys, dir := &h.config, h.config.FS, h.config.Dir
	if err := h.repairs.RepairMetadata(); err != nil {
		return err
	}
	identity, err := h.openIdentity(incarnation)
	if err != nil {
		return err
	}
	if err := CheckFence(fsys, dir, identity.ClusterID); err != nil {
		return err
	}
	h.identity.Store((*Identity)(&identity.Identity))
	h.previousIDs = identity.Former
	// This also syncs the data directory, and so the identity file's directory entry. The process that created that
	// file may have been killed before syncing it. The log will be durable, and is useless without the identity.
	config.Epoch, err = datadir.NextEpoch(fsys, dir, config.Epoch)
	if err != nil {
		return err
	}
	h.longestPromise, err = datadir.LongestPromise(fsys, dir, config.Promise)
	if err != nil {
		return err
	}
	return directory.FinishNewCluster(fsys, dir, &identity)
}

func (h *Host) openSnapshots() (err error) {
	fsys, dir := h.config.FS, h.config.Dir
	if h.config.Compaction.Compress { // removes the uncompressed snapshots that a crash has left: see Sender.fallBack
		if err := directory.RemoveFiles(fsys, path.Join(dir, datadir.OutgoingDir)); err != nil {
			return err
		}
	}
	if err := directory.RemoveFiles(fsys, path.Join(dir, datadir.CopiesDir)); err != nil {
		return err
	}
	h.snapshots, err = snapshot.Open(fsys, path.Join(dir, datadir.SnapshotsDir), snapshot.Options{
		ClusterID: h.Identity().ClusterID, Former: h.previousIDs,
		Corrupt: h.repairCorruptSnapshot, Evidence: h.repairs.SnapshotEvidence(),
	})
	if err == nil {
		h.snapshots.InterruptReceivers(h.interrupted)
	}
	return err
}

// logOptions returns c.Log, completed from the rest of the configuration.
func (c *Config) logOptions(incarnation uint64) wal.Options {
	o := c.Log
	o.Summary = path.Join(c.Dir, datadir.SummaryName)
	if o.ID == 0 {
		o.ID = incarnation // so that a log that was copied from another directory is rejected
	}
	if o.BytesMax == 0 {
		o.BytesMax = c.Compaction.sharedBytes()
	}
	if tracer, id := c.Tracer, c.ID; tracer != nil {
		o.Written = func() { tracer.Hop(trace.Hop{Step: trace.Written, Node: id}) }
	}
	if meter := c.Meter; meter != nil {
		o.Took = func(write, sync time.Duration) {
			meter.Took(trace.Writing, 0, write)
			meter.Took(trace.Syncing, 0, sync)
			meter.Took(trace.Saving, 0, write+sync)
		}
	}
	if progress := c.Progress; progress != nil {
		o.Recovering = func(done, total int64) { progress(Progress{ReadingLog, done, total}) }
	}
	return o
}

// Connect sets the host's transport. Call it once, before Start or the first Step.
func (h *Host) Connect(t Transport) {
	h.transport = t
	h.shard.connect(t)
	t.Recheck()
	h.registry.run()
}

// Identity returns the identity of the data directory.
func (h *Host) Identity() Identity { return *h.identity.Load() }

// Former returns the data directory's previous cluster IDs, oldest first; usually there are none. The caller must not
// modify the slice.
func (h *Host) Former() []uint64 { return h.previousIDs }

// LogStats describes the log on disk.
func (h *Host) LogStats() wal.Stats { return h.log.Stats() }

// Receive handles packets from another member. The transport's readers call it. The host takes ownership of the
// packets.
func (h *Host) Receive(from raft.NodeID, batch []wire.Packet) {
	idle := false
	for i := range batch {
		if b, ok := batch[i].Message.(raft.Beat); ok {
			if h.config.Sleep > 0 {
				h.shard.inbox.Put(input{kind: inputBeat, from: from, message: b}, messageBytes(b), inboxBytesMax)
			}
			continue
		}
		if m, ok := batch[i].Message.(raft.Digests); ok {
			h.queueDigests(from, m)
			continue
		}
		g := h.Group(batch[i].Group)
		if g == nil { // this host has not joined that group
			if h.config.Stray != nil {
				h.config.Stray(from, batch[i].Group)
			}
			continue
		}
		idle = h.receive(g, from, batch[i].Message) || idle
	}
	if idle {
		h.shard.stepInline()
	}
}

// receive routes a message to the part that handles it. It reports whether the shard must be woken.
func (h *Host) receive(g *Group, from raft.NodeID, m raft.Message) (idle bool) {
	if h.config.Tracer != nil {
		h.hopMessage(g.id, from, m, trace.Received, trace.Heard)
	}
	if g.ignores(from, m) {
		return false
	}
	switch m := m.(type) {
	case raft.InstallSnapshot:
		// The receiver passes the message to the core once the snapshot is complete.
		h.receiver.Receive(g.receiving, from, m)
	case raft.Repair:
		h.sender.Run(func() { g.filterFetched(from, m) }, messageBytes(m), inboxBytesMax)
	case raft.InstallSnapshotReply:
		if isFetch(m) {
			in := input{kind: inputMessage, group: g, from: from, message: m}
			h.shard.inbox.Put(in, messageBytes(m), inboxBytesMax)
			break
		}
		h.sender.Receive(g.sending, from, m)
	default:
		in := input{kind: inputMessage, group: g, from: from, message: m}
		idle, _ = h.shard.inbox.Add(in, messageBytes(m), inboxBytesMax)
	}
	return idle
}

// messageBytes estimates the memory that a queued message uses.
func messageBytes(m raft.Message) int {
	const overhead = 256
	size := uint64(overhead)
	switch m := m.(type) {
	case raft.AppendEntries:
		for i := range m.Entries {
			size += m.Entries[i].Size()
		}
	case raft.Repair:
		return messageBytes(raft.AppendEntries{Entries: m.Entries})
	case raft.ForwardProposals:
		for i := range m.Commands {
			size += uint64(len(m.Commands[i])) + 32
		}
	case raft.ForwardChange:
		for i := range m.Change.Members {
			member := &m.Change.Members[i]
			size += uint64(len(member.Address)+len(member.Name)+len(member.Data)) + 64
		}
	case raft.Digests:
		size += uint64(len(m.Report))
	case raft.ForwardChangeReply:
		size += uint64(len(m.Detail) + 8*len(m.Unreachable))
	}
	return int(size)
}

// Unreachable is called when the connection to a peer breaks, or cannot be established.
func (h *Host) Unreachable(peer raft.NodeID) {
	h.shard.inbox.Put(input{kind: inputUnreachable, from: peer}, 0, 0)
}

// observe reports an event to the Logger and the Observer.
func (s *Shard) observe(g *shardGroup, e raft.Event) {
	level := slog.LevelDebug
	switch e.Kind {
	case raft.EventLeader, raft.EventQuorumLost, raft.EventCandidate, raft.EventTruncated:
		level = slog.LevelInfo
	case raft.EventLostLog:
		g.warnOfLostLog(e)
	case raft.EventFollower:
		if e.Node != 0 {
			level = slog.LevelInfo
		}
	}
	s.host.logger.Log(context.Background(), level, e.Text(), "group", uint64(g.id))
	if s.host.config.Observer != nil {
		s.host.config.Observer.Event(g.id, e)
	}
}

// Err returns the reason why the host has stopped, or nil.
func (h *Host) Err() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.err
}

// fail stops the host permanently, because the disk's state is unknown after a failed write.
func (h *Host) fail(err error) {
	h.halt("stopped this member after a WAL failure", directory.MarkCorrupt(err))
}

// halt stops the host, and logs that. It reports whether the host was running.
func (h *Host) halt(message string, err error) (first bool) {
	h.mu.Lock()
	first = h.err == nil
	if first {
		h.err = errorf("%w: %w", ErrFailed, err)
	}
	h.mu.Unlock()
	if first {
		h.logger.Error(message, "error", err)
		h.shard.inbox.Put(input{kind: inputFailed, err: err}, 0, 0)
		h.registry.failLeaving(h.Err())
	}
	return first
}

// shutdown fails all pending calls, and closes the data directory. It is called after the last step of every part.
func (h *Host) shutdown() error {
	h.shard.stopGroups()
	h.shard.close(ErrClosed)
	h.snapshotter.close()
	h.closeHistory()
	h.registry.failLeaving(ErrClosed)
	return errors.Join(h.log.Close(), h.lock.Close())
}

// openOutgoing creates the directory for outgoing snapshots, and removes those of an earlier start.
func (h *Host) openOutgoing() error {
	h.opening.Lock()
	defer h.opening.Unlock()
	if h.outgoing.Load() != nil {
		return nil
	}
	dir := path.Join(h.config.Dir, datadir.OutgoingDir)
	if err := directory.RemoveFiles(h.config.FS, dir); err != nil {
		return err
	}
	store, err := snapshot.Open(h.config.FS, dir, snapshot.Options{ClusterID: h.Identity().ClusterID})
	if err == nil {
		h.outgoing.Store(store)
	}
	return err
}
