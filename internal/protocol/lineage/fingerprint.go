package lineage

import (
	"cmp"
	"hash/crc32"

	"github.com/balsa-raft/balsa/raft"
)

// Fingerprint identifies an entry. Members keep those of recent terms beyond compaction, and exchange them.
type Fingerprint struct {
	Group raft.GroupID
	Term  raft.Term
	Index raft.Index
	Sum   uint64
}

// FingerprintsMax bounds a member's fingerprints. The oldest is dropped, and its term is no longer compared.
const FingerprintsMax = 512

// The kinds of fingerprints, in the upper half of Sum.
const (
	SumPosition = 0       // any entry
	SumNoop     = 1 << 32 // the first entry of a term
	SumCommand  = 2 << 32 // the first command of a term, with the CRC of its data
)

// FingerprintOf returns the fingerprint of a term's no-op or first command.
func FingerprintOf(group raft.GroupID, e *raft.Entry) Fingerprint {
	f := Fingerprint{Group: group, Term: e.Term, Index: e.Index, Sum: SumNoop}
	if e.Type != raft.EntryNoop {
		f.Sum = SumCommand | uint64(crc32.ChecksumIEEE(e.Data))
	}
	return f
}

// conflict reports whether no log can have both entries.
func conflict(a, b Fingerprint) bool {
	switch {
	case a.Group != b.Group:
		return false
	case a.Term != b.Term:
		return cmp.Compare(a.Term, b.Term) != cmp.Compare(a.Index, b.Index)
	}
	return a.Sum != SumPosition && a.Sum>>32 == b.Sum>>32 && a != b
}

// OfFingerprints returns the record of a log of which only these entries are known.
func OfFingerprints(known ...Fingerprint) Record { return Record{Log: Log{Fingerprints: known}} }

// FirstCommand returns the CRC of the first command of p's term, or zero if it is unknown or comes after p.
func FirstCommand(known []Fingerprint, p Position) uint32 {
	for _, f := range known {
		if f.Term == p.Term && f.Index <= p.Index && f.Sum >= SumCommand {
			return uint32(f.Sum)
		}
	}
	return 0
}

// EntryReader is a wal.Log or a wal.Reader.
type EntryReader interface {
	Entries(g raft.GroupID, from, to raft.Index, bytesMax uint64) ([]raft.Entry, error)
}

// StartOfTerm returns the no-op at the index first, and the first command of its term. They differ if two elections
// have used that term. It returns nothing if the no-op was compacted. The log ends at last.
func StartOfTerm(log EntryReader, group raft.GroupID, first, last raft.Index) (prints []Fingerprint, _ error) {
	for i := first; i <= last && len(prints) < 2; i++ {
		entries, err := log.Entries(group, i, i, 0)
		if err != nil {
			return nil, err
		}
		e := &entries[0]
		if (i == first) != (e.Type == raft.EntryNoop) || i > first && e.Term != prints[0].Term {
			break
		}
		if i == first || e.Type == raft.EntryCommand {
			prints = append(prints, FingerprintOf(group, e))
		}
	}
	return prints, nil
}
