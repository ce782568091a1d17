package node

import (
	"context"
	"io"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
)

type Backup struct {
	Cluster uint64
	Member  NodeID
	Index   Index
	Term    Term
	Time    time.Time
	Machine string
	Members []Member
	Bytes   int64
}

func backupOf(b host.Backup) Backup {
	return Backup{
		Cluster: b.Cluster, Member: b.Member, Index: b.Index, Term: b.Term, Time: b.Time, Machine: b.Machine,
		Members: membersOf(b.Members), Bytes: b.Bytes,
	}
}

func (n *Node[C, R]) Backup(ctx context.Context, w io.Writer, level host.Level) (Backup, error) {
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
	b, err := t.Backup(n.machine.name(), started)
	if err == nil {
		err = b.Write(w, &cancelableReader{Reader: t, ctx: ctx, stopErr: n.Err})
	}
	if err != nil {
		return Backup{}, errorf("balsa: the backup is incomplete: %w", err)
	}
	return backupOf(b), nil
}

// awaitSnapshot waits until the snapshot is complete, or ctx is done.
func awaitSnapshot(ctx context.Context, t *host.SnapshotRequest) error {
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
