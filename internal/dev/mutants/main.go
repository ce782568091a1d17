// Command mutants injects one safety bug at a time and checks that a test fails. Run it in the module's root:
//
//	go run ./internal/dev/mutants                        # all mutants
//	go run ./internal/dev/mutants -only NAME,DIR -update # some mutants or packages, and record their killers
//	go run ./internal/dev/mutants -only raft -seeds 500  # with simulator seeds instead of tests
//	go run ./internal/dev/mutants -only NAME -drills 500 # with drills instead of tests
//	go run ./internal/dev/mutants -since REV             # generated mutants, in the functions that differ from REV
//	go run ./internal/dev/mutants -generate -only DIR    # generated mutants, in all functions of a package or file
//
// # Directives
//
// A mutant is a directive on the line above the statement that it breaks:
//
//	//mutant:skip NAME          do not execute the statement
//	//mutant:nil NAME           return a nil error without evaluating the result
//	//mutant:true [N] NAME      make the condition, or its Nth operand, true
//	//mutant:false [N] NAME     make it false
//	//mutant:boundary [N] NAME  swap < with <=, or > with >=
//	//mutant:min N NAME         replace the statement's first call of min with its Nth argument
//	//mutant:later [N] NAME     move the statement down by N statements; by default, swap it with the next
//	//mutant:earlier [N] NAME   move it up
//	//mutant:stale [N] X NAME   use the value that expression X had N statements earlier
//	//mutant:replace X Y NAME   use expression Y instead of X
//
// The condition is that of an if, a for or a case, or a boolean that is returned or assigned. Its operands are what &&
// and || join, counted from 1. A forced condition is still evaluated.
//
// Statements are counted within their block. Write expressions without spaces. Y must have the type of X, which must be
// comparable. It is evaluated without the mutant too, so it must have no side effects.
//
// All mutants of a package are compiled into the same test binary through an overlay, and the environment selects one.
// killers.txt names the test to try first. If that does not kill the mutant, the tests of its package and of the
// packages above it follow, and then simulator seeds.
//
// # Generated mutants
//
// With -since or -generate, the directives are ignored. Each function gets the mutants of these operators that compile:
//
//	true, false     force a condition, an operand of && or ||, or a boolean that is returned or assigned
//	boundary        swap < with <=, or > with >=
//	operand         replace x+1 or x-1 with x, and min or max with an argument
//	similar         use another variable or field of the same type
//	nil             return a nil error
//	skip            skip a call, an assignment, a send, a defer, a break or a continue
//	break           leave a loop after its first iteration, or in place of a continue
//	stale           read a field before the lock that guards it
//	earlier, later  move a statement that reads the clock or starts a timeout
//
// Logs, assertions and the arguments of messages are left alone. So are strings, because they may be paths.
//
// The tests of the mutant's own package run one at a time, in a temporary copy of the module, and only if they reach
// the mutant: a condition is reached if forcing it changes its value. The command prints each mutant that survived,
// was unreached or hung, and fails for the first two. To try those again, save the output and pass it to -rerun.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"
)

type options struct {
	list, update   bool
	only, workload string
	seeds, drills  int

	// For generated mutants:
	generate            bool
	since, rerun, tests string
	slow                time.Duration
}

// repeat returns the command that tries m again.
func (o options) repeat(m *mutant) string {
	command := "go run ./internal/dev/mutants -only " + m.name
	if o.drills > 0 {
		command += fmt.Sprint(" -drills ", o.drills)
	} else if o.seeds > 0 || o.workload != "" {
		command += fmt.Sprintf(" -seeds %d -workload=%s", o.seeds, o.workload)
	}
	return command
}

