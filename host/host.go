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
	"github.com/balsa-raft/balsa/host/internal/queue"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/batchsend"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/trace"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/wal"
	"github.com/balsa-raft/balsa/wire"
)

// Transport carries packets to other members. It may lose them.
type Transport interface {
	// Send never blocks. When it returns, it has copied what it needs.
	Send(to raft.NodeID, p wire.Packet)
	// SetPeer says where a member is reached. An empty address says that it is no peer any more.
	SetPeer(id raft.NodeID, address string)
	// Recheck asks Host.Admit again about all connections.
	Recheck()
}

// Config is what a host is opened with. The first group of fields is required.
type Config struct {
	FS        vfs.FS
	Dir       string // made if it is not there
	ID        raft.NodeID
	ClusterID uint64
	Rand      Rand
	// Epoch should be larger at every start than at all earlier ones, as the wall clock in nanoseconds is. If it
	// is not, the host takes a larger one, which it finds by a file in the data directory.
	Epoch uint64

	Tick           time.Duration // one unit of the core's time; 10 ms by default
	Promise, Lease time.Duration // as in raft.Config; zero by default, and then there are no leases
	// Sleep is the idle time after which a group quiesces: until it gets input it costs no
	// message and no time. Groups quiesce only among hosts that all have this set. Zero, the default, is never.
	Sleep time.Duration
	// Addresses are where members are reached, whatever the configuration says; none by default.
	Addresses       map[raft.NodeID]string
	CommandBytesMax int // 8 MiB by default
	PendingBytesMax int // of the proposals that wait in one group; 64 MiB by default
	// SharedBytesMax bounds the proposals that wait in all groups together, and also what leaders here have accepted
	// and not committed. By default there is no bound but that of each group.
	SharedBytesMax int
	// KeepFounders makes Join durable: the group is in Stored from then on, and can be joined again without its
	// initial members. The ids of the groups must differ in their lower 48 bits, and these must not be zero. Of the ids
	// that start with 0xffff only the largest can be a group's, and its initial members are not kept.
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
	// Progress receives the progress of a start; none by default. One goroutine at a time calls it: that of Open, and
	// then those that join groups and replay their logs. It does not say which group it is about.
	Progress func(Progress)
	// Stray is notified of messages for groups that this host has not joined; none by default. It must not block.
	Stray func(from raft.NodeID, of raft.GroupID)
	// AnyCluster ignores ClusterID. An existing data directory stays in its cluster, and a new one waits for Bind.
	AnyCluster bool
}

// inboxBytesMax bounds the peers' messages that wait for the shard. Further messages are dropped, as if the
// network had lost them.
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
		c.ScrubInterval = scrubIntervalDefault
	}
	c.Compaction = c.Compaction.withDefaults()
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return c
}

// Host is one member: a data directory, a log, and the groups that it takes part in.
type Host struct {
	config    Config
	logger    *slog.Logger
	identity  atomic.Pointer[Identity] // replaced by Bind
	bound     chan struct{}            // see Bound
	former    []uint64                 // clusters that the directory belonged to before
	promised  time.Duration            // the longest Config.Promise of all starts
	lock      io.Closer
	log       *wal.Log
	snapshots *snapshot.Store
	transport Transport

	offers  atomic.Pointer[snapshot.Store] // nil if no machine is a SoleKeeper
	mirror  *snapshot.Store                // see snapshotMirror
	opening sync.Mutex                     // held to open these two
	telling sync.Mutex                     // held while Config.Progress is called

	registry *registry
	joins    joinQueue
	shown    shown
	history  history
	repairs  repairs
	scrubber scrubber

	replacing atomic.Bool
	replaced  replacedHosts

	shard    *Shard
	writer   *Writer
	applier  *Applier
	reader   *Reader
	preparer *Preparer

	snapshotter *Snapshotter
	sender      *Sender
	receiver    *Receiver

	pending     budget // of the proposals that wait here
	uncommitted budget // of what leaders here have accepted and not committed

	shells shells
	clock  func() time.Duration // the shard's; nil without a Meter, and before Start
	peers  []peerAddress        // those reported to the transport; owned by the shard

	recheckSoon bool // with the next tick; owned by the shard

	pools pools

	unprepared atomic.Pointer[error] // why the log's next files cannot be made; stored by the preparer

	closing  sync.Once
	closeErr error // what the first Close returned

	mu  sync.Mutex
	err error // why the host has stopped
}

