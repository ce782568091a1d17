package timeline

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// everywhere is the Member of an outage of the whole cluster.
const everywhere = 0

// outages returns a NoLeader event for each period in which writes were impossible, whether or not a client tried one.
// Text is the cause, if the period implies one.
func (t *timeline) outages() []Event {
	all := slices.Clone(t.leaderless)
	add := func(from, to time.Time, cause string) {
		if to.Sub(from) >= stallThreshold {
			all = append(all, Event{At: from, Kind: NoLeader, Member: everywhere, Duration: to.Sub(from), Text: cause})
		}
	}
	for _, e := range t.events {
		switch e.Kind {
		case Election:
			add(e.At.Add(-e.Duration), e.At, "")
		case Pause:
			if e.Peak >= stallThreshold && t.leaderAt(e.At) == e.Member {
				add(e.At, t.nextLeader(e.At, e.end()), "")
			}
		case Start:
			if since, names := t.quorumLostBefore(e.At); names != nil {
				add(since, e.At, "There was no quorum without "+strings.Join(names, ", "))
			}
		}
	}
	return all
}

// nextLeader returns the time of the first election in a period, or its end.
func (t *timeline) nextLeader(from, to time.Time) time.Time {
	for _, e := range t.events {
		if e.Kind.isNewLeader() && e.overlaps(from, to, 0) {
			return e.At
		}
	}
	return to
}

// quorumLostBefore returns the members that were down just before a time, and since when, if they left no quorum.
func (t *timeline) quorumLostBefore(at time.Time) (since time.Time, names []string) {
	var stops []time.Time
	for _, e := range t.events {
		if stop := e.At.Add(-e.Duration); e.Kind == Start && !e.At.Before(at) && stop.Before(at) {
			stops, names = append(stops, stop), append(names, t.name(e.Member, e.Name))
		}
	}
	tolerated := t.tolerated()
	if len(stops) <= tolerated {
		return time.Time{}, nil
	}
	slices.SortFunc(stops, time.Time.Compare)
	slices.Sort(names)
	return stops[tolerated], names
}

// tolerated is the number of voters that a quorum can do without.
func (t *timeline) tolerated() int { return (len(t.voters) - 1) / 2 }

// missingQuorum names the voters that a member could not reach during its outage, if they left it no quorum. It looks
// at the middle: at the start they are not known to be down yet, and at the end they are back.
func (t *timeline) missingQuorum(outage Event, own []Event) string {
	middle, down := outage.At.Add(outage.Duration/2), map[uint64]bool{}
	for _, e := range own {
		switch {
		case e.At.After(middle):
		case e.Kind == Start:
			clear(down)
		case e.Kind == PeerDown || e.Kind == PeerBack:
			down[e.Member] = e.Kind == PeerDown
		}
	}
	var names []string
	for _, id := range t.voters {
		if down[id] {
			names = append(names, t.name(id, ""))
		}
	}
	if len(names) <= t.tolerated() {
		return ""
	}
	slices.Sort(names)
	return t.name(outage.Member, outage.Name) + " had no quorum without " + strings.Join(names, ", ")
}

func (t *timeline) lackedQuorum(member uint64, at time.Time) bool {
	return slices.ContainsFunc(t.leaderless, func(e Event) bool {
		return e.Member == member && e.Text != "" && e.overlaps(at, at, stallThreshold)
	})
}

// impliedCause prefers what is known of the whole cluster to one member's view.
func impliedCause(outages []Event) (cause string) {
	for _, e := range outages {
		if e.Member == everywhere && e.Text != "" {
			return e.Text
		}
		cause = cmp.Or(cause, e.Text)
	}
	return cause
}

// describeOutages returns "" if there are none. It names the members unless the whole cluster is known to have been
// unavailable: those that they could not reach may have had a quorum.
func (t *timeline) describeOutages(outages []Event) (text string, longest time.Duration) {
	if len(outages) == 0 {
		return "", 0
	}
	lasted := durationsByMember(outages)
	for _, d := range lasted {
		longest = max(longest, d)
	}
	var names []string
	for member, d := range lasted {
		if d < longest-causeSlack {
			continue
		}
		if member == everywhere {
			return "Writes were unavailable for " + formatDuration(d), d
		}
		names = append(names, t.name(member, ""))
	}
	slices.Sort(names)
	text = fmt.Sprintf("Writes were unavailable on %s for %s", strings.Join(names, ", "), formatDuration(longest))
	if d := lasted[everywhere]; d > 0 {
		text += fmt.Sprintf(" (on all members for %s)", formatDuration(d))
	}
	return text, longest
}

// durationsByMember adds up periods that are sorted by their start, and counts overlaps once.
func durationsByMember(periods []Event) map[uint64]time.Duration {
	total, counted := map[uint64]time.Duration{}, map[uint64]time.Time{}
	for _, e := range periods {
		from := later(e.At, counted[e.Member])
		counted[e.Member] = later(from, e.end())
		total[e.Member] += counted[e.Member].Sub(from)
	}
	return total
}
