package instance

import (
	"errors"
	"io"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/server/storemachine"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// storeMachine is a store with the methods that its node and its server need.
type storeMachine interface {
	machine() storemachine.Machine
	io.Closer
	// nextSnapshotBytes estimates the size of the next snapshot.
	nextSnapshotBytes() int64
}

// openStore returns the store, and the state machine that wraps it for the node.
func (r *run) openStore() (*kv.Store, storeMachine, error) {
	if r.OpenStore == nil {
		st := kv.New()
		return st, memoryStore{st}, nil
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
	return st.Store, diagnosedStore{st, disk}, nil
}

// describe returns the state machine with the features that only a running member needs.
func (r *run) describe(st *kv.Store, sm storeMachine) storemachine.Machine {
	m := sm.machine()
	m.IsClientWrite, m.ConcurrentSnapshots = isClientWrite, true
	// Without the levels, the node could promote a learner that cannot read the log.
	m.Features.FeatureLevels = func() (known, inUse uint32) { return kv.LevelMax, uint32(st.Level()) }
	m.Features.ObserveLog = func(readIndex host.Level) host.LogObserver {
		return r.Preview.Observe(r.LeaseBacklog.Observe(readIndex))
	}
	return m
}

// memoryStore is a store that keeps its keys in memory.
type memoryStore struct{ *kv.Store }

func (s memoryStore) machine() storemachine.Machine { return storemachine.InMemory(s) }

func (memoryStore) Close() error { return nil }

func (s memoryStore) nextSnapshotBytes() int64 { return s.Size() }

// diagnosedStore is an on-disk store that can report which file caused it to fall behind the log.
type diagnosedStore struct {
	kv.DurableStore
	disk kv.Disk
}

func (s diagnosedStore) machine() storemachine.Machine {
	m := storemachine.OnDisk(s)
	m.Features.Diagnosis, m.Features.Checkpoints = s.disk.Diagnosis, storeFiles{s.disk, s.DurableStore}
	return m
}

func (diagnosedStore) nextSnapshotBytes() int64 { return 0 }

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
