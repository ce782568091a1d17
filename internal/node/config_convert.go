package node

import (
	"cmp"
	cryptorand "crypto/rand"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/node/process"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/trace"
)

// ticksPerHeartbeat is the resolution of the Raft clock. Randomized election timeouts differ by whole ticks.
const ticksPerHeartbeat = 10

// hostTicksPerHeartbeat replaces ticksPerHeartbeat on a Host, where each tick costs CPU time for every group that is
// not quiesced.
const hostTicksPerHeartbeat = 4

func (c Config) tick() time.Duration {
	n := time.Duration(ticksPerHeartbeat)
	if c.manyGroups {
		n = hostTicksPerHeartbeat
	}
	return max(c.HeartbeatInterval/n, time.Millisecond)
}

// memberIDs returns the IDs of Members, including learners, in ascending order.
func (c Config) memberIDs() []NodeID {
	var ids []NodeID
	for _, m := range c.Members {
		ids = append(ids, m.ID)
	}
	slices.Sort(ids)
	return ids
}

func (c Config) isInitialMember() bool { return slices.Contains(c.memberIDs(), c.ID) }

func (c Config) checksBootstrap() bool { return !c.UnsafeBootstrap && !c.UnsafeRejoin }

// peerWait covers a peer's longest backoff between two dials, and leaves time for an election within two seconds.
const peerWait = 1900 * time.Millisecond

// previousPeerWait returns how long an empty initial member listens for members that an earlier bootstrap has added.
func (c Config) previousPeerWait() time.Duration {
	if transport.AnyPort(cmp.Or(c.Advertise, c.Listen)) { // no peer can know its port
		return 0
	}
	return c.rtt().Timeout(peerWait, rtt.Query)
}

// rtt returns the round trip from which the deadlines between members follow.
func (c Config) rtt() rtt.Estimate { return rtt.Assume(c.ElectionTimeout) }

// configuration returns the cluster's initial Raft configuration.
func (c Config) configuration() raft.Configuration {
	initial := raft.NewConfiguration(c.memberIDs()...)
	for i := range initial.Members {
		m := &initial.Members[i]
		given := c.Members[slices.IndexFunc(c.Members, func(o Member) bool { return o.ID == m.ID })]
		m.Address, m.Priority = c.addressOf(given), given.Priority
		if given.Learner {
			m.Suffrage, m.Target = raft.Learner, raft.Learner
		}
	}
	return initial
}

func (c Config) host() host.Config {
	var promise, lease time.Duration
	if c.ClockDrift > 0 || c.StepDownTimeout > 0 {
		promise = c.ElectionTimeout
	}
	if c.ClockDrift > 0 {
		lease = time.Duration(float64(promise) / (1 + c.ClockDrift))
	}
	h := host.Config{
		Promise: promise, Lease: lease, AutoReplace: c.AutoReplace, AnyCluster: c.anyCluster(),
		FS: c.FS, Dir: c.Dir, ID: c.ID, Addresses: c.Addresses, ClusterID: c.Cluster(), Rand: newRand(), Epoch: epoch(),
		Tick: c.tick(), CommandBytesMax: c.CommandBytesMax, PendingBytesMax: c.PendingBytesMax,
		Logger: c.Logger, Tracer: c.Tracer, Meter: c.Meter, ScrubInterval: c.ScrubInterval,
		AutoTransfer: c.AutoTransfer, Resume: c.Resume, DefersReplay: c.DefersReplay, Health: c.Health,
		Compaction: host.CompactionOptions{
			LogBytes: c.SnapshotLogBytes, TailBytes: c.LogTailBytes, TailEntries: c.LogTailEntries,
			Entries: c.SnapshotEntries, Interval: c.SnapshotInterval, Compress: c.CompressSnapshots,
		},
	}
	if c.manyGroups {
		h.SharedBytesMax, h.QuiesceAfter = c.PendingBytesMax, c.ElectionTimeout
		h.KeepInitialMembers = true
		h.Compaction.SharedTimes = sharedLogFactor
	}
	return h
}

