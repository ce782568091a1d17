package server

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/auth"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/lease"
	"github.com/balsa-raft/balsa/recording"
	"github.com/balsa-raft/balsa/watch"
)

// node is what the services need of a *balsa.Node[kv.Command, kv.Response].
type node interface {
	Propose(ctx context.Context, command kv.Command) (balsa.Result[kv.Response], error)
	Read(ctx context.Context, level balsa.Level) (balsa.Index, error)
	Behind() error
	ChangeMembers(ctx context.Context, change balsa.Change) error
	Transfer(ctx context.Context, to balsa.NodeID) error
	Status() balsa.Status
	CompactSoon()
	Record(ctx context.Context, w io.Writer, o recording.Options) error
	Connections() []balsa.Connection
	Done() <-chan struct{}
	Err() error
	Close() error
	// Dial and Listener are for calls between members: see between.
	Dial(ctx context.Context, to balsa.NodeID) (net.Conn, error)
	Listener() net.Listener
}

// store is what the services need of a *kv.Store: reads of what this member has applied.
type store interface {
	Range(r kv.RangeRequest) (kv.RangeResponse, error)
	// RangeContext and ReadTxnContext charge the response to the call's account, and Measure says how much that is.
	RangeContext(ctx context.Context, r kv.RangeRequest) (kv.RangeResponse, error)
	ReadTxnContext(ctx context.Context, r kv.TxnRequest) (kv.TxnResponse, error)
	Measure(ctx context.Context, op kv.Op, bytesMax int64) (built, encoded int64)
	// Auth returns the users and their rights: see kv.Store.Auth.
	Auth() *auth.State
	// Members returns what the members have published, in no particular order.
	Members() []kv.MemberAttributes
	// Page reads a range in parts.
	Page(r kv.RangeRequest, bytesMax int) (kv.RangeResponse, error)
	watch.History
	// Notify puts a token into c, if there is room, after something may have changed.
	Notify(c chan<- struct{})
	lease.Store
	VisitLeaseKeys(id int64, visit func(key string) bool)
	CountLeaseKeys(id int64) int64
	// Level says which members can read what the store holds: see levels.
	Level() int
	// Hash hashes all that members have to agree on.
	Hash() uint32
	// HashKV hashes the keys' history up to a revision, 0 for the latest.
	HashKV(revision int64) (kv.HashKVResponse, error)
	// Revisions is the store's whole history as it is now.
	Revisions() *kv.Revisions
	// Weigh visits keys, and says what each counts for in Size.
	Weigh(from, end string, most int, visit func(kv.Weight)) (next string)
	// Size is about how many bytes the store holds.
	Size() int64
	// Alarms returns the alarms that are on, and QuotaAlarms the members whose quota has raised one. AlarmIs says
	// whether a request would change nothing.
	Alarms() []kv.Alarm
	QuotaAlarms() []uint64
	AlarmIs(r kv.AlarmRequest) bool
	// Refuses returns the error with which an alarm would answer a command, or nil.
	Refuses(c kv.Command) error
	// Trim frees a part of what compactions have made superfluous, and says whether there is more.
	Trim() bool
	Counts() kv.Counts
}

// openNode starts the replicated store that config describes.
func openNode(ctx context.Context, config Config) (node, store, error) {
	st, machine, err := openStore(config)
	if err != nil {
		return nil, nil, err
	}
	st.Observe(config.metrics.applied)
	config.disk.next = func() int64 { return nextSnapshot(machine) }
	if config.OpenStore != nil {
		config.disk.merges = func() int64 { return min(st.Size(), mergedBytesMax) }
		config.disk.whole = st.Size
	}
	var moved map[balsa.NodeID]string
	if config.Moved {
		moved = map[balsa.NodeID]string{}
		for _, m := range config.peers() {
			moved[m.ID] = m.Address
		}
	}
	n, err := balsa.Open[kv.Command, kv.Response](ctx, balsa.Config{
		Dir: config.Dir, ID: balsa.NodeID(config.ID), ClusterID: config.ClusterID,
		Members: config.peers(), Join: config.Join, Addresses: moved, Seek: config.seek(st),
		Listen: config.ListenPeer, ListenAlso: config.ListenPeerAlso, Advertise: config.AdvertisePeer,
		TLS:               config.PeerTLS,
		HeartbeatInterval: config.HeartbeatInterval, ElectionTimeout: config.ElectionTimeout,
		// An encoded command is shorter than the request it was made from, except for a few bytes for each
		// operation.
		CommandBytesMax: max(2*config.MaxRequestBytes, 8<<20),
		PendingBytesMax: config.pendingBytes(),
		Logger:          config.Logger, Progress: config.progress, Meter: config.metrics,
		MaySnapshot: config.disk.maySnapshot,
	}, machine)
	if err != nil {
		return nil, nil, errors.Join(err, closeStore(machine))
	}
	return storedNode{n, machine}, st, nil
}

