package check

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/balsa-raft/balsa/sim/record"
)

// CheckLinearizable checks what the clients saw, and nothing else: could one register for each key have given
// these responses, each at a moment between the call and its return?
//
// Values are unique, so each read names its write, and there is a fast algorithm (Gibbons and Korach, Testing Shared
// Memories, 1997). Take each write together with its reads. If one of these operations returns before another is
// called, the register must hold the value from that return to that call. Two values cannot be held at once. If
// instead all operations of a value overlap, the register must hold the value at one moment of the stretch that
// they share, and at that moment no other value may have to be held.
func CheckLinearizable(history []record.Operation) error {
	keys := make(map[int]map[uint64]*zone)
	for i := range history {
		op := &history[i]
		if op.Outcome == record.OutcomeRefused {
			continue
		}
		if keys[op.Key] == nil {
			// The value that was there before the first write.
			keys[op.Key] = map[uint64]*zone{0: {key: op.Key, written: true}}
		}
		z := keys[op.Key][op.Value]
		if z == nil {
			z = &zone{key: op.Key, value: op.Value, firstReturn: math.MaxUint64}
			keys[op.Key][op.Value] = z
		}
		z.take(op)
	}
	for key := range math.MaxUint8 + 1 {
		if err := checkKey(keys[key]); err != nil {
			return err
		}
	}
	return nil
}

// historyError says which values a register cannot have held.
type historyError struct {
	text  string
	zones []*zone
}

func (e *historyError) Error() string { return e.text }

func (e *historyError) Subject() (s record.Subject) {
	for _, z := range e.zones {
		s.Keys, s.Values = append(s.Keys, z.key), append(s.Values, z.value)
	}
	return s
}

func brokenHistory(z, because *zone, format string, args ...any) error {
	e := &historyError{text: fmt.Sprintf(format, args...), zones: []*zone{z}}
	if because != nil {
		e.zones = append(e.zones, because)
	}
	return e
}

// zone is the stretch of time that the operations of one value determine. The times are steps of the run.
type zone struct {
	key     int
	value   uint64
	written bool
	read    bool

	firstReturn   uint64 // of all operations
	lastCall      uint64
	writeCall     uint64
	firstReadBack uint64 // the first return of a read; zero: none
}

// take adds an operation.
func (z *zone) take(op *record.Operation) {
	z.firstReturn = min(z.firstReturn, op.Return)
	z.lastCall = max(z.lastCall, op.Call)
	if op.Write {
		z.written, z.writeCall = true, op.Call
		return
	}
	if !z.read || op.Return < z.firstReadBack {
		z.firstReadBack = op.Return
	}
	z.read = true
}

// held reports whether the register must hold the value all the time from firstReturn to lastCall. Otherwise one
// moment from lastCall to firstReturn is enough.
func (z *zone) held() bool { return z.firstReturn < z.lastCall }

func (z *zone) String() string {
	return fmt.Sprintf("register %d, value %d (returned first at step %d, asked for last at step %d)",
		z.key, z.value, z.firstReturn, z.lastCall)
}

// checkKey checks the operations on one register, by value.
func checkKey(values map[uint64]*zone) error {
	var held, brief []*zone
	for _, value := range slices.Sorted(maps.Keys(values)) {
		z := values[value]
		switch {
		case !z.written:
			return brokenHistory(z, nil, "%v was read and never written", z)
		case z.read && z.firstReadBack < z.writeCall:
			return brokenHistory(z, nil, "%v was read before it was written, at step %d", z, z.writeCall)
		case z.held():
			held = append(held, z)
		case z.firstReturn != record.Never: // otherwise it may come after everything else
			brief = append(brief, z)
		}
	}
	slices.SortFunc(held, func(a, b *zone) int { return cmp.Compare(a.firstReturn, b.firstReturn) })
	for i := 1; i < len(held); i++ {
		if held[i].firstReturn < held[i-1].lastCall {
			return brokenHistory(held[i], held[i-1], "%v and %v must be held at the same time", held[i-1], held[i])
		}
	}
	for _, z := range brief {
		// Only the last stretch that begins before z's can cover it, because these stretches do not overlap.
		n, _ := slices.BinarySearchFunc(held, z.lastCall, func(h *zone, at uint64) int {
			return cmp.Compare(h.firstReturn, at)
		})
		if n > 0 && z.firstReturn < held[n-1].lastCall {
			return brokenHistory(z, held[n-1], "%v can never have been held, because of %v", z, held[n-1])
		}
	}
	return nil
}
