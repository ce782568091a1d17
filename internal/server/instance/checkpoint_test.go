package instance

import (
	"slices"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// bulkFiles is a disk with checkpoints that batches commands, as internal/store/disk does. It keeps only their index.
type bulkFiles struct {
	kv.Disk
	committed, checkpointed uint64
}

func (d *bulkFiles) State() kv.DiskState {
	return kv.DiskState{Index: d.committed, Current: 1, Compacted: -1}
}

func (*bulkFiles) Notes(func(string, []byte) error) error { return nil }
func (*bulkFiles) Bulk() (bytes int, background bool)     { return 1 << 20, false }
func (*bulkFiles) AwaitCapacity(int) error                { return nil }
func (*bulkFiles) Trimmed() int64                         { return 0 }
func (*bulkFiles) CacheMisses() int64                     { return 0 }
func (*bulkFiles) Health() health.Store                   { return nil }
func (*bulkFiles) Sync() error                            { return nil }

func (d *bulkFiles) CommitNow(b *kv.DiskBatch) error {
	d.committed = b.State.Index
	return nil
}

func (d *bulkFiles) Checkpoint() (checkpoint.Checkpoint, error) {
	d.checkpointed = d.committed
	return nil, nil
}

// TestCheckpointHasBacklog: a checkpoint has the commands that were applied and not yet passed to the disk. Its
// receiver could not start otherwise.
func TestCheckpointHasBacklog(t *testing.T) {
	disk := &bulkFiles{}
	open := func() (kv.Disk, error) { return disk, nil }
	c := testConfig(t)
	c.OpenStore, c.StoreCacheBytes = open, 1<<20
	r := newTestRun(t, c)
	sm, err := r.openStore()
	if err != nil {
		t.Fatal(err)
	}
	for _, i := range []balsa.Index{6, 7} { // the first batch is written at once
		grant := kv.Command{LeaseGrant: &kv.LeaseGrantRequest{ID: int64(i), TTL: 60}}
		batch := []balsa.Entry[kv.Command, kv.Response]{{Index: i, Term: 1, Command: grant}}
		if err := sm.Apply(slices.Values(batch)); err != nil || disk.committed != 6 {
			t.Fatalf("after entry %d the disk is at entry %d, want 6: %v", i, disk.committed, err)
		}
	}
	if _, err := r.describe(sm).Features.Checkpoints.Checkpoint(); err != nil || disk.checkpointed != 7 {
		t.Errorf("the checkpoint is at entry %d, want 7: %v", disk.checkpointed, err)
	}
}
