package balsa

import (
	"io"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
)

// Durable is implemented by a StateMachine that keeps its state on disk. Open detects it by its methods. At startup
// such a state machine is not restored from a snapshot: it resumes from its own state, with the commands after it.
//
// That state has an applied index: the Index and Term of the last entry that it reflects. The rules are:
//
//   - State and applied index change atomically, in one transaction or batch. Apply need not fsync: a crash may roll
//     back the newest entries, which are then applied again. But a state with the wrong applied index would repeat or
//     skip commands. So disable a database's own fsync only if a crash then loses no more than its newest transactions.
//     bbolt's file can become corrupt.
//   - The applied index is part of the state, and so of snapshots: after Restore it is the index of the snapshot.
//   - An interrupted Restore leaves the old state, the new state, or anything with applied index zero. In the last case
//     Restore is called again.
//   - The state machine's files are in a directory of their own. Copy, restore or delete them only together with
//     Config.Dir. Open rejects a state that is ahead of the log, or from another history. A state that is empty, or
//     older than the newest snapshot, is restored from that snapshot.
//
// Apply receives only entries after the applied index, in ascending order. It should reject all others: if a wrapper
// hides the methods of Durable, Balsa does not detect them, and replays entries that the state already has.
//
// A Durable state machine still takes snapshots. Members that lag far behind need them, and the log is compacted only
// up to a snapshot.
type Durable interface {
	// Applied returns the applied index and term of the state on disk, or zeros if there is no state yet. Open calls it
	// before all other methods.
	Applied() (Index, Term, error)
	// Sync makes durable what Apply and Restore had done when it was called. Balsa calls it after a Restore, and before
	// it compacts the log. It runs on its own goroutine, concurrently with Apply, Restore and Snapshot. An error stops
	// this member, because the state of a disk is unknown after a failed fsync. Node.Close does not call Sync: what was
	// not synced is replayed at the next start.
	Sync() error
}

// RestorerAt is implemented by a Durable state machine whose snapshots do not contain the applied index. Balsa calls
// RestoreAt instead of Restore, with the index and term that the new state must record.
type RestorerAt interface {
	RestoreAt(r io.Reader, i Index, t Term) error
}

// SoleKeeper is a Durable state machine that needs no full snapshots for log compaction: its own files are the only
// copy of the state on this member. Open detects it by its methods.
//
// Other state machines write their whole state to a snapshot before the log is compacted, which for a large state is
// slow and doubles the disk usage. While KeepsAlone reports yes, a compaction costs only a Sync and a small file. A
// full snapshot is taken only when another member needs one, and is deleted once that member has it.
//
// The price is the second copy:
//
//   - If the state machine's files are lost, or hold less than it had synced, this member applies nothing until another
//     member has sent it a full snapshot. Status.Lag reports that. A single-member cluster then has only its backups,
//     and Open fails with ErrStateLost.
//   - The applied index must be exact: that of the last entry passed to Apply, even if its command changed nothing.
//   - Reading the state offline, or copying it, takes the state machine's files as well as the data directory.
//   - Releases of Balsa without SoleKeeper can no longer open the data directory.
type SoleKeeper interface {
	Durable
	// KeepsAlone reports whether the log may be compacted without a full snapshot. Balsa calls it before each
	// compaction, from the goroutine that calls Apply, so the result may change at run time.
	//
	// stateBytes estimates the size of a full snapshot. While the log is smaller than that, the leader retains the
	// entries that a lagging member needs, because they are cheaper to send than a snapshot.
	KeepsAlone() (stateBytes int64, yes bool)
}

// durableMachine is the host's view of a StateMachine that is Durable.
type durableMachine[C, R any] struct {
	*machine[C, R]
	durable Durable
}

var _ host.Durable = durableMachine[int, int]{}

// Applied implements host.Durable.
func (m durableMachine[C, R]) Applied() (Index, Term, error) {
	return m.durable.Applied()
}

// Sync implements host.Durable.
func (m durableMachine[C, R]) Sync() error { return m.durable.Sync() }

var _ host.RestorerAt = durableMachine[int, int]{}

// RestoreAt implements host.RestorerAt.
func (m durableMachine[C, R]) RestoreAt(r io.Reader, i Index, t Term) error {
	if at, ok := m.user.(RestorerAt); ok {
		return at.RestoreAt(r, i, t)
	}
	return m.Restore(r)
}

// soleKeeper is the host's view of a StateMachine that is a SoleKeeper.
type soleKeeper[C, R any] struct {
	durableMachine[C, R]
	sole SoleKeeper
}

var _ host.SoleKeeper = soleKeeper[int, int]{}

// KeepsAlone implements host.SoleKeeper.
func (m soleKeeper[C, R]) KeepsAlone() (stateBytes int64, yes bool) { return m.sole.KeepsAlone() }

// Diagnosis passes on what the machine knows about a loss of its state.
func (m soleKeeper[C, R]) Diagnosis() string {
	if d, ok := m.sole.(interface{ Diagnosis() string }); ok {
		return d.Diagnosis()
	}
	return ""
}

// Checkpoints passes on the storage of the server's state machine, whose files are sent instead of full snapshots.
func (m soleKeeper[C, R]) Checkpoints() checkpoint.Store {
	if c, ok := m.sole.(interface{ Checkpoints() checkpoint.Store }); ok {
		return c.Checkpoints()
	}
	return nil
}

// forHost returns the machine as the host sees it.
func (m *machine[C, R]) forHost() host.Machine {
	d, ok := m.user.(Durable)
	if !ok {
		return m
	}
	durable := durableMachine[C, R]{machine: m, durable: d}
	if s, ok := d.(SoleKeeper); ok {
		return soleKeeper[C, R]{durableMachine: durable, sole: s}
	}
	return durable
}
