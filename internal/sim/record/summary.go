package record

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// summary shows a failure on one screen: the violated property, the details, the leaders, the faults, and the trail of
// events that led to it.
func (r *Recorder) summary() string {
	v, past := r.Failure, r.Lines.Past
	p := Properties[v.Property]
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d: %s does not hold, at %.6f s, step %d\n  %s (%s)\n",
		v.Seed, v.Property, v.At.Seconds(), v.Step, p.Says, p.Source)
	fmt.Fprintf(&b, "found\n  %s\n", wrap(v.Detail, 150, "  "))
	b.WriteString(past.leaders())
	b.WriteString(past.faults())
	fmt.Fprintf(&b, "trail\n")
	for _, s := range r.Trail(p.Trail) {
		fmt.Fprintf(&b, "  %10.6f  %s\n", s.at.Seconds(), s.Text)
	}
	fmt.Fprintf(&b, "at the end\n")
	for _, id := range past.started() {
		fmt.Fprintf(&b, "  %s\n", cutAt(r.Describe(id), LineMax))
	}
	return b.String()
}

// LineMax is the approximate maximum length of a summary line.
const LineMax = 180

func cutAt(s string, n int) string {
	if len(s) > n {
		return strings.ToValidUTF8(s[:n], "") + " ..."
	}
	return s
}

// wrap breaks a text into lines at spaces.
func wrap(s string, width int, indent string) string {
	var b strings.Builder
	n := 0
	for i, word := range strings.Fields(cutAt(s, 6*width)) {
		switch {
		case i == 0:
		case n+len(word) >= width:
			b.WriteString("\n" + indent)
			n = 0
		default:
			b.WriteString(" ")
			n++
		}
		b.WriteString(word)
		n += len(word)
	}
	return b.String()
}

// leadership is a term that had a leader.
type leadership struct {
	term     raft.Term
	leader   raft.NodeID
	from, to time.Duration
	end      string // how it ended; empty if the leader still leads
}

// leaderships returns all terms that had a leader, in the order of the elections.
func (d *Diary) leaderships() (all []leadership) {
	current := make(map[raft.NodeID]int) // for each current leader, its 1-based position in all
	finish := func(h *Happening, how string) {
		if n := current[h.Node]; n > 0 {
			all[n-1].to, all[n-1].end = h.At, how
			delete(current, h.Node)
		}
	}
	for i := range d.all {
		h := &d.all[i]
		switch {
		case h.Kind == TraceDeath:
			finish(h, "crashed")
		case h.Kind == TraceEvent && h.Event.Kind == raft.EventLeader:
			finish(h, "led a later term")
			all = append(all, leadership{term: h.Term, leader: h.Node, from: h.At})
			current[h.Node] = len(all)
		case h.Kind == TraceEvent && h.Event.Kind == raft.EventQuorumLost:
			finish(h, "lost its quorum")
		case h.Kind == TraceEvent && isNoLeader(h.Event.Kind):
			finish(h, fmt.Sprintf("term %d started", h.Term))
		}
	}
	return all
}

// isNoLeader reports whether an event puts a member in a role other than leader.
func isNoLeader(k raft.EventKind) bool {
	return k == raft.EventFollower || k == raft.EventCandidate || k == raft.EventPreCandidate
}

// started returns the members that have ever run.
func (d *Diary) started() []raft.NodeID {
	ids := make(map[raft.NodeID]bool)
	for i := range d.all {
		if d.all[i].Kind == TraceStart {
			ids[d.all[i].Node] = true
		}
	}
	return slices.Sorted(maps.Keys(ids))
}

const leadershipsShown = 8

func (d *Diary) leaders() string {
	var b strings.Builder
	all := d.leaderships()
	fmt.Fprintf(&b, "leaders (of%s)\n", nodes(d.started()))
	if len(all) == 0 {
		b.WriteString("  none\n")
	}
	if len(all) > leadershipsShown {
		fmt.Fprintf(&b, "  %d earlier ones\n", len(all)-leadershipsShown)
		all = all[len(all)-leadershipsShown:]
	}
	for _, r := range all {
		if r.end == "" {
			fmt.Fprintf(&b, "  t%-3d n%d  from %10.6f, to the end\n", r.term, r.leader, r.from.Seconds())
		} else {
			fmt.Fprintf(&b, "  t%-3d n%d  from %10.6f to %10.6f: %s\n",
				r.term, r.leader, r.from.Seconds(), r.to.Seconds(), r.end)
		}
	}
	return b.String()
}

func nodes(ids []raft.NodeID) (s string) {
	for _, id := range ids {
		s += fmt.Sprintf(" n%d", id)
	}
	return s
}

const faultsShown = 5

// faults lists the last faults by name, and how many messages of each kind were lost.
func (d *Diary) faults() string {
	var b strings.Builder
	var injected []*Happening
	lost, sent, deaths := make(map[string]int), 0, 0
	for i := range d.all {
		switch h := &d.all[i]; h.Kind {
		case TraceSend:
			sent++
		case TraceLost:
			if h.msg != nil {
				lost[messageName(h.msg)]++
			}
		case TraceDeath:
			deaths++
		case TraceFault:
			injected = append(injected, h)
		}
	}
	b.WriteString("faults\n")
	if len(injected) > faultsShown {
		fmt.Fprintf(&b, "  %d earlier faults\n", len(injected)-faultsShown)
		injected = injected[len(injected)-faultsShown:]
	}
	for _, h := range injected {
		fmt.Fprintf(&b, "  %10.6f  %v\n", h.At.Seconds(), h)
	}
	var words []string
	total := 0
	for _, name := range slices.Sorted(maps.Keys(lost)) {
		words, total = append(words, fmt.Sprintf("%d %s", lost[name], name)), total+lost[name]
	}
	text := fmt.Sprintf("members crashed %d times; of %d messages %d were lost", deaths, sent, total)
	if total > 0 {
		text += ": " + strings.Join(words, ", ")
	}
	fmt.Fprintf(&b, "  %s\n", wrap(text, 150, "  "))
	return b.String()
}
