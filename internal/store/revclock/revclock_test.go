package revclock

import (
	"testing"
	"time"
)

var today = time.Date(2027, time.March, 1, 12, 0, 0, 0, time.UTC)

// TestLaterAttemptStartsHigher: each restore of one source starts above all that the previous attempt has written at
// 40,000 writes per second, also while the clock overtakes the floor.
func TestLaterAttemptStartsHigher(t *testing.T) {
	const step, writes = 10 * time.Minute, 40_000 * 600
	for name, test := range map[string]struct{ source, bump int64 }{
		"never raised":             {1041, 0},
		"never raised, and a bump": {1041, Margin},
		"just raised":              {at(today) - 1, 0},
		"just raised, and a bump":  {at(today) - 1, Margin},
	} {
		written := test.source
		for now := today; now.Before(today.Add(24 * time.Hour)); now = now.Add(step) {
			first, isSure := First(now, test.source, test.source+test.bump)
			if isSure != (first == at(now)) || first <= written || first < test.source+test.bump {
				t.Fatalf("%s, at %v: %d (sure: %v), after %d", name, now, first, isSure, written)
			}
			written = first + writes
		}
	}
}

// TestBumpDoesNotOutrunTheClock: otherwise a later restore without the bump would start lower.
func TestBumpDoesNotOutrunTheClock(t *testing.T) {
	with, _ := First(today, 1041, 1041+Margin)
	without, _ := First(today.Add(time.Second), 1041, 1041)
	if without <= with {
		t.Errorf("%d with a bump, and then %d", with, without)
	}
}

func TestWithoutTheClock(t *testing.T) {
	for name, test := range map[string]struct {
		now           time.Time
		source, floor int64
	}{
		"clock not set":    {time.Unix(0, 0), 1041, 1041},
		"clock after 2057": {today.AddDate(100, 0, 0), 1041, 1041},
		"source is ahead":  {today, at(today) + 5*Margin, at(today) + 5*Margin},
		"highest floor":    {today.Add(-time.Second), FloorMax, FloorMax},
		"bump, no clock":   {time.Unix(0, 0), 1041, 5 * Margin},
		"large bump":       {today, 1041, Limit / 2},
	} {
		first, isSure := First(test.now, test.source, test.floor)
		later, _ := First(test.now.Add(time.Second), test.source, test.floor)
		if isSure || first < max(test.floor, test.source+Margin) || later <= first || later >= Limit {
			t.Errorf("%s: %d (sure: %v), and a second later %d", name, first, isSure, later)
		}
	}
}

func TestCovers(t *testing.T) {
	last := epoch.Add(FloorMax / perMillisecond * time.Millisecond)
	for _, test := range []struct {
		now      time.Time
		revision int64
		want     bool
	}{
		{epoch.Add(time.Second), 99_999, true},
		{epoch.Add(time.Second), 100_000, false}, // a client may have seen that one
		{epoch.Add(-time.Second), 1, false},
		{last, 1, true},
		{last.Add(time.Millisecond), 1, false},
	} {
		if Covers(test.now, test.revision) != test.want {
			t.Errorf("%+v: got %t", test, !test.want)
		}
	}
}

// TestFloorBelowTheSource: a revision that the source has used must not be used again.
func TestFloorBelowTheSource(t *testing.T) {
	source := at(today) + 5*Margin
	if first, isSure := First(today, source, 1); isSure || first < source+Margin {
		t.Errorf("got %d (sure: %v)", first, isSure)
	}
}