// openStore returns the store, and as what the node is to have it.
func openStore(config Config) (*kv.Store, balsa.StateMachine[kv.Command, kv.Response], error) {
	if config.OpenStore == nil {
		st := kv.New()
		return st, memoryStore{st, levelReporter{st}}, nil
	}
	disk, err := config.OpenStore()
	if err != nil {
		return nil, nil, err
	}
	st, err := kv.Open(disk, config.StoreCacheBytes)
	if err != nil {
		return nil, nil, errors.Join(err, disk.Close())
	}
	if d, ok := disk.(interface{ KeyMemory() int64 }); ok {
		config.disk.keyMemory = d.KeyMemory
	}
	return st.Store, diagnosedStore{st, levelReporter{st.Store}, disk}, nil
}

// memoryStore is a store that keeps its keys in memory.
type memoryStore struct {
	*kv.Store
	levelReporter
}

// diagnosedStore is a store that can name the file that has left it behind the log.
type diagnosedStore struct {
	kv.DurableStore
	levelReporter
	disk kv.Disk
}

// Diagnosis is reported by the node if the store has lost its state.
func (s diagnosedStore) Diagnosis() string {
	if d, ok := s.disk.(interface{ Diagnosis() string }); ok {
		return d.Diagnosis()
	}
	return ""
}

// mergedBytesMax is the most that a store on disk writes anew at a time, before it removes what that replaces.
const mergedBytesMax = 256 << 20

// nextSnapshot is about how many bytes the next snapshot takes.
func nextSnapshot(machine balsa.StateMachine[kv.Command, kv.Response]) int64 {
	if m, ok := machine.(balsa.SoleKeeper); ok {
		if _, alone := m.KeepsAlone(); alone {
			return 0
		}
	}
	return machine.(interface{ Size() int64 }).Size()
}

// storedNode is a node that closes its store after itself.
type storedNode struct {
	*balsa.Node[kv.Command, kv.Response]
	machine balsa.StateMachine[kv.Command, kv.Response]
}

func (n storedNode) Close() error { return errors.Join(n.Node.Close(), closeStore(n.machine)) }

func closeStore(machine balsa.StateMachine[kv.Command, kv.Response]) error {
	if c, ok := machine.(io.Closer); ok {
		return c.Close()
	}
	return nil
}

// progress tells the metrics and the configuration how far the node is.
func (c Config) progress(p balsa.Progress) {
	c.metrics.progress(p)
	if c.Progress != nil {
		c.Progress(p)
	}
}

// seek returns further addresses at which the other members may be: all of their peer URLs, of which Raft knows
// one, and what config.Seek finds.
func (c Config) seek(st store) func(context.Context) []string {
	return func(ctx context.Context) (places []string) {
		for _, m := range st.Members() {
			if m.ID != c.ID {
				places = append(places, peerAddresses(m.PeerURLs)...)
			}
		}
		for _, m := range c.Members {
			if m.ID != c.ID {
				places = append(places, peerAddresses(m.PeerURLs)...)
			}
		}
		if c.Seek != nil {
			places = append(places, c.Seek(ctx)...)
		}
		slices.Sort(places)
		return slices.Compact(places)
	}
}
