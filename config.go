package balsa

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/trace"
	"github.com/balsa-raft/balsa/transport"
	"github.com/balsa-raft/balsa/vfs"
)

// NodeID names a member. It must not change, and no other server may ever use it in the same cluster. Zero names
// none.
//
// Errors, events and logs show member IDs and cluster numbers in hexadecimal, as etcd does: ID 10 is "member a". Print
// an ID with NodeID.Hex or %x to match them. fmt.Sprint gives the decimal number, as for any integer.
type NodeID = raft.NodeID

// Index numbers the entries of the log from 1.
type Index = raft.Index

// Term numbers the elections: at most one leader is elected in a term.
type Term = raft.Term

// Config says who this member is, where it keeps its data and who its peers are. Dir and ID are required, and
// either Members or Join. For all other fields the zero value is a good default. OpenHost takes a Config, too: then
// the members are hosts.
type Config struct {
	// Dir is the member's data folder. Open creates it if it does not exist. Only one process at a time can use
	// it.
	//
	// A member that has lost its folder has forgotten what it acknowledged, and a majority that includes it can
	// forget it, too. So it must not start again under its ID with an empty folder, or with an older copy. An
	// empty folder is recognised and refused (ErrReplaced). A copy is not recognised. If a virtual machine is
	// cloned, for example, two processes have copies of one folder. To all other members they are the same member,
	// and yet each of them votes and acknowledges for itself. No Raft can bear that.
	//
	// A member that was removed (ErrRemoved) can be added again under its ID, with an empty folder, once its old
	// process has ended and its connections are gone. From then on the first folder that the others see is the
	// member's, and any other is refused.
	Dir string
	// ID is this member's ID: one of those in Members or, with Join, the one under which it was added.
	ID NodeID
	// ClusterID separates clusters whose first members have the same IDs: messages of another cluster are refused.
	// All members that are started with Members must have the same ClusterID. Zero is as good as any other.
	ClusterID uint64
	// Members are the members with which the cluster first starts, the same on every member. The list says which
	// cluster this is: a data folder that was made with other IDs is refused, and so are peers that were started
	// with other IDs. So it stays the same even when members come and go (Node.ChangeMembers): from the first
	// leader on, the log says who the members are. A server that began alone takes Join instead once there are others:
	// see ErrBegunTwice.
	//
	// An address can have the port 0: then its member listens at any port that is free, and Node.Address says which.
	// Members that are started one after the other find each other if each is given the ports of those before it. The
	// cluster then lists all members where they are.
	Members []Member
	// Join is for a member that joins a cluster that exists already. It is set instead of Members, to the
	// Status.Cluster of any member of that cluster. If this member has a data folder already, FolderOwner returns
	// the same number. The member can be started before or after it is added with Node.ChangeMembers: until then
	// it waits. With Join, Listen is required.
	Join uint64
	// Listen is the address, host:port, at which this member accepts connections of its peers. By default it is
	// this member's Address in Members. ListenAlso are further ones. Unless Network is set, any address of a member
	// can be a Unix socket, unix://PATH.
	Listen     string
	ListenAlso []string
	// Advertise is the address at which peers are told to reach this member. By default it is this member's
	// Address in Members, or else Listen, if that names a host. It can be another one at each start: the other
	// members learn it, and the cluster's list of members follows.
	Advertise string
	// Addresses are addresses of members that are tried first, whatever the cluster knows. By default there are
	// none. They are not needed even if one or all members have moved: if the address that the cluster knows does
	// not lead to a member, the one in Members is tried.
	Addresses map[NodeID]string
	// Seek, if it is set, returns addresses at which other members may be found. It need not know which member is
	// at which address. So members that do not know each other's addresses find each other. Seek is called again
	// and again while a member cannot be reached; ctx bounds each call.
	Seek func(ctx context.Context) []string

	// Network is how members listen and dial. By default it is TCP. All members must have the same one. Package
	// balsatest has tests run whole clusters without a socket; see Network for other uses.
	Network Network
	// TLS secures all that members say to each other. Without it, anybody who can reach their addresses can read it,
	// and harm the cluster. All members have TLS, or none; see TLS.OrClear for the change from one to the other.
	TLS *TLS

	// HeartbeatInterval is how often a leader sends a message when it has nothing else to send. Zero is 100 ms;
	// the least is 1 ms.
	HeartbeatInterval time.Duration
	// ElectionTimeout is how long a member waits for a leader before it stands for election: between once and
	// twice this time. Zero is 1 s, or ten heartbeats if that is longer. The least is three heartbeats, the most
	// an hour.
	ElectionTimeout time.Duration

	// ClockDrift turns on leases, for reads at the level Lease. Zero, the default, means no leases.
	//
	// It is the most by which the clocks of two members differ in speed: 0.05 says that while one clock measures
	// 100 s, no other measures more than 105 s. It is between 0.001 and 1. Clocks that the operating system
	// disciplines differ by less than 0.001. Any more is a reserve for machines that are paused without their
	// clocks showing it.
	//
	// If the clocks differ by more, reads at the level Lease, and nothing else, may miss what was applied before,
	// for one ElectionTimeout. This can happen when a virtual machine is moved, and its clock jumps by more than
	// ClockDrift of an ElectionTimeout.
	//
	// With leases, members promise the leader not to vote for another one, for one ElectionTimeout at a time. So a
	// leader that has died is replaced only after that time, even if its process was seen to end. And a member
	// that has started again does not vote before that time is over. Members without ClockDrift, or with a shorter
	// ElectionTimeout, make no promise that counts. If they are a majority, Lease is Linearizable.
	ClockDrift float64

	// CommandBytesMax bounds one encoded command. Propose refuses a larger one with ErrTooLarge. Zero is 8 MiB;
	// the most is 48 MiB.
	CommandBytesMax int
	// PendingBytesMax bounds the commands that wait on this member for their outcome and, on a leader, those that
	// are not committed yet. Propose refuses more with ErrOverloaded. Zero is 64 MiB; the most is 512 MiB. The groups
	// of a Host share it.
	PendingBytesMax int

	// SnapshotLogBytes is how much log must come after a snapshot before the state machine writes the next one,
	// which takes the place of that log. If the last snapshot was larger than this, it is that snapshot's size
	// instead. Zero is 64 MiB. The WAL of a Host takes about 16 times as much on disk, for all groups together;
	// docs/embedding-groups.md lists the exceptions.
	SnapshotLogBytes int64
	// LogTailBytes is how much of the log before a snapshot is kept, for members that were away only briefly. Zero
	// is 16 MiB.
	LogTailBytes int64

	// Tracer, if it is set, is told of each step that a write takes through this member: see package trace.
	// Without it, tracing costs nothing.
	Tracer trace.Tracer
	// Meter, if it is set, is told what a write waits for: how long this member's disk, the other members and the
	// state machine take. See trace.Meter. Without it, this costs nothing.
	Meter trace.Meter
	// Logger receives what operators should know. By default it is slog.Default.
	Logger *slog.Logger
	// Progress, if it is set, is told often how far a start is. The start waits for it, and calls it from one
	// goroutine at a time. Logger is told now and then, whether Progress is set or not.
	Progress func(Progress)
	// MaySnapshot, if it is set, is asked before a snapshot of the state machine is taken, and again after each MiB of
	// it, with how many bytes were written so far. After an error the snapshot is given up, the log is kept, and a
	// snapshot is tried again later. So a snapshot need not take the last room on a disk: a log that finds none stops
	// the member. Snapshots that other members send are not asked about.
	MaySnapshot func(written int64) error
	// FS is the file system that has Dir. By default it is the operating system's.
	FS vfs.FS

	manyGroups bool // set by OpenHost
}

