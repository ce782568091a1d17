package balsa

import (
	"io"

	"github.com/balsa-raft/balsa/host"
)

// Durable is implemented by a StateMachine that keeps its state on its own disk. Open recognises it by its
// methods. At a start such a machine is not restored: it goes on from the state on disk, with the commands that
// came after it.
//
// The state on disk has a place in the log: Index and Term of the last entry that is part of the state. The
// machine must keep to these rules:
//
//   - State and place change together, in one transaction or batch of the disk's. What Apply has done need not be
//     durable when it returns: a crash may take back the newest entries, and they are applied again. But if the
//     state of one entry stood beside the place of another, commands would be executed twice or left out. So turn
//     off a database's own syncs only if it then loses no more than its newest transactions. bbolt's file can break.
//   - The place is part of the state, and so of snapshots: after a Restore it is the place at which the snapshot
//     was taken.
//   - A Restore that is interrupted leaves the old state, or the new one, or anything at all with place zero. In
//     the last case it is restored again.
//   - The machine's files are the machine's alone, in a folder of its own. Copy them, put them back or remove them
//     only together with Config.Dir. Open refuses a state that is ahead of the log, or of another history. A state
//     that is older than the newest snapshot, or empty, is restored from that snapshot.
//
// Apply is given only entries after the place, with rising indexes. It should refuse all others: if another type
// wraps the machine and hides the methods of Durable, Balsa does not recognise it, and the machine would execute
// again what it has kept.
//
// Snapshots are taken of a Durable machine as of any other. Members that lag far behind need them, and only the
// log before a snapshot is ever forgotten.
type Durable interface {
	// Applied returns the place of the state on disk; zeros for a machine that has no state yet. Open calls it
	// before all other methods.
	Applied() (Index, Term, error)
	// Sync makes durable what Apply and Restore had done when Sync was called. Balsa calls it after a Restore, and
	// before it compacts the log. It does so from a goroutine of its own, so Apply, Restore and Snapshot go on
	// meanwhile. After an error this member stops: nothing is known of a disk after a failed sync. Node.Close does
	// not call Sync: what was not synced is applied again at the next start.
	Sync() error
}

// RestorerAt is implemented by a Durable machine whose snapshots do not have their place in the log. Balsa calls
// RestoreAt instead of Restore, and says the place, which is part of the new state.
type RestorerAt interface {
	RestoreAt(r io.Reader, i Index, t Term) error
}

// SoleKeeper is implemented by a Durable machine whose own disk may be the only place of its state on this member.
// Open recognises it by its methods.
//
// Other machines have their whole state written a second time, into a snapshot, before the log is compacted. For a
// large state that takes long, and as much disk again. While KeepsAlone says yes, the log is compacted as soon as
// the machine is synced, and that costs a Sync and a small file. A whole snapshot is taken only when another member
// needs one, and is removed when that member has it.
//
// What such a machine gives up is the second copy:
//
//   - If its files are lost, or it finds less than it had synced, this member has no copy. It applies nothing until
//     another member has sent it a whole snapshot, and Status.Lag says so. A cluster of one member has only its backups
//     then, and Open fails with ErrStateLost.
//   - Its place must be exact: that of the last entry that Apply was given, also if the command changed nothing.
//   - A data folder is not enough any more to read the state or to back it up: that takes the machine's files, too.
//   - Releases of Balsa that do not know SoleKeeper cannot open the data folder any more.
type SoleKeeper interface {
	Durable
	// KeepsAlone reports whether the log may be compacted without whole snapshots from now on. Balsa asks each time,
	// from the goroutine that calls Apply, so the answer may change while the member runs.
	//
	// stateBytes is about how large a whole snapshot would be. While the log is smaller than that, the leader keeps
	// what a member that lags still lacks, because to send the log costs less than to send a snapshot.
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
