package sim

import (
	"errors"
	"io"
	"iter"
	"sync"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/vfs"
)

// pinning is a logbook whose Close blocks until all its snapshots have been written, like a database that holds a
// transaction for each. It fails while a snapshot is unwritten.
type pinning struct {
	*logbook
	pinned  sync.WaitGroup
	waiting int
}

func (p *pinning) Snapshot() (func(io.Writer) error, error) {
	write, err := p.logbook.Snapshot()
	p.pinned.Add(1)
	p.waiting++
	return func(w io.Writer) error {
		defer p.pinned.Done()
		p.waiting--
		return write(w)
	}, err
}

func (p *pinning) Apply(batch iter.Seq[balsa.Entry[order, string]]) error {
	if p.waiting > 0 {
		return errors.New("planted")
	}
	return p.logbook.Apply(batch)
}

func (p *pinning) Close() error {
	p.pinned.Wait()
	return nil
}

// TestFailureBeforeSnapshotIsWritten: a failing run is reported without waiting for state machines that cannot be
// closed.
func TestFailureBeforeSnapshotIsWritten(t *testing.T) {
	m := logbooks(plantedLogbook{})
	m.State, m.FindsRot = nil, false
	m.Disk = Memory(func(disk vfs.FS) (balsa.StateMachine[order, string], error) {
		l, err := openLogbook(disk, plantedLogbook{})
		if err != nil {
			return nil, err
		}
		return &pinning{logbook: l.(*logbook)}, nil
	})
	for seed := uint64(1); ; seed++ {
		if _, err := m.run(t, Options{Seed: seed, Faults: FaultNone}); err != nil {
			return
		}
		if seed == 20 {
			t.Fatal("no state machine applied a command while its snapshot was unwritten")
		}
	}
}
