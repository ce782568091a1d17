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
)

// runLibrary compares Raft libraries, each with three members in one process.
func runLibrary(ctx context.Context, r *runner, args []string) error {
	fs := flag.NewFlagSet("bench", flag.ContinueOnError)
	names := fs.String("systems", "floor,balsa,hashicorp,etcd,dragonboat", "a `list` of libraries; balsa-tls is "+
		"another one; ratios are to the first")
	ops := fs.String("ops", strings.Join(operations, ","), "a `list` of operations; read is linearizable")
	conc := fs.String("conc", "1,16,64,256,512", "a `list` of numbers of concurrent callers")
	payload := fs.Int("payload", commandBytes, "`bytes` of a command")
	only := fs.String("only", "", "measure one `system`, once, and print its results as lines of JSON")
	const about = "Compare Balsa with other Raft libraries, and with the floor: fsync and TCP without a protocol.\n" +
		"Other commands, each with its own -help: server, compare, large, slow, stall, replicas, backup, scale, groups."
	if err := r.parse(fs, about, map[string]string{"output": "bench.html"}, args); err != nil {
		return err
	}
	chosen, systemsErr := choose("system", cmp.Or(*only, *names), systems)
	w, err := r.parseWorkload(*ops, *conc)
	if err = cmp.Or(systemsErr, err, within("-payload", *payload, 1, mib)); err != nil {
		return err
	}
	if w.payload = *payload; len(chosen) == 0 || len(w.ops) == 0 {
		return errors.New("-systems and -ops must not be empty")
	}
	if *only != "" { // compare starts other commits this way, so the flags and Result must stay compatible
		encoder := json.NewEncoder(r.stdout)
		return measure(chosen[0], r.dir, w, func(result Result) error { return encoder.Encode(result) })
	}
	return r.run(func() error { return r.libraries(ctx, chosen, w, byOperation) })
}

func (r *runner) workload(ops []string, conc ...int) workload {
	return workload{ops: ops, conc: conc, payload: commandBytes, warmUp: r.warmUp, length: r.length}
}

func (r *runner) parseWorkload(ops, conc string) (workload, error) {
	chosen, opsErr := choose("operation", ops, operations)
	callers, err := numbers("-conc", conc)
	return r.workload(chosen, callers...), cmp.Or(opsErr, err)
}

// placement returns the section and the system under which a result is reported.
type placement func(system, Result) (section, string)

func byOperation(s system, result Result) (section, string) {
	return section{"library " + result.Op, float64(result.Conc), "callers"}, s.title
}

// libraries measures a workload on each system in each round. It fails if any call does.
func (r *runner) libraries(ctx context.Context, systems []system, w workload, locate placement) error {
	limit := 2*time.Duration(len(w.ops)*len(w.conc))*(w.warmUp+w.length) + time.Minute // in case a system hangs
	conc := strings.ReplaceAll(strings.Trim(fmt.Sprint(w.conc), "[]"), " ", ",")
	return inRounds(r, systems, func(s system, _ int) error {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		var failed error
		err := r.inDirectory(func(dir string) error {
			return readOutput(r.benchProcess(ctx, s.program, "-only", s.name, "-dir", dir,
				"-ops", strings.Join(w.ops, ","), "-conc", conc, "-payload", fmt.Sprint(w.payload),
				"-seconds", fmt.Sprint(w.length.Seconds()), "-warm-up", fmt.Sprint(w.warmUp.Seconds()),
			), func(result Result) {
				at, system := locate(s, result)
				r.results.addAll(at, system, result.figures())
				failed = cmp.Or(failed, result.err())
			})
		})
		return errors.Join(err, failed, ctx.Err())
	})
}