// Open opens the data directory of a member and recovers its log. Then come Connect, and Start. Groups can be joined
// before and after that. An error says what is wrong with the directory, and leaves nothing open.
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
	drawn := config.Rand.Uint64()
	if err := h.openMetadata(drawn); err != nil {
		return nil, err
	}
	if err := h.openSnapshots(); err != nil {
		return nil, err
	}
	if h.log, err = h.openLog(state.LacksWAL); err != nil {
		return nil, err
	}
	h.pin()
	h.pending.max, h.uncommitted.max = int64(config.SharedBytesMax), int64(config.SharedBytesMax)
	h.config.Rand = &sharedRand{rand: config.Rand}
	if err := h.history.open(h, drawn^h.config.Epoch); err != nil {
		return nil, errors.Join(err, h.log.Close())
	}
	if err := h.finishRemovals(); err != nil {
		return nil, errors.Join(err, h.log.Close())
	}
	if len(h.repairs.pendingGroups()) == 0 && h.repairs.found.Load() > 0 {
		h.pruneOldWALs()
	}
	return h, nil
}

// checkComplete rejects a directory that has only a part of a member's files, or those of several.
func checkComplete(s datadir.State) error {
	switch s.Kind {
	case datadir.Unreadable, datadir.Discarding, datadir.Unidentified, datadir.ForeignStore, datadir.RollingBack,
		datadir.Restoring, datadir.Restored:
		return s.Condition()
	}
	// Before the mirror is created, or the next start would take it for a new directory. A fenced one, whose files an
	// interrupted recovery may have moved, must not be replaced.
	if s.LacksWAL && !s.Mirrored && s.Successor == 0 {
		return datadir.PromisesLost(directory.MissingWAL(s.Dir))
	}
	return nil
}

// openMetadata repairs, checks and updates the small files of the data directory. A new one gets the incarnation.
func (h *Host) openMetadata(incarnation uint64) error {
	config, fsys, dir := &h.config, h.config.FS, h.config.Dir
	if err := h.dropStaleCopies(); err != nil {
		return err
	}
	if err := h.healMetadata(true, h.reportCorruption); err != nil {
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
	h.former = identity.Former
	// This also syncs the data directory, and with it the name of the identity file. A process that made that file
	// may have been killed before it did so. The log will be durable, and is of no use without the identity.
	if config.Epoch, err = datadir.NextEpoch(fsys, dir, config.Epoch); err != nil {
		return err
	}
	if h.promised, err = datadir.LongestPromise(fsys, dir, config.Promise); err != nil {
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
		ClusterID: h.Identity().ClusterID, Former: h.former,
		Corrupt: h.foundSnapshot, Evidence: h.snapshotEvidence(),
	})
	if err == nil {
		h.snapshots.InterruptReceivers(h.interrupted)
	}
	return err
}

// logOptions returns c.Log, with what follows from the rest of the configuration.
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
	if tell := c.Progress; tell != nil {
		o.Recovering = func(done, total int64) { tell(Progress{ReadingLog, done, total}) }
	}
	return o
}

func (h *Host) makeParts() {
	h.registry = newRegistry()
	h.repairs.pending, h.scrubber.host = map[raft.GroupID]bool{}, h
	h.joins.turn = make(chan struct{}, 1)
	h.shard = &Shard{host: h, inbox: queue.NewInbox[input](), tick: h.config.Tick}
	h.writer = &Writer{host: h, inbox: queue.NewInbox[saveWork](), bytesMax: writeBytesMax}
	h.applier = newApplier(h)
	h.reader = &Reader{host: h, inbox: queue.NewInbox[loadWork]()}
	h.preparer = &Preparer{host: h, inbox: queue.NewInbox[struct{}]()}
	h.snapshotter = newSnapshotter(h)
	h.sender = &Sender{host: h, inbox: queue.NewInbox[sendWork]()}
	h.receiver = &Receiver{host: h, inbox: queue.NewInbox[receiveWork]()}
}

