// Command mutants breaks one rule at a time, in a copy of the source, and sees which test fails. If all tests pass with
// a broken rule, the next change may break that rule unnoticed.
//
//	go run ./internal/mutants -list
//	go run ./internal/mutants -tests                 # the tests of the room that has the fault
//	go run ./internal/mutants -seeds 2000            # random seeds of the simulator, for raft, host, wal and snapshot
//	go run ./internal/mutants -seeds 2000 -blind     # the same, with only what clients see
//	go run ./internal/mutants -seeds 2000 -only lease,raft/read.go
//	go run ./internal/mutants -seeds 300 -workload groups -only host/quiesce,host/snapshot_refill.go,host/group_
//
// It keeps the results in mutants.out, a Markdown page that is not committed.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"time"
)

func main() {
	var o options
	flag.BoolVar(&o.list, "list", false, "list the mutants")
	flag.StringVar(&o.only, "only", "", "those of a room, or whose name or file has one of these, separated by commas")
	flag.BoolVar(&o.tests, "tests", false, "run the tests of the packages that have mutants")
	flag.StringVar(&o.run, "run", "",
		"with -tests: those tests alone; that they do not notice a fault is not written down")
	flag.IntVar(&o.seeds, "seeds", 0, "run seeds of the simulator, at most so many")
	flag.StringVar(&o.workload, "workload", "", "with -seeds: the workload of the simulator, such as groups")
	flag.BoolVar(&o.blind, "blind", false, "with -seeds: leave only what clients see, without assertions and without "+
		"what the simulator knows of the members")
	flag.BoolVar(&o.again, "again", false, "also those that the page has a result of")
	flag.BoolVar(&o.survivors, "survivors", false, "only those that the page says nothing has noticed, again")
	flag.StringVar(&o.page, "o", "mutants.out", "the page")
	flag.DurationVar(&o.limit, "limit", 3*time.Minute, "how long the seeds of one mutant may take")
	flag.DurationVar(&o.total, "total", 24*time.Hour, "begin no other mutant after so long")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, o); err != nil {
		fmt.Fprintln(os.Stderr, "mutants:", err)
		os.Exit(1)
	}
}

type options struct {
	list      bool
	only      string
	tests     bool
	run       string
	seeds     int
	workload  string
	blind     bool
	again     bool
	survivors bool
	page      string
	limit     time.Duration
	total     time.Duration
}

// picks reports whether -only names the mutant.
func (o *options) picks(m *mutant) bool {
	for part := range strings.SplitSeq(o.only, ",") {
		isRoom := slices.ContainsFunc(rooms, func(r room) bool { return r.name == part })
		if m.room().name == part || !isRoom && (strings.Contains(m.name, part) || strings.Contains(m.file, part)) {
			return true
		}
	}
	return false
}

func run(ctx context.Context, o options) error {
	switch {
	case o.list:
		for i := range mutants {
			if m := &mutants[i]; o.picks(m) {
				fmt.Printf("%-40s %-26s %s\n", m.name, m.file, m.disaster)
			}
		}
		return nil
	case !o.tests && o.seeds <= 0:
		return errors.New("say -list, -tests or -seeds")
	}
	p, err := readPage(o.page)
	if err != nil {
		return err
	}
	t, err := copyTree(ctx, ".")
	if err != nil {
		return err
	}
	defer t.remove()
	if o.blind {
		if err := t.blind(); err != nil {
			return err
		}
	}
	return runAll(ctx, o, t, p)
}

// wants reports whether to try a mutant whose last result is this one. The result is empty if there is none yet.
func (o *options) wants(result string) bool {
	if o.survivors {
		return strings.HasPrefix(result, survives)
	}
	return o.again || result == ""
}

func runAll(ctx context.Context, o options, t *tree, p *page) error {
	began := time.Now()
	var failures []error
	for i := range mutants {
		m := &mutants[i]
		cell := p.row(m.name).cell(o)
		possible := o.tests || m.room().simulated
		if !possible || !o.picks(m) || !o.wants(*cell) || time.Since(began) > o.total || ctx.Err() != nil {
			continue
		}
		start := time.Now()
		result, err := t.try(ctx, o, m)
		if err != nil {
			failures = append(failures, err)
			fmt.Printf("%-40s FAILED\n", m.name)
			continue
		}
		fmt.Printf("%-40s %s (%v)\n", m.name, result, time.Since(start).Round(time.Second))
		if ctx.Err() != nil {
			break // a run that was interrupted proves nothing
		}
		if o.run != "" && result == survives {
			continue // neither do some of the tests
		}
		*cell = result
		if err := p.write(o.page); err != nil {
			return err
		}
	}
	return errors.Join(append(failures, ctx.Err())...)
}
