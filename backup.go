package balsa

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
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
// the call. MaxStaleness can succeed without a leader.
//
// The state is first written to a temporary file in the data directory, and then copied to w, so a slow or failing w
// does not affect the member. The file is as large as the state, exists until Backup returns, and is subject to
// Config.MaySnapshot. A member serves four backups at a time; further ones fail with ErrOverloaded.
//
// After an error the output is incomplete, and Restore rejects it. If ctx ends, the state machine's writer fails, and
// Backup returns as soon as the current write to w does.
func (n *Node[C, R]) Backup(ctx context.Context, w io.Writer, level ReadConsistency) (Backup, error) {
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
