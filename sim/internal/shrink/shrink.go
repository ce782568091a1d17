package shrink

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
)

// Shrunk is a failing run that was made smaller.
type Shrunk struct {
	// Options repeat the small run.
	Options plan.Options
	// Violation is how the small run fails: the same property does not hold as before.
	Violation  *record.Violation
	Before     Size
	After      Size
	Runs       int  // how many were tried
	Unfinished bool // the time was over before everything was tried
}

// Size says how large a run is up to where it fails.
type Size struct {
	Members int // all servers, also those that are not members yet
	Faults  int // decisions to make something go wrong
	Turns   int // of clients
	Kinds   int // of faults that can happen
	Steps   uint64
	Busy    uint64        // of the steps, those before everything was mended; zero: it was not
	Time    time.Duration // virtual

	Messages int // that are lost, doubled or late
}

func (s Size) String() string {
	busy := ""
	if s.Busy > 0 {
		busy = fmt.Sprintf(" (%d until all was mended)", s.Busy)
	}
	return fmt.Sprintf("%d servers, %d kinds of faults, %d faults, %d client turns,"+
		" %d mishaps of messages, %d steps%s, %v",
		s.Members, s.Kinds, s.Faults, s.Turns, s.Messages, s.Steps, busy, s.Time.Round(time.Millisecond))
}

// runner runs an attempt.
type runner func(o plan.Options, a plan.Attempt) (*record.Report, record.Extent, error)

// Search is sim.Shrink with a runner. It calls the runner from so many goroutines at once.
func Search(o plan.Options, limit time.Duration, progress func(Size), run runner, atOnce int) (*Shrunk, error) {
	o.Story, o.Trace = nil, nil
	s := &shrinker{runner: run, atOnce: atOnce, deadline: time.Now().Add(limit), limit: limit, progress: func(Size) {}}
	t := s.run(o)
	if t.violation == nil {
		return nil, fmt.Errorf("sim: seed %d does not fail", o.Seed)
	}
	s.property, s.inFaults = t.violation.Property, !t.extent.Mended
	s.take(t)
	before := s.size
	s.hasten(t)
	if progress != nil {
		s.progress = progress
	}
	s.leap()
	for round := 0; round == 0 || s.better && !s.over(); round++ {
		s.better = false
		s.shorten()
		s.withoutKinds()
		s.simplify()
		s.fewerMembers()
		if round == 0 && s.sooner() {
			s.withoutKinds()
			s.simplify()
			s.fewerMembers()
		}
		s.withoutClients()
		s.withoutDecisions()
		s.confirm()
	}
	s.name()
	if s.confirm() && s.impatient {
		s.take(s.sure)
	}
	return &Shrunk{
		Options: s.best, Violation: s.violation, Before: before, After: s.size,
		Runs: int(s.runs.Load()), Unfinished: s.over(),
	}, nil
}

// shrinker is a search: what it looks for, and the best run so far.
type shrinker struct {
	runner   runner
	atOnce   int // how many runs the runner can be given at once
	deadline time.Time
	limit    time.Duration
	progress func(Size)
	property string // that must not hold in the smaller run either
	inFaults bool   // the best run fails before anything is mended, so the rest of a run need not be played
	runs     atomic.Int64
	better   bool // this round has found something
	hurry    bool // runs end when their faults do

	impatient bool  // runs wait for a short time only: see shrinkPatience
	sure      tried // the last run that is known to fail also with full patience

	best      plan.Options
	violation *record.Violation
	decisions []plan.Decision // of the best run
	faults    plan.Faults     // that can happen in it
	size      Size
	weight    uint64        // of the best run: see weigh
	lasted    time.Duration // for how long faults happen in it
}

func (s *shrinker) over() bool { return !time.Now().Before(s.deadline) }

// tried is a run that was tried.
type tried struct {
	options   plan.Options
	report    *record.Report
	extent    record.Extent
	violation *record.Violation // nil: the run does not fail
	decisions []plan.Decision
}

func (s *shrinker) run(o plan.Options) tried {
	t := tried{options: o}
	a := plan.Attempt{Decided: func(d plan.Decision) { t.decisions = append(t.decisions, d) }}
	if a.Hurry = s.inFaults || s.hurry; !a.Hurry && s.violation != nil && s.property != "Liveness" {
		// A run that fails after its faults fails about as soon as the best one.
		a.Until = s.size.Time + s.size.Time/4 + 10*time.Second
	}
	if s.impatient {
		a.Patience = shrinkPatience
	}
	s.runs.Add(1)
	var err error
	t.report, t.extent, err = s.runner(o, a)
	errors.As(err, &t.violation)
	return t
}

