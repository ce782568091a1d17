package balsa

import (
	"github.com/balsa-raft/balsa/internal/capability"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
)

// durableMachine is the host's view of a StateMachine that is an OnDiskStateMachine.
type durableMachine[C, R any] struct {
	*machine[C, R]
	durable OnDiskStateMachine
}

var (
	_ adapter          = durableMachine[int, int]{}
	_ host.ResultStore = durableMachine[int, int]{}
)

// Applied implements host.Durable.
func (m durableMachine[C, R]) Applied() (Index, Term, error) {
	return m.durable.Applied()
}

// Sync implements host.Durable.
func (m durableMachine[C, R]) Sync() error { return m.durable.Sync() }

// LoadResult implements host.ResultStore.
func (m durableMachine[C, R]) LoadResult(i Index) ([]byte, error) {
	if store, ok := m.durable.(ResultStore); ok {
		return store.LoadResult(i)
	}
	return nil, nil
}

// DeleteResults implements host.ResultStore.
func (m durableMachine[C, R]) DeleteResults(through Index) error {
	if store, ok := m.durable.(ResultStore); ok {
		return store.DeleteResults(through)
	}
	return nil
}

// soleKeeper is the host's view of a StateMachine that is an OnDemandSnapshotter.
type soleKeeper[C, R any] struct {
	durableMachine[C, R]
	sole OnDemandSnapshotter
}

var (
	_ adapter                 = soleKeeper[int, int]{}
	_ host.SoleKeeper         = soleKeeper[int, int]{}
	_ capability.Diagnoser    = soleKeeper[int, int]{}
	_ capability.Checkpointer = soleKeeper[int, int]{}
)

// KeepsAlone implements host.SoleKeeper.
func (m soleKeeper[C, R]) KeepsAlone() (stateBytes int64, yes bool) { return m.sole.KeepsAlone() }

// Diagnosis returns the state machine's explanation for a loss of its state, if it has one.
func (m soleKeeper[C, R]) Diagnosis() string {
	if d, ok := m.sole.(capability.Diagnoser); ok {
		return d.Diagnosis()
	}
	return ""
}

// Checkpoints returns the checkpoint store of the server's state machine, whose files are sent instead of full
// snapshots.
func (m soleKeeper[C, R]) Checkpoints() checkpoint.Store {
	if c, ok := m.sole.(capability.Checkpointer); ok {
		return c.Checkpoints()
	}
	return nil
}
