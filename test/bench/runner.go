package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/library"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

// runner holds the state that all subcommands share: the common flags, a temporary directory, and the report.
type runner struct {
	args             []string
	stdout, progress io.Writer

	warmUp, length time.Duration // of each load
	rounds         int
	dir            string
	json           string // a file; none if empty

	program string // the checkout's server, once it is built
	work    string // a temporary directory in dir
	results report.Report
}

// parse adds the common flags to fs, and parses args. defaults overrides those of any flag.
func (r *runner) parse(fs *flag.FlagSet, about string, defaults map[string]string, args []string) error {
	fs.SetOutput(r.progress)
	fs.Usage = func() {
		fmt.Fprintf(r.progress, "%s\n\nFlags:\n", strings.TrimSpace(about))
		fs.PrintDefaults()
	}
	seconds := fs.Float64("seconds", 2, "how long each load is measured")
	warmUp := fs.Float64("warm-up", 0.5, "how many `seconds` each load runs before that")
	fs.IntVar(&r.rounds, "rounds", 3, "how many times each system of a comparison is measured")
	fs.StringVar(&r.dir, "dir", os.TempDir(), "the `directory` for temporary data; it must be on a disk")
	fs.StringVar(&r.json, "json", "", "a `file` for the figures of all rounds")
	for name, value := range defaults {
		f := fs.Lookup(name)
		f.DefValue = value
		if err := f.Value.Set(value); err != nil {
			return err
		}
	}
	if err := fs.Parse(args); err != nil {
		return err
	}
	r.length, r.warmUp = load.Seconds(*seconds), load.Seconds(*warmUp)
	switch {
	case fs.NArg() > 0:
		return fmt.Errorf("%q is not a flag: see -help", fs.Arg(0))
	case r.length <= 0 || r.warmUp < 0 || r.length+r.warmUp > time.Hour:
		return errors.New("-seconds must be positive, -warm-up not negative, and their sum at most an hour")
	}
	return within("-rounds", r.rounds, 1, 1_000_000)
}

// run calls measure while r.work exists. It reports the measurements even after a failure.
func (r *runner) run(measure func() error) error {
	m, err := report.DescribeMachine(r.dir, library.Modules())
	if err != nil {
		return err
	}
	fmt.Fprintln(r.progress, m)
	r.work, err = os.MkdirTemp(r.dir, "balsa-bench-*")
	if err != nil {
		return err
	}
	defer os.RemoveAll(r.work)
	err = measure()
	if len(r.results.Rows) == 0 {
		return err
	}
	r.results.Command, r.results.Machine = "go run . "+strings.Join(r.args, " "), m
	r.results.WriteText(r.stdout)
	if r.json != "" {
		err = errors.Join(err, r.results.WriteJSON(r.json))
	}
	return err
}

// inRounds measures each system once per round, and stops at the first failure. It reverses the order in every second
// round, so that a drift in the host's speed favors no system.
func inRounds[T any](r *runner, systems []T, measure func(system T, round int) error) error {
	systems = slices.Clone(systems)
	for round := 1; round <= r.rounds; round++ {
		for _, system := range systems {
			fmt.Fprintf(r.progress, "round %d of %d: %v\n", round, r.rounds, system)
			if err := measure(system, round); err != nil {
				return fmt.Errorf("%v, round %d: %w", system, round, err)
			}
		}
		slices.Reverse(systems)
	}
	return nil
}

// inDirectory calls use with an empty directory, and removes it afterwards.
func (r *runner) inDirectory(use func(dir string) error) error {
	dir, err := os.MkdirTemp(r.work, "data-*")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	return use(dir)
}

// withCluster calls use while a cluster with empty members runs.
func (r *runner) withCluster(ctx context.Context, spec cluster.Spec, use func(*cluster.Cluster) error) error {
	return r.inDirectory(func(dir string) error {
		spec.Dir = dir
		return cluster.Run(ctx, spec, syscall.SIGKILL, use)
	})
}

// benchProcess returns a command that runs a build of bench, by default this one. Each measurement gets its own
// process, so that it does not pay for another one's garbage.
func (r *runner) benchProcess(ctx context.Context, program string, args ...string) *exec.Cmd {
	self, err := os.Executable()
	cmd := exec.CommandContext(ctx, cmp.Or(program, self), args...)
	cmd.Stderr, cmd.Err = r.progress, cmp.Or(err, cmd.Err)
	return cmd
}

// readOutput runs a command, and passes on each JSON value that it prints.
func readOutput[T any](cmd *exec.Cmd, use func(T)) error {
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	decoder := json.NewDecoder(out)
	err = load.ReceiveAll(func() (v T, _ error) {
		err := decoder.Decode(&v)
		return v, err
	}, use)
	return errors.Join(err, cmd.Wait())
}

func within[T int | time.Duration](name string, value, low, high T) error {
	if value < low || value > high {
		return fmt.Errorf("%s must be within %v..%v", name, low, high)
	}
	return nil
}

// choose returns the items that a flag lists. An item's String is its name.
func choose[T any](kind, names string, all []T) (chosen []T, err error) {
	wanted := list(names)
	for at, name := range wanted {
		i := slices.IndexFunc(all, func(item T) bool { return fmt.Sprint(item) == name })
		if i < 0 || slices.Contains(wanted[:at], name) {
			return nil, fmt.Errorf("unknown or repeated %s %q: choose from %v", kind, name, all)
		}
		chosen = append(chosen, all[i])
	}
	return chosen, nil
}

// numbers parses a flag that lists numbers, and sorts them.
func numbers(name, value string) (all []int, err error) {
	for _, text := range list(value) {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 || n > 100_000 {
			return nil, fmt.Errorf("%s %q: write numbers from 1 to 100000", name, text)
		}
		all = append(all, n)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s must list a number", name)
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

func list(s string) []string {
	items := strings.Split(s, ",")
	for i := range items {
		items[i] = strings.TrimSpace(items[i])
	}
	return slices.DeleteFunc(items, func(item string) bool { return item == "" })
}
