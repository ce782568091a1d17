package compaction

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/server/settings"
)

// TestCompactorKeepsItsWindow: with a retention of one hour, a leader compacts hourly, starting after one hour, at the
// revision of an hour earlier. There is a new revision every minute, from 1 on.
func TestCompactorKeepsItsWindow(t *testing.T) {
	for _, test := range []struct {
		config *settings.Settings
		hours  int
		want   string
	}{
		{&settings.Settings{CompactionPeriod: time.Hour}, 4,
			"1h0m0s:1 2h0m0s:61 3h0m0s:121 4h0m0s:181"},
		{&settings.Settings{CompactionPeriod: 2 * time.Hour}, 4, "2h0m0s:1 3h0m0s:61 4h0m0s:121"},
		{&settings.Settings{CompactionPeriod: 10 * time.Minute}, 1,
			"10m0s:1 20m0s:11 30m0s:21 40m0s:31 50m0s:41 1h0m0s:51"},
		{&settings.Settings{CompactionRevisions: 50}, 1, "50m0s:1 55m0s:6 1h0m0s:11"},
		{&settings.Settings{CompactionRevisions: 1000}, 4, ""},
	} {
		c, got := newCompactor(test.config), ""
		for now := time.Duration(0); now <= time.Duration(test.hours)*time.Hour; now += c.interval() {
			if to := c.step(now, 1+int64(now/time.Minute)); to > 0 {
				got += fmt.Sprintf(" %v:%d", now, to)
				c.compactedAt(to)
			}
		}
		if got != test.want && got != " "+test.want {
			t.Errorf("%v, %d: got%s, want %s",
				test.config.CompactionPeriod, test.config.CompactionRevisions, got, test.want)
		}
	}
	if c := newCompactor(&settings.Settings{}); c != nil {
		t.Error("a compactor was created although compaction is disabled")
	}
}

// compacting is a member of the simulated cluster.
type compacting struct {
	*compactor
	started time.Duration // in real time
	ahead   time.Duration // the offset of its clock from real time
	next    time.Duration // the time of its next step
	jumps   int
}

// TestCompactorsOfACluster: members restart with or without their ages, take turns as leader, step late, and have
// clocks that jump. The leader never compacts revisions that are younger than the period, except by one interval per
// jump, and always compacts much older ones.
func TestCompactorsOfACluster(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 1))
		period := time.Duration(1+r.IntN(1000)) * time.Duration([]time.Duration{time.Second, time.Minute,
			time.Hour}[r.IntN(3)])
		interval := newCompactor(&settings.Settings{CompactionPeriod: period}).interval()
		var members [3]*compacting
		startMember := func(i int, now time.Duration) {
			c := newCompactor(&settings.Settings{CompactionPeriod: period})
			members[i] = &compacting{compactor: c, started: now, next: now}
		}
		for i := range members {
			startMember(i, 0)
		}
		revisionAt := func(at time.Duration) int64 { return 1 + int64(at/(interval/4)) }
		leader, compacted := 0, int64(0)
		lastRestart := time.Duration(0)
		for now := time.Duration(0); now < 20*period; now += interval / 8 {
			switch r.IntN(2000) {
			case 0:
				startMember(r.IntN(3), now)
				lastRestart = now
			case 1:
				m := members[r.IntN(3)]
				m.ahead += time.Duration(r.Int64N(int64(10 * period)))
				m.jumps++
			case 2, 3, 4, 5:
				leader = r.IntN(3)
			case 6, 7, 8, 9:
				i := r.IntN(3)
				old := members[i]
				old.advance(now - old.started + old.ahead)
				startMember(i, now)
				members[i].restore(old.ages(compacted), revisionAt(now))
				members[i].jumps = old.jumps
			}
			for i, m := range members {
				if m.next > now {
					continue
				}
				m.next += interval + time.Duration(r.Int64N(int64(interval/8)))
				to := m.step(now-m.started+m.ahead, revisionAt(now))
				if len(m.samples) > 2*samplesMax+2 {
					t.Fatalf("seed %d: %d revisions are remembered", seed, len(m.samples))
				}
				if to == 0 || i != leader {
					continue
				}
				if young := revisionAt(max(0, now-period+time.Duration(m.jumps)*interval)); to > young {
					t.Fatalf("seed %d: after %v, with %v to keep, revision %d is compacted, and only %d is old",
						seed, now, period, to, young)
				}
				m.compactedAt(to)
				compacted = max(compacted, to)
			}
			// A member that steps late counts a little less time than has passed.
			if late := 3*period + 10*interval; now-lastRestart > late && compacted < revisionAt(now-late) {
				t.Fatalf("seed %d: after %v, with %v to keep, only %d of %d revisions are compacted",
					seed, now, period, compacted, revisionAt(now))
			}
		}
	}
}
