package offline

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/raft"
)

// Losses lists all ways in which a salvaged state may differ from the member's.
type Losses struct {
	Keys      []string    // their current value is unreadable, so they are left out
	Uncertain []string    // they may be outdated, missing or deleted
	Ranges    [][2]string // of uncertain keys; both ends are included, and an empty one is unbounded
	// Entries were not applied. Any key that was last written at or before Revision may be outdated.
	Entries  [][2]raft.Index
	Revision int64
	OpenEnd  bool // the log may have had more entries
	Metadata bool // leases, users and roles may be missing or outdated
	OtherLog bool // the log is of another history than the state, and was not applied
}

// Summary describes the losses without listing keys. It is empty if there are none.
func (l Losses) Summary() (lines []string) {
	add := func(is bool, format string, args ...any) {
		if is {
			lines = append(lines, fmt.Sprintf(format, args...))
		}
	}
	add(len(l.Keys) > 0, "Keys that are left out because their value is unreadable: %d.", len(l.Keys))
	add(len(l.Uncertain) > 0, "Keys that may be wrong, missing or deleted: %d.", len(l.Uncertain))
	add(len(l.Ranges) > 0, "Ranges in which keys may be outdated, missing or deleted: %d.", len(l.Ranges))
	for _, r := range l.Entries {
		add(true, "Log entries %d to %d are lost.", r[0], r[1])
	}
	add(l.OpenEnd, "The end of the log is lost, with an unknown number of entries.")
	add(l.OpenEnd || len(l.Entries) > 0,
		"Lost entries may have created any key, or changed any with a mod revision up to %d.", l.Revision)
	add(l.Metadata, "Leases, users and roles may be missing or outdated, and authentication may be off.")
	add(l.OtherLog, "The WAL is of another history than the store, so writes that only the WAL has are left out.")
	return lines
}

// replayer applies commands to a store that may differ from the member's, and tracks which keys that affects.
type replayer struct {
	*Salvaged
	lost, uncertain map[string]bool
	inexact         bool // any compare may have a different outcome than on the member
}

func setOf(keys []string) map[string]bool {
	set := map[string]bool{}
	for _, key := range keys {
		set[key] = true
	}
	return set
}

// replay applies the rest of the log to s, and sets its losses.
func (d *Dir) replay(s *Salvaged, log *serverLog, stopAtGap bool) error {
	s.members = log.members
	s.Losses = Losses{Ranges: s.found.Ranges, Metadata: s.found.Metadata, OpenEnd: log.openEnd}
	r := replayer{s, setOf(s.found.Lost), setOf(s.found.Uncertain), s.found.Inexact}
	if log.contradicts(s.last) { // a replay would mix two histories
		// After a crash, the log that a received snapshot replaces may still exist. It has no later commits.
		isReceived := func(m snapshot.Meta) bool { return m.Index == s.last.Index && m.Term == s.last.Term }
		s.Losses.OtherLog = !slices.ContainsFunc(d.snapshotNames(), isReceived)
		return r.finish()
	}
	for s.last.Index < log.last {
		from := s.last.Index + 1
		es, err := log.next(from)
		if err != nil {
			return err
		}
		if len(es) == 0 || stopAtGap && es[0].Index > from {
			r.skip(from, log.last)
			break
		}
		if es[0].Index > from {
			r.skip(from, es[0].Index-1)
		}
		for _, e := range es {
			c, ok, err := commandOf(e)
			if ok {
				err = r.command(c)
			}
			if err != nil {
				return fmt.Errorf("replay entry %d: %w", e.Index, err)
			}
			s.last = recovery.Position{Term: e.Term, Index: e.Index}
		}
		s.replayed += len(es)
		d.Progress("replaying the log", int64(s.last.Index-s.base), int64(log.last-s.base))
	}
	if log.openEnd {
		s.Losses.Revision, _ = s.Store.Revision()
	}
	return r.finish()
}

func (r *replayer) skip(first, last raft.Index) {
	r.Losses.Entries, r.inexact = append(r.Losses.Entries, [2]raft.Index{first, last}), true
	r.Losses.Revision, _ = r.Store.Revision()
	r.Losses.Metadata = true
	r.allowWrites()
}

// allowWrites starts the history of a restored store, which would otherwise reject all writes. The entry that did so
// may be lost. A disk error is returned by the next command.
func (r *replayer) allowWrites() {
	if r.Store.NewHistoryStatus().IsDue() {
		_, _ = r.apply(kv.Command{NewHistory: &kv.NewHistoryRequest{Cluster: math.MaxUint64}})
	}
}

