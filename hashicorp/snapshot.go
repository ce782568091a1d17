package hashicorp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// snapshotPeriodically takes a snapshot once both SnapshotInterval and SnapshotThreshold are reached. Balsa's own
// settings each trigger one independently, which would be many per second under load.
func (r *Raft) snapshotPeriodically(ctx context.Context, n *node) {
	for sleep(ctx, r.conf.SnapshotInterval) {
		applied, last := uint64(n.Status().AppliedIndex), r.snapshotIndex.Load()
		if applied > last && applied-last >= r.conf.SnapshotThreshold {
			n.CompactSoon()
		}
	}
}

// Snapshot takes a snapshot and compacts the log. The future's Open takes another one, and holds it in memory.
//
// A snapshot fails, and the log is kept, if FSM.Snapshot returns nil, Persist cancels the sink, or a write fails.
func (r *Raft) Snapshot() raft.SnapshotFuture {
	return snapshotFuture{r, async(func() (uint64, error) {
		if r.node.Load() == nil {
			return 0, r.translateLocal(r.suspended.err)
		}
		if r.AppliedIndex() == 0 {
			return 0, r.translate(raft.ErrNothingNewToSnapshot)
		}
		r.machine.requests.Add(1)
		defer r.machine.requests.Add(-1)
		index, err := r.node.Load().Compact(r.ctx)
		if err == nil {
			r.snapshotIndex.Store(uint64(index))
		}
		return r.machine.index(index), r.translateLocal(err)
	})}
}

type snapshotFuture struct {
	raft *Raft
	*future
}

func (f snapshotFuture) Open() (*raft.SnapshotMeta, io.ReadCloser, error) {
	if err := f.Error(); err != nil {
		return nil, nil, err
	}
	f.raft.opening <- struct{}{} // Balsa rejects more than a few backups at a time
	defer func() { <-f.raft.opening }()
	f.raft.machine.requests.Add(1)
	defer f.raft.machine.requests.Add(-1)
	var file bytes.Buffer
	backup, err := f.raft.node.Load().Backup(f.raft.ctx, &file, balsa.Local)
	if err != nil {
		return nil, nil, f.raft.translateLocal(err)
	}
	// A restore strips Balsa's framing from the FSM's bytes.
	c := balsa.Config{FS: memfs.New(), Dir: dataName, ID: 1, Members: []balsa.Member{{ID: 1, Address: "unused:1"}}}
	var state bytes.Buffer
	if _, err = balsa.Restore(c, &file); err == nil {
		_, err = balsa.LoadDataDir(c, newMachine(copyingFSM{&state}, &f.raft.conf, Options{InMemory: true}))
	}
	if err != nil {
		return nil, nil, err
	}
	index := f.raft.machine.index(backup.Index)
	return &raft.SnapshotMeta{
		Version: raft.SnapshotVersionMax, ID: fmt.Sprint("balsa-", index), Size: int64(state.Len()),
		Index: index, Term: uint64(backup.Term), Configuration: f.raft.configurationOf(backup.Members),
	}, io.NopCloser(&state), nil
}

// copyingFSM has no state. It ignores commands, and copies a snapshot to its writer.
type copyingFSM struct{ io.Writer }

func (copyingFSM) Apply(*raft.Log) any                 { return nil }
func (copyingFSM) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.ErrUnsupported }

func (f copyingFSM) Restore(r io.ReadCloser) error {
	_, err := io.Copy(f, r)
	return err
}
