// Package simulate implements "balsa sim", the front end of the deterministic simulator.
package simulate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/base/cputime"
	"github.com/balsa-raft/balsa/internal/base/manual"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/internal/sim/shrink"
	"github.com/balsa-raft/balsa/internal/sim/whole"
)

// simOptions are the flags that "balsa sim" and "balsa sim replay" have in common.
type simOptions struct {
	members  int
	duration time.Duration
	faults   string
	workload string
	without  string
	only     string
	add      string
	shrink   time.Duration
	all      bool
}

// simRuns holds the flags of "balsa sim".
type simRuns struct {
	simOptions
	seeds    int
	minutes  float64
	first    uint64
	parallel int
	dir      string

	// run is package sim's Run, except in tests.
	run       func(plan.Options) (*record.Report, error)
	runShrink func(plan.Options, time.Duration, func(shrink.Size)) (*shrink.Shrunk, error)
}

// Command returns "balsa sim".
func Command(a *cli.App) *cobra.Command {
	s := &simRuns{run: whole.Run, runShrink: whole.Shrink}
	cmd := &cobra.Command{
		Use:   "sim",
		Short: "Simulate clusters under faults and check invariants",
		Long: `Run this binary's code on simulated disks, networks and clocks, inject faults,
and check safety and liveness properties. Each seed is one deterministic run.
The output ends with a coverage table.

The default is 1000 seeds. Ctrl-C stops and prints the results so far. If a
property is violated, the exit code is 1, and the command that replays the seed
is printed. The simulator then shrinks the failure, possibly to another seed,
and prints a summary: the property, the leaders, and the events that led to it.
The full event log (the story) and a trace are written to files.

` + simNames(),
		Example: `  balsa sim --minutes 10
  balsa sim --seeds 5000 --first 100001 --members 5 --faults all
  balsa sim --seeds 500 --faults power,disk-error,members --workload sessions
  balsa sim replay 42`,
		Args: cli.UnknownCommand,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !cmd.Flags().Changed("seeds") && cmd.Flags().Changed("minutes") {
				s.seeds = 0
			}
			return runSim(cmd.Context(), a, s)
		},
	}
	f := cmd.Flags()
	s.addTo(f)
	f.IntVar(&s.seeds, "seeds", 1000, "number of seeds; 0: no limit")
	f.Float64Var(&s.minutes, "minutes", 0, "start no new seed after this many minutes; 0: no limit")
	f.Uint64Var(&s.first, "first", 1, "first seed")
	f.IntVar(&s.parallel, "parallel", runtime.GOMAXPROCS(0), "number of concurrent runs")
	f.StringVar(&s.dir, "dir", ".", "directory for the story and the trace of a failure")
	cmd.AddCommand(simReplayCommand(a))
	return cmd
}

// simNames returns the names that --faults and --without accept.
func simNames() string {
	var b strings.Builder
	b.WriteString("Faults, for --faults and --without:\n")
	for _, f := range plan.FaultNames() {
		fmt.Fprintf(&b, "  %-13s %s\n", f.Name, f.Meaning)
	}
	fmt.Fprintf(&b, "\nMessage faults, for --without: loss.KIND, duplicate.KIND and delay.KIND, or loss.but.KIND for "+
		"all other kinds. The kinds are %s.\n\n", strings.Join(plan.MessageNames(), ", "))
	b.WriteString("Sources of noise, for --without:\n")
	for _, f := range plan.SimpleNames() {
		fmt.Fprintf(&b, "  %-13s %s\n", f.Name, f.Meaning)
	}
	return strings.TrimSuffix(b.String(), "\n")
}

func (s *simOptions) addTo(f *pflag.FlagSet) {
	f.IntVar(&s.members, "members", 0,
		"initial cluster size, up to 9 (default: chosen by the seed)")
	f.DurationVar(&s.duration, "duration", 0,
		"simulated time during which faults and clients are active (default: chosen by the seed)")
	f.StringVar(&s.faults, "faults", "",
		"faults to inject, such as power,loss,members, or all or none (default: chosen by the seed)")
	f.StringVar(&s.workload, "workload", "",
		"client workload: "+strings.Join(plan.Workloads, ", ")+" (default: chosen by the seed)")
	f.StringVar(&s.without, "without", "", "remove from the run: faults by name, message faults (loss.append), "+
		"single faults (f3, f3-9), clients and their turns (a3, c2, c2.5), calls, or sources of noise (bursts, simple)")
	f.StringVar(&s.only, "only", "", "keep only these single faults and client turns")
	f.StringVar(&s.add, "add", "", "extra faults as FAULT.MEMBER@TIME, such as power.n2@2.5s,partition.n1@3s")
	f.BoolVar(&s.all, "all", false,
		"include every event in the story, also each rejected call and idle heartbeat")
	f.DurationVar(&s.shrink, "shrink", 30*time.Second,
		"time limit for shrinking a failure; 0: do not shrink")
}

