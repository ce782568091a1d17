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

// openStore returns the store, and the state machine that wraps it for the node.
func (r *run) openStore() (*kv.Store, balsa.StateMachine[kv.Command, kv.Response], error) {
	if r.OpenStore == nil {
		st := kv.New()
		return st, memoryStore{st, raftnode.LevelReporter{Store: st}, r.observeLog(st)}, nil
	}
	disk, err := r.OpenStore()
	if err != nil {
		return nil, nil, err
	}
	st, err := kv.Open(disk, r.StoreCacheBytes)
	if err != nil {
		return nil, nil, errors.Join(err, disk.Close())
	}
	if d, ok := disk.(capability.KeyMemoryReporter); ok {
		r.Disk.KeyMemory = d.KeyMemory
	}
	observed := r.observeLog(st.Store)
	return st.Store, diagnosedStore{st, raftnode.LevelReporter{Store: st.Store}, observed, disk}, nil
}

func (r *run) observeLog(st *kv.Store) logpreview.Observed {
	return r.Preview.Observe(r.LeaseBacklog.Observe(st))
}

// memoryStore is a store that keeps its keys in memory.
type memoryStore struct {
	*kv.Store
	raftnode.LevelReporter
	logpreview.Observed
}

var (
	_ sizer                            = memoryStore{}
	_ capability.Revisioned            = memoryStore{}
	_ capability.ConcurrentSnapshotter = memoryStore{}
	_ capability.Leveled               = memoryStore{}
)

// diagnosedStore is an on-disk store that can report which file caused it to fall behind the log.
type diagnosedStore struct {
	kv.DurableStore
	raftnode.LevelReporter
	logpreview.Observed
	disk kv.Disk
}

var (
	_ sizer                            = diagnosedStore{}
	_ capability.Revisioned            = diagnosedStore{}
	_ capability.ConcurrentSnapshotter = diagnosedStore{}
	_ capability.Leveled               = diagnosedStore{}
	_ capability.Diagnoser             = diagnosedStore{}
	_ capability.Checkpointer          = diagnosedStore{}
	_ balsa.OnDemandSnapshotter        = diagnosedStore{}
	_ balsa.RestorerAt                 = diagnosedStore{}
	_ io.Closer                        = diagnosedStore{}
)

// Diagnosis is reported by the node if the store has lost its state.
func (s diagnosedStore) Diagnosis() string {
	if d, ok := s.disk.(capability.Diagnoser); ok {
		return d.Diagnosis()
	}
	return ""
}

// Checkpoints lets the node send the store's files to other members. It is not a method of kv.DurableStore: an
// application that embeds that type may add state of its own to snapshots, which the files do not have.
func (s diagnosedStore) Checkpoints() checkpoint.Store {
	if files, ok := s.disk.(checkpoint.Store); ok {
		return storeFiles{files, s.DurableStore}
	}
	return nil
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

// sizer is a state machine that knows the size of its state.
type sizer interface{ Size() int64 }

// nextSnapshotBytes estimates the size of the next snapshot.
func nextSnapshotBytes(sm balsa.StateMachine[kv.Command, kv.Response]) int64 {
	if m, ok := sm.(balsa.OnDemandSnapshotter); ok {
		if _, alone := m.KeepsAlone(); alone {
			return 0
		}
	}
	return sm.(sizer).Size()
}
