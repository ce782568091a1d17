package balsa

import (
	"context"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/vfs"
)

// ErrLocked is wrapped by the errors of calls that need a data directory which a running process has locked. Stop that
// process first.
var ErrLocked = vfs.ErrLocked

// ErrFenced is wrapped by the errors of Open and Node.Err if "balsa recover apply" has replaced this member's cluster.
// Move the data directory aside, and join the new cluster with an empty one.
var ErrFenced = host.ErrFenced

// DataDirInfo describes the contents of a data directory. After a loss of quorum, an operator uses it to choose the
// surviving member for ForceNewCluster.
type DataDirInfo struct {
	Dir     string
	Cluster uint64 // the cluster that owns the directory, as in Status.Cluster
	// Former are the clusters that the directory belonged to before, oldest first. Each ForceNewCluster adds one.
	Former []uint64
	Member NodeID
	// Members is the last configuration in the log, committed or not. Learner and Promoting are as in Status.
	Members []Member

	// LastTerm and LastIndex are those of the last entry. The most up-to-date survivor has the highest LastTerm and,
	// among those, the highest LastIndex.
	LastTerm  Term
	LastIndex Index
	// SnapshotTerm and SnapshotIndex are those of the newest snapshot, or zero. Everything in a snapshot is committed.
	// The last of the later entries may not be.
	SnapshotTerm  Term
	SnapshotIndex Index
	// StateElsewhere means that the newest snapshot has only metadata. The state up to SnapshotIndex is not in this
	// directory, but in the state machine's own files: see OnDemandSnapshotter.
	StateElsewhere bool

	// Written is when the WAL was last modified; zero if Config.FS is set.
	Written time.Time

	// Groups is nil unless this is the data directory of a Host. Then it has each group of Host.Groups, with Cluster
	// as in the group's Status. The fields above then describe the list of all hosts.
	Groups map[GroupID]DataDirInfo
}

// String returns a human-readable description of the directory, and of the effect of ForceNewCluster on it.
func (f DataDirInfo) String() string { return f.internal().String() }

// InspectDataDir inspects the data directory config.Dir, without modifying it. The error wraps ErrLocked while a
// process uses the directory, and fs.ErrNotExist if it is not a data directory. It reads only Dir and FS of config.
func InspectDataDir(config Config) (DataDirInfo, error) {
	info, err := node.InspectDataDir(config.internal())
	return dataDirInfoOf(info), err
}

// PreviousClusterIDs returns the clusters that the data directory dir belonged to before, oldest first: see
// DataDirInfo.Former.
func PreviousClusterIDs(dir string) ([]uint64, error) { return host.ReadPreviousIDs(vfs.OS(), dir) }

// DataDirOwner returns the cluster and the member that own the data directory dir, for Config.Join and Config.ID. If
// dir is not a data directory, the error wraps fs.ErrNotExist.
func DataDirOwner(dir string) (cluster uint64, member NodeID, err error) {
	id, err := host.ReadIdentity(vfs.OS(), dir)
	return id.ClusterID, id.Member, err
}

// LoadDataDir loads the data directory of a stopped member into an empty state machine: the newest snapshot, and all
// commands after it. It does not modify the directory. Use it to inspect a member's data, or for an offline backup:
//
//	dir, err := balsa.LoadDataDir(config, machine)
//	write, err := machine.Snapshot()
//	err = write(file)
//
// If the member's state machine is an OnDemandSnapshotter, the directory may not contain the state
// (DataDirInfo.StateElsewhere). Then pass a state machine that is opened on a copy of the member's files: LoadDataDir
// applies every command in the log, and the member could not start with the result. Any other state machine is rejected
// with ErrExternalState.
//
// The last commands may be uncommitted: see DataDirInfo. LoadDataDir fails as InspectDataDir does, and rejects the data
// directory of a Host. It reads only Dir, FS and Progress of config.
func LoadDataDir[C, R any](config Config, user StateMachine[C, R]) (DataDirInfo, error) {
	m, err := adapt(user)
	if err != nil {
		return DataDirInfo{}, err
	}
	info, err := node.LoadDataDir(config.internal(), m)
	return dataDirInfoOf(info), err
}

// ForceNewCluster is disaster recovery after a permanent loss of quorum. It turns a survivor's data directory into a
// new cluster with that survivor as its only member. Others then join it with Config.Join.
//
// Call it before each Open, with asked set if the operator requests a new cluster, for example by a flag. Such a flag
// may stay in a unit file while the cluster grows again, so it acts only once: if the previous call was asked too, it
// only logs a warning. A call that is not asked re-arms it. For the directory of a server with at most two voters, the
// call acts again where --force-new-cluster does.
//
// All entries in the directory are kept, including uncommitted ones. Writes that other members acknowledged after its
// last entry are lost, so compare the survivors with InspectDataDir first. ForceNewCluster logs the same description
// before it changes anything.
//
// On the data directory of a Host it does this for the list of hosts and for every group, and fails if any of them
// still has a quorum. Stop all other hosts first.
//
// The new cluster has a new ID (Status.Cluster), so members of the old one that come back are rejected, with the
// reason. Open takes the directory with the same Config as before.
//
// The call fails if this member and the reachable ones are a quorum of the old cluster, which then needs no recovery.
// It fails with ErrCorrupt while the member is repairing its log, and lacks entries that it had.
//
// It reads only Dir, FS, Logger, Network, TLS and, unless it is zero, ID of config. done reports whether the directory
// has become a new cluster.
func ForceNewCluster(ctx context.Context, config Config, asked bool) (done bool, err error) {
	return node.ForceNewCluster(ctx, config.internal(), asked)
}
