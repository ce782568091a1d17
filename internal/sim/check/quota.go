package check

import (
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// quota tracks the uncommitted commands that a leader has accepted in its term and has started to save.
//
// A leader that cannot commit must not exceed its quota. Otherwise its memory and disk would keep filling for as long
// as it is partitioned.
type quota struct {
	term     raft.Term
	accepted []acceptedEntry
	bytes    uint64 // total size of accepted
}

var quotas = cluster.NewNote[quota]()

type acceptedEntry struct {
	index raft.Index
	bytes uint64
}

// CheckQuota checks a batch that a member is about to save. A leader may accept only commands that fit in its quota
// together with the uncommitted ones. With nothing uncommitted, it may accept a larger one. Its own internal entries do
// not count.
func CheckQuota(m *cluster.Member, batch []wal.Save) {
	limit, q := m.W.Knobs.Raft.UncommittedBytesMax, quotas.Of(m)
	if limit == 0 {
		return // the default, which is more than a run writes
	}
	for i := range batch {
		before := uint64(0) // bytes from earlier saves, which were accepted before this save's commands
		for k := range batch[i].Entries {
			e := &batch[i].Entries[k]
			// Skip an entry that a later leader sends back to its author, which accepted it long ago.
			l := CheckerOf(m.W).Leaders[e.Term]
			if l.Member != m.ID || l.incarnation != m.Incarnation || batch[i].HardState.CurrentTerm > e.Term {
				continue
			}
			if k == 0 || q.term != e.Term {
				q.commit(e.Term, m.Commit)
				before = q.bytes
			}
			if e.Type != raft.EntryCommand || e.Index <= m.Commit {
				continue
			}
			q.accepted = append(q.accepted, acceptedEntry{e.Index, e.Size()})
			if q.bytes += e.Size(); before > 0 && q.bytes > limit {
				m.W.Fail("Quota", "n%d leads term %d with commit index %d, and has accepted %d uncommitted bytes "+
					"up to entry %d; the limit is %d", m.ID, e.Term, m.Commit, q.bytes, e.Index, limit)
				return
			}
		}
	}
}

// commit drops committed entries, and those of another term.
func (q *quota) commit(term raft.Term, to raft.Index) {
	if q.term != term {
		*q = quota{term: term, accepted: q.accepted[:0]}
	}
	n := 0
	for n < len(q.accepted) && q.accepted[n].index <= to {
		q.bytes -= q.accepted[n].bytes
		n++
	}
	q.accepted = q.accepted[:copy(q.accepted, q.accepted[n:])]
}