// sharedLogFactor is the size of a Host's WAL on disk, as a multiple of SnapshotLogBytes.
const sharedLogFactor = 16

func (c Config) raft() raft.Config {
	if !c.isInitialMember() {
		c.Members = nil // it learns the configuration from the leader
	}
	return raft.Config{
		Configuration:       c.configuration(),
		HeartbeatTicks:      int(c.HeartbeatInterval / c.tick()),
		ElectionTicks:       int(c.ElectionTimeout / c.tick()),
		StepDownTicks:       int(c.StepDownTimeout / c.tick()),
		UnsafeRejoin:        c.UnsafeRejoin,
		UncommittedBytesMax: uint64(c.PendingBytesMax),
	}
}

func (c Config) process() process.Config {
	return process.Config{
		Config: c.transport(), FS: c.FS, Dir: c.Dir, InitialMembers: c.memberIDs(), Addresses: c.Addresses,
		ElectionTimeout: c.ElectionTimeout, AutoReplace: c.AutoReplace, ManyGroups: c.manyGroups,
		IsTraced: c.Tracer != nil, Progress: c.Progress,
		PeerKeys: c.PeerKeys, HeedsOtherClusters: c.HeedsOtherClusters, List: c.list(),
	}
}

func (c Config) list() survey.List {
	if c.List != nil {
		return *c.List
	}
	list := survey.List{Clusters: []uint64{c.Cluster()}}
	for _, m := range c.Members {
		list.Initial = append(list.Initial, survey.Initial{ID: m.ID, Addresses: []string{m.Address}})
	}
	return list
}

// transport returns a configuration without peers: the host sets them later.
func (c Config) transport() transport.Config {
	t := transport.Config{
		ID: c.ID, Logger: c.Logger, Listen: c.Listen, ListenAlso: c.ListenAlso, Advertise: c.Advertise,
		Network: c.Network, TLS: c.TLS, KnownAddresses: c.peerAddresses(), Seek: c.Seek, RTT: c.rtt(),
	}
	if c.Meter != nil {
		t.RoundTrip = func(peer NodeID, took time.Duration) { c.Meter.Took(trace.Ping, peer, took) }
	}
	return t
}

// anyCluster reports whether the cluster ID comes from the data directory, or else from the first peer. For a member
// that is added later, Members do not determine it: after a restore, the cluster has another ID.
func (c Config) anyCluster() bool {
	namesCluster := c.Join != 0 || c.isInitialMember() || len(c.Members) > 0 && c.ClusterID != 0
	return !namesCluster && c.Listen != ""
}

// peerAddresses returns the other members' addresses from Config.Members. They are fallbacks for the listed ones.
func (c Config) peerAddresses() map[NodeID][]string {
	all := map[NodeID][]string{}
	for _, m := range c.Members {
		if m.ID != c.ID && m.Address != "" {
			all[m.ID] = append(all[m.ID], m.Address)
		}
	}
	return all
}

// addressOf returns a member's address in the initial configuration. This member's may be a listen-only address.
func (c Config) addressOf(m Member) string {
	if m.ID == c.ID && transport.CheckAdvertise(m.Address) != nil {
		return cmp.Or(c.Advertise, m.Address)
	}
	return m.Address
}

// newRand returns a source of randomness that differs between members and between starts.
func newRand() *rand.Rand {
	var seed [16]byte
	cryptorand.Read(seed[:]) // never fails
	return rand.New(rand.NewPCG(binary.LittleEndian.Uint64(seed[:]), binary.LittleEndian.Uint64(seed[8:])))
}

// epoch returns a number that is larger at every start, unless the wall clock is set back between two starts. It
// is zero before 1970 and after 2262.
func epoch() uint64 { return uint64(max(0, time.Now().UnixNano())) }
