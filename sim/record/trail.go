package record

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// The trail of a failure: of everything that has happened, the few events that bear on it. Each happening is
// weighed by what the failure is about (see topics.go). What weighs most is shown, in the order of time.

// step is a line of a trail.
type step struct {
	at     time.Duration
	Text   string
	weight int
}

// The weights of steps.
const (
	aside   = 1 + iota // shown if there is little else
	bearing            // shown if there is room
	central            // shown
)

const (
	trailMax   = 22 // steps
	TrailLeast = 10 // so many are shown if there are so many
)

// trails picks the steps. It goes through the diary once, and knows at each happening what was durable where.
type trails struct {
	topic   topic
	members bool // the failure is about configurations, too
	about   Subject
	diary   *Diary
	now     time.Duration
	at      EntryAt                                  // the entry that matters most; zero: none
	keys    map[int]bool                             // registers that the failure is about
	logs    map[raft.NodeID]map[raft.Index]raft.Term // terms of the entries that are durable, by member
	last    map[raft.NodeID]raft.Index               // the last durable entry of each member
	votes   map[raft.NodeID]saved                    // the last save of each member
	commit  map[raft.NodeID]raft.Index
	seen    map[string]bool // what has been shown once: it matters less the next time
	until   map[string]int  // where in the diary the last happening of a member and a kind is
	cuts    map[int]bool    // positions in the diary at which a message truncates the entry that matters
	// before has, for each term of the entry that matters, the term of the entry before it where it was first
	// saved.
	before map[raft.Term]raft.Term
}

// Trail picks the steps that lead to the failure.
func (r *Recorder) Trail(about topic) []step {
	t := &trails{
		topic: about, about: r.Failure.About, diary: r.Lines.Past, now: r.Failure.At,
		members: strings.Contains(r.Failure.Detail, "configuration"),

		keys:   make(map[int]bool),
		logs:   make(map[raft.NodeID]map[raft.Index]raft.Term),
		last:   make(map[raft.NodeID]raft.Index),
		votes:  make(map[raft.NodeID]saved),
		commit: make(map[raft.NodeID]raft.Index),
		seen:   make(map[string]bool),
		until:  make(map[string]int),
		cuts:   make(map[int]bool),
		before: make(map[raft.Term]raft.Term),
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
	appended := make(map[raft.NodeID]int) // where the last message with entries is, which may have truncated
	for i := range t.diary.all {
		h := &t.diary.all[i]
		t.until[fmt.Sprint(h.Node, h.Kind)] = i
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
		t.follow(h)
	}
	return append(choose(steps), step{at: r.Failure.At, Text: r.Failure.Property + " does not hold", weight: central})
}

// choose takes the heaviest steps. Of steps that weigh the same, it takes the first few and the last.
func choose(steps []step) []step {
	var taken []int
	left := 0
	for weight := central; weight >= aside; weight-- {
		limit := trailMax
		if weight < central {
			limit = TrailLeast
		}
		var of []int
		for i := range steps {
			if steps[i].weight == weight {
				of = append(of, i)
			}
		}
		room := max(0, limit-len(taken))
		if len(of) > room {
			if weight == central {
				left = len(of) - room
			}
			early := 0
			if weight == central {
				early = room / 3
			}
			of = append(slices.Clone(of[:early]), of[len(of)-(room-early):]...)
		}
		taken = append(taken, of...)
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

// weigh says how much a happening bears on the failure, and what is odd about it. Each topic has its say.
func (t *trails) weigh(i int, h *Happening) (weight int, note string) {
	say := func(n int, why string) {
		if n > weight || n == weight && note == "" {
			weight, note = n, cmp.Or(why, note)
		}
	}
	if t.topic&aboutEntry != 0 && t.at.Index != 0 {
		say(t.entry(h))
		if t.cuts[i] {
			say(central, "")
		}
	}
	if t.topic&aboutElection != 0 {
		say(t.election(h))
	}
	if t.topic&aboutHistory != 0 {
		say(t.history(h))
	}
	if t.topic&aboutDisk != 0 {
		say(t.disk(h))
	}
	if t.topic&(aboutMembers|aboutWaiting) != 0 || weight == 0 && t.topic == aboutEntry && t.at.Index == 0 {
		say(t.lasts(i, h))
	}
	if weight == 0 {
		say(t.anyway(h))
	}
	return weight, note
}

// anyway weighs what bears a little on every failure.
func (t *trails) anyway(h *Happening) (int, string) {
	switch {
	case h.Kind == TraceEvent && h.Event.Kind == raft.EventLeader:
		return bearing, ""
	case h.Kind == TraceDeath || h.Kind == TraceMended || h.Kind == TraceStart && h.Incarnation > 1,
		h.Kind == TraceFault && t.involves(h.Node):
		return aside, ""
	}
	return 0, ""
}

func (t *trails) involves(id raft.NodeID) bool { return slices.Contains(t.about.Members, id) }

// once lowers a weight if something with this key was shown before.
func (t *trails) once(weight int, key string) int {
	if t.seen[key] {
		return min(weight, aside)
	}
	t.seen[key] = true
	return weight
}

// follow keeps up what is durable on each member.
func (t *trails) follow(h *Happening) {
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

// text is a happening in the words of the trail.
func (t *trails) text(h *Happening) string {
	if h.Kind == TraceState {
		return fmt.Sprintf("n%d (%s, t%d) knows that entries up to %d are committed",
			h.Node, h.Status.Role, h.Status.Term, h.Status.Commit)
	}
	return h.String()
}
