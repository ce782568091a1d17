package record

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// A failure's trail is the few events of the run that are relevant to it. Each event is weighed against the failure's
// subject (see topics.go). The heaviest are shown in chronological order.

// step is a line of a trail.
type step struct {
	at     time.Duration
	Text   string
	weight int
}

// The weights of steps.
const (
	minor    = 1 + iota // shown if there is little else
	relevant            // shown if there is space
	central             // always shown
)

const (
	trailMax   = 22 // steps
	TrailLeast = 10 // the minimum, if there are that many
)

// trailBuilder selects the steps. It scans the diary once, and tracks what was durable where at each event.
type trailBuilder struct {
	topic     topic
	members   bool // the failure is about configurations, too
	about     Subject
	diary     *Diary
	now       time.Duration
	at        EntryAt                                  // the most relevant entry; zero if there is none
	keys      map[int]bool                             // registers that the failure is about
	logs      map[raft.NodeID]map[raft.Index]raft.Term // terms of the entries that are durable, by member
	last      map[raft.NodeID]raft.Index               // the last durable entry of each member
	votes     map[raft.NodeID]saved                    // the last save of each member
	commit    map[raft.NodeID]raft.Index
	seen      map[string]bool // keys of events already shown, whose repeats weigh less
	lastEvent map[string]int  // the diary index of the last event of each member and kind
	cuts      map[int]bool    // diary indexes at which a message truncates the relevant entry
	// before maps each term of the relevant entry to the term of its predecessor, in the log where it was first saved.
	before map[raft.Term]raft.Term
}

// Trail picks the steps that lead to the failure.
func (r *Recorder) Trail(about topic) []step {
	t := &trailBuilder{
		topic: about, about: r.Failure.About, diary: r.Lines.Past, now: r.Failure.At,
		members: strings.Contains(r.Failure.Detail, "configuration"),

		keys:      make(map[int]bool),
		logs:      make(map[raft.NodeID]map[raft.Index]raft.Term),
		last:      make(map[raft.NodeID]raft.Index),
		votes:     make(map[raft.NodeID]saved),
		commit:    make(map[raft.NodeID]raft.Index),
		seen:      make(map[string]bool),
		lastEvent: make(map[string]int),
		cuts:      make(map[int]bool),
		before:    make(map[raft.Term]raft.Term),
	}
	for n, at := range t.about.Entries {
		// What a read misses is newer than what it has.
		if n == 0 || about&aboutHistory != 0 && at.Index > t.at.Index {
			t.at = at
		}
	}
	if about == aboutEntryOrElection {
		if t.topic = aboutElection; t.at.Index != 0 {
			t.topic = aboutEntry
		}
	}
	for _, key := range t.about.Keys {
		t.keys[key] = true
	}
	appended := make(map[raft.NodeID]int) // the diary index of the last message with entries, which may have truncated
	for i := range t.diary.all {
		h := &t.diary.all[i]
		t.lastEvent[fmt.Sprint(h.Node, h.Kind)] = i
		if h.Kind == TraceArrive && len(h.entries) > 0 {
			appended[h.Node] = i
		}
		if h.Kind == TraceEvent && h.Event.Kind == raft.EventTruncated && h.Index <= t.at.Index {
			t.cuts[appended[h.Node]] = true
		}
	}
	var steps []step
	for i := range t.diary.all {
		h := &t.diary.all[i]
		if h.Kind == TraceFailed {
			break // what follows is the end of the run
		}
		weight, note := t.weigh(i, h)
		if weight > 0 {
			text := cutAt(t.text(h), LineMax-len(note))
			if note != "" {
				text += "  (" + note + ")"
			}
			steps = append(steps, step{at: h.At, Text: text, weight: weight})
		}
		t.track(h)
	}
	return append(choose(steps), step{at: r.Failure.At, Text: r.Failure.Property + " does not hold", weight: central})
}

