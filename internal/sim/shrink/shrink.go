package shrink

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
)

// Shrunk is a minimized failing run.
type Shrunk struct {
	// Options reproduce the minimized run.
	Options plan.Options
	// Violation is the minimized run's failure. It violates the same property as the original.
	Violation  *record.Violation
	Before     Size
	After      Size
	Runs       int  // the number of runs tried
	Unfinished bool // the time limit expired before the search finished
}

// Size is the size of a run up to its failure.
type Size struct {
	Members int // all servers, including spares
	Faults  int // injected faults
	Turns   int // client turns
	Kinds   int // enabled kinds of faults
	Steps   uint64
	Busy    uint64        // steps before all faults were healed; 0 if they never were
	Time    time.Duration // simulated

	Messages int // dropped, duplicated or delayed messages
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

// Search is whole.Shrink with a runner, which it calls from up to workers goroutines.
func Search(o plan.Options, limit time.Duration, progress func(Size), run runner, workers int) (*Shrunk, error) {
	o.Story, o.Trace = nil, nil
	s := &shrinker{runner: run, workers: workers, deadline: time.Now().Add(limit), limit: limit,
		progress: func(Size) {}}
	t := s.run(o)
	if t.violation == nil {
		return nil, fmt.Errorf("sim: seed %d does not fail", o.Seed)
	}
	s.property, s.inFaults = t.violation.Property, !t.extent.Mended
	s.setBest(t)
	before := s.size
	s.tryShortWait(t)
	if progress != nil {
		s.progress = progress
	}
	s.tryShortSeeds()
	for round := 0; round == 0 || s.improved && !s.expired(); round++ {
		s.improved = false
		s.shorten()
		s.withoutKinds()
		s.simplify()
		s.fewerMembers()
		if round == 0 && s.tryFasterSeeds() {
			s.withoutKinds()
			s.simplify()
			s.fewerMembers()
		}
		s.withoutClients()
		s.withoutDecisions()
		s.confirm()
	}
	s.shortenFlags()
	if s.confirm() && s.shortWait {
		s.setBest(s.confirmed)
	}
	return &Shrunk{
		Options: s.best, Violation: s.violation, Before: before, After: s.size,
		Runs: int(s.runs.Load()), Unfinished: s.expired(),
	}, nil
}

// shrinker is the state of a search: the failure to reproduce, and the best run so far.
type shrinker struct {
	runner   runner
	workers  int // the maximum number of concurrent runs
	deadline time.Time
	limit    time.Duration
	progress func(Size)
	property string // the smaller run must violate it, too
	inFaults bool   // the best run fails in the fault phase, so runs can skip the rest
	runs     atomic.Int64
	improved bool // this round has found a smaller run
	hurry    bool // runs end with the fault phase

	shortWait bool   // runs use shrinkTimeout for liveness checks
	confirmed result // the last run that is known to fail with the full timeout, too

	best      plan.Options
	violation *record.Violation
	decisions []plan.Decision // of the best run
	faults    plan.Faults     // enabled in the best run
	size      Size
	weight    uint64        // of the best run: see weigh
	lasted    time.Duration // the duration of its fault phase
}

func (s *shrinker) expired() bool { return !time.Now().Before(s.deadline) }

// result is the result of one run of the search.
type result struct {
	options   plan.Options
	report    *record.Report
	extent    record.Extent
	violation *record.Violation // nil if the run passes
	decisions []plan.Decision
}

func (s *shrinker) run(o plan.Options) result {
	t := result{options: o}
	a := plan.Attempt{Decided: func(d plan.Decision) { t.decisions = append(t.decisions, d) }}
	if a.Hurry = s.inFaults || s.hurry; !a.Hurry && s.violation != nil && s.property != "Liveness" {
		// A run that fails after its fault phase does so at about the same time as the best one.
		a.Until = s.size.Time + s.size.Time/4 + 10*time.Second
	}
	if s.shortWait {
		a.Patience = shrinkTimeout
	}
	s.runs.Add(1)
	var err error
	t.report, t.extent, err = s.runner(o, a)
	errors.As(err, &t.violation)
	return t
}

// try runs o, and makes it the best run if it still fails for the same reason.
func (s *shrinker) try(o plan.Options) bool {
	return !s.expired() && s.accept(s.run(o))
}

// accept makes a run the best if it fails for the same reason and is not much larger than the current best.
func (s *shrinker) accept(t result) bool {
	if t.violation == nil || t.violation.Property != s.property || s.inFaults && t.extent.Mended {
		return false
	}
	if weight := s.weigh(t); weight > s.weight+s.weight/8 {
		return false // it has fewer faults, but takes more steps to fail
	}
	s.inFaults = !t.extent.Mended
	s.setBest(t)
	s.improved = true
	s.progress(s.size)
	return true
}

// setBest makes a run the best.
func (s *shrinker) setBest(t result) {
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

// shorten tries a shorter fault phase. A run that fails in its fault phase already ends there.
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

// leaveOut omits as many of the parts as it can.
func (s *shrinker) leaveOut(parts []plan.Decisions) {
	drop(parts, func(some []plan.Decisions) bool { return s.try(plan.AlsoWithout(s.best, some...)) })
}

// When and how other seeds are tried.
const (
	stepsFew     = 300              // a run this short needs no other seed
	stepsMany    = 1000             // a run this long takes as much time as many short ones
	othersPart   = 3                // each of the two searches for other seeds gets a third of the time
	othersStep   = 1000             // stride between seeds: a sweep may already have run those in between
	shortRunTime = 10 * time.Second // the duration of a short run
)

// tryShortSeeds tries short runs of other seeds before it minimizes a long run. A bug that shows once in a few hundred
// runs also shows in short, simple ones.
func (s *shrinker) tryShortSeeds() {
	first := s.best
	s.trySeeds(stepsMany, func(n uint64) plan.Options {
		o := first
		o.Duration = shortRunTime
		if n%3 > 0 {
			o.Members = min(3, s.firstMembers())
		}
		if n%3 > 1 {
			o = plan.AlsoWithout(o, plan.Simplest)
			o.Duration = shortRunTime / 2 // elections happen early in a simplified run
		}
		return o
	})
}

// tryFasterSeeds tries other seeds with the current options, for less time than the best run takes. If one seed hits
// the failure after a minute, another often hits it early. It reports whether it found one.
func (s *shrinker) tryFasterSeeds() (found bool) {
	return s.trySeeds(stepsFew, func(uint64) plan.Options {
		o := s.best
		o.Duration = s.size.Time / 2
		if s.isLiveness() {
			o.Duration = s.lasted / 2
		}
		return o
	})
}

// trySeeds tries other seeds while the best run has more than the given number of steps. The function options returns
// the options of the n-th attempt.
func (s *shrinker) trySeeds(steps uint64, options func(n uint64) plan.Options) (found bool) {
	first, end := s.best.Seed, time.Now().Add(s.limit/othersPart)
	s.hurry = !s.isLiveness()
	defer func() { s.hurry = false }()
	batch := make([]result, s.workers)
	for n := uint64(1); s.weight > steps && time.Now().Before(end); {
		var wg sync.WaitGroup
		for i := range batch {
			o := options(n)
			if o.Seed = first + n*othersStep; o.Duration == 0 {
				return found
			}
			n++
			wg.Go(func() { batch[i] = s.run(o) })
		}
		wg.Wait()
		for _, t := range batch {
			found = s.weigh(t) < s.weight/2 && s.isAlike(t) && s.accept(t) || found
		}
	}
	return found
}

// simplify replaces the seed's choices with simple ones.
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

// fewerMembers tries the seed with fewer members. That is a very different run, but may fail for the same reason.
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

// shortenFlags lists the remaining decisions instead of the omitted ones, if that is shorter and gives the same run.
func (s *shrinker) shortenFlags() {
	s.best = plan.WithoutIdle(s.best, s.faults)
	o := plan.OnlyWith(s.best, s.decisions)
	if len(o.Flags("-")) >= len(s.best.Flags("-")) {
		return
	}
	if v := s.run(o).violation; v != nil && v.At == s.violation.At && v.Step == s.violation.Step {
		s.best = o
	}
}

// drop omits as many items as it can: halves first, then smaller parts, and finally single items. The function without
// reports whether some items are unnecessary; if so, they stay omitted.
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

// Liveness failures.
//
// Some failures show only after all faults are healed, as a lack of progress. Most steps of such a run are spent
// waiting. So the search compares only the steps before that, and gives its candidate runs a shorter timeout.

// shrinkTimeout replaces cluster.RecoveryMax in candidate runs.
const shrinkTimeout = time.Minute

// shortestPart is the minimum by which the fault phase is shortened.
const shortestPart = 50 * time.Millisecond

// isLiveness reports whether the failure is a lack of progress after all faults were healed.
func (s *shrinker) isLiveness() bool { return s.property == "Liveness" && !s.inFaults }

// weigh returns the size of a run: its steps, except those in which it only waits.
func (s *shrinker) weigh(t result) uint64 {
	if s.isLiveness() && t.extent.Mended {
		return t.extent.Busy
	}
	return t.report.Steps
}

// tryShortWait switches the search to the short timeout, if the run still fails with it.
func (s *shrinker) tryShortWait(full result) {
	if !s.isLiveness() {
		return
	}
	s.shortWait = true
	t := s.run(s.best)
	if t.violation == nil || !s.accept(t) {
		s.shortWait = false
		return
	}
	s.confirmed = full
}

// confirm repeats the best run with the full timeout. If it does not fail then, the search reverts to the last run that
// did.
func (s *shrinker) confirm() bool {
	if !s.shortWait {
		return true
	}
	s.shortWait = false
	t := s.run(s.best)
	if t.violation == nil || t.violation.Property != s.property || !t.extent.Mended {
		s.setBest(s.confirmed)
		return false
	}
	s.shortWait, s.confirmed = true, t
	return true
}

func withoutDigits(s string) string { return strings.Join(strings.FieldsFunc(s, unicode.IsDigit), "") }

// isAlike reports whether a run of another seed fails similarly, judging by the first words of the message. Liveness
// can fail for many unrelated reasons.
func (s *shrinker) isAlike(t result) bool {
	if !s.isLiveness() || t.violation == nil {
		return true
	}
	first := func(v *record.Violation) string {
		text := withoutDigits(v.Detail)
		return text[:min(len(text), 45)]
	}
	return first(t.violation) == first(s.violation)
}
