package property

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/record"
)

// registerModel is one register: a write sets it, a read returns it.
var registerModel = porcupine.Model{
	Init: func() any { return uint64(0) },
	Step: func(state, input, output any) (bool, any) {
		op := input.(record.Operation)
		if op.Write {
			return true, op.Value
		}
		return op.Value == state.(uint64), state
	},
	Equal: func(a, b any) bool { return a == b },
}

// checkWithPorcupine runs porcupine, which searches for a linearization of the operations.
func checkWithPorcupine(history []record.Operation) porcupine.CheckResult {
	var ops []porcupine.Operation
	for _, op := range history {
		if op.Outcome != record.OutcomeRejected {
			end := int64(min(op.Return, math.MaxInt64))
			ops = append(ops, porcupine.Operation{Input: op, Call: int64(op.Call), Return: end})
		}
	}
	return porcupine.CheckOperationsTimeout(registerModel, ops, 10*time.Second)
}

// TestLinearizable compares the checker with porcupine on small random histories, about half of which are not
// linearizable.
func TestLinearizable(t *testing.T) {
	long.Sweep(t)
	r := rand.New(rand.NewPCG(1, 2))
	var wrong, right int
	for range 20_000 {
		h := randomHistory(r)
		err := check.CheckLinearizable(h)
		want := checkWithPorcupine(h)
		if (err == nil) != (want == porcupine.Ok) {
			t.Fatalf("porcupine says %v, the check says %v, of %+v", want, err, h)
		}
		if err == nil {
			right++
		} else {
			wrong++
		}
	}
	if min(wrong, right) < 1000 {
		t.Fatalf("%d histories are right and %d are wrong: they prove little", right, wrong)
	}
}

// randomHistory returns a few overlapping operations on one register.
func randomHistory(r *rand.Rand) []record.Operation {
	n := 2 + r.IntN(6)
	times := r.Perm(2 * n)
	var h []record.Operation
	var written []uint64
	for i := range n {
		call, back := uint64(times[2*i]), uint64(times[2*i+1])
		op := record.Operation{Call: 1 + min(call, back), Return: 1 + max(call, back), Outcome: record.OutcomeApplied}
		if r.IntN(2) == 0 {
			op.Write, op.Value = true, uint64(i+1)
			written = append(written, op.Value)
			switch r.IntN(5) {
			case 0:
				op.Outcome, op.Return = record.OutcomeUnknown, record.Never
			case 1:
				op.Outcome = record.OutcomeRejected
			}
		}
		h = append(h, op)
	}
	for i := range h {
		if k := r.IntN(len(written) + 1); !h[i].Write && k > 0 {
			h[i].Value = written[k-1]
		}
	}
	return h
}
