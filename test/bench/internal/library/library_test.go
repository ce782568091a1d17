package library

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/load"
)

// errUnlucky marks a measurement that may have failed by chance: the host stalled during its 120 ms, or there was an
// election.
var errUnlucky = errors.New("unexpected result")

// TestSystems: every system starts, performs each operation that it supports, and applies all acknowledged writes on
// all members.
func TestSystems(t *testing.T) {
	w := Workload{Ops: Operations, Callers: []int{1, 32}, Payload: 64, WarmUp: 20 * time.Millisecond,
		Length: 120 * time.Millisecond}
	for _, s := range Systems {
		t.Run(s.Name, func(t *testing.T) {
			t.Parallel()
			for tries := 1; ; tries++ {
				runs := map[string]int{}
				err := Measure(s, t.TempDir(), w, func(r load.Result) error {
					if r.Failed > 0 || r.Done == 0 || r.P50us <= 0 || r.P99us < r.P50us || r.CPUusPerOp <= 0 ||
						r.AllocsPerOp <= 0 {
						return fmt.Errorf("%w: %+v", errUnlucky, r)
					}
					runs[r.Op]++
					return nil
				})
				if err == nil && (runs[OpWrite] != 2 || runs[OpRead] != 2 ||
					runs[OpFollowerWrite] != 2 && s.Name != "hashicorp") {
					t.Fatalf("ran %v", runs)
				}
				if err == nil {
					return
				}
				if !errors.Is(err, errUnlucky) || tries == 4 {
					t.Fatal(err)
				}
				t.Log(err)
			}
		})
	}
}

// TestLost: a system whose members do not apply its acknowledged writes is detected.
func TestLost(t *testing.T) {
	c := &group{applied: func() []uint64 { return []uint64{10, 9, 10} }}
	err := awaitApplied(c, 10, 20*time.Millisecond)
	if err == nil || !strings.Contains(err.Error(), "member 2 has applied 9") {
		t.Errorf("got %v", err)
	}
}
