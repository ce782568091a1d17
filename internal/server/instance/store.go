package instance

import (
	"errors"
	"io"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/capability"
	"github.com/balsa-raft/balsa/internal/server/member/logpreview"
	"github.com/balsa-raft/balsa/internal/server/member/raftnode"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// storeMachine is a store with the methods that its node and its server need.
type storeMachine interface {
	balsa.StateMachine[kv.Command, kv.Response]
	io.Closer
	// nextSnapshotBytes estimates the size of the next snapshot.
	nextSnapshotBytes() int64
}

// openStore returns the store, and the state machine that wraps it for the node.
func (r *run) openStore() (*kv.Store, storeMachine, error) {
	if r.OpenStore == nil {
		st := kv.New()
		return st, memoryStore{st, raftnode.LevelReporter{Store: st}, r.observeLog()}, nil
	}
	disk, err := r.OpenStore()
	if err != nil {
		return nil, nil, err
	}
	st, err := kv.Open(disk, r.StoreCacheBytes)
	if err != nil {
		return nil, nil, errors.Join(err, disk.Close())
	}
	r.Disk.KeyMemory = disk.KeyMemory
	r.repair.disk = disk
	r.Health.Store = disk.Health()
	observed := r.observeLog()
	return st.Store, diagnosedStore{st, raftnode.LevelReporter{Store: st.Store}, observed, disk}, nil
}

func (r *run) observeLog() logpreview.Observed {
	return r.Preview.Observe(r.LeaseBacklog.Observe())
}

// memoryStore is a store that keeps its keys in memory.
type memoryStore struct {
	*kv.Store
	raftnode.LevelReporter
	logpreview.Observed
}

var (
	_ capability.Revisioned            = memoryStore{}
	_ capability.ConcurrentSnapshotter = memoryStore{}
	_ capability.Leveled               = memoryStore{}
)

func (memoryStore) Close() error { return nil }

func (s memoryStore) nextSnapshotBytes() int64 { return s.Size() }

// diagnosedStore is an on-disk store that can report which file caused it to fall behind the log.
type diagnosedStore struct {
	kv.DurableStore
	raftnode.LevelReporter
	logpreview.Observed
	disk kv.Disk
}

var (
	_ capability.Revisioned            = diagnosedStore{}
	_ capability.ConcurrentSnapshotter = diagnosedStore{}
	_ capability.Leveled               = diagnosedStore{}
	_ capability.Diagnoser             = diagnosedStore{}
	_ capability.Checkpointer          = diagnosedStore{}
	_ balsa.OnDemandSnapshotter        = diagnosedStore{}
	_ balsa.RestorerAt                 = diagnosedStore{}
)

// Diagnosis is reported by the node if the store has lost its state.
func (s diagnosedStore) Diagnosis() string { return s.disk.Diagnosis() }

// Checkpoints lets the node send the store's files to other members.
func (s diagnosedStore) Checkpoints() checkpoint.Store { return storeFiles{s.disk, s.DurableStore} }

func (s diagnosedStore) nextSnapshotBytes() int64 {
	if _, alone := s.KeepsAlone(); alone {
		return 0
	}
	return s.Size()
}

// storeFiles is the checkpoint.Store of an on-disk store.
type storeFiles struct {
	checkpoint.Store
	durable kv.DurableStore
}

// Checkpoint implements checkpoint.Store. Without Applied, the files would lack the commands that the store has not
// passed to its disk yet. A Sync would do that too, but its flush is throttled, and Apply waits meanwhile.
func (f storeFiles) Checkpoint() (checkpoint.Checkpoint, error) {
	if _, _, err := f.durable.Applied(); err != nil {
		return nil, err
	}
	return f.Store.Checkpoint()
}
