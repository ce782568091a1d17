package balsa

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/raft"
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

// InspectDataDir inspects the data directory config.Dir, without modifying it. The error wraps ErrLocked while a
// process uses the directory, and fs.ErrNotExist if it is not a data directory. It reads only Dir and FS of config.
func InspectDataDir(config Config) (DataDirInfo, error) {
	data, err := host.ReadFolder(config.withDefaults().FS, config.Dir)
	if err != nil {
		return DataDirInfo{}, noDataDir(config.Dir, err)
	}
	return config.dirInfo(data)
}

// noDataDir wraps fs.ErrNotExist, which means that dir has no identity file, with an explanation.
func noDataDir(dir string, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return errorf("balsa: %s is not the data directory of a member: %w", dir, err)
	}
	return err
}

// dirInfo converts the host's description of a data directory. Call it before withDefaults, which sets c.FS.
func (c Config) dirInfo(data host.Folder) (DataDirInfo, error) {
	f := DataDirInfo{Dir: c.Dir, Cluster: data.ClusterID, Former: data.Former, Member: data.Member}
	fsys := c.withDefaults().FS
	dir, err := datadir.Find(fsys, c.Dir)
	if err != nil {
		return f, err
	}
	if c.FS == nil {
		f.Written = lastWritten(dir)
	}
	var stored []raft.GroupID
	for _, g := range data.Groups {
		if g.ID != node.SoleGroup || g.Log.Last > 0 {
			stored = append(stored, g.ID)
		}
	}
	kinds, err := node.KindsOf(fsys, dir, stored)
	own := raft.GroupID(node.SoleGroup)
	// If the directory has both kinds, treat it as a Host's if it has a group, or it could be mistaken for an empty
	// one.
	isGroup := func(id raft.GroupID) bool { return id != node.SoleGroup && id != node.HostsGroup }
	if slices.Equal(kinds, []string{datadir.HostName}) || slices.ContainsFunc(stored, isGroup) {
		own, f.Groups = node.HostsGroup, map[GroupID]DataDirInfo{}
	}
	for _, g := range data.Groups {
		if g.ID == own {
			f.describe(g)
		}
	}
	if f.Groups != nil {
		f.addGroups(data.Groups)
	}
	return f, err
}

// describe sets the log and snapshot fields from one group.
func (f *DataDirInfo) describe(g host.GroupData) {
	f.Members = membersOf(g.Configuration.Configuration)
	f.LastTerm, f.LastIndex = g.LastTerm(), g.Log.Last
	f.SnapshotTerm, f.SnapshotIndex = g.Snapshot.Term, g.Snapshot.Index
	f.StateElsewhere = g.Snapshot.Small
}

// addGroups fills in Groups for a Host's directory. Each member gets the address, name and data of its host.
func (f *DataDirInfo) addGroups(groups []host.GroupData) {
	hosts := map[NodeID]Member{}
	for _, m := range f.Members {
		hosts[m.ID] = m
	}
	for _, g := range groups {
		// After a mistaken StartGroup, 0.2.0 leaves that group's vote next to the group that now has the ID.
		if g.ID == node.HostsGroup || g.ID == node.SoleGroup || g.Log.Last < f.Groups[idOf(g.ID)].LastIndex {
			continue
		}
		group := DataDirInfo{Dir: f.Dir, Cluster: uint64(g.ID), Member: f.Member, Written: f.Written}
		group.describe(g)
		for i := range group.Members {
			m := &group.Members[i]
			m.Address, m.Name, m.Data = hosts[m.ID].Address, hosts[m.ID].Name, hosts[m.ID].Data
		}
		f.Groups[idOf(g.ID)] = group
	}
}

// lastWritten returns the latest modification time of the WAL segments.
func lastWritten(dir string) (newest time.Time) {
	files, _ := fs.Glob(os.DirFS(dir), datadir.Segments) // dir is not a pattern
	for _, name := range files {
		if info, err := os.Stat(filepath.Join(dir, name)); err == nil && info.ModTime().After(newest) {
			newest = info.ModTime()
		}
	}
	return newest
}

// PreviousClusterIDs returns the clusters that the data directory dir belonged to before, oldest first: see
// DataDirInfo.Former.
func PreviousClusterIDs(dir string) ([]uint64, error) { return host.ReadFormer(vfs.OS(), dir) }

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
	m, err := newMachine(user)
	if err != nil {
		return DataDirInfo{}, err
	}
	data, err := host.LoadFolder(config.withDefaults().FS, config.Dir, node.SoleGroup, m, config.Progress)
	if err != nil {
		return DataDirInfo{}, noDataDir(config.Dir, err)
	}
	f, err := config.dirInfo(data)
	if err == nil && f.Groups != nil {
		return DataDirInfo{}, fmt.Errorf("balsa: %s is the data directory of a host with many groups: "+
			"open it with OpenHost, and read a group by StartGroup or Node.Backup", config.Dir)
	}
	return f, err
}
