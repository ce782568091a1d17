package repair

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestEntriesAreSupersededDuringAFetch: the new ones do not follow the entry that the request names.
func TestEntriesAreSupersededDuringAFetch(t *testing.T) {
	d := openDir(t, memfs.New())
	appendEntries(t, d, 3)
	before, request := d.log.Group(1), raft.Repair{PrevLogIndex: 2, PrevLogTerm: 2}
	expect(t, "entries of the same log", len(entriesAfter(d.log, before, request)), 1)
	others := []raft.Entry{{Index: 2, Term: 3, Type: raft.EntryCommand}, {Index: 3, Term: 3, Type: raft.EntryCommand}}
	noError(t, d.log.Append([]wal.Save{{Group: 1, HardState: vote, Entries: others}}))
	expect(t, "entries of another log", len(entriesAfter(d.log, before, request)), 0)
}

// TestLostTailHasTheCurrentTerm: its entries may be of a later term than the last one that is left.
func TestLostTailHasTheCurrentTerm(t *testing.T) {
	d := openDir(t, diskWithGroup(t, 2))
	p := d.planGroup(d.log.Summary(1), nil, false)
	expect(t, "the term of a lost tail", p.tombstone.LastTerm, vote.CurrentTerm)
}
