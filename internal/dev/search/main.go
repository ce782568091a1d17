// Command search looks for new faults with random seeds, drills and fuzz inputs: bash .ci/run search 15m
//
// It starts at a random seed, or at CI_SEED, and stores each failure as a regression, which the gate then runs.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"time"
)

// seedsPerRound separates the seeds of two rounds.
const seedsPerRound = 1000

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt) // or the test binaries would stay on the disk
	defer stop()
	if err := run(ctx, strings.Join(os.Args[1:], " ")); err != nil {
		fmt.Fprintln(os.Stderr, "search:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, duration string) error {
	limit, err := time.ParseDuration(duration)
	if err != nil || limit <= 0 {
		return fmt.Errorf("%q is no duration: write it like 15m or 2h", duration)
	}
	seed := uint64(1_000_000) + rand.N[uint64](1<<48) // above the seeds of the gate
	if text := os.Getenv("CI_SEED"); text != "" {
		if seed, err = strconv.ParseUint(text, 10, 63); err != nil {
			return errors.New("CI_SEED must be a decimal number")
		}
	}
	all, err := strategies(seed)
	if err != nil {
		return err
	}
	binaries, err := os.MkdirTemp("", "balsa-search-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(binaries)

	fmt.Printf("searching for %v, with CI_SEED=%d\n", limit, seed)
	failed := search(ctx, all, seed, limit, func(name, command string) (time.Duration, error) {
		fmt.Printf("[%s] %s\n", name, command)
		round := exec.Command("bash", "-c", command)
		round.Env = append(os.Environ(), "SEARCH_DIR="+binaries)
		round.Stdout, round.Stderr = os.Stdout, os.Stderr
		start := time.Now()
		err := round.Run()
		return time.Since(start), err
	})
	for _, s := range all {
		fmt.Printf("%-10s %4d rounds in %4.0f s\n", s.name, s.rounds, s.spent.Seconds())
	}
	if len(failed) > 0 {
		return fmt.Errorf("these rounds failed; git status shows the new regressions, to commit with their fixes:\n%s",
			strings.Join(failed, "\n"))
	}
	fmt.Println("found no failure")
	return context.Cause(ctx)
}

// search runs rounds of the strategy that is furthest below its share, and returns the commands that have failed. It
// lets the last round finish, because that may be shrinking a failure.
func search(ctx context.Context, all []*strategy, seed uint64, limit time.Duration,
	run func(name, command string) (time.Duration, error)) (failed []string) {
	var elapsed time.Duration
	for first := seed; elapsed < limit && ctx.Err() == nil; first += seedsPerRound {
		s := slices.MinFunc(all, func(a, b *strategy) int { return cmp.Compare(a.usage(), b.usage()) })
		command := s.round(s.rounds, first)
		took, err := run(s.name, command)
		if err != nil && ctx.Err() == nil {
			failed = append(failed, command)
		}
		s.rounds++
		s.spent += took
		elapsed += took
	}
	return failed
}
