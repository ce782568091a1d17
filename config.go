package balsa

import (
	"context"
	"log/slog"
	"time"

	"github.com/balsa-raft/balsa/trace"
	"github.com/balsa-raft/balsa/vfs"
)

// Config sets a member's identity, data directory and peers. Dir and ID are required, and Members or Listen. All other
// fields have useful defaults. OpenHost takes a Config too: its members are then hosts.
//
// With neither Members nor Join, a server resumes as the member in Dir. If Dir is empty, Open returns at once, and the
// server waits to be added: it permanently joins the first cluster that dials it by its ID. Until then Status.Cluster
// is zero, there is no leader, and Dir has only a lock file. To undo a join, remove the member from that cluster, and
// empty Dir. See docs/embed/membership.md.
type Config struct {
	// Dir is the member's data directory. Open creates it if necessary, and locks it against other processes. A
	// relative path is resolved once, by Open, so the process may change its working directory later.
	//
	// A member that has lost its directory has forgotten what it acknowledged, so a quorum that includes it can lose
	// committed data. It must not restart under its ID with an empty directory or an older copy. An empty directory is
	// detected and rejected (ErrDataDirLost). So is an older copy, such as a VM snapshot, but only once it reaches a
	// peer that has seen the later state. Until then writes can be lost: see docs/operate/reverted-disk.md.
	//
	// A removed member (ErrRemoved) can be added again under its ID, with an empty directory, once its old process has
	// exited and its connections are closed. The first directory that the others see after that becomes the member's,
	// and any other is rejected.
	Dir string
	// ID is this member's ID: one of those in Members or, without them, the one under which it was added.
	ID NodeID
	// ClusterID separates clusters whose initial members have the same IDs: messages from another cluster are rejected.
	// All members that start with Members need the same ClusterID. Zero is a valid value.
	ClusterID uint64
	// Members are the cluster's initial members, the same on every member and at every start. Their IDs identify the
	// cluster: a data directory or a peer that was started with other IDs is rejected. So the list stays the same after
	// membership changes; once there is a leader, the log has the current members. A member that is not in the list
	// needs Listen, and waits for Node.AddMember. Unless ClusterID is set, it joins any cluster, as without Members.
	//
	// An initial member with an empty directory may have lost its disk. So it bootstraps the cluster only if all other
	// initial members run and know of no data, its Archive is empty, and no other member dials it within two seconds.
	// Open does not wait for that, but writes and reads do: see Status.Waiting. A restart needs only a majority.
	//
	// With port 0 in its address, a member listens on a free port, which Node.Address returns. Members that start one
	// after the other find each other if each is given the ports of the earlier ones. The cluster then records their
	// actual addresses.
	Members []Member
	// UnsafeBootstrap lets any majority of empty initial members bootstrap at once. They then acknowledge writes on an
	// empty state, even if a member that is down or the Archive has data. Remove it after the first start.
	UnsafeBootstrap bool
	// Join makes this member join an existing cluster. Set it instead of Members, to the Status.Cluster of any member.
	// For an existing data directory, DataDirOwner returns the same number. The member can start before it is added
	// with Node.ChangeMembers, and waits until then. Join requires Listen.
	Join uint64
	// AutoReplace makes a member that has lost its data directory replace itself, instead of stopping with
	// ErrDataDirLost. It keeps its ID, catches up as a learner, and is promoted. That needs a quorum of the other
	// members, and waits while a server runs with the old directory. With an unusable directory Open calls
	// Replace, which blocks, unless the state machine is an OnDiskStateMachine. If Node.Err wraps ErrDataDirLost, close
	// the node and open it again. See docs/embed/membership.md.
	AutoReplace bool
	// UnsafeRejoin trades safety for availability, for members that keep their log in memory. If AutoReplace finds no
	// leader for three election timeouts, a member that has lost its data votes anyway. Acknowledged writes are then
	// lost if only unreachable members have them. It implies UnsafeBootstrap. Set it on all members. OpenHost
	// rejects it.
	UnsafeRejoin bool
	// Listen is the address, host:port, on which this member accepts peer connections. The default is its Address in
	// Members. ListenAlso are additional addresses. Unless Network is set, any member address can be a Unix socket,
	// unix://PATH.
	Listen     string
	ListenAlso []string
	// Advertise is the address at which peers reach this member. The default is its Address in Members, or else Listen
	// if that names a host. It may change between starts: the peers learn it, and the member list is updated, unless
	// that would replace a host name by an IP address, or the address of a proxy or load balancer. After a restart of
	// all members, the peers have only the listed address. The first start after a replacement may replace a proxy's.
	Advertise string
	// Addresses override the addresses in the member list: they are tried first. They are rarely needed, even if all
	// members have moved: if a member is not at its listed address, the one in Members is tried.
	Addresses map[NodeID]string
	// Seek, if set, is peer discovery: it returns addresses at which other members may be, without having to know which
	// member is where. It is called repeatedly while a member is unreachable. ctx bounds each call.
	Seek func(ctx context.Context) []string

	// Network is how members listen and dial, the same on all of them. The default is TCP. Package balsatest uses it to
	// run clusters in memory; see the type Network for other uses.
	Network Network
	// TLS secures all peer traffic. Without it, anyone who can reach the peer addresses can read all data and corrupt
	// the cluster. Either all members use TLS or none does; see TLS.OrClear for the migration.
	TLS *TLS

	// HeartbeatInterval is the time between a leader's heartbeats. The default is 100 ms, the minimum 1 ms. Entries
	// count as a heartbeat, so the first one after them can come up to half an interval later.
	HeartbeatInterval time.Duration
	// ElectionTimeout is how long a member waits for a leader before it starts an election: a random time between one
	// and two times this value. The default is 1 s, or ten heartbeats if that is longer. The minimum is three
	// heartbeats, the maximum an hour. The deadlines between members, such as that of a handshake, allow for round
	// trips of a tenth of it.
	ElectionTimeout time.Duration
	// StepDownTimeout, if set, makes a partitioned leader step down before another one is elected: it does so after
	// this long without a quorum, and followers always wait for a whole ElectionTimeout, even if the leader's process
	// was seen to exit. It must be at least three heartbeats, and a heartbeat less than ElectionTimeout. Leaders can
	// still overlap after a pause, during a transfer, or if a response takes longer than the difference. Set it on all
	// members. OpenHost rejects it.
	StepDownTimeout time.Duration
	// AutoTransfer makes the leader transfer leadership if its disk or state machine is much slower than the others',
	// if another voter reaches more voters, or if another voter's quorum is much nearer. Without it, leadership moves
	// only for a stalled WAL or a higher Member.Priority. Set it on all members. OpenHost rejects it.
	AutoTransfer bool

	// ClockDrift enables leader leases, for reads at the level Lease. Zero, the default, disables them.
	//
	// It bounds the difference in rate between the clocks of two members: 0.05 means that while one clock measures 100
	// s, no other measures more than 105 s. Valid values are 0.001 to 1. Clocks that the operating system disciplines
	// differ by less than 0.001. Anything above that is a margin for hosts that are paused without their clocks showing
	// it.
	//
	// If the bound is exceeded, Lease reads may be stale for up to one ElectionTimeout. Nothing else is affected. This
	// can happen when a virtual machine is migrated, and its clock jumps by more than ClockDrift times ElectionTimeout.
	//
	// Leases slow down failover. Members promise the leader not to vote for another one for an ElectionTimeout, so a
	// dead leader is replaced only after that time, even if its process was seen to exit. A restarted member does not
	// vote for as long. Promises of members without ClockDrift, or with a shorter ElectionTimeout, do not count. If
	// those are a majority, Lease falls back to Linearizable.
	ClockDrift float64

	// CommandBytesMax limits the size of an encoded command. Propose rejects a larger one with ErrTooLarge. The default
	// is 8 MiB, the maximum 48 MiB.
	CommandBytesMax int
	// PendingBytesMax is the backpressure limit: the bytes of commands that wait for their outcome on this member and,
	// on a leader, those that are uncommitted. Propose rejects more with ErrOverloaded. The default is 64 MiB, the
	// maximum 512 MiB. The groups of a Host share it.
	PendingBytesMax int

	// SnapshotLogBytes is how much the log grows before the next snapshot is taken and the log is compacted. If the
	// last snapshot was larger, its size is used instead. The default is 64 MiB. The WAL of a Host takes about 16 times
	// as much on disk, for all groups together; docs/embed/multi-raft.md lists the exceptions.
	SnapshotLogBytes int64
	// SnapshotEntries, if set, also triggers a snapshot once that many entries were applied after the last one, however
	// large the state is. The count survives a restart. Each group of a Host has its own. In a quiescent group, this
	// trigger and SnapshotInterval can fire up to ten seconds late.
	SnapshotEntries uint64
	// SnapshotInterval, if set, also triggers a snapshot that long after the first command since the last snapshot,
	// even if the group is idle by then. Without new commands none is taken. A restart resets the timer.
	SnapshotInterval time.Duration
	// CompressSnapshots compresses the snapshots that this member takes with gzip, on disk and in transfer. Members
	// read compressed snapshots whatever their own setting.
	CompressSnapshots bool
	// LogTailBytes is how much log is kept before a snapshot, so that a member that was briefly down can catch up
	// without one. The default is 16 MiB.
	LogTailBytes int64
	// LogTailEntries, if set, also keeps that many of the last entries, whatever their size. OpenHost rejects it.
	LogTailEntries uint64
	// ScrubInterval is how often the member reads all files in Dir and verifies their checksums, so that it repairs
	// corruption before the data is needed. The default is 24 hours. A negative value disables the scrubber.
	// The leader also reads an Archive's newest backup again at that age.
	//
	// The scrubber reads up to 8 MiB per second, on Linux without the page cache. A running member also looks for
	// deleted and truncated files every 5 seconds.
	ScrubInterval time.Duration
	// Archive enables continuous backup. Set it on every member. On a Host it applies to all groups.
	Archive *Archive

	// Tracer, if set, receives each step of a write through this member: see package trace. Without it, tracing costs
	// nothing.
	Tracer trace.Tracer
	// Meter, if set, receives the latencies that make up a write: of this member's disk, its peers and its state
	// machine. See trace.Meter. Without it, nothing is measured.
	Meter trace.Meter
	// Logger receives messages for operators. The default is slog.Default. A running member calls it from a separate
	// goroutine, and drops lines if it blocks for long. Close writes the queued lines.
	Logger *slog.Logger
	// Progress, if set, receives frequent progress reports during recovery at startup. It is called synchronously, from
	// one goroutine at a time. Logger gets occasional reports either way.
	Progress func(Progress)
	// MaySnapshot, if set, is called before a local snapshot is taken, and after each MiB of it, with the bytes written
	// so far. An error aborts the snapshot: the log is kept, and the snapshot is retried later. Use it to keep
	// snapshots from filling the disk, because a WAL without free space stops the member. It is not called for
	// snapshots that are received from other members.
	MaySnapshot func(written int64) error
	// FS is the file system that contains Dir. The default is the operating system's.
	FS vfs.FS
}

// Cluster returns the cluster's ID, as in Status.Cluster. If DataDirOwner returns the same ID for a data directory,
// that directory was created with this configuration.
//
// Data directories and connections carry this ID. It is a hash of ClusterID and the IDs of Members, so members with
// different lists reject each other. Otherwise one of three members that was started alone would be a quorum by itself,
// and acknowledge writes that the others do not have.
//
// It is zero for a server that has Listen, but neither Members nor Join.
func (c Config) Cluster() uint64 { return c.internal().Cluster() }
