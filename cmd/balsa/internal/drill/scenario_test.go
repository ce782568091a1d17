package drill

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

// scenario is what both runs of the differential test play. The plan's seed determines the calls.
type scenario struct {
	Events    []event // in order; a member has one slowdown at a time
	Passwords bool    `json:",omitzero"`
	Replicas  int     `json:",omitzero"` // they follow the three voters in event.Member
	// With a ThinLink, its member's client also makes large reads.
	ThinLink *thinLink `json:",omitzero"`
}

// event is a slowdown, a graceful restart, or one call that deletes half of the cold keys.
type event struct {
	At                  time.Duration
	Member              int      // 0 is n1, which leads at first
	Slow                slowdown `json:",omitzero"`
	Restart, BulkDelete bool     `json:",omitzero"`
}

func (e event) String() string {
	what := fmt.Sprintf("%s x%d for %v", e.Slow.Component, e.Slow.Factor, e.Slow.Length)
	switch {
	case e.Restart:
		what = "restart"
	case e.BulkDelete:
		what = "bulk delete"
	case e.Slow.Factor == infinite:
		what = fmt.Sprintf("%s paused for %v", e.Slow.Component, e.Slow.Length)
	}
	return fmt.Sprintf("at %v, n%d: %s", e.At, e.Member+1, what)
}

// length is for how long the clients send calls.
func (s scenario) length() (length time.Duration) {
	for _, e := range s.Events {
		length = max(length, e.At+e.Slow.Length)
	}
	return length + aftermath
}

func (s scenario) restarts(member int) bool {
	return slices.ContainsFunc(s.Events, func(e event) bool { return e.Restart && e.Member == member })
}

const firstEvent = 2 * time.Second

func slowAt(at time.Duration, member int, c component, factor int, length time.Duration) event {
	return event{At: at, Member: member % 3, Slow: slowdown{Component: c, Factor: factor, Length: length}}
}

// wandering repeats a slowdown on one member after the other.
func wandering(e event, gap time.Duration, times int) (events []event) {
	for range times {
		events = append(events, e)
		e.At, e.Member = e.At+e.Slow.Length+gap, (e.Member+1)%3
	}
	return events
}

// atProxies lets e happen to both other members in turn during a slowdown, since either may be the proxy.
func atProxies(steady, e event) []event {
	const gap = 5 * time.Second
	e.At, e.Member = steady.At+gap, (steady.Member+1)%3
	steady.Slow.Length = 3*gap + 2*e.Slow.Length
	return append([]event{steady}, wandering(e, gap, 2)...)
}

// bulkDelete gives a member much more work than the others, on equally slow disks.
func bulkDelete(member, factor int) []event {
	var events []event
	for m := range 3 {
		events = append(events, slowAt(0, m, storeReads, factor, faultLength))
	}
	return append(events, event{At: time.Second, Member: member, BulkDelete: true})
}

// behindThinLink repeats a slowdown at a member whose readers take more than its link carries.
func behindThinLink(l thinLink, s slowdown) scenario {
	const gap = 5 * time.Second
	return scenario{ThinLink: &l, Replicas: max(l.Member-2, 0), Events: []event{
		{At: firstEvent, Member: l.Member, Slow: s}, {At: firstEvent + s.Length + gap, Member: l.Member, Slow: s},
	}}
}

// newScenario takes the patterns in turn, so that a few consecutive seeds cover them all.
func newScenario(seed uint64) scenario {
	r := rand.New(rand.NewPCG(seed, 3))
	components := []component{walDisk, walDisk, wholeDisk, wholeDisk, storeReads, storeWrites, peerLink, peerLink}
	upTo := func(most time.Duration) time.Duration { return time.Duration(logUniform(r, 1, int(most/tick))) * tick }
	slow := func(factor int, length time.Duration) event {
		e := slowAt(firstEvent+upTo(5*time.Second), r.IntN(3), components[r.IntN(len(components))], factor, length)
		if e.Slow.Component == peerLink && e.Member == 1 {
			e.Member = 0 // no call uses the link between the followers yet
		}
		return e
	}
	patterns := [][]event{
		{slow(infinite, upTo(time.Minute))},
		{slow(logUniform(r, 10, 1000), 15*time.Second)},
		wandering(slow(infinite, time.Second+upTo(6*time.Second)), upTo(8*time.Second), 3+r.IntN(4)),
		atProxies(slow(logUniform(r, 20, 400), 0), slow(infinite, time.Second+upTo(10*time.Second))),
		atProxies(slow(logUniform(r, 20, 400), 0), event{Restart: true}),
		wandering(slow(logUniform(r, 20, 1000), 2*time.Second+upTo(6*time.Second)), upTo(time.Second), 3+r.IntN(4)),
		{slow(infinite, time.Second+upTo(10*time.Second))}, // near the deadlines
		bulkDelete(r.IntN(3), logUniform(r, 5, 30)),
	}
	if turn := int(seed % uint64(len(patterns)+1)); turn < len(patterns) {
		return scenario{Events: patterns[turn], Passwords: r.IntN(3) == 0}
	}
	link := thinLink{Member: 2 + r.IntN(2), BytesPerSecond: logUniform(r, 500e3, 2e6), Delay: upTo(time.Second) / 20}
	disk, factor := []component{walDisk, wholeDisk}[r.IntN(2)], []int{logUniform(r, 20, 400), infinite}[r.IntN(2)]
	return behindThinLink(link, slowdown{Component: disk, Factor: factor, Length: time.Second + upTo(6*time.Second)})
}

func logUniform(r *rand.Rand, least, most int) int {
	return int(math.Round(float64(least) * math.Pow(float64(most)/float64(least), r.Float64())))
}
