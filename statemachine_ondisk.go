package balsa

import (
	"io"
)

// OnDiskStateMachine is implemented by a StateMachine that keeps its state on disk. Open detects it by its methods. At
// startup such a state machine is not restored from a snapshot: it resumes from its own state, with the commands after
// it.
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
// hides the methods of OnDiskStateMachine and CheckStateMachine cannot see that, Balsa replays entries that the state
// already has.
//
// An OnDiskStateMachine still takes snapshots. Members that lag far behind need them, and the log is compacted only
// up to a snapshot.
type OnDiskStateMachine interface {
	// Applied returns the applied index and term of the state on disk, or zeros if there is no state yet. Open calls it
	// before all other methods.
	Applied() (Index, Term, error)
	// Sync makes durable what Apply and Restore had done when it was called. Balsa calls it after a Restore, and before
	// it compacts the log. It runs on its own goroutine, concurrently with Apply, Restore and Snapshot. An error stops
	// this member, because the state of a disk is unknown after a failed fsync. Node.Close does not call Sync: what was
	// not synced is replayed at the next start.
	Sync() error
}

// RestorerAt is implemented by a state machine that needs its applied index, as an OnDiskStateMachine does, and whose
// snapshots do not contain it. Balsa calls RestoreAt instead of Restore, with the index and term of the new state.
//
// An in-memory state machine must declare RestoreAt on its own type, or have both methods from the same embedded type,
// which is not an interface. Otherwise Open fails, because either method may be the wrong one. Declare RestoreAt then,
// and call the intended method there.
//
// As with Restore, the member stops if RestoreAt returns an error, or leaves state unread.
//
// An OnDiskStateMachine may then have stored a partial state under the snapshot's index. Balsa records that when the
// method has returned, and restores it at each start until that succeeds. A crash just before that record leaves the
// partial state undetected.
type RestorerAt interface {
	RestoreAt(r io.Reader, i Index, t Term) error
}

// OnDemandSnapshotter is an OnDiskStateMachine that needs no full snapshots for log compaction: its own files are the
// only copy of the state on this member. Open detects it by its methods.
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
//   - Releases of Balsa without OnDemandSnapshotter can no longer open the data directory.
type OnDemandSnapshotter interface {
	OnDiskStateMachine
	// KeepsAlone reports whether the log may be compacted without a full snapshot. Balsa calls it before each
	// compaction, from the goroutine that calls Apply, so the result may change at run time.
	//
	// stateBytes estimates the size of a full snapshot. While the log is smaller than that, the leader retains the
	// entries that a lagging member needs, because they are cheaper to send than a snapshot.
	KeepsAlone() (stateBytes int64, yes bool)
}

// ResultStore is an OnDiskStateMachine that stores the results of session commands in its own transactions, so that a
// retry gets its result even after all members have crashed. Open detects it by its methods.
//
// Without it, a member saves the results at Close, and after a crash gets them from the other members.
//
// Apply calls Entry.ReplyForStore instead of Entry.Reply, and stores each record with the entry's changes:
//
//	if record := e.ReplyForStore(result); record != nil {
//		err = results.Put(key(e.Index), record)
//	}
//
// Members delete records at different times, so keep them out of digests. Snapshots may include them, but need not.
type ResultStore interface {
	OnDiskStateMachine
	// LoadResult returns the record that Apply has stored for entry i, or nil if there is none. An error stops this
	// member.
	LoadResult(i Index) (record []byte, err error)
	// DeleteResults deletes the records up to and including an entry, because a snapshot has them now. Balsa calls it
	// between two batches, once per snapshot. It need not fsync. An error is logged.
	DeleteResults(through Index) error
}

// ReplyForStore is Reply for a ResultStore. It returns the record that Apply must store under Index, in the same
// transaction as the entry's changes. The record is nil unless the command is of a session.
func (e Entry[C, R]) ReplyForStore(r R) (record []byte) { return e.internal().ReplyForStore(r) }
