package balsa

import "github.com/balsa-raft/balsa/internal/host"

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
func (e Entry[C, R]) ReplyForStore(r R) (record []byte) {
	e.Reply(r)
	if e.machine == nil {
		return nil
	}
	var answer host.Answer
	e.machine.storeReply(&answer, r)
	return answer.Record(e.Index)
}
