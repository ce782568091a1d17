package timeline

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Stall is a period in which writes were slow, failed or were impossible.
type Stall struct {
	At   time.Time `json:"at"`
	End  time.Time `json:"end"`
	Text string    `json:"text"`
	// Cause is the likely cause, or empty if no event explains the stall. Related are other events of the period.
	Cause   string   `json:"cause,omitempty"`
	Related []string `json:"related,omitempty"`
}

const (
	// causeSlack allows for the uncertain times of events, and for clock skew.
	causeSlack = 3 * time.Second
	// relatedMax bounds Stall.Related. Less likely causes are omitted.
	relatedMax = 3
)

// causes are the kinds that can explain a stall, root causes before their symptoms.
var causes = []Kind{
	Pause, SlowFsync, DiskStalled, DiskFull, AlarmRaised, Corruption, Crash, Stop, PeerDown, SlowApply, SlowPeer,
	LeaderLost, Election, SnapshotInstalled, Transfer,
}

// disruption is a series of slow writes, failures and outages that are at most PeriodGap apart.
type disruption struct {
	Event           // covers all of them
	outages []Event // oldest first
}

// stalls returns the stalls, oldest first.
func (t *timeline) stalls() (stalls []Stall) {
	for _, d := range t.disruptions() {
		s := Stall{At: d.At, End: d.end(), Text: t.describeStall(d)}
		if found := t.explain(d); len(found) > 0 {
			s.Cause, s.Related = found[0], found[1:min(len(found), 1+relatedMax)]
		}
		stalls = append(stalls, s)
	}
	return stalls
}

func (t *timeline) disruptions() (all []disruption) {
	periods := t.outages()
	for _, e := range t.events {
		if e.Kind == SlowWrites {
			periods = append(periods, e)
		}
	}
	slices.SortStableFunc(periods, byTime)
	for _, e := range periods {
		if len(all) == 0 || !all[len(all)-1].overlaps(e.At, e.end(), PeriodGap) {
			all = append(all, disruption{Event: Event{At: e.At, Kind: SlowWrites}})
		}
		last := &all[len(all)-1]
		last.extend(e)
		if e.Kind == NoLeader {
			last.outages = append(last.outages, e)
		}
	}
	return all
}

// explain describes the events that may have caused a stall, the most likely first.
func (t *timeline) explain(stall disruption) (texts []string) {
	leader := t.leaderAt(stall.At.Add(-stallThreshold))
	var found []Event
	for _, e := range t.events {
		slack := causeSlack
		if e.Kind == Crash && e.At.Before(stall.At) {
			slack += max(flushInterval, e.Duration)
		}
		if slices.Contains(causes, e.Kind) && e.overlaps(stall.At, stall.end(), slack) {
			found = append(found, e)
		}
	}
	score := func(e Event) int {
		score := 2 * slices.Index(causes, e.Kind)
		if e.Kind.isPeriod() && e.Peak < stall.Peak/3 { // too short to explain it
			score += 2 * len(causes)
		}
		if e.Member != leader {
			score++
		}
		return score
	}
	slices.SortStableFunc(found, func(a, b Event) int { return cmp.Or(score(a)-score(b), cmp.Compare(b.Peak, a.Peak)) })
	if cause := impliedCause(stall.outages); cause != "" {
		texts = append(texts, cause)
	}
	for _, e := range found {
		if e.Member == leader && !e.Kind.isNewLeader() && e.Kind != LeaderLost {
			texts = append(texts, t.describe(e)+". It was the leader")
		} else {
			texts = append(texts, t.describe(e))
		}
	}
	return slices.Compact(texts)
}

// describeStall names an outage first: the writes that waited for its end were not merely slow.
func (t *timeline) describeStall(d disruption) string {
	var parts []string
	outage, lasted := t.describeOutages(d.outages)
	switch {
	case outage != "" && d.Peak > lasted+causeSlack:
		parts = []string{outage, "took up to " + formatDuration(d.Peak)}
	case outage != "":
		parts = []string{outage}
	case d.Peak >= stallThreshold:
		parts = []string{"Writes took up to " + formatDuration(d.Peak)}
	}
	if d.Failures > 0 {
		parts = append(parts, failed(d.Failures))
	}
	return strings.Join(parts, ", and ")
}

func failed(requests uint64) string {
	if requests == 1 {
		return "1 request failed"
	}
	return fmt.Sprintf("%d requests failed", requests)
}
