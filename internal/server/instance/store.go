package instance

import (
	"errors"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/server/storemachine"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// openStore opens the store on its disk.
func (r *run) openStore() (diagnosedStore, error) {
	disk, err := r.OpenStore()
	if err != nil {
		return diagnosedStore{}, err
	}
	st, err := kv.Open(disk, r.StoreCacheBytes)
	if err != nil {
		return diagnosedStore{}, errors.Join(err, disk.Close())
	}
	r.Disk.KeyMemory = disk.KeyMemory
	r.repair.disk = disk
	r.Health.Store = disk.Health()
	return diagnosedStore{st, disk}, nil
}

// describe returns the state machine with the features that only a running member needs.
func (r *run) describe(st diagnosedStore) storemachine.Machine {
	m := storemachine.New(st)
	m.Features.Diagnosis, m.Features.Checkpoints = st.disk.Diagnosis, storeFiles{st.disk, st.Store}
	m.IsClientWrite, m.ConcurrentSnapshots = isClientWrite, true
	// Without the levels, the node could promote a learner that cannot read the log.
	m.Features.FeatureLevels = func() (known, inUse uint32) { return kv.LevelMax, uint32(st.Level()) }
	m.Features.ObserveLog = func(readIndex host.Level) host.LogObserver {
		return r.Preview.Observe(r.LeaseBacklog.Observe(readIndex))
	}
	return m
}

// diagnosedStore is a store that can report which file caused it to fall behind the log.
type diagnosedStore struct {
	*kv.Store
	disk kv.Disk
}

// storeFiles is the checkpoint.Store of a store.
type storeFiles struct {
	checkpoint.Store
	durable *kv.Store
}

// Checkpoint implements checkpoint.Store. Without Applied, the files would lack the commands that the store has not
// passed to its disk yet. A Sync would do that too, but its flush is throttled, and Apply waits meanwhile.
func (f storeFiles) Checkpoint() (checkpoint.Checkpoint, error) {
	if _, _, err := f.durable.Applied(); err != nil {
		return nil, err
	}
	return f.Store.Checkpoint()
}
