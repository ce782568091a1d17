package timeline

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"time"
)

// Source is a member and its history, or the reason why that is unavailable.
type Source struct {
	ID    uint64
	Name  string
	Voter bool
	Error string
	Local
}

// Report is the history of a cluster. Events and stalls are ordered newest first.
type Report struct {
	Time        time.Time `json:"time"`
	From        time.Time `json:"from"` // the start of the first step of each series
	To          time.Time `json:"to"`
	StepSeconds int64     `json:"stepSeconds"`
	Members     []Series  `json:"members"`
	Events      []Entry   `json:"events"`
	Stalls      []Stall   `json:"stalls"`
}

// Series is a member's metrics.
type Series struct {
	ID     string          `json:"id"`
	Name   string          `json:"name"`
	Error  string          `json:"error,omitempty"`
	Series json.RawMessage `json:"series,omitempty"`
}

// Entry is a cluster event with a human-readable description.
type Entry struct {
	At     time.Time `json:"at"`
	End    time.Time `json:"end,omitzero"` // of a period
	Kind   Kind      `json:"kind"`
	Member string    `json:"member"`
	Text   string    `json:"text"`
}

// Merge combines the histories of the members.
func Merge(sources []Source, g Grid, now time.Time) *Report {
	r := &Report{Time: now.UTC(), StepSeconds: g.Step / 1000, Events: []Entry{}, Stalls: []Stall{}}
	r.From, r.To = g.period()
	t := newTimeline(sources)
	for _, s := range sources {
		r.Members = append(r.Members, Series{hexID(s.ID), t.name(s.ID, ""), s.Error, s.Series})
	}
	for _, e := range slices.Backward(t.events) {
		if e.Kind == SlowWrites || !e.overlaps(r.From, r.To, 0) { // slow writes are reported as stalls
			continue
		}
		entry := Entry{At: e.At, Kind: e.Kind, Member: hexID(e.Member), Text: t.describe(e)}
		if e.Kind.isPeriod() {
			entry.End = e.end()
		}
		r.Events = append(r.Events, entry)
	}
	for _, s := range slices.Backward(t.stalls()) {
		if s.At.Before(r.To) && s.End.After(r.From) {
			r.Stalls = append(r.Stalls, s)
		}
	}
	return r
}

// duplicateWindow is how far apart members may record the same event.
const duplicateWindow = 5 * time.Second

// timeline is the events of all members without duplicates, oldest first.
type timeline struct {
	events []Event
	names  map[uint64]string
	voters []uint64
	// leaderless are the NoLeader events, which events omits. Text says which voters a quorum lacked, if it did.
	leaderless []Event
}

// sighting is an event and the member that recorded it.
type sighting struct {
	Event
	by uint64
}

func newTimeline(sources []Source) *timeline {
	t := &timeline{names: map[uint64]string{}}
	var all []sighting
	for _, s := range sources {
		t.names[s.ID] = s.Name
		if s.Voter {
			t.voters = append(t.voters, s.ID)
		}
	}
	for _, s := range sources {
		for _, e := range s.Events {
			switch {
			case e.Kind == NoLeader:
				e.Text = t.missingQuorum(e, s.Events)
				t.leaderless = append(t.leaderless, e)
			case !causedByOwnPause(e, s.Events):
				all = append(all, sighting{e, s.ID})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b sighting) int { return byTime(a.Event, b.Event) })
	t.events = deduplicate(all)
	slices.SortStableFunc(t.events, byTime)
	return t
}

// causedByOwnPause reports whether a member blames a peer for the time in which it did not run itself.
func causedByOwnPause(e Event, own []Event) bool {
	return (e.Kind == PeerDown || e.Kind == PeerBack) && slices.ContainsFunc(own, func(p Event) bool {
		return p.Kind == Pause && p.overlaps(e.At, e.At, stallThreshold)
	})
}

// deduplicate keeps one event for each term, and one for what several members saw at about the same time.
func deduplicate(all []sighting) (events []Event) {
	type key struct {
		kind         Kind
		member, term uint64
		text         string
	}
	var kept []sighting
	latest := map[key]int{} // indexes in kept
	for _, s := range all {
		k := key{s.Kind, s.Member, s.Term, s.Text}
		if s.Kind.isNewLeader() {
			k.kind = Election
		}
		i, seen := latest[k]
		switch {
		case seen && s.Kind.isNewLeader():
			if s.authority() > kept[i].authority() {
				kept[i] = s
			}
		case seen && s.by != kept[i].by && kept[i].overlaps(s.At, s.end(), duplicateWindow):
			if s.Kind.isPeriod() {
				kept[i].extend(s.Event)
			}
		default:
			latest[k], kept = len(kept), append(kept, s)
		}
	}
	for _, s := range kept {
		events = append(events, s.Event)
	}
	return events
}

// authority ranks the records of one election. A member that was down or partitioned learns of it late.
func (s *sighting) authority() int {
	rank := 2 * slices.Index([]Kind{FirstLeader, Election, Transfer}, s.Kind)
	if s.by == s.Member {
		rank++
	}
	return rank
}

func (k Kind) isNewLeader() bool { return k == Election || k == Transfer || k == FirstLeader }

// leaderAt returns the last leader that was elected before a time, or zero.
func (t *timeline) leaderAt(at time.Time) (leader uint64) {
	for _, e := range t.events {
		if e.Kind.isNewLeader() && e.At.Before(at) {
			leader = e.Member
		}
	}
	return leader
}

func (t *timeline) name(id uint64, recorded string) string {
	return cmp.Or(t.names[id], recorded, "member "+hexID(id))
}

func hexID(id uint64) string { return strconv.FormatUint(id, 16) }
