package check

import (
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/wal"
)

// quota has the commands that a leader has taken in its term and does not know to be committed, as far as it has
// started to save them.
//
// A leader that cannot commit must not take more commands than its quota. Otherwise its memory and its disk fill
// up for as long as it is cut off.
type quota struct {
	term  raft.Term
	taken []takenEntry
	bytes uint64 // of taken
}

var quotas = cluster.NewNote[quota]()

type takenEntry struct {
	index raft.Index
	bytes uint64
}

// CheckQuota records what a member is going to save. Together with what is uncommitted, a leader takes only
// commands that fit into its quota. With nothing uncommitted it may take a larger one. Entries that it appends on
// its own behalf do not count.
func CheckQuota(m *cluster.Member, batch []wal.Save) {
	limit, q := m.W.Knobs.Raft.UncommittedBytesMax, quotas.Of(m)
	if limit == 0 {
		return // the default, which is more than a run writes
	}
	for i := range batch {
		before := uint64(0) // what came with earlier saves: the commands of this one were taken after it
		for k := range batch[i].Entries {
			e := &batch[i].Entries[k]
			// An entry that a later leader sends back to the one that made it was taken long ago.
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
			q.taken = append(q.taken, takenEntry{e.Index, e.Size()})
			if q.bytes += e.Size(); before > 0 && q.bytes > limit {
				m.W.Fail("Quota", "n%d leads term %d, knows entries up to %d to be committed, and has taken %d bytes "+
					"behind them, up to entry %d; it may take %d", m.ID, e.Term, m.Commit, q.bytes, e.Index, limit)
				return
			}
		}
	}
}

// commit forgets what is committed, and what belongs to another term.
func (q *quota) commit(term raft.Term, to raft.Index) {
	if q.term != term {
		*q = quota{term: term, taken: q.taken[:0]}
	}
	n := 0
	for n < len(q.taken) && q.taken[n].index <= to {
		q.bytes -= q.taken[n].bytes
		n++
	}
	q.taken = q.taken[:copy(q.taken, q.taken[n:])]
}
