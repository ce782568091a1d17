package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/library"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

// runLibrary compares Raft libraries, each with three members in one process.
func runLibrary(ctx context.Context, r *runner, args []string) error {
	fs := flag.NewFlagSet("bench", flag.ContinueOnError)
	names := fs.String("systems", "floor,balsa,hashicorp,etcd,dragonboat",
		"a `list` of libraries; ratios are to the first")
	ops := fs.String("ops", strings.Join(library.Operations, ","), "a `list` of operations; read is linearizable")
	conc := fs.String("conc", "1,16,64,256,512", "a `list` of numbers of concurrent callers")
	payload := fs.Int("payload", library.CommandBytes, "`bytes` of a command")
	only := fs.String("only", "", "measure one `system`, once, and print its results as lines of JSON")
	const about = "Compare Balsa with other Raft libraries, and with the floor: fsync and TCP without a protocol.\n" +
		"Other commands, each with its own -help: " +
		"server, compare, large, slow, stall, replicas, backup, groups, reference."
	if err := r.parse(fs, about, nil, args); err != nil {
		return err
	}
	chosen, systemsErr := choose("system", cmp.Or(*only, *names), library.Systems)
	w, err := r.parseWorkload(*ops, *conc)
	if err := cmp.Or(systemsErr, err, within("-payload", *payload, 1, mib)); err != nil {
		return err
	}
	w.Payload = *payload
	if len(chosen) == 0 || len(w.Ops) == 0 {
		return errors.New("-systems and -ops must not be empty")
	}
	if *only != "" { // compare starts other commits this way, so the flags and Result must stay compatible
		encoder := json.NewEncoder(r.stdout)
		return library.Measure(chosen[0], r.dir, w, func(result load.Result) error { return encoder.Encode(result) })
	}
	return r.run(func() error { return r.libraries(ctx, chosen, w) })
}

func (r *runner) parseWorkload(ops, conc string) (library.Workload, error) {
	chosen, opsErr := choose("operation", ops, library.Operations)
	callers, err := numbers("-conc", conc)
	w := library.Workload{
		Ops: chosen, Callers: callers, Payload: library.CommandBytes, WarmUp: r.warmUp, Length: r.length,
	}
	return w, cmp.Or(opsErr, err)
}

// libraries measures a workload on each system in each round. It fails if any call does.
func (r *runner) libraries(ctx context.Context, chosen []library.System, w library.Workload) error {
	return inRounds(r, chosen, func(s library.System, _ int) error { return r.libraryRound(ctx, s, w) })
}

func (r *runner) libraryRound(ctx context.Context, s library.System, w library.Workload) error {
	limit := 2*time.Duration(len(w.Ops)*len(w.Callers))*(w.WarmUp+w.Length) + time.Minute // in case a system hangs
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	conc := strings.ReplaceAll(strings.Trim(fmt.Sprint(w.Callers), "[]"), " ", ",")
	var failed error
	err := r.inDirectory(func(dir string) error {
		cmd := r.benchProcess(ctx, s.Program, "-only", s.Name, "-dir", dir,
			"-ops", strings.Join(w.Ops, ","), "-conc", conc, "-payload", fmt.Sprint(w.Payload),
			"-seconds", fmt.Sprint(w.Length.Seconds()), "-warm-up", fmt.Sprint(w.WarmUp.Seconds()))
		return readOutput(cmd, func(result load.Result) {
			at := report.At("library "+result.Op, result.Clients, "callers")
			r.results.AddAll(at, s.Title, report.FiguresOf(result))
			failed = cmp.Or(failed, result.Err())
		})
	})
	return errors.Join(err, failed, ctx.Err())
}