// choose selects the heaviest steps. Among steps of equal weight, it takes the first few and the last ones.
func choose(steps []step) []step {
	var taken []int
	left := 0
	for weight := central; weight >= minor; weight-- {
		limit := trailMax
		if weight < central {
			limit = TrailLeast
		}
		var matching []int
		for i := range steps {
			if steps[i].weight == weight {
				matching = append(matching, i)
			}
		}
		free := max(0, limit-len(taken))
		if len(matching) > free {
			if weight == central {
				left = len(matching) - free
			}
			early := 0
			if weight == central {
				early = free / 3
			}
			matching = append(slices.Clone(matching[:early]), matching[len(matching)-(free-early):]...)
		}
		taken = append(taken, matching...)
	}
	slices.Sort(taken)
	var chosen []step
	for n, i := range taken {
		if left > 0 && n > 0 && i > taken[n-1]+1 && hidesCentral(steps[taken[n-1]+1:i]) {
			chosen = append(chosen, step{at: steps[taken[n-1]].at, Text: fmt.Sprintf("... %d more like these", left)})
			left = 0
		}
		chosen = append(chosen, steps[i])
	}
	return chosen
}

func hidesCentral(steps []step) bool {
	return slices.ContainsFunc(steps, func(s step) bool { return s.weight == central })
}

// weigh returns an event's relevance to the failure, and a note on what is odd about it. The heaviest topic wins.
func (t *trailBuilder) weigh(i int, h *Happening) (weight int, note string) {
	consider := func(n int, why string) {
		if n > weight || n == weight && note == "" {
			weight, note = n, cmp.Or(why, note)
		}
	}
	if t.topic&aboutEntry != 0 && t.at.Index != 0 {
		consider(t.entry(h))
		if t.cuts[i] {
			consider(central, "")
		}
	}
	if t.topic&aboutElection != 0 {
		consider(t.election(h))
	}
	if t.topic&aboutHistory != 0 {
		consider(t.history(h))
	}
	if t.topic&aboutDisk != 0 {
		consider(t.disk(h))
	}
	if t.topic&(aboutMembers|aboutWaiting) != 0 || weight == 0 && t.topic == aboutEntry && t.at.Index == 0 {
		consider(t.latest(i, h))
	}
	if weight == 0 {
		consider(t.baseline(h))
	}
	return weight, note
}

// baseline weighs the events that are slightly relevant to every failure.
func (t *trailBuilder) baseline(h *Happening) (int, string) {
	switch {
	case h.Kind == TraceEvent && h.Event.Kind == raft.EventLeader:
		return relevant, ""
	case h.Kind == TraceDeath || h.Kind == TraceMended || h.Kind == TraceStart && h.Incarnation > 1,
		h.Kind == TraceFault && t.involves(h.Node):
		return minor, ""
	}
	return 0, ""
}

func (t *trailBuilder) involves(id raft.NodeID) bool { return slices.Contains(t.about.Members, id) }

// once lowers a weight if an event with this key was shown before.
func (t *trailBuilder) once(weight int, key string) int {
	if t.seen[key] {
		return min(weight, minor)
	}
	t.seen[key] = true
	return weight
}

// track updates what is durable and committed on each member.
func (t *trailBuilder) track(h *Happening) {
	for _, s := range h.Saves {
		log := t.logs[h.Node]
		if log == nil || s.reset {
			log = make(map[raft.Index]raft.Term)
			t.logs[h.Node] = log
		}
		t.votes[h.Node] = s
		if len(s.entries) == 0 {
			continue
		}
		for i := s.entries[0].Index; i <= t.last[h.Node]; i++ {
			delete(log, i)
		}
		for _, at := range s.entries {
			log[at.Index] = at.Term
		}
		t.last[h.Node] = s.entries[len(s.entries)-1].Index
	}
	switch h.Kind {
	case TraceState:
		t.commit[h.Node] = max(t.commit[h.Node], h.Status.Commit)
	case TraceStart:
		t.commit[h.Node] = 0
	}
}

// text formats an event for the trail.
func (t *trailBuilder) text(h *Happening) string {
	if h.Kind == TraceState {
		return fmt.Sprintf("n%d (%s, t%d) knows that entries up to %d are committed",
			h.Node, h.Status.Role, h.Status.Term, h.Status.Commit)
	}
	return h.String()
}