// options returns the options for package sim.
func (s *simOptions) options(seed uint64) (o plan.Options, err error) {
	o = plan.Options{Seed: seed, Members: s.members, Duration: s.duration, Workload: s.workload, All: s.all}
	if o.Faults, err = plan.ParseFaults(s.faults); err != nil {
		return o, cli.InputError("--faults: %v", err)
	}
	if o.Without, err = plan.ParseDecisions(s.without); err != nil {
		return o, cli.InputError("--without: %v", err)
	}
	if o.Only, err = plan.ParseDecisions(s.only); err != nil {
		return o, cli.InputError("--only: %v", err)
	}
	if o.Add, err = plan.ParseAdded(s.add); err != nil {
		return o, cli.InputError("--add: %v", err)
	}
	if err := o.Check(); err != nil {
		return o, cli.InputError("%v", err)
	}
	return o, nil
}

// simTotal accumulates the statistics of all runs.
type simTotal struct {
	mu        sync.Mutex
	start     time.Time
	cpu       time.Duration // CPU time of the process at the start
	next      uint64
	runs      int
	simulated time.Duration
	faults    int
	steps     uint64
	recovery  time.Duration // the slowest one
	coverage  record.Coverage
	failed    *plan.Options // options of the first failed run
	failure   error
}

func (t *simTotal) add(r *record.Report) {
	t.runs++
	t.simulated += r.Time
	t.faults += r.Faults
	t.steps += r.Steps
	t.recovery = max(t.recovery, r.Recovery)
	t.coverage.Add(&r.Coverage)
}

// line returns the progress line.
func (t *simTotal) line() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	wall := time.Since(t.start).Seconds()
	reached, of := t.coverage.Reached()
	line := fmt.Sprintf("%d seeds, %.1f per second, %s simulated",
		t.runs, float64(t.runs)/max(wall, 0.001), t.simulated.Round(time.Second))
	if cpu := (cputime.Used() - t.cpu).Seconds(); cpu > 0 {
		line += fmt.Sprintf(" (%.0f s per CPU second)", t.simulated.Seconds()/cpu)
	}
	return line + fmt.Sprintf(", %d faults, coverage %d of %d", t.faults, reached, of)
}

// runSim runs seeds until one fails, all have run, the time limit expires, or ctx is done.
func runSim(ctx context.Context, a *cli.App, s *simRuns) error {
	o, err := s.options(0)
	switch {
	case err != nil:
		return err
	case s.seeds < 0 || s.minutes < 0:
		return cli.InputError("--seeds and --minutes cannot be negative")
	case s.parallel < 1:
		return cli.InputError("--parallel %d: it must be at least 1", s.parallel)
	}
	if s.minutes > 0 {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, time.Duration(s.minutes*float64(time.Minute)))
		defer stop()
	}
	// A run allocates heavily but has a small live heap.
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(400 << 20))
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	t := &simTotal{start: time.Now(), cpu: cputime.Used(), next: s.first}
	shown := showProgress(a, t)
	var workers sync.WaitGroup
	for range s.parallel {
		workers.Go(func() { s.work(ctx, o, t) })
	}
	workers.Wait()
	shown()
	fmt.Fprintf(a.Stdout, "%s\n", t.line())
	fmt.Fprintf(a.Stdout, "%d steps, slowest recovery %v\n", t.steps, t.recovery.Round(time.Millisecond))
	if t.failed != nil {
		return simFailed(a, s, *t.failed, t.failure)
	}
	fmt.Fprintf(a.Stdout, "\nCoverage: how many times each situation occurred, and what was in progress at each "+
		"fault:\n\n%v",
		&t.coverage)
	if names := t.coverage.Empty(t.runs); len(names) > 0 && s.isUnrestricted() {
		fmt.Fprintf(a.Stdout, "\nNot reached, though expected with this many seeds: %s\n", strings.Join(names, "; "))
	}
	return nil
}

// isUnrestricted reports whether no flag constrains the runs. Only then can they be expected to reach full coverage.
func (s *simOptions) isUnrestricted() bool {
	return s.members == 0 && s.duration == 0 && s.faults == "" && s.workload == "" && s.without == "" && s.only == "" &&
		s.add == ""
}