// Connect gives the host its way to the other members. It is called once, before Start or the first Step.
func (h *Host) Connect(t Transport) {
	h.transport = t
	h.shard.flusher = batchsend.Of(t)
	for _, g := range h.shard.groups {
		g.onShard.followed = nil
		h.followMembers(g, g.configuration.Load().Members)
	}
	t.Recheck()
	h.registry.run()
}

// Identity returns the identity of the data directory.
func (h *Host) Identity() Identity { return *h.identity.Load() }

// Former returns the previous clusters that the data directory belonged to before it became a new one, oldest first;
// mostly none. The caller must not change them.
func (h *Host) Former() []uint64 { return h.former }

// LogStats describes the log on disk.
func (h *Host) LogStats() wal.Stats { return h.log.Stats() }

// Receive takes in packets from another member. The transport's readers call it. The packets belong to the host
// from then on.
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
		if g == nil { // this host is no member of that group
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

// receive hands a message to the part that it is for. It reports whether the shard is to be woken.
func (h *Host) receive(g *Group, from raft.NodeID, m raft.Message) (idle bool) {
	if h.config.Tracer != nil {
		h.hopMessage(g.id, from, m, trace.Received, trace.Heard)
	}
	if g.leadsOnly(from) && !isLeaders(m) || g.isFenced(from) {
		return false
	}
	switch m := m.(type) {
	case raft.InstallSnapshot:
		// The core gets the message from the receiver, once the snapshot is whole.
		h.receiver.inbox.Put(receiveWork{group: g, from: from, chunk: m}, messageBytes(m), receiveBytesMax)
	case raft.Repair:
		h.sender.inbox.Put(sendWork{group: g, peer: from, fetched: &m}, messageBytes(m), inboxBytesMax)
	case raft.InstallSnapshotReply:
		if isFetch(m) {
			in := input{kind: inputMessage, group: g, from: from, message: m}
			h.shard.inbox.Put(in, messageBytes(m), inboxBytesMax)
			break
		}
		h.sender.inbox.Put(sendWork{group: g, peer: from, reply: &m}, messageBytes(m), receiveBytesMax)
	default:
		in := input{kind: inputMessage, group: g, from: from, message: m}
		idle, _ = h.shard.inbox.Add(in, messageBytes(m), inboxBytesMax)
	}
	return idle
}

// messageBytes returns about how many bytes a message occupies while it waits.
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
	case raft.InstallSnapshot:
		size += uint64(len(m.Data) + len(m.Configuration))
	}
	return int(size)
}

// Unreachable takes in that the connection to a peer broke, or could not be made.
func (h *Host) Unreachable(peer raft.NodeID) {
	h.shard.inbox.Put(input{kind: inputUnreachable, from: peer}, 0, 0)
}

// observe reports an event to the Logger and the Observer.
func (h *Host) observe(g *Group, e raft.Event) {
	level := slog.LevelDebug
	switch e.Kind {
	case raft.EventLeader, raft.EventQuorumLost, raft.EventCandidate, raft.EventTruncated:
		level = slog.LevelInfo
	case raft.EventLostLog:
		g.onShard.warnOfLostLog(e)
	case raft.EventFollower:
		if e.Node != 0 {
			level = slog.LevelInfo
		}
	}
	h.logger.Log(context.Background(), level, e.Text(), "group", uint64(g.id))
	if h.config.Observer != nil {
		h.config.Observer.Event(g.id, e)
	}
}

// Err says why the host has stopped, or is nil.
func (h *Host) Err() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.err
}

// fail stops the host for good, because nothing is known of the disk after a failed write.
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
		h.registry.endLeaving(h.Err())
	}
	return first
}

// shutdown ends every wait, and closes the data directory. It is called when no part is stepped any more.
func (h *Host) shutdown() error {
	h.stopGroups()
	h.shard.close(ErrClosed)
	h.snapshotter.close()
	h.history.close()
	h.registry.endLeaving(ErrClosed)
	return errors.Join(h.log.Close(), h.lock.Close())
}