// try runs o, and takes it over if it still fails for the same reason.
func (s *shrinker) try(o plan.Options) bool {
	return !s.over() && s.accept(s.run(o))
}

// accept takes a run over if it fails for the same reason and is not much larger than the best.
func (s *shrinker) accept(t tried) bool {
	if t.violation == nil || t.violation.Property != s.property || s.inFaults && t.extent.Mended {
		return false
	}
	if weight := s.weigh(t); weight > s.weight+s.weight/8 {
		return false // although less goes wrong, more happens before the run fails
	}
	s.inFaults = !t.extent.Mended
	s.take(t)
	s.better = true
	s.progress(s.size)
	return true
}

// take makes a run the best.
func (s *shrinker) take(t tried) {
	o, r, e, v, ds := t.options, t.report, t.extent, t.violation, t.decisions
	if s.inFaults {
		o.Duration = v.At + 1
	}
	s.best, s.violation, s.decisions, s.faults = o, v, ds, e.Faults
	s.size = Size{Members: r.Members, Steps: r.Steps, Time: v.At, Faults: len(o.Add)}
	s.weight, s.lasted = s.weigh(t), e.Lasted
	if e.Mended {
		s.size.Busy = e.Busy
	}
	faults, turns, messageFaults := plan.SortDecisions(ds)
	s.size.Faults += len(faults)
	s.size.Turns, s.size.Messages, s.size.Kinds = len(turns), len(messageFaults), len(plan.PartsOfFaults(e.Faults))
}

// shorten tries less time with faults. A run that fails during its faults ends there already.
func (s *shrinker) shorten() {
	if s.inFaults {
		return
	}
	for part := s.lasted / 2; part > shortestPart && part > s.lasted/64; part /= 2 {
		o := s.best
		o.Duration = (s.lasted - part).Round(time.Millisecond)
		s.try(o)
	}
}

func (s *shrinker) withoutKinds() { s.leaveOut(plan.PartsOfFaults(s.faults)) }

// leaveOut leaves out as many of the parts as it can.
func (s *shrinker) leaveOut(parts []plan.Decisions) {
	drop(parts, func(some []plan.Decisions) bool { return s.try(plan.AlsoWithout(s.best, some...)) })
}

// When and how other seeds are tried.
const (
	stepsFew   = 300              // a run of so few steps needs no other seed
	stepsMany  = 1000             // in the time of a run of so many steps, many short runs can be tried
	othersPart = 3                // one part in three of the time goes to other seeds, twice
	othersStep = 1000             // from one seed to the next: a search of many seeds may have run those between
	leapTime   = 10 * time.Second // how long such a run lasts
)

// leap tries other seeds for a short time, before anything is taken from a long run. A fault that shows once in
// some hundred runs also shows in short and simple ones.
func (s *shrinker) leap() {
	first := s.best
	s.others(stepsMany, func(n uint64) plan.Options {
		o := first
		o.Duration = leapTime
		if n%3 > 0 {
			o.Members = min(3, s.firstMembers())
		}
		if n%3 > 1 {
			o = plan.AlsoWithout(o, plan.Simplest)
			o.Duration = leapTime / 2 // elections come soon in a simple run
		}
		return o
	})
}

// sooner tries other seeds of what is left, for less time than the best run has. Where an accident leads to a
// failure after a minute, there is often a seed in which it happens soon. It reports whether it found one.
func (s *shrinker) sooner() (found bool) {
	return s.others(stepsFew, func(uint64) plan.Options {
		o := s.best
		o.Duration = s.size.Time / 2
		if s.isLate() {
			o.Duration = s.lasted / 2
		}
		return o
	})
}

// others tries other seeds as long as the best run has more than so many steps. The function of returns the
// options of the n-th.
func (s *shrinker) others(steps uint64, of func(n uint64) plan.Options) (found bool) {
	first, end := s.best.Seed, time.Now().Add(s.limit/othersPart)
	s.hurry = !s.isLate()
	defer func() { s.hurry = false }()
	several := make([]tried, s.atOnce)
	for n := uint64(1); s.weight > steps && time.Now().Before(end); {
		var all sync.WaitGroup
		for i := range several {
			o := of(n)
			if o.Seed = first + n*othersStep; o.Duration == 0 {
				return found
			}
			n++
			all.Go(func() { several[i] = s.run(o) })
		}
		all.Wait()
		for _, t := range several {
			found = s.weigh(t) < s.weight/2 && s.isAlike(t) && s.accept(t) || found
		}
	}
	return found
}

