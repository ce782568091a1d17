package balsa

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
)

// Backup is what a backup says of itself: see Node.Backup.
type Backup struct {
	Cluster uint64 // that it is of, as in Status.Cluster
	Member  NodeID // that wrote it
	// Index and Term are those of the last entry that is in it.
	Index Index
	Term  Term
	// Time is when the backup was asked for, by the member's clock.
	Time time.Time
	// Machine is the type of the state machine, as Go writes it. It is for people: a type may have another name in
	// the next version of a program, and its state is still good.
	Machine string
	Members []Member // of the cluster, then
	Bytes   int64    // of the state and the sessions
}

func backupOf(b host.Backup) Backup {
	return Backup{
		Cluster: b.Cluster, Member: b.Member, Index: b.Index, Term: b.Term, Time: b.Time, Machine: b.Machine,
		Members: membersOf(b.Members), Bytes: b.Bytes,
	}
}

// String says for people what the backup is.
func (b Backup) String() string {
	at := b.Time.UTC().Format(time.DateTime + " MST")
	return fmt.Sprintf("a backup of cluster %x, written by member %x at %s: the state of a %s after entry %d, %d bytes",
		b.Cluster, uint64(b.Member), at, b.Machine, b.Index, b.Bytes)
}

// ErrBadBackup is wrapped by the errors of ReadBackup and Restore if the backup is damaged or not complete, or is none.
var ErrBadBackup = host.ErrBadBackup

// Backup writes a backup to w while the member goes on: the state machine's state after one entry, and the sessions.
// It works on every member. A new cluster can begin with it: see Restore.
//
//	backup, err := node.Backup(ctx, file, balsa.Linearizable)
//	err = file.Sync()
//
// level says how old the state may be, as in Read. A Linearizable backup has every command that was answered anywhere
// before the call. AtMostOld can do without a leader.
//
// The state is first written to a file in this member's data folder, and then to w. So it does not matter to the
// member how slow w is, or if it fails. The file takes as much disk as the state, for as long as Backup runs, and
// Config.MaySnapshot is asked about it. A member gives four backups at a time; others fail with ErrOverloaded.
//
// After an error, what w has got is no backup, and Restore refuses it. If ctx ends, Backup returns as soon as w takes
// or refuses what it was given, and the state machine's writer fails.
func (n *Node[C, R]) Backup(ctx context.Context, w io.Writer, level Level) (Backup, error) {
	began := time.Now()
	least, err := n.Read(ctx, level)
	if err != nil {
		return Backup{}, fmt.Errorf("balsa: no backup: %w", err)
	}
	t, err := n.group.Copy(least)
	if err != nil {
		return Backup{}, fmt.Errorf("balsa: no backup: %w", err)
	}
	defer t.Close()
	if err := await(ctx, t); err != nil {
		return Backup{}, fmt.Errorf("balsa: no backup: %w", err)
	}
	b, err := t.Backup(fmt.Sprintf("%T", n.machine.user), began)
	if err == nil {
		err = b.Write(w, &untilDone{Reader: t, ctx: ctx, stopped: n.Err})
	}
	if err != nil {
		return Backup{}, fmt.Errorf("balsa: the backup is not complete: %w", err)
	}
	return backupOf(b), nil
}

// Compact has this member write a snapshot of its state machine now, and then forget the log before it, but for
// Config.LogTailBytes. It returns when the snapshot is durable: before a maintenance, for example, so that the next
// start has little to execute. The index is that of the last entry that the snapshot has.
//
// If there is such a snapshot already, Compact returns at once. If ctx ends, the snapshot is written all the same.
func (n *Node[C, R]) Compact(ctx context.Context) (Index, error) {
	t := n.group.Compact()
	defer t.Close()
	if err := await(ctx, t); err != nil {
		return 0, fmt.Errorf("balsa: the log was not compacted: %w", err)
	}
	return t.Index(), nil
}

