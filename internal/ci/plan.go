package main

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
)

// cost is an estimate in seconds, with a warm and with an empty build cache. The plan uses estimates and never the
// clock, so that one commit always gets the same suites.
type cost struct{ warm, cold int }

// suite is a stage that is too expensive to run for every change.
type suite struct {
	name string
	cost
	paths *regexp.Regexp // a change to a matching file selects the suite
}

// decision says whether a suite runs, and why.
type decision struct {
	name   string
	run    bool
	reason string
}

// runPlan reads lines of the form "NAME WARM COLD REGEXP", and writes lines of the form "run|skip NAME REASON".
func runPlan(args []string, in io.Reader, out io.Writer) error {
	var seed uint64
	var budget cost
	if _, err := fmt.Sscan(strings.Join(args[:3], " "), &seed, &budget.warm, &budget.cold); err != nil {
		return fmt.Errorf("plan %s: %w", strings.Join(args[:3], " "), err)
	}
	changed, err := os.ReadFile(args[3])
	if err != nil {
		return err
	}
	suites, err := readSuites(in, budget)
	if err != nil {
		return err
	}
	for _, d := range plan(suites, seed, budget, strings.Split(string(changed), "\n"), args[4] == "rotation") {
		verb := "skip"
		if d.run {
			verb = "run"
		}
		fmt.Fprintln(out, verb, d.name, d.reason)
	}
	return nil
}

func readSuites(in io.Reader, budget cost) (suites []suite, err error) {
	lines := bufio.NewScanner(in)
	for lines.Scan() {
		var s suite
		var paths string
		if _, err = fmt.Sscan(lines.Text(), &s.name, &s.warm, &s.cold, &paths); err == nil {
			s.paths, err = regexp.Compile("^(" + paths + ")")
		}
		if err != nil {
			return nil, fmt.Errorf("suite %q: %w", lines.Text(), err)
		}
		if !s.fits(budget) {
			return nil, fmt.Errorf("suite %s exceeds the budget, and would never run: split it", s.name)
		}
		suites = append(suites, s)
	}
	return suites, lines.Err()
}

func (c cost) fits(budget cost) bool { return c.warm <= budget.warm && c.cold <= budget.cold }

// plan fills the budget: first with the suites that the most changed files select, and then with others. The seed
// orders suites of the same rank. It also picks one suite to prioritize, or frequent changes would starve some. That
// suite comes first with rotate, and otherwise second.
func plan(suites []suite, seed uint64, budget cost, changed []string, rotate bool) (decisions []decision) {
	files := map[string][]string{}
	for _, s := range suites {
		files[s.name] = slices.DeleteFunc(slices.Clone(changed), func(f string) bool { return !s.paths.MatchString(f) })
	}
	suites = slices.Clone(suites)
	rand.New(rand.NewPCG(seed, 0)).Shuffle(len(suites), func(i, j int) { suites[i], suites[j] = suites[j], suites[i] })
	prioritized := suites[0].name
	slices.SortStableFunc(suites, func(a, b suite) int { return cmp.Compare(len(files[b.name]), len(files[a.name])) })
	if i := slices.IndexFunc(suites, func(s suite) bool { return s.name == prioritized }); i > 0 {
		s, to := suites[i], 1
		if rotate {
			to = 0
		}
		suites = slices.Insert(slices.Delete(suites, i, i+1), to, s)
	}

	for _, s := range suites {
		d := decision{name: s.name, run: s.fits(budget)}
		switch selecting := files[s.name]; {
		case len(selecting) > 0 && d.run:
			d.reason = "selected by " + selecting[0]
		case len(selecting) > 0:
			d.reason = "selected by " + selecting[0] + ", but over the budget"
		case d.run:
			d.reason = "by rotation"
		default:
			d.reason = "not its turn"
		}
		if d.run {
			budget = cost{budget.warm - s.warm, budget.cold - s.cold}
		}
		decisions = append(decisions, d)
	}
	return decisions
}
