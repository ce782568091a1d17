package host

import (
	"log/slog"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/resume"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/trace"
	"github.com/balsa-raft/balsa/vfs"
)

// Defaults of Config.
const (
	DefaultCommandBytesMax int = 8 << 20
	DefaultPendingBytesMax int = 64 << 20
)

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
	// QuiesceAfter is the idle time after which a group quiesces: it uses no messages and no CPU until it gets input.
	// Groups quiesce only among hosts that all have this set. Zero, the default, disables quiescence.
	QuiesceAfter time.Duration
	// Addresses override the members' addresses in the configuration; none by default.
	Addresses       map[raft.NodeID]string
	CommandBytesMax int // DefaultCommandBytesMax by default
	PendingBytesMax int // bounds the pending proposals of one group; DefaultPendingBytesMax by default
	// SharedBytesMax bounds the pending proposals of all groups together, and likewise the uncommitted entries of all
	// leaders on this host. By default only the per-group bounds apply.
	SharedBytesMax int
	// KeepInitialMembers stores each group's initial members, which makes Join durable: the group is in Stored from
	// then on, and can be joined again without them. The lower 48 bits of the group IDs must be unique and nonzero. Of
	// the IDs that start with 0xffff only the largest is allowed, and its initial members are not stored.
	KeepInitialMembers bool
	// ScrubInterval is how often all files are read and verified: 24 hours by default, and never if it is negative.
	ScrubInterval time.Duration
	// AutoReplace keeps a member with an empty log running if a peer knows it with another data directory: Replacing
	// becomes true, and the caller has the leader call Group.Replace. By default the member stops with ErrDataDirLost.
	AutoReplace bool
	// AutoTransfer measures the health of each group's members, and reports it to the core: see raft.Health. It must
	// not be combined with Sleep.
	AutoTransfer bool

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

	// Resume says how a member whose data directory may be an older copy starts.
	Resume resume.Options
	// DefersReplay makes a restarted member learn the commit index from a leader. A server opens its ports only after
	// its node has opened, and its reads wait for a leader anyway.
	DefersReplay bool
	// Health connects the host's monitor to the server. It may be nil.
	Health *health.Signal
	// OnTransfer, if set, is called when a leadership transfer starts a term. It must not block.
	OnTransfer func(raft.Term)
	// HoldBootstrap, if set, returns why an initial member without a log must not take part in a group yet, or nil.
	// yieldsToLog means that a message from a member with a log overrides the cause. It must not block.
	HoldBootstrap func(raft.GroupID) (yieldsToLog bool, cause error)
	// CommitStaged is required if FS holds its changes in memory (package stagefs). It applies them, and makes FS pass
	// all later ones through.
	CommitStaged func() error
}

func (c Config) withDefaults() Config {
	if c.Tick == 0 {
		c.Tick = 10 * time.Millisecond
	}
	if c.CommandBytesMax == 0 {
		c.CommandBytesMax = DefaultCommandBytesMax
	}
	if c.PendingBytesMax == 0 {
		c.PendingBytesMax = DefaultPendingBytesMax
	}
	if c.ScrubInterval == 0 {
		c.ScrubInterval = datadir.DefaultScrubInterval
	}
	c.Compaction = c.Compaction.withDefaults()
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return c
}

// logOptions returns c.Log, completed from the rest of the configuration.
func (c *Config) logOptions(incarnation uint64) wal.Options {
	o := c.Log
	o.Summary = fspath.Join(c.Dir, datadir.SummaryName)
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

// sharedRand lets several goroutines use one source of randomness: the shard's, and those that join groups.
type sharedRand struct {
	mu   sync.Mutex
	rand Rand
}

// IntN implements Rand.
func (r *sharedRand) IntN(n int) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.rand.IntN(n)
}

// Uint64 implements Rand.
func (r *sharedRand) Uint64() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.rand.Uint64()
}
