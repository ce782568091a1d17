package check

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/balsa-raft/balsa/internal/sim/record"
)

// CheckLinearizable checks the client history alone: could one register per key have given these responses, each at
// some instant between call and return?
//
// Values are unique, so each read identifies its write, which allows a fast algorithm (Gibbons and Korach, Testing
// Shared Memories, 1997). Group each write with its reads. If one of these operations returns before another is called,
// the register must hold the value from that return to that call, and it cannot hold two values at once. If instead all
// operations on a value overlap, the register must hold the value at some instant of their common interval at which no
// other value has to be held.
func CheckLinearizable(history []record.Operation) error {
	keys := make(map[int]map[uint64]*zone)
	for i := range history {
		op := &history[i]
		if op.Outcome == record.OutcomeRejected {
			continue
		}
		if keys[op.Key] == nil {
			// The initial value.
			keys[op.Key] = map[uint64]*zone{0: {key: op.Key, written: true}}
		}
		z := keys[op.Key][op.Value]
		if z == nil {
			z = &zone{key: op.Key, value: op.Value, firstReturn: math.MaxUint64}
			keys[op.Key][op.Value] = z
		}
		z.add(op)
	}
	for key := range math.MaxUint8 + 1 {
		if err := checkKey(keys[key]); err != nil {
			return err
		}
	}
	return nil
}

// historyError reports the values that make a history non-linearizable.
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

// zone is the interval that the operations on one value span. Times are step numbers.
type zone struct {
	key     int
	value   uint64
	written bool
	read    bool

	firstReturn     uint64 // the earliest return of any operation
	lastCall        uint64
	writeCall       uint64
	firstReadReturn uint64 // the earliest return of a read; zero if there is none
}

// add adds an operation.
func (z *zone) add(op *record.Operation) {
	z.firstReturn = min(z.firstReturn, op.Return)
	z.lastCall = max(z.lastCall, op.Call)
	if op.Write {
		z.written, z.writeCall = true, op.Call
		return
	}
	if !z.read || op.Return < z.firstReadReturn {
		z.firstReadReturn = op.Return
	}
	z.read = true
}

// held reports whether the register must hold the value throughout firstReturn to lastCall. Otherwise one instant
// between lastCall and firstReturn is enough.
func (z *zone) held() bool { return z.firstReturn < z.lastCall }

func (z *zone) String() string {
	return fmt.Sprintf("register %d, value %d (first return at step %d, last call at step %d)",
		z.key, z.value, z.firstReturn, z.lastCall)
}

// checkKey checks the operations on one register, by value.
func checkKey(values map[uint64]*zone) error {
	var held, brief []*zone
	for _, value := range slices.Sorted(maps.Keys(values)) {
		z := values[value]
		switch {
		case !z.written:
			return brokenHistory(z, nil, "%v was read but never written", z)
		case z.read && z.firstReadReturn < z.writeCall:
			return brokenHistory(z, nil, "%v was read before it was written, at step %d", z, z.writeCall)
		case z.held():
			held = append(held, z)
		case z.firstReturn != record.Never: // otherwise it can be ordered last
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
		// Only the last interval that starts before z's can cover it, because these intervals do not overlap.
		n, _ := slices.BinarySearchFunc(held, z.lastCall, func(h *zone, at uint64) int {
			return cmp.Compare(h.firstReturn, at)
		})
		if n > 0 && z.firstReturn < held[n-1].lastCall {
			return brokenHistory(z, held[n-1], "%v can never have been held, because of %v", z, held[n-1])
		}
	}
	return nil
}