func (c Config) withDefaults() Config {
	// The caller's slice stays the caller's.
	c.Members = slices.Clone(c.Members)
	if c.HeartbeatInterval == 0 {
		c.HeartbeatInterval = 100 * time.Millisecond
	}
	if c.ElectionTimeout == 0 {
		c.ElectionTimeout = max(time.Second, 10*c.HeartbeatInterval)
	}
	if c.CommandBytesMax == 0 {
		c.CommandBytesMax = 8 << 20
	}
	if c.PendingBytesMax == 0 {
		c.PendingBytesMax = 64 << 20
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.FS == nil {
		c.FS = vfs.OS()
	}
	if self := slices.IndexFunc(c.Members, func(m Member) bool { return m.ID == c.ID }); self >= 0 {
		c.Listen = cmp.Or(c.Listen, c.Members[self].Address)
		if address := c.Members[self].Address; c.Advertise == "" && !transport.AnyPort(address) {
			c.Advertise = address
		}
	}
	return c
}

// validate returns an error about the first field that cannot work.
func (c Config) validate() error {
	switch {
	case c.Dir == "":
		return errors.New("balsa: Config.Dir is empty: name a folder for this member's data")
	case c.ID == 0:
		return errors.New("balsa: Config.ID is zero: give this member an id, one of Config.Members'")
	case c.Join != 0 && len(c.Members) > 0:
		return errors.New("balsa: Config.Members and Config.Join exclude each other: " +
			"a member that joins is told by the others who they are")
	case c.Join != 0 && c.Listen == "":
		return errors.New("balsa: Config.Listen is empty: a member that joins needs to be told where")
	case c.Join == 0 && !slices.ContainsFunc(c.Members, func(m Member) bool { return m.ID == c.ID }):
		return fmt.Errorf("balsa: Config.Members does not have this member, id %x", c.ID)
	case c.HeartbeatInterval < time.Millisecond:
		return fmt.Errorf("balsa: Config.HeartbeatInterval %v is less than 1ms", c.HeartbeatInterval)
	case c.ElectionTimeout/3 < c.HeartbeatInterval: // the product could overflow
		return fmt.Errorf("balsa: Config.ElectionTimeout %v is less than three heartbeats of %v",
			c.ElectionTimeout, c.HeartbeatInterval)
	case c.ClockDrift != 0 && !(c.ClockDrift >= clockDriftMin && c.ClockDrift <= 1):
		return fmt.Errorf("balsa: Config.ClockDrift %v is neither 0 nor within %v..1", c.ClockDrift, clockDriftMin)
	case c.CommandBytesMax < 0 || c.CommandBytesMax > commandBytesLimit:
		return fmt.Errorf("balsa: Config.CommandBytesMax %d is not within 1..%d", c.CommandBytesMax, commandBytesLimit)
	case c.ElectionTimeout > electionTimeoutLimit:
		return fmt.Errorf("balsa: Config.ElectionTimeout %v is more than %v", c.ElectionTimeout, electionTimeoutLimit)
	case c.PendingBytesMax < 0 || c.PendingBytesMax > pendingBytesLimit:
		return fmt.Errorf("balsa: Config.PendingBytesMax %d is not within 1..%d", c.PendingBytesMax, pendingBytesLimit)
	case c.SnapshotLogBytes < 0 || c.LogTailBytes < 0:
		return errors.New("balsa: Config.SnapshotLogBytes and Config.LogTailBytes cannot be negative")
	}
	if err := c.TLS.transport().Check(); err != nil {
		return fmt.Errorf("balsa: Config.%w", err)
	}
	if err := validateMembers("Config.Members", c.Members, false); err != nil {
		return err
	}
	if err := transport.CheckAdvertise(c.Advertise); c.Advertise != "" && err != nil {
		return fmt.Errorf("balsa: nobody could reach this member: set Config.Advertise, "+
			"or its address in Config.Members: %w", err)
	}
	if len(c.Members) > 0 && !slices.ContainsFunc(c.Members, func(m Member) bool { return !m.Learner }) {
		return errors.New("balsa: Config.Members are all learners: nobody would vote")
	}
	return nil
}

// commandBytesLimit is the most that a frame between members can carry.
const commandBytesLimit = 48 << 20

// pendingBytesLimit is half of what the log can write at once: when a leader is found, it may be given in one step
// all that has waited for it.
const pendingBytesLimit = 512 << 20

// electionTimeoutLimit keeps the number of ticks within an int of any size.
const electionTimeoutLimit = time.Hour

// clockDriftMin is twice the rate at which the operating system may slow down or speed up a clock to set it right.
const clockDriftMin = 0.001

// ticksPerHeartbeat says how finely time is cut. Election timeouts differ by whole ticks.
const ticksPerHeartbeat = 10

// fewTicks is ticksPerHeartbeat for many groups: each tick costs something for each group that is awake.
const fewTicks = 4

func (c Config) tick() time.Duration {
	n := time.Duration(ticksPerHeartbeat)
	if c.manyGroups {
		n = fewTicks
	}
	return max(c.HeartbeatInterval/n, time.Millisecond)
}

// voters returns the IDs of the members, in ascending order.
func (c Config) voters() []NodeID {
	var ids []NodeID
	for _, m := range c.Members {
		ids = append(ids, m.ID)
	}
	slices.Sort(ids)
	return ids
}

// configuration returns the configuration with which the cluster first starts.
func (c Config) configuration() raft.Configuration {
	first := raft.NewConfiguration(c.voters()...)
	for i := range first.Members {
		m := &first.Members[i]
		of := c.Members[slices.IndexFunc(c.Members, func(o Member) bool { return o.ID == m.ID })]
		m.Address, m.Priority = c.addressOf(of), of.Priority
		if of.Learner {
			m.Suffrage, m.Target = raft.Learner, raft.Learner
		}
	}
	return first
}

// Cluster returns the number that names the cluster, as Status.Cluster does. If FolderOwner returns the same
// number for a data folder, that folder was made with this configuration.
//
// The number marks data folders and connections. It is made of ClusterID and the IDs of Members, so that members
// with different lists never talk. Otherwise a member of three that was started as the only one would be a
// majority by itself, and acknowledge what the others do not have.
func (c Config) Cluster() uint64 {
	if c.Join != 0 {
		return c.Join
	}
	b := binary.LittleEndian.AppendUint64(nil, c.ClusterID)
	for _, id := range c.voters() {
		b = binary.LittleEndian.AppendUint64(b, uint64(id))
	}
	sum := sha256.Sum256(b)
	return binary.LittleEndian.Uint64(sum[:])
}

func (c Config) host() host.Config {
	var promise, lease time.Duration
	if c.ClockDrift > 0 {
		promise = c.ElectionTimeout
		lease = time.Duration(float64(promise) / (1 + c.ClockDrift))
	}
	h := host.Config{
		Promise: promise, Lease: lease,
		FS: c.FS, Dir: c.Dir, ID: c.ID, Addresses: c.Addresses, ClusterID: c.Cluster(), Rand: newRand(), Epoch: epoch(),
		Tick: c.tick(), CommandBytesMax: c.CommandBytesMax, PendingBytesMax: c.PendingBytesMax,
		Logger: c.Logger, Tracer: c.Tracer, Meter: c.Meter,
		Compaction: host.CompactionOptions{LogBytes: c.SnapshotLogBytes, TailBytes: c.LogTailBytes},
	}
	if c.manyGroups {
		h.SharedBytesMax, h.Sleep = c.PendingBytesMax, c.ElectionTimeout
		h.KeepFounders = true
		h.Compaction.SharedTimes = sharedLogTimes
		h.Logger = slog.New(groupLog{c.Logger.Handler()})
	}
	return h
}

// sharedLogTimes is how many times SnapshotLogBytes the WAL of a Host takes on disk.
const sharedLogTimes = 16

func (c Config) raft() raft.Config {
	return raft.Config{
		Configuration:       c.configuration(),
		HeartbeatTicks:      int(c.HeartbeatInterval / c.tick()),
		ElectionTicks:       int(c.ElectionTimeout / c.tick()),
		UncommittedBytesMax: uint64(c.PendingBytesMax),
	}
}

// transport returns a configuration without peers: the host tells the transport who they are.
func (c Config) transport(h *host.Host) transport.Config {
	id := h.Identity()
	t := transport.Config{
		ID: c.ID, ClusterID: id.ClusterID, Former: h.Former(), Incarnation: id.Incarnation, Logger: c.Logger,
		Listen: c.Listen, ListenAlso: c.ListenAlso, Advertise: c.Advertise,
		Network: c.Network, TLS: c.TLS.transport(), Places: c.places(), Seek: c.Seek, Admit: h.Admit,
	}
	if c.Tracer != nil {
		t.Track = h.Track
	}
	if c.Meter != nil {
		t.RoundTrip = func(peer NodeID, took time.Duration) { c.Meter.Took(trace.Ping, peer, took) }
	}
	return t
}

// Network is how members reach each other: see Config.Network. A net.ListenConfig and a net.Dialer together are one, so
// that their fields can be set:
//
//	config.Network = &struct {
//		net.ListenConfig
//		net.Dialer
//	}{}
type Network = transport.Network