func main() {
	var o options
	flag.BoolVar(&o.list, "list", false, "list the mutants instead of running them")
	flag.BoolVar(&o.update, "update", false, "record the killers in "+hintFile)
	flag.StringVar(&o.only, "only", "", "mutants or package directories, separated by commas; files too if generated")
	flag.IntVar(&o.seeds, "seeds", 0, "try this many simulator seeds, and no tests")
	flag.IntVar(&o.drills, "drills", 0, "try this many drills, and no tests")
	flag.StringVar(&o.workload, "workload", "", "the simulator's workload")
	flag.BoolVar(&o.generate, "generate", false, "generate mutants for all functions that -only selects")
	flag.StringVar(&o.since, "since", "", "generate mutants for the functions that differ from this `revision`")
	flag.StringVar(&o.rerun, "rerun", "", "run only the generated mutants that this `output` lists as not detected")
	flag.StringVar(&o.tests, "tests", "", "run generated mutants only with these `tests`, as in go test -run")
	flag.DurationVar(&o.slow, "slow", 10*time.Second, "run generated mutants only with tests that are faster than this")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, o); err != nil {
		fmt.Fprintln(os.Stderr, "mutants:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) error {
	known, err := readHints(hintFile)
	if err != nil {
		return fmt.Errorf("%w; run this command in the module's root", err)
	}
	if o.generate || o.since != "" || o.rerun != "" {
		return runGenerated(ctx, ".", o, os.Stdout)
	}
	all, err := findMutants(".")
	if err != nil {
		return err
	}
	chosen, err := choose(all, o.only)
	if err != nil {
		return err
	}
	if o.list {
		for _, m := range chosen {
			fmt.Printf("%-48s %-40s %v\n", m.name, m.position(), known[m.name])
		}
		return nil
	}
	r, err := newRunner(ctx, ".", all, chosen)
	if err != nil {
		return err
	}
	defer r.close()
	err = killAll(r, o, chosen, known)
	if o.update {
		err = errors.Join(err, known.write(hintFile, all))
	}
	return err
}

// choose returns the mutants that only names, or all if it is empty.
func choose(all []*mutant, only string) ([]*mutant, error) {
	if only == "" {
		return all, nil
	}
	names := strings.Split(only, ",")
	for _, name := range names {
		if !slices.ContainsFunc(all, func(m *mutant) bool { return m.name == name || m.pkg() == name }) {
			return nil, fmt.Errorf("%q is neither a mutant nor a package with mutants; see -list", name)
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(m *mutant) bool {
		return !slices.Contains(names, m.name) && !slices.Contains(names, m.pkg())
	}), nil
}

// killAll prints a line for each mutant, and stores the killers in known.
func killAll(r *runner, o options, chosen []*mutant, known hints) error {
	r.recorded = slices.Collect(maps.Values(known))
	start := time.Now()
	killers, errs := make([]test, len(chosen)), make([]error, len(chosen))
	slots := make(chan struct{}, runtime.GOMAXPROCS(0))
	var wg sync.WaitGroup
	for i, m := range chosen {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			candidates := r.candidates(m, known[m.name], o.workload)
			if o.seeds > 0 {
				candidates = seeds(o.seeds, o.workload)
			} else if o.drills > 0 {
				candidates = drills(o.drills)
			}
			switch killers[i], errs[i] = r.kill(m, candidates); {
			case errs[i] != nil:
				errs[i] = fmt.Errorf("%s: %s: %w\n\t%s", m.position(), m.name, errs[i], o.repeat(m))
			case killers[i] != known[m.name] && o.seeds+o.drills == 0 && !o.update:
				fmt.Printf("%-48s killed by %v (stale hint: run with -update)\n", m.name, killers[i])
			default:
				fmt.Printf("%-48s killed by %v\n", m.name, killers[i])
			}
		})
	}
	wg.Wait()
	killed := 0
	for i, m := range chosen {
		if errs[i] == nil {
			known[m.name] = killers[i]
			killed++
		}
	}
	fmt.Printf("killed %d of %d mutants in %v\n", killed, len(chosen), time.Since(start).Round(time.Second))
	if err := context.Cause(r.ctx); err != nil {
		return err
	}
	return errors.Join(errs...)
}