func (r *replayer) apply(c kv.Command) (response kv.Response, err error) {
	err = r.Store.Apply(func(yield func(balsa.Entry[kv.Command, kv.Response]) bool) {
		yield(balsa.NewEntry(0, 0, c, func(got kv.Response) { response = got }))
	})
	return response, err
}

func (r *replayer) command(c kv.Command) error {
	op := kv.Op{Put: c.Put, DeleteRange: c.DeleteRange, Txn: c.Txn}
	uncertain := r.isUncertain(op)
	response, err := r.apply(c)
	// A salvaged store has no history, so it rejects a transaction that reads an old revision.
	needsHistory := r.corrupt && c.Txn != nil && errors.Is(response.Err, kv.ErrCompacted)
	if response.Err == nil {
		r.overwritten(op, response.Txn)
	}
	mayHaveSucceeded := r.inexact && response.Err != nil
	if uncertain || needsHistory || mayHaveSucceeded {
		r.markUncertain(op)
	}
	return err
}

// isUncertain reports whether the effect of an operation depends on state that may be wrong.
func (r *replayer) isUncertain(op kv.Op) bool {
	if op.Txn == nil {
		readsKey := op.Put != nil && (op.Put.IgnoreValue || op.Put.IgnoreLease)
		return readsKey && r.inexact
	}
	for _, c := range op.Txn.Compare {
		isLost := r.lost[string(c.Key)] || len(c.RangeEnd) > 0 && len(r.lost) > 0
		if r.inexact || c.Target == kv.CompareValue && isLost {
			return true
		}
	}
	return slices.ContainsFunc(op.Txn.Success, r.isUncertain) || slices.ContainsFunc(op.Txn.Failure, r.isUncertain)
}

// markUncertain marks all keys that an operation can write as uncertain.
func (r *replayer) markUncertain(op kv.Op) {
	r.inexact = true
	switch del := op.DeleteRange; {
	case op.Put != nil:
		r.uncertain[string(op.Put.Key)] = true
	case del != nil && len(del.RangeEnd) == 0:
		r.uncertain[string(del.Key)] = true
	case del != nil && string(del.RangeEnd) == "\x00":
		r.Losses.Ranges = append(r.Losses.Ranges, [2]string{string(del.Key)})
	case del != nil:
		r.Losses.Ranges = append(r.Losses.Ranges, [2]string{string(del.Key), string(del.RangeEnd)})
	case op.Txn != nil:
		for _, op := range slices.Concat(op.Txn.Success, op.Txn.Failure) {
			r.markUncertain(op)
		}
	}
}

// overwritten removes the keys that an operation has overwritten from the lost and uncertain sets.
func (r *replayer) overwritten(op kv.Op, txn *kv.TxnResponse) {
	if op.Put != nil && !op.Put.IgnoreValue {
		delete(r.lost, string(op.Put.Key))
		delete(r.uncertain, string(op.Put.Key))
	}
	if txn == nil {
		return
	}
	ops := op.Txn.Failure
	if txn.Succeeded {
		ops = op.Txn.Success
	}
	for i, response := range txn.Responses {
		r.overwritten(ops[i], response.Txn)
	}
}

func (r *replayer) root() *auth.Caller {
	if users := r.Store.Auth(); users.Enabled() {
		return &auth.Caller{User: "root", Revision: users.Revision()}
	}
	return nil
}

// finish deletes the keys whose value is lost, and the history that has their empty values.
func (r *replayer) finish() error {
	r.published = r.Store.Members()
	if len(r.lost) > 0 {
		r.allowWrites()
	}
	r.Store.Detach() // an alarm would reject the deletes
	root := r.root()
	for _, key := range slices.Sorted(maps.Keys(r.lost)) {
		response, err := r.apply(kv.Command{DeleteRange: &kv.DeleteRangeRequest{Key: []byte(key)}, Caller: root})
		if err := errors.Join(err, response.Err); err != nil {
			return err
		}
		if response.DeleteRange.Deleted > 0 {
			r.Losses.Keys = append(r.Losses.Keys, key)
			delete(r.uncertain, key)
		}
	}
	r.Losses.Uncertain = slices.Sorted(maps.Keys(r.uncertain))
	slices.SortFunc(r.Losses.Ranges, func(a, b [2]string) int { return slices.Compare(a[:], b[:]) })
	r.Losses.Ranges = slices.Compact(r.Losses.Ranges)
	if len(r.found.Lost) > 0 {
		return r.Store.Raise(1)
	}
	return nil
}
