package archive

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// recordDir has the ownership records, owner/KIND-HISTORY-NUMBER-WRITER-TIME-CHECKSUM. Their names have all that a
// leader needs, so one listing shows whether another cluster uses the archive.
const recordDir = "owner/"

type recordKind string

const (
	// A claim makes a history the current one. Its number is a generation, and the highest one wins.
	kindClaim recordKind = "current"

	// This record's number is an index up to which a history was restorable. Without it, the deletion of the last
	// objects would go unnoticed.
	kindReached recordKind = "reached"

	// The number of all other kinds is a Raft term. The latest record of the next three kinds names a history's holder.
	kindWriting  recordKind = "writing"
	kindRival    recordKind = "rival"    // writing, but the history is not the current one; renewed periodically
	kindReleased recordKind = "released" // written at a clean stop, so the next leader need not ask

	// A leader writes a question before it continues or replaces a history whose holder may still be running. A running
	// holder responds with an objection, which has the question's term and writer.
	kindQuestion  recordKind = "asking"
	kindObjection recordKind = "objection"

	// A signal makes leaders list the records: see signal.go.
	kindSignal recordKind = "signal"
)

// record is the parsed name of an ownership record. Records state three facts, and for each the highest number
// wins. With shortened names:
//
//	owner/current-A-1-P1    the current history: A, by the claim of generation 1
//	owner/writing-A-7-P2    the holder of A, which is the last leader to write it: process P2, in term 7
//	owner/reached-A-900-P2  how far A must be restorable: up to index 900
//
// The other kinds are messages between leaders: see owner. Claims are never deleted. A holder's record and a reached
// record are deleted only after their successor is stored, so a crash never leaves a history without either.
type record struct {
	name    string
	kind    recordKind
	history string
	number  uint64 // a generation, an index or a term, depending on kind
	writer  uint64 // a random ID of the process
	micros  int64  // when it was written, by the writer's clock
}

// records are sorted by number, and then by time.
type records []record

func (a *Archive) listRecords(ctx context.Context) (all records, _ error) {
	names, err := a.list(ctx, recordDir, "")
	for _, name := range names {
		kind, _, _ := strings.Cut(strings.TrimPrefix(name, recordDir), "-")
		if n, ok := parseName(recordDir+kind+"-", name, 4); ok {
			all = append(all, record{name, recordKind(kind), hexID(n[0]), n[1], n[2], int64(n[3])})
		}
	}
	slices.SortStableFunc(all, func(a, b record) int {
		return cmp.Or(cmp.Compare(a.number, b.number), cmp.Compare(a.micros, b.micros))
	})
	a.isolator.setControls(all)
	return all, err
}

func (a *Archive) putRecord(ctx context.Context, r record, h header) error {
	name, data, err := r.encode(h)
	if err == nil {
		_, err = a.put(ctx, name, data)
	}
	return err
}

func (r record) encode(h header) (name string, data []byte, err error) {
	h.History = r.history
	data, err = h.appendTo(nil)
	return fmt.Sprintf("%s%s-%s-%016x-%016x-%016x-%s",
		recordDir, r.kind, r.history, r.number, r.writer, uint64(r.micros), checksum(data)), data, err
}

func (r record) time() time.Time { return time.UnixMicro(r.micros) }

// holder returns the record of the last leader that has written a history, or zero.
func (all records) holder(history string) record {
	for _, r := range slices.Backward(all) {
		namesHolder := r.kind == kindWriting || r.kind == kindRival || r.kind == kindReleased
		if r.history == history && namesHolder {
			return r
		}
	}
	return record{}
}

// reached returns a history's last kindReached record, or zero.
func (all records) reached(history string) record {
	for _, r := range slices.Backward(all) {
		if r.history == history && r.kind == kindReached {
			return r
		}
	}
	return record{}
}

// hasObjection reports whether the holder of a history has objected to a writer in a term.
func (all records) hasObjection(history string, term, writer uint64) bool {
	return slices.ContainsFunc(all, func(r record) bool {
		isForWriter := r.number == term && r.writer == writer
		return r.kind == kindObjection && r.history == history && isForWriter
	})
}

// nextGeneration returns the number of a new claim.
func (all records) nextGeneration() uint64 { return all.next(kindClaim) }

func (all records) next(kind recordKind) uint64 {
	for _, r := range slices.Backward(all) {
		if r.kind == kind {
			return r.number + 1
		}
	}
	return 1
}

// claimEntry is a claim's entry for another history. A history without an entry makes the archive ambiguous.
type claimEntry struct {
	History string `json:"history"`
	// End is set if the history was current before. If it grows beyond that point, its cluster is still running.
	End Point `json:"end,omitzero"`
	// Retired means that an operator has chosen another history over it.
	Retired bool `json:"retired,omitzero"`
}

func (h *header) entryFor(history string) (_ claimEntry, listed bool) {
	i := slices.IndexFunc(h.Others, func(s claimEntry) bool { return s.History == history })
	if i < 0 {
		return claimEntry{History: history}, false
	}
	return h.Others[i], true
}