// work runs seeds sequentially. Runs share no state, so the number of workers does not affect their results.
func (s *simRuns) work(ctx context.Context, o plan.Options, t *simTotal) {
	for {
		t.mu.Lock()
		o.Seed = t.next
		over := t.failed != nil || ctx.Err() != nil || s.seeds > 0 && o.Seed-s.first >= uint64(s.seeds)
		if !over {
			t.next++
		}
		t.mu.Unlock()
		if over {
			return
		}
		r, err := s.run(o)
		t.mu.Lock()
		if err == nil {
			t.add(r)
		} else if t.failed == nil || o.Seed < t.failed.Seed {
			t.failed, t.failure = &o, err
		}
		t.mu.Unlock()
		if err != nil {
			return
		}
	}
}

// showProgress keeps one line up to date, or prints a line periodically if the output is not a terminal, until stop is
// called.
func showProgress(a *cli.App, t *simTotal) (stop func()) {
	every, format := 30*time.Second, "%s\n"
	if a.IsTerminal(a.Stderr) {
		every, format = 200*time.Millisecond, "\r\x1b[K%s"
	}
	done := make(chan struct{})
	var shows sync.WaitGroup
	shows.Go(func() {
		tick := time.NewTicker(every)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				fmt.Fprintf(a.Stderr, format, t.line())
			case <-done:
				if a.IsTerminal(a.Stderr) {
					io.WriteString(a.Stderr, "\r\x1b[K")
				}
				return
			}
		}
	})
	return func() {
		close(done)
		shows.Wait()
	}
}

// simFailed reports a failure, writes its story, and looks for a smaller run that fails in the same way.
func simFailed(a *cli.App, s *simRuns, o plan.Options, failure error) error {
	fmt.Fprintf(a.Stdout, "\nFAILED  %v\nreplay  %s sim replay %d%s\n", failure, a.Program, o.Seed, o.Flags("--"))
	var v *record.Violation
	if !errors.As(failure, &v) {
		return failure
	}
	if s.shrink > 0 {
		small, err := s.runShrink(o, s.shrink, showShrinking(a))
		if a.IsTerminal(a.Stderr) {
			io.WriteString(a.Stderr, "\r\x1b[K")
		}
		if err == nil {
			o = small.Options
			printShrunk(a, small)
		}
	}
	name := filepath.Join(s.dir, fmt.Sprintf("balsa-sim-%d", v.Seed))
	failure, err := s.writeStory(o, name+".txt", name+".jsonl")
	if err != nil {
		return err
	}
	printSummary(a, failure)
	fmt.Fprintf(a.Stdout, "\nreplay  %s sim replay %s\nstory   %s.txt\ntrace   %s.jsonl\n",
		a.Program, replayArgs(o, name+".jsonl"), name, name)
	return fmt.Errorf("seed %d: %s does not hold", v.Seed, v.Property)
}

// replayLineMax is the maximum length of arguments that are printed for the user to copy.
const replayLineMax = 120

// replayArgs returns the arguments that replay a run: its seed and flags or, if those are too long, its trace file.
func replayArgs(o plan.Options, trace string) string {
	if flags := o.Flags("--"); len(flags) <= replayLineMax {
		return fmt.Sprintf("%d%s", o.Seed, flags)
	}
	return "--from " + cli.Quote(trace)
}

// printSummary shows a failure on one screen.
func printSummary(a *cli.App, failure error) {
	if v := (*record.Violation)(nil); errors.As(failure, &v) && v.Summary != "" {
		fmt.Fprintf(a.Stdout, "\n%s", v.Summary)
	}
}

func printShrunk(a *cli.App, small *shrink.Shrunk) {
	fmt.Fprintf(a.Stdout, "\nsmaller after %d runs: %v\nbefore  %v\nafter   %v\n",
		small.Runs, small.Violation, small.Before, small.After)
	if small.Unfinished {
		fmt.Fprintln(a.Stdout, "        time limit reached: a longer --shrink may reduce it further")
	}
}

func showShrinking(a *cli.App) func(shrink.Size) {
	if !a.IsTerminal(a.Stderr) {
		return nil
	}
	return func(size shrink.Size) { fmt.Fprintf(a.Stderr, "\r\x1b[Ksmaller: %v", size) }
}

// writeStory reruns a seed, writes its story (the event log) and its trace to files, and returns the run's failure. An
// empty name means no file.
func (s *simRuns) writeStory(o plan.Options, story, trace string) (failure, err error) {
	for _, f := range []struct {
		name string
		to   *io.Writer
	}{{story, &o.Story}, {trace, &o.Trace}} {
		if f.name == "" {
			continue
		}
		file, openErr := os.Create(f.name)
		if openErr != nil {
			return nil, openErr
		}
		w := &failingWriter{w: file}
		*f.to = w
		defer func() { err = errors.Join(err, w.err, file.Close()) }()
	}
	_, failure = s.run(o)
	return failure, nil
}

// failingWriter remembers the first error of its writer.
type failingWriter struct {
	w   io.Writer
	err error
}

