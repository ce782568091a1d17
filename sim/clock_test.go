package sim

import (
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/fault"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/whole"
	"github.com/balsa-raft/balsa/raft"
)

// TestClock: the readings of a clock that runs at half speed, is suspended, and then runs at double speed; and the last
// time at which it had each reading.
func TestClock(t *testing.T) {
	w := whole.New(Options{Seed: 1}, plan.Attempt{}, nil)
	m := w.Members[0]
	m.Up = true
	const s = time.Second
	m.Clocks = []cluster.ClockSegment{{At: 2 * s, Rate: 500}}
	w.Now = 6 * s
	m.Suspend(10 * s)
	w.Now = 10 * s
	m.SetRate(2000)
	for _, test := range []struct{ now, shows, last, woke time.Duration }{
		{2 * s, 0, 2 * s, 0}, {4 * s, s, 4 * s, 0}, {10 * s, 2 * s, 10 * s, 10 * s}, {11 * s, 4 * s, 11 * s, 10 * s},
	} {
		if last := m.LastShown(test.shows); last != test.last {
			t.Errorf("%v was shown last at %v, want %v", test.shows, last, test.last)
		}
		if woke := m.WokeAt(test.now); woke != test.woke {
			t.Errorf("at %v it woke last at %v, want %v", test.now, woke, test.woke)
		}
		if test.now >= 10*s {
			if w.Now = test.now; m.Clock() != test.shows {
				t.Errorf("at %v the clock shows %v, want %v", test.now, m.Clock(), test.shows)
			}
		}
	}
}

// TestClockJumps: a clock keeps its offset after a jump, and the readings that it skipped map to the time of the jump.
func TestClockJumps(t *testing.T) {
	w := whole.New(Options{Seed: 1}, plan.Attempt{}, nil)
	m := w.Members[0]
	m.Up = true
	const s = time.Second
	m.Clocks, m.Rate = []cluster.ClockSegment{{Rate: 1000}}, 1000
	w.Now = 10 * s
	fault.JumpBy(m, 5*s)
	if w.Now = 12 * s; m.Clock() != 17*s || m.WokeAt(w.Now) != 0 {
		t.Errorf("the clock shows %v, and woke at %v", m.Clock(), m.WokeAt(w.Now))
	}
	shownLast := map[time.Duration]time.Duration{9 * s: 9 * s, 10 * s: 10 * s, 14 * s: 10 * s, 16 * s: 11 * s}
	for shown, want := range shownLast {
		if last := m.LastShown(shown); last != want {
			t.Errorf("%v was shown last at %v, want %v", shown, last, want)
		}
	}
}

// TestLeaseFloor: for as long as a promise lasts after a clock jump, lease reads need only reflect what was committed
// before the jump.
func TestLeaseFloor(t *testing.T) {
	w := whole.New(Options{Seed: 1}, plan.Attempt{}, nil)
	const s = time.Second
	w.Knobs.Leases, w.Knobs.Drift = plan.Leases{Promise: 2 * s}, 0
	check.CheckerOf(w).Committed = []check.Committed{{At: 1 * s}, {At: 5 * s}, {At: 6 * s}}
	check.CheckerOf(w).Jumps = []time.Duration{4 * s, 5 * s}
	for _, test := range []struct {
		now  time.Duration
		want raft.Index
	}{{5 * s, 1}, {6 * s, 1}, {7 * s, 2}, {8 * s, 3}} {
		if w.Now = test.now; check.CheckerOf(w).LeaseFloor() != test.want {
			t.Errorf("at %v a lease read must reflect %d, want %d",
				test.now, check.CheckerOf(w).LeaseFloor(), test.want)
		}
	}
}
