package balsa

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/node"
)

// Backup is the metadata of a backup: see Node.Backup.
type Backup struct {
	Cluster uint64 // the source cluster, as in Status.Cluster
	Member  NodeID // the member that wrote it
	// Index and Term are those of the last entry that it contains.
	Index Index
	Term  Term
	// Time is when the backup was requested, by the member's clock.
	Time time.Time
	// Machine is the Go type of the state machine. It is informational: a renamed type can still restore the state.
	Machine string
	Members []Member // of the cluster at that time
	Bytes   int64    // of the state and the sessions
}

// String returns a human-readable description.
func (b Backup) String() string {
	at := b.Time.UTC().Format(time.DateTime + " MST")
	return fmt.Sprintf("a backup of cluster %x, written by member %x at %s: the state of a %s after entry %d, %d bytes",
		b.Cluster, uint64(b.Member), at, b.Machine, b.Index, b.Bytes)
}

// ErrBadBackup is wrapped by the errors of ReadBackup and Restore if the input is corrupt, truncated or not a backup.
var ErrBadBackup = host.ErrBadBackup

// Backup writes an online backup to w: the state machine's state at one log index, and the sessions. It works on every
// member. Restore bootstraps a new cluster from it.
//
//	backup, err := node.Backup(ctx, file, balsa.Linearizable)
//	err = file.Sync()
//
// level bounds the staleness, as in Read. A Linearizable backup has every command that was acknowledged anywhere before
// the call. MaxStaleness can succeed without a leader.
//
// The state is first written to a temporary file in the data directory, and then copied to w, so a slow or failing w
// does not affect the member. The file is as large as the state, exists until Backup returns, and is subject to
// Config.MaySnapshot. A member serves four backups at a time; further ones fail with ErrOverloaded.
//
// After an error the output is incomplete, and Restore rejects it. If ctx ends, the state machine's writer fails, and
// Backup returns as soon as the current write to w does.
func (n *Node[C, R]) Backup(ctx context.Context, w io.Writer, level ReadConsistency) (Backup, error) {
	b, err := n.internal().Backup(ctx, w, level)
	return backupOf(b), err
}

// ReadBackup verifies a whole backup, and returns its metadata. It fails with ErrBadBackup if Restore would reject it.
func ReadBackup(r io.Reader) (Backup, error) {
	b, err := node.ReadBackup(r)
	return backupOf(b), err
}

// Restore creates, from a backup, the data directory of a member of a new cluster. Open then starts the member with the
// same Config.
//
//	backup, err := balsa.Restore(config, file)
//
// For a cluster of several members, call it on one server, with only that member in config.Members. Start it, and let
// the others join (Config.Join, Node.ChangeMembers): they receive the state as a snapshot. If the state is too large to
// send, call it on each server instead, with the same Members, ClusterID and file. Members that were restored from
// different backups belong to different clusters, and reject each other: see InitDataDir.
//
// The new cluster has the old one's sessions. A client can continue with Node.ResumeSession, and a command that is in
// the backup is not applied again. Sessions that started after the backup are expired. The new log starts far beyond
// the backup's index, so no index of the old cluster is reused.
//
// The directory must be new or empty, or the call fails with ErrDataDirNotEmpty. An empty subdirectory "wal", such as a
// mount point, does not count. Nor do the operating system's own files, such as lost+found, .DS_Store and Thumbs.db.
// If the backup is corrupt or truncated, it fails with ErrBadBackup, and no member can start in the directory until
// Restore has succeeded or the directory is deleted. An OnDiskStateMachine must not have state of its own yet.
//
// It reads only Dir, FS, ID, ClusterID and Members of config.
func Restore(config Config, r io.Reader) (Backup, error) {
	b, err := node.Restore(config.internal(), r)
	return backupOf(b), err
}

// InitialState is the initial state of a new cluster: see InitDataDir.
type InitialState struct {
	// Write writes the state in the format that StateMachine.Restore reads. It is a function that StateMachine.Snapshot
	// has returned, or one that copies such output. It is required, and called exactly once.
	Write func(io.Writer) error
	// Check, if set, verifies the state as it is read back from the data directory. If it returns an error,
	// InitDataDir fails, and the member cannot start with this state.
	Check func(io.Reader) error
	// Index is the log index of the state; the log continues after it. Zero means 1. It matters to state machines that
	// store indexes. For those, set it to the last index that was in use, DataDirInfo.LastIndex, so that no index is
	// reused.
	Index Index
	// Term is the term of that entry, DataDirInfo.LastTerm. Zero means 1. Index and Term matter to an
	// OnDiskStateMachine that is not a RestorerAt: the applied index in its state must not be ahead of the log.
	Term Term
	// Install, if set, is called before Write, while the directory is locked and no member can start in it. An
	// OnDiskStateMachine can build its files there, at Index and Term, in place of those of an
	// interrupted call. An OnDemandSnapshotter may report that they are the sole copy: the output of Write then only
	// determines the cluster ID and is not stored, and Check is not called.
	Install func() (soleCopy bool, err error)
}

// ErrDataDirNotEmpty is wrapped by the errors of Restore and InitDataDir. Use another directory, or empty this one.
var ErrDataDirNotEmpty = host.ErrDataDirNotEmpty

// InitDataDir creates the data directory of a member of a new cluster with an initial state: that of a backup, of a
// lost cluster, or of another system. Open then starts the member with the same Config.
//
//	err := balsa.InitDataDir(config, balsa.InitialState{Write: func(w io.Writer) error {
//		_, err := io.Copy(w, backup)
//		return err
//	}})
//
// There are two ways to bootstrap several members. Either call InitDataDir on each server of config.Members, with the
// same Members, ClusterID and byte-identical InitialState. Or call it for a single member, and let the others join
// (Config.Join).
//
// Members with different initial states, or with none, belong to different clusters: they reject each other, and log
// why. Members of the source cluster are rejected too. But two clusters with the same state and the same Members, if
// there are several, are indistinguishable. Give the second one another ClusterID if the first may still be running.
//
// The directory must be new or empty. If the call fails or its process is killed, no member can start in the directory:
// call it again, or delete the directory. An OnDiskStateMachine must not have state of its own yet.
//
// It reads only Dir, FS, ID, ClusterID and Members of config.
func InitDataDir(config Config, s InitialState) error {
	return node.InitDataDir(config.internal(), node.InitialState(s))
}
