package balsa

import (
	"errors"
	"fmt"
	"io"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/raft"
)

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
	bootstrap, err := config.bootstrapParams(InitialState{Write: func(io.Writer) error { return nil }})
	if err != nil {
		return Backup{}, err
	}
	b, _, err := host.Restore(config.withDefaults().FS, config.Dir, bootstrap, r)
	if err != nil {
		return Backup{}, err
	}
	return backupOf(b), nil
}

// Restore creates a new group on this host from a backup of another group or of a cluster. This host is its only
// member: join it with just its ID, and add other hosts as to any group.
//
//	backup, err := host.Restore(43, file)
//	node, err := balsa.StartGroup(ctx, host, balsa.GroupConfig{ID: 43}, machine)
//
// The ID must never have been used. The group has the sessions of the backup, as with the function Restore. If the call
// fails, the group does not exist. Host.Close interrupts it between two reads of r.
func (h *Host) Restore(id GroupID, r io.Reader) (Backup, error) {
	if id == 0 || id > GroupIDMax {
		return Backup{}, fmt.Errorf("balsa: group ID %d is not within 1..%d", id, GroupIDMax)
	}
	if h.hosts.runtime.IsWaiting() {
		return Backup{}, errNotAdded
	}
	release, err := h.claim(id)
	if err != nil {
		return Backup{}, errorf("%w: group %d", ErrGroupExists, id)
	}
	defer release()
	if err := h.deleteEmpty(id); err != nil {
		return Backup{}, err
	}
	// The tag in the high bits can be random, because no other host bootstraps this group. That makes a collision with
	// another group that was given the same ID very unlikely.
	number := raft.GroupID(1+newRand().Uint64()%groupTags)<<groupIDBits | id
	b, err := h.hosts.runtime.Host.RestoreGroup(number, r)
	if err != nil {
		return Backup{}, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.numbers[id] = number
	return backupOf(b), nil
}

// ErrGroupExists is wrapped by the error of Host.Restore if the host has data of a group with this ID.
var ErrGroupExists = host.ErrGroupExists

// InitialState is the initial state of a new cluster: see InitDataDir.
type InitialState struct {
	// Write writes the state in the format that StateMachine.Restore reads. It is a function that StateMachine.Snapshot
	// has returned, or one that copies such output. It is required, and called exactly once.
	Write func(io.Writer) error
	// Check, if set, verifies the state as it is read back from the data directory. If it returns an error,
	// InitDataDir fails, and the member cannot start with this state.
	Check func(io.Reader) error
	// Index is the log index of the state; the log continues after it. Zero means 1. It matters to state machines that
	// store indexes, and to clients with sessions. For those, set it to the last index that was in use,
	// DataDirInfo.LastIndex, so that no index is reused.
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
var ErrDataDirNotEmpty = host.ErrFolderInUse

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
	b, err := config.bootstrapParams(s)
	if err != nil {
		if s.Write != nil {
			// Write may have to release something, so it is called in any case.
			s.Write(failingWriter{err})
		}
		return err
	}
	_, err = host.Begin(config.withDefaults().FS, config.Dir, b)
	return err
}

func (c Config) bootstrapParams(s InitialState) (host.Beginning, error) {
	switch {
	case s.Write == nil:
		return host.Beginning{}, errors.New("balsa: InitialState.Write is nil: nothing would be restored")
	case c.Join == 0 && len(c.Members) == 0:
		return host.Beginning{}, errors.New("balsa: Config.Members is empty: set it to the restored cluster's members")
	case c.Join == 0 && !c.isInitialMember():
		return host.Beginning{}, fmt.Errorf("balsa: Config.Members does not include this member, ID %x", c.ID)
	case c.Join != 0:
		return host.Beginning{}, errors.New("balsa: Config.Join is set: a restore bootstraps a new cluster, which " +
			"needs Config.Members; a member that joins receives the state from the leader")
	}
	// Every member is restored with the same addresses, so Config.Advertise cannot correct an unreachable one.
	for _, m := range c.Members {
		if err := transport.CheckAdvertise(m.Address); err != nil {
			return host.Beginning{}, errorf("balsa: the address of member %x is not reachable by peers: set it "+
				"in Config.Members: %w", uint64(m.ID), err)
		}
	}
	if err := c.withDefaults().validate(); err != nil {
		return host.Beginning{}, err
	}
	return host.Beginning{
		Group: node.SoleGroup, ID: c.ID, ClusterID: c.Cluster(), Members: c.configuration().WithLabels(c.labels()),
		Index: s.Index, Term: s.Term, State: s.Write, Check: s.Check, Install: s.Install, Rand: newRand(),
	}, nil
}

// failingWriter fails every write with err.
type failingWriter struct{ err error }

func (w failingWriter) Write([]byte) (int, error) { return 0, w.err }