// simplify puts simple things in place of what the seed has decided.
func (s *shrinker) simplify() {
	s.leaveOut(plan.PartsNotSimple(s.best))
	s.leaveOut(plan.PartsOfMessageFaults(s.best, s.faults))
}

func (s *shrinker) withoutClients() {
	if !plan.LeavesOutCalls(&s.best) {
		s.try(plan.AlsoWithout(s.best, plan.PartCalls))
	}
	_, turns, _ := plan.SortDecisions(s.decisions)
	s.leaveOut(plan.PartsOfClients(turns))
}

// fewerMembers tries the seed with fewer members. That is quite another run, which may fail for the same reason.
func (s *shrinker) fewerMembers() {
	for _, n := range []int{1, 2, 3} {
		if o := s.best; n < s.firstMembers() {
			if o.Members = n; s.try(o) {
				return
			}
		}
	}
}

func (s *shrinker) firstMembers() int {
	if s.best.Members != 0 {
		return s.best.Members
	}
	return s.size.Members
}

func (s *shrinker) withoutDecisions() {
	drop(s.best.Add, func(some []plan.Added) bool {
		o := s.best
		o.Add = slices.DeleteFunc(slices.Clone(o.Add), func(a plan.Added) bool { return slices.Contains(some, a) })
		return s.try(o)
	})
	faults, _, _ := plan.SortDecisions(s.decisions)
	s.leaveOut(plan.PartsOf(faults))
	_, turns, _ := plan.SortDecisions(s.decisions) // without the faults, there may be fewer turns
	s.leaveOut(plan.PartsOf(turns))
	_, _, messageFaults := plan.SortDecisions(s.decisions)
	s.leaveOut(plan.PartsOf(messageFaults))
}

// name names what is left in place of what is left out, if that is shorter and gives the same run.
func (s *shrinker) name() {
	s.best = plan.WithoutIdle(s.best, s.faults)
	o := plan.OnlyWith(s.best, s.decisions)
	if len(o.Flags("-")) >= len(s.best.Flags("-")) {
		return
	}
	if v := s.run(o).violation; v != nil && v.At == s.violation.At && v.Step == s.violation.Step {
		s.best = o
	}
}

// drop leaves out as many items as it can: halves first, then smaller parts, at last single ones. The function
// without reports whether some items are not needed; then they stay out.
func drop[T any](items []T, without func(some []T) bool) {
	for part := max(1, len(items)); part > 0 && len(items) > 0; part /= 2 {
		for at := 0; at < len(items); {
			end := min(at+part, len(items))
			if without(items[at:end]) {
				items = slices.Delete(slices.Clone(items), at, end)
			} else {
				at = end
			}
		}
	}
}

// Waiting for what does not come.
//
// Some failures show only after everything was mended: something does not go on. Most steps of such a run are
// spent on waiting. So the search compares only the steps before that, and has the runs that it tries wait for a
// shorter time.

// shrinkPatience replaces cluster.RecoveryMax in runs that are tried.
const shrinkPatience = time.Minute

// shortestPart is the least by which the time with faults is shortened.
const shortestPart = 50 * time.Millisecond

// isLate reports whether the failure shows only after everything was mended, because something does not go on.
func (s *shrinker) isLate() bool { return s.property == "Liveness" && !s.inFaults }

// weigh says how large a run is: its steps, without those in which it only waits.
func (s *shrinker) weigh(t tried) uint64 {
	if s.isLate() && t.extent.Mended {
		return t.extent.Busy
	}
	return t.report.Steps
}

// hasten has the search wait less, if the run also fails then.
func (s *shrinker) hasten(full tried) {
	if !s.isLate() {
		return
	}
	s.impatient = true
	t := s.run(s.best)
	if t.violation == nil || !s.accept(t) {
		s.impatient = false
		return
	}
	s.sure = full
}

// confirm runs the best run with full patience. If it does not fail then, the search goes back to the last run
// that does.
func (s *shrinker) confirm() bool {
	if !s.impatient {
		return true
	}
	s.impatient = false
	t := s.run(s.best)
	if t.violation == nil || t.violation.Property != s.property || !t.extent.Mended {
		s.take(s.sure)
		return false
	}
	s.impatient, s.sure = true, t
	return true
}

var inDetail = regexp.MustCompile(`[0-9]+`)

// isAlike reports whether a run of another seed fails in a similar way, by the first words of what was found.
// There are many ways in which something does not go on.
func (s *shrinker) isAlike(t tried) bool {
	if !s.isLate() || t.violation == nil {
		return true
	}
	first := func(v *record.Violation) string {
		text := inDetail.ReplaceAllString(v.Detail, "")
		return text[:min(len(text), 45)]
	}
	return first(t.violation) == first(s.violation)
}
