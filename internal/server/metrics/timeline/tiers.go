package timeline

import (
	"slices"
	"time"
)

const (
	// fineInterval is the resolution of the fine tier.
	fineInterval = 2 * time.Second
	// finePointsMax and minutePointsMax bound the tiers to 12 minutes and 25 hours. The oldest point is dropped.
	finePointsMax   = 360
	minutePointsMax = 1500
	// kindEventsMax bounds the events of each kind, so that a flood of one kind cannot evict the others: see evict.
	kindEventsMax = 100
	// kindsMax bounds the kinds, which a file from a later release can add to. Events of further kinds are dropped.
	kindsMax = 48
	// PeriodGap is the longest gap at which two periods of the same kind still become one event.
	PeriodGap = 5 * time.Second
	// retention is the age after which even the worst event is the first to be evicted.
	retention = minutePointsMax * time.Minute
)

// tiers is the part of the history that survives a restart. Everything is in recording order, which differs from
// timestamp order if the clock has jumped.
type tiers struct {
	minutes []point // the last one grows until its minute ends
	fine    []point
	events  map[Kind][]Event

	lastAlive time.Time // when the newest entry was recorded
	running   bool      // the last Start has no Stop
}

// addSample adds a point to both tiers.
func (t *tiers) addSample(p point) {
	t.fine = push(t.fine, p, finePointsMax)
	t.lastAlive = time.UnixMilli(p.at)
	if last := len(t.minutes) - 1; last >= 0 && t.minutes[last].minute() == p.minute() {
		t.minutes[last].add(p)
		return
	}
	t.minutes = push(t.minutes, p, minutePointsMax)
}

func (t *tiers) addEvent(e Event) {
	if e.Kind == Start || e.Kind == Stop {
		t.running, t.lastAlive = e.Kind == Start, e.At
	}
	t.lastAlive = later(t.lastAlive, e.end())
	list, known := t.events[e.Kind]
	if !known && len(t.events) == kindsMax {
		return
	}
	for i := len(list) - 1; i >= 0 && e.Kind.isPeriod(); i-- {
		if list[i].Member == e.Member && list[i].overlaps(e.At, e.end(), PeriodGap) {
			list[i].extend(e)
			return
		}
	}
	if len(list) == kindEventsMax {
		list = evict(list, e.At)
	}
	if t.events == nil {
		t.events = map[Kind][]Event{}
	}
	t.events[e.Kind] = append(list, e)
}

// evict drops the oldest event or, among recent periods, the least severe, so that minor ones cannot evict a stall.
func evict(list []Event, now time.Time) []Event {
	victim := 0
	if list[0].Kind.isPeriod() && now.Sub(list[0].end()) < retention {
		for i, e := range list {
			if e.Duration < list[victim].Duration {
				victim = i
			}
		}
	}
	return slices.Delete(list, victim, victim+1)
}

func (t *tiers) eventsSince(since time.Time) (found []Event) {
	for _, list := range t.events {
		for _, e := range list {
			if !e.end().Before(since) {
				found = append(found, e)
			}
		}
	}
	slices.SortStableFunc(found, byTime)
	return found
}

// push appends to a list of at most limit elements, and drops the first if necessary.
func push[T any](list []T, element T, limit int) []T {
	if len(list) >= limit {
		list = slices.Delete(list, 0, 1)
	}
	return append(list, element)
}

// idleFsyncsMax allows an idle member the WAL fsyncs of a start and an election.
const idleFsyncsMax = 30

// isIdle reports whether the fine tier has no writes by clients of this member, and few by others.
func (t *tiers) isIdle() bool {
	var all point
	for _, p := range t.fine {
		all.add(p)
	}
	return all.values[colWrites] == 0 && all.values[colFailures] == 0 && all.values[colFsyncs] <= idleFsyncsMax
}