// await waits until a snapshot is there.
func await(ctx context.Context, t *host.Taking) error {
	select {
	case <-t.Done():
		return t.Err()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// untilDone reads until ctx ends, or until the node has stopped.
type untilDone struct {
	io.Reader
	ctx     context.Context
	stopped func() error
}

func (u *untilDone) Read(b []byte) (int, error) {
	if err := u.ctx.Err(); err != nil {
		return 0, err
	}
	if err := u.stopped(); err != nil {
		return 0, err
	}
	return u.Reader.Read(b)
}

// ReadBackup reads a backup to its end, and says what it is. It fails with ErrBadBackup if Restore would refuse it.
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

// Restore makes the data folder of a member of a new cluster that begins with a backup. After that, Open starts the
// member with the same Config.
//
//	backup, err := balsa.Restore(config, file)
//
// To begin a cluster of several members, call it on one server, with that member alone in config.Members. Start it, and
// let the others join (Config.Join, Node.ChangeMembers): they are sent the state. If the state is so large that it
// should not go through the network, call it on each server instead, with the same Members, ClusterID and file. Members
// that were given different backups are of different clusters, and refuse each other: see RestoreFolder, which has more
// on this.
//
// The new cluster knows the old one's sessions. A client can go on with Node.ResumeSession, and a command that is in
// the backup is not executed again. Sessions that began after the backup are expired. The new cluster's log goes on far
// beyond the backup's index, so no index that the old cluster has used is used again.
//
// The folder must be new or empty: ErrFolderInUse. If the backup is damaged or not complete, the call fails with
// ErrBadBackup, and no member can start with the folder until Restore has succeeded, or the folder is deleted. A
// Durable machine must not have a state of its own yet.
//
// Of config it reads Dir, FS, ID, ClusterID and Members.
func Restore(config Config, r io.Reader) (Backup, error) {
	begins, err := config.beginning(State{Write: func(io.Writer) error { return nil }})
	if err != nil {
		return Backup{}, err
	}
	b, _, err := host.Restore(config.withDefaults().FS, config.Dir, begins, r)
	if err != nil {
		return Backup{}, err
	}
	return backupOf(b), nil
}

// Restore makes a new group on this host that begins with a backup of another group, or of a cluster. This host is its
// only member: join it with nothing but its ID, and add other hosts as to any group.
//
//	backup, err := host.Restore(43, file)
//	node, err := balsa.Join(ctx, host, balsa.GroupConfig{ID: 43}, machine)
//
// The ID must be one that no group had before. The group knows the sessions of the one that the backup is of, as after
// the function Restore. If Host.Restore fails, there is no such group. Host.Close interrupts it between two reads of r.
func (h *Host) Restore(id GroupID, r io.Reader) (Backup, error) {
	if id == 0 || id > GroupIDMax {
		return Backup{}, fmt.Errorf("balsa: the group's ID %d is not within 1..%d", id, GroupIDMax)
	}
	release, err := h.claim(id)
	if err != nil {
		return Backup{}, fmt.Errorf("%w: group %d", ErrGroupExists, id)
	}
	defer release()
	if err := h.deleteEmpty(id); err != nil {
		return Backup{}, err
	}
	// The mark is drawn, because nobody else begins with this group. So it is hardly ever taken for another group to
	// which somebody has given the same ID.
	number := raft.GroupID(1+newRand().Uint64()%groupMarks)<<groupIDBits | id
	b, err := h.hosts.host.RestoreGroup(number, r)
	if err != nil {
		return Backup{}, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.numbers[id] = number
	return backupOf(b), nil
}

// ErrGroupExists is wrapped by the error of Host.Restore if the host has something of a group with this ID.
var ErrGroupExists = host.ErrGroupExists

// CompactSoon has this member write a snapshot of its state machine now, instead of when the log has grown enough,
// and forget the log before it. That gives room back on a disk that gets full, after the state has shrunk. It does
// not wait, and does nothing while a snapshot is being written. On its way the new snapshot takes room beside the
// old one. To know when the snapshot is durable, call Compact instead.
func (n *Node[C, R]) CompactSoon() { n.group.CompactSoon() }
