package host

import (
	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// ReadIdentity returns the identity of the data directory dir. The error wraps fs.ErrNotExist if dir has none yet.
func ReadIdentity(fsys vfs.FS, dir string) (Identity, error) {
	m, err := findManifest(fsys, dir)
	return Identity(m.Identity), err
}

// ReadPreviousIDs returns the previous cluster IDs of the data directory dir, oldest first.
func ReadPreviousIDs(fsys vfs.FS, dir string) ([]uint64, error) {
	m, err := findManifest(fsys, dir)
	return m.PreviousIDs, err
}

func findManifest(fsys vfs.FS, dir string) (datadir.Manifest, error) {
	dir, err := datadir.Find(fsys, dir)
	if err != nil {
		return datadir.Manifest{}, err
	}
	return datadir.ReadManifest(fsys, dir)
}

// InitialMembers returns the cluster's initial configuration: the given one or, if that is empty, the one that the data
// directory has stored, which may be empty too. The directory stores the first one that is given.
func (h *Host) InitialMembers(given raft.Configuration) (raft.Configuration, error) {
	return datadir.InitialMembers(h.config.FS, h.config.Dir, given)
}

// DataDir describes the contents of a data directory.
//
// Definition:
//
//	type DataDir struct {
//		Identity
//		PreviousIDs []uint64    // its previous cluster IDs, oldest first
//		Groups []GroupData // ascending by ID
//		WasForced bool
//	}
type DataDir = directory.DataDir

// GroupData describes one group in a data directory.
//
// Definition:
//
//	type GroupData struct {
//		ID            raft.GroupID
//		Log           raft.LogState // as the next start will find it
//		Snapshot      snapshot.Meta // the newest one; its Index is zero if there is none
//		Configuration raft.ConfigurationAt
//	}
//
//	func (GroupData) LastTerm() raft.Term
//	func (GroupData) Incomplete() error // wraps ErrCorrupt if the log has lost entries
type GroupData = directory.GroupData

// Identity says to whom a data directory belongs.
//
// Definition:
//
//	type Identity struct {
//		ClusterID   uint64
//		Member      raft.NodeID
//		Incarnation uint64 // random; distinguishes a wiped directory from the member's old one
//	}
type Identity = directory.Identity

// BootstrapData is the initial state of a member of a new cluster. It is the same on all initial members, except for
// ID.
//
// Definition:
//
//	type Beginning struct {
//		Group        raft.GroupID
//		ID           raft.NodeID // this member's ID
//		ClusterID    uint64      // as in the members' Config; the cluster gets another ID
//		Members      raft.Configuration
//		Index        raft.Index            // the last entry that the state reflects; 1 by default
//		Term         raft.Term             // of that entry; 1 by default
//		State        func(io.Writer) error // writes what Machine.Restore reads; called exactly once
//		WithSessions bool                  // State writes the session table first
//		Check        func(io.Reader) error // optional; verifies the state as it is read back
//		Rand         Rand
//		Install      func() (soleCopy bool, err error) // optional; builds a Durable state machine's files
//	}
type BootstrapData = directory.BootstrapData

// Rand is a host's source of randomness, such as *rand.Rand of math/rand/v2. One goroutine at a time uses it.
//
// Definition:
//
//	type Rand interface {
//		raft.Rand
//		Uint64() uint64
//	}
type Rand = directory.Rand

var (
	// ErrDataDirNotEmpty is wrapped by the error of Bootstrap for a directory that is not empty.
	ErrDataDirNotEmpty = directory.ErrDataDirNotEmpty
	// ErrNothingToSave is wrapped by the error of ForceNewCluster for a data directory without any entries.
	ErrNothingToSave = directory.ErrNothingToSave
)

// ReadDataDir inspects the data directory dir, without modifying it.
func ReadDataDir(fsys vfs.FS, dir string) (DataDir, error) { return ReadDataDirAndLog(fsys, dir, nil) }

// ReadDataDirAndLog is ReadDataDir, and passes the open WAL to visit, because it would take long to read again.
func ReadDataDirAndLog(fsys vfs.FS, dir string, visit func(*wal.Reader)) (DataDir, error) {
	dir, err := datadir.Find(fsys, dir)
	if err != nil {
		return DataDir{}, err
	}
	return directory.ReadDataDir(fsys, dir, visit)
}

// Bootstrap bootstraps an empty directory for a member with an initial state.
func Bootstrap(fsys vfs.FS, dir string, b BootstrapData) (Identity, error) {
	return directory.Bootstrap(fsys, dir, b)
}

// Adopt prepares an empty directory for a member of a cluster that another system has run so far.
func Adopt(fsys vfs.FS, dir string, b BootstrapData) error { return directory.Adopt(fsys, dir, b) }

// Succeed sets the cluster ID of a directory that Bootstrap has just created, and records its previous cluster IDs.
func Succeed(fsys vfs.FS, dir string, previous []uint64, cluster uint64) error {
	return directory.Succeed(fsys, dir, previous, cluster)
}

// ForceNewCluster turns the data directory dir into a single-member cluster with the given ID, if check passes.
func ForceNewCluster(fsys vfs.FS, dir string, clusterID uint64, check func(DataDir) error) (done bool, err error) {
	dir, err = datadir.Find(fsys, dir)
	if err != nil {
		return false, err
	}
	return directory.ForceNewCluster(fsys, dir, clusterID, check)
}

// ForgetNewCluster records that this start does not force a new cluster, so that the next start that does takes effect.
func ForgetNewCluster(fsys vfs.FS, dir string) error {
	dir, err := datadir.Find(fsys, dir)
	if err != nil {
		return err
	}
	return directory.ForgetNewCluster(fsys, dir)
}
