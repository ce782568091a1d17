package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/library"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

// fewCallers is how many callers each group has in the second comparison.
const fewCallers = 16

// runGroups measures many groups on three hosts in one process. It compares writes to one group with writes to many,
// first with the same total number of callers, so that few writes share a round of messages, and then with the same
// number per group.
func runGroups(ctx context.Context, r *runner, args []string) error {
	fs := flag.NewFlagSet("groups", flag.ContinueOnError)
	idle := fs.Int("idle", 10_000, "how many `groups` are idle")
	active := fs.Int("active", 1000, "how many `groups` are written to")
	callers := fs.Int("callers", 512, "how many callers write, to one group and to many")
	defaults := map[string]string{"seconds": "3", "warm-up": "3"}
	if err := r.parse(fs, "Compare many Raft groups with one group and dragonboat.", defaults, args); err != nil {
		return err
	}
	if err := cmp.Or(within("-idle", *idle, 1, 1e6), within("-active", *active, 1, 1e6),
		within("-callers", *callers, 1, 1e6)); err != nil {
		return err
	}
	inAll := report.At("groups", *callers, "callers")
	perGroup := report.At("per group", fewCallers, "callers")
	many := fmt.Sprint(*active, " groups")
	specs := []library.ChildSpec{
		{Kind: "idle", Groups: *idle},
		{Kind: "active", Section: inAll, System: "one group", Groups: 1, Callers: *callers},
		{Kind: "active", Section: inAll, System: many, Groups: *active, Callers: *callers},
		{Kind: "dragonboat", Section: inAll, System: "dragonboat", Groups: *active, Callers: *callers},
		{Kind: "active", Section: perGroup, System: "one group", Groups: 1, Callers: fewCallers},
		{Kind: "active", Section: perGroup, System: many, Groups: *active, Callers: fewCallers * *active},
	}
	return r.run(func() error {
		return inRounds(r, specs, func(spec library.ChildSpec, _ int) error {
			return r.child(ctx, spec, time.Duration(spec.Groups)*10*time.Millisecond+time.Minute)
		})
	})
}

// childCommand is the first argument of a child process.
const childCommand = "groups-child"

// child runs a child process, and reports its points. setup is its approximate run time apart from the load.
func (r *runner) child(ctx context.Context, spec library.ChildSpec, setup time.Duration) error {
	spec.WarmUp, spec.Length = r.warmUp, r.length
	ctx, cancel := context.WithTimeout(ctx, 4*(setup+spec.WarmUp+spec.Length)+time.Minute) // in case the cluster hangs
	defer cancel()
	add := func(p report.Point) { r.results.AddAll(p.Section, p.System, p.Figures) }
	return r.inDirectory(func(dir string) error {
		spec.Dir = dir
		text, _ := json.Marshal(spec) // it has only numbers and strings
		return errors.Join(readOutput(r.benchProcess(ctx, "", childCommand, string(text)), add), ctx.Err())
	})
}
