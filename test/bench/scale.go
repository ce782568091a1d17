package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/library"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

// scale measures how Balsa's costs grow with the number of entries, callers, connections and members, with the
// size of commands, and with time.
type scale struct {
	*runner
	entries uint64 // the length of the longest log
	writes  uint64 // for the "memory" part
	soak    time.Duration
	state   int // MiB of the state machine in the soak
	store   storeSettings
}

const mib = 1 << 20

// part is one of -parts.
type part struct {
	name, about string
	run         func(*scale, context.Context) error
}

func (p part) String() string { return p.name }

var parts = []part{
	{"log", "a write, as the log grows to -entries", (*scale).runLog},
	{"callers", "1 to 1,000 callers of the library", (*scale).runCallers},
	{"connections", "1,000 clients of the server over 1 to 1,000 connections", (*scale).runConnections},
	{"members", "3, 5 and 7 members", (*scale).runMembers},
	{"memory", "a member's memory during -writes", (*scale).runMemory},
	{"soak", "latency over time, with snapshots", (*scale).runSoak},
	{"large", "commands of 1 to 16 KiB", (*scale).runLarge},
	{"follower", "writes on a follower and on the leader", (*scale).runFollower},
	{"store", "the server's store with -keys", (*scale).runStore},
}

var (
	callerCounts     = []int{1, 10, 100, 1000}
	connectionCounts = []int{1, 10, 100, 1000}
	memberCounts     = []int{3, 5, 7}
	commandSizes     = []int{1024, 4096, 16384}
)

// runScale measures the parts in order, and continues after a failure.
func runScale(ctx context.Context, r *runner, args []string) error {
	s := &scale{runner: r}
	fs := flag.NewFlagSet("scale", flag.ContinueOnError)
	names := fs.String("parts", "log,callers,connections,members,memory,soak,large,follower", "a `list` of parts")
	fs.Uint64Var(&s.entries, "entries", 1_000_000, "`entries` of the longest log; 10000000 need 4 GB of disk")
	fs.Uint64Var(&s.writes, "writes", 1_000_000, "for how many `writes` the memory of members is measured")
	fs.DurationVar(&s.soak, "soak", time.Minute, "how long the soak is")
	fs.IntVar(&s.state, "state", 32, "`MiB` of the state machine in the soak")
	rows := s.store.flags(fs)
	var about strings.Builder
	about.WriteString("Measure how Balsa's costs grow.\n\nParts:\n")
	for _, p := range parts {
		fmt.Fprintf(&about, "  %-13s%s\n", p.name, p.about)
	}
	// A new log is slower until its segments have grown.
	defaults := map[string]string{"warm-up": "2", "rounds": "1", "output": "bench.html"}
	if err := r.parse(fs, about.String(), defaults, args); err != nil {
		return err
	}
	chosen, err := choose("part", *names, parts)
	if err := cmp.Or(err, s.store.check(*rows), within("-entries", s.entries, 1000, 1e9),
		within("-writes", s.writes, 1000, 1e9), within("-soak", s.soak, time.Second, 24*time.Hour),
		within("-state", s.state, 0, 1024)); err != nil {
		return err
	}
	return r.run(func() (failed error) {
		for _, p := range chosen {
			fmt.Fprintf(r.progress, "%s: %s\n", p.name, p.about)
			if err := p.run(s, ctx); err != nil {
				failed = errors.Join(failed, fmt.Errorf("%s: %w", p.name, err))
			}
			if ctx.Err() != nil {
				break
			}
		}
		return failed
	})
}

// writesTime estimates how long n writes take on a slow host.
func writesTime(n uint64) time.Duration { return time.Duration(n/30_000)*time.Second + 10*time.Second }

func (s *scale) runLog(ctx context.Context) error {
	spec := library.ChildSpec{Kind: "log"}
	for n := uint64(10_000); n < s.entries; n *= 10 {
		spec.Entries = append(spec.Entries, n)
	}
	spec.Entries = append(spec.Entries, s.entries)
	return inRounds(s.runner, []library.ChildSpec{spec}, func(spec library.ChildSpec, _ int) error {
		return s.child(ctx, spec, writesTime(s.entries))
	})
}

// besideFloor are the systems of a part that shows how far Balsa is from the floor.
var besideFloor = []library.System{library.FloorSystem, library.BalsaSystem}

func (s *scale) runCallers(ctx context.Context) error {
	w := s.workload([]string{library.OpWrite}, callerCounts...)
	return s.libraries(ctx, besideFloor, w, func(sys library.System, result load.Result) (report.Section, string) {
		return report.At("concurrency", result.Clients, "callers"), sys.Title
	})
}

func (s *scale) runMembers(ctx context.Context) error {
	return inRounds(s.runner, memberCounts, func(voters, _ int) error {
		return s.child(ctx, library.ChildSpec{Kind: "members", Voters: voters}, 0)
	})
}

// runSoak measures the floor for a tenth of the time, to show the pauses that the host itself causes.
func (s *scale) runSoak(ctx context.Context) error {
	w := s.workload([]string{library.OpWrite}, library.ManyCallers)
	w.Length = s.soak / 10
	locate := func(sys library.System, _ load.Result) (report.Section, string) { return library.WholeSoak, sys.Title }
	return inRounds(s.runner, besideFloor, func(sys library.System, _ int) error {
		if sys.Name == library.FloorSystem.Name {
			return s.libraryRound(ctx, sys, w, locate)
		}
		return s.child(ctx, library.ChildSpec{Kind: "soak", Length: s.soak, State: s.state * mib}, 0)
	})
}

// runLarge has a long warm-up. A new log writes zeros ahead of its entries. With large commands this keeps the disk
// busy until the first snapshot, after which the log reuses its segments.
func (s *scale) runLarge(ctx context.Context) error {
	for _, size := range commandSizes {
		w := s.workload([]string{library.OpWrite}, library.UsualCallers)
		w.Payload, w.WarmUp = size, 4*w.WarmUp
		locate := func(sys library.System, _ load.Result) (report.Section, string) {
			return report.At("large commands", size, "bytes"), sys.Title
		}
		if err := s.libraries(ctx, besideFloor, w, locate); err != nil {
			return err
		}
	}
	return nil
}

func (s *scale) runFollower(ctx context.Context) error {
	w := s.workload([]string{library.OpWrite, library.OpFollowerWrite}, 1, 16, library.UsualCallers)
	roles := map[string]string{library.OpWrite: "leader", library.OpFollowerWrite: "follower"}
	locate := func(_ library.System, result load.Result) (report.Section, string) {
		return report.At("write by role", result.Clients, "callers"), roles[result.Op]
	}
	return s.libraries(ctx, []library.System{library.BalsaSystem}, w, locate)
}