func (f *failingWriter) Write(b []byte) (int, error) {
	if f.err == nil {
		_, f.err = f.w.Write(b)
	}
	return len(b), nil
}

// simReplay holds the flags of "balsa sim replay".
type simReplay struct {
	simOptions
	story, trace string
	from         string
	small        bool
}

func simReplayCommand(a *cli.App) *cobra.Command {
	s := &simReplay{}
	cmd := &cobra.Command{
		Use:   "replay SEED",
		Short: "Replay one seed and print its event log",
		Long: `Replay one seed and print its story: one line per event, with the simulated
time. The same seed, flags and binary always give the same run. If a property is
violated, the story starts with a summary.

--trace writes the run as JSON lines. --from reads the seed and the flags from a
trace; flags on the command line override them. The format is in
` + manual.URL("docs/internals/formats.md") + `

` + simNames(),
		Example: `  balsa sim replay 42
  balsa sim replay 42 --story story.txt --trace trace.jsonl
  balsa sim replay 42 --without loss,f3,c2 | less
  balsa sim replay --from balsa-sim-42.jsonl | less`,
		Args: cli.ArgCount(0, 1, "sim replay SEED [flags], or sim replay --from TRACE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if (len(args) == 0) == (s.from == "") {
				return cli.InputError("usage: %s sim replay SEED [flags], or sim replay --from TRACE", a.Program)
			}
			if s.from != "" {
				seed, err := s.readFlags(cmd.Flags())
				if err != nil {
					return err
				}
				return runReplay(a, s, seed)
			}
			seed, err := strconv.ParseUint(args[0], 10, 64)
			if err != nil {
				return cli.InputError("the seed %q is not a number", args[0])
			}
			return runReplay(a, s, seed)
		},
	}
	f := cmd.Flags()
	s.addTo(f)
	f.StringVar(&s.story, "story", "-", "file for the story; -: standard output; empty: none")
	f.StringVar(&s.trace, "trace", "", "file for the trace")
	f.StringVar(&s.from, "from", "", "replay the run in this trace instead of a seed")
	f.BoolVar(&s.small, "small", false, "shrink the failure first, and print the story of the smaller run")
	return cmd
}

// readFlags reads the seed and the flags from a trace. Flags on the command line take precedence.
func (s *simReplay) readFlags(given *pflag.FlagSet) (seed uint64, err error) {
	file, err := os.Open(s.from)
	if err != nil {
		return 0, cli.InputError("--from: %v", err)
	}
	defer file.Close()
	enough := errors.New("the header is enough")
	h, err := record.ReadTrace(file, func(record.TraceLine) error { return enough })
	if err != nil && err != enough {
		return 0, cli.InputError("--from %s: %v", s.from, err)
	}
	var of simOptions
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	of.addTo(flags)
	if err := flags.Parse(strings.Fields(h.Flags)); err != nil {
		return 0, cli.InputError("--from %s: invalid flags in the trace: %v", s.from, err)
	}
	given.Visit(func(f *pflag.Flag) {
		if flags.Lookup(f.Name) != nil {
			flags.Set(f.Name, f.Value.String()) // validated earlier, so it cannot fail
		}
	})
	s.simOptions = of
	return h.Seed, nil
}

func runReplay(a *cli.App, s *simReplay, seed uint64) error {
	o, err := s.options(seed)
	if err != nil {
		return err
	}
	if s.small {
		small, err := whole.Shrink(o, s.shrink, showShrinking(a))
		if err != nil {
			return err
		}
		o = small.Options
		defer func() {
			printShrunk(a, small)
			fmt.Fprintf(a.Stdout, "replay  %s sim replay %d%s\n", a.Program, o.Seed, o.Flags("--"))
		}()
	}
	runs := &simRuns{}
	var report *record.Report
	shown := s.story == "-"
	runs.run = func(o plan.Options) (r *record.Report, err error) {
		switch {
		case shown:
			o.Story = a.Stdout
		case o.Story == nil:
			o.Story = io.Discard // there is a summary only if there is a story
		}
		report, err = whole.Run(o)
		return report, err
	}
	story := s.story
	if shown {
		story = ""
	}
	failure, err := runs.writeStory(o, story, s.trace)
	switch {
	case err != nil:
		return err
	case failure != nil:
		if !shown || a.IsTerminal(a.Stdout) { // on a terminal the start of the story has scrolled away
			printSummary(a, failure)
		}
		return failure
	}
	fmt.Fprintf(a.Stdout,
		"seed %d: all checks passed: %v simulated, %d steps, %d faults, %d client turns, trace %016x\n",
		seed, report.Time.Round(time.Millisecond), report.Steps, report.Faults, report.Turns, report.Trace)
	return nil
}
