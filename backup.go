package balsa

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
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

func backupOf(b host.Backup) Backup {
	return Backup{
		Cluster: b.Cluster, Member: b.Member, Index: b.Index, Term: b.Term, Time: b.Time, Machine: b.Machine,
		Members: membersOf(b.Members), Bytes: b.Bytes,
	}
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
// the call. AtMostOld can succeed without a leader.
//
// The state is first written to a temporary file in the data directory, and then copied to w, so a slow or failing w
// does not affect the member. The file is as large as the state, exists until Backup returns, and is subject to
// Config.MaySnapshot. A member serves four backups at a time; further ones fail with ErrOverloaded.
//
// After an error the output is incomplete, and Restore rejects it. If ctx ends, the state machine's writer fails, and
// Backup returns as soon as the current write to w does.
func (n *Node[C, R]) Backup(ctx context.Context, w io.Writer, level Level) (Backup, error) {
	started := time.Now()
	minIndex, err := n.Read(ctx, level)
	if err != nil {
		return Backup{}, errorf("balsa: backup failed: %w", err)
	}
	t, err := n.group.Copy(minIndex)
	if err != nil {
		return Backup{}, errorf("balsa: backup failed: %w", err)
	}
	defer t.Close()
	if err := awaitSnapshot(ctx, t); err != nil {
		return Backup{}, errorf("balsa: backup failed: %w", err)
	}
	b, err := t.Backup(fmt.Sprintf("%T", n.machine.user), started)
	if err == nil {
		err = b.Write(w, &cancelableReader{Reader: t, ctx: ctx, stopErr: n.Err})
	}
	if err != nil {
		return Backup{}, errorf("balsa: the backup is incomplete: %w", err)
	}
	return backupOf(b), nil
}

// Compact takes a snapshot on this member now, and compacts the log up to it, except for Config.LogTailBytes. It
// returns the snapshot's index once the snapshot is durable. Call it before maintenance, for example, so that the next
// start has little to replay.
//
// If that snapshot exists already, Compact returns at once. If ctx ends, the snapshot is still written.
func (n *Node[C, R]) Compact(ctx context.Context) (Index, error) {
	t := n.group.Compact()
	defer t.Close()
	if err := awaitSnapshot(ctx, t); err != nil {
		return 0, errorf("balsa: log compaction failed: %w", err)
	}
	return t.Index(), nil
}

// awaitSnapshot waits until the snapshot is complete, or ctx is done.
func awaitSnapshot(ctx context.Context, t *host.Taking) error {
	if err := awaitDone(ctx, t.Done()); err != nil {
		return err
	}
	return t.Err()
}

// cancelableReader fails once ctx is done or the node has stopped.
type cancelableReader struct {
	io.Reader
	ctx     context.Context
	stopErr func() error
}

func (u *cancelableReader) Read(b []byte) (int, error) {
	if err := u.ctx.Err(); err != nil {
		return 0, err
	}
	if err := u.stopErr(); err != nil {
		return 0, err
	}
	return u.Reader.Read(b)
}

// ReadBackup verifies a whole backup, and returns its metadata. It fails with ErrBadBackup if Restore would reject it.
func ReadBackup(r io.Reader) (Backup, error) {
	b, err := host.ReadBackup(r)
	if err == nil {
		_, err = io.Copy(io.Discard, b)
	}
	if err != nil {
		return Backup{}, err
	}
	return backupOf(b.Backup), nil
}

// Restore creates, from a backup, the data directory of a member of a new cluster. Open then starts the member with the
// same Config.
//
//	backup, err := balsa.Restore(config, file)
//
// For a cluster of several members, call it on one server, with only that member in config.Members. Start it, and let
// the others join (Config.Join, Node.ChangeMembers): they receive the state as a snapshot. If the state is too large to
// send, call it on each server instead, with the same Members, ClusterID and file. Members that were restored from
// different backups belong to different clusters, and reject each other: see RestoreFolder.
//
// The new cluster has the old one's sessions. A client can continue with Node.ResumeSession, and a command that is in
// the backup is not applied again. Sessions that started after the backup are expired. The new log starts far beyond
// the backup's index, so no index of the old cluster is reused.
//
// The directory must be new or empty, or the call fails with ErrFolderInUse. If the backup is corrupt or truncated, it
// fails with ErrBadBackup, and no member can start in the directory until Restore has succeeded or the directory is
// deleted. A Durable state machine must not have state of its own yet.
//
// It reads only Dir, FS, ID, ClusterID and Members of config.
func Restore(config Config, r io.Reader) (Backup, error) {
	bootstrap, err := config.bootstrapParams(State{Write: func(io.Writer) error { return nil }})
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
//	node, err := balsa.Join(ctx, host, balsa.GroupConfig{ID: 43}, machine)
//
// The ID must never have been used. The group has the sessions of the backup, as with the function Restore. If the call
// fails, the group does not exist. Host.Close interrupts it between two reads of r.
func (h *Host) Restore(id GroupID, r io.Reader) (Backup, error) {
	if id == 0 || id > GroupIDMax {
		return Backup{}, fmt.Errorf("balsa: group ID %d is not within 1..%d", id, GroupIDMax)
	}
	if h.hosts.isWaiting() {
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
	b, err := h.hosts.host.RestoreGroup(number, r)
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

// CompactSoon is an asynchronous Compact: it requests a snapshot and a log compaction, and returns at once. It does
// nothing while a snapshot is being written. Use it to free disk space after the state has shrunk. The old snapshot
// keeps its space until the new one is complete.
func (n *Node[C, R]) CompactSoon() { n.group.CompactSoon() }
