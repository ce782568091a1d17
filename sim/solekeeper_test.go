package sim

import (
	"maps"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/balsatest"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/vfs"
)

// soleLogbook is a logbook that needs no full snapshots once it has applied some commands.
type soleLogbook struct {
	*logbook
	from       int // the number of such commands
	stateBytes int64
}

func (l soleLogbook) KeepsAlone() (stateBytes int64, yes bool) {
	return l.stateBytes, l.Count >= l.from
}

func soleLogbooks(planted plantedLogbook, from int, stateBytes int64) Machine[order, string] {
	return Machine[order, string]{Command: randomOrder, Model: modelLedger, FindsRot: true,
		State: func(m balsa.StateMachine[order, string]) any {
			l := *m.(soleLogbook).ledger
			l.Values = maps.Clone(l.Values)
			return l
		},
		Disk: Memory(func(disk vfs.FS) (balsa.StateMachine[order, string], error) {
			m, err := openLogbook(disk, planted)
			if err != nil {
				return nil, err
			}
			return soleLogbook{m.(*logbook), from, stateBytes}, nil
		}),
	}
}

// TestSoleKeeperMachine: state machines that keep the only copy of their state pass, whether they do so from the start
// or later. Their disks are sometimes full or corrupt.
func TestSoleKeeperMachine(t *testing.T) {
	long.Test(t)
	balsatest.Durable(t, soleLogbooks(plantedLogbook{}, 0, 0).Disk, randomOrder,
		balsatest.Options[order, string]{Commands: 50})
	for _, m := range []Machine[order, string]{
		soleLogbooks(plantedLogbook{}, 0, 0), soleLogbooks(plantedLogbook{}, 60, 0),
		soleLogbooks(plantedLogbook{}, 20, 5000),
	} {
		pass(t, m, Options{})
	}
	m, all := soleLogbooks(plantedLogbook{}, 0, 0), record.Report{}
	for seed := uint64(1); all.LostStates == 0 || all.Restores == 0 || all.Compactions == 0; seed++ {
		r, err := m.run(t, Options{Seed: seed, Faults: FaultRot | FaultPower | FaultKill})
		if err != nil {
			t.Fatal(err)
		}
		all.LostStates += r.LostStates
		all.Restores += r.Restores
		all.Compactions += r.Compactions
		if seed == 100 {
			t.Fatalf("after %d seeds: %+v", seed, all)
		}
	}
}
