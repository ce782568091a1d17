package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os/exec"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/library"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

// childCommand is the first argument of a child process.
const childCommand = "scale-child"

// child runs a child process, and reports its points. setup is its approximate run time apart from the load.
func (r *runner) child(ctx context.Context, spec library.ChildSpec, setup time.Duration) error {
	spec.WarmUp, spec.Length = r.warmUp, cmp.Or(spec.Length, r.length)
	ctx, cancel := context.WithTimeout(ctx, 4*(setup+spec.WarmUp+spec.Length)+time.Minute) // in case the cluster hangs
	defer cancel()
	return r.inDirectory(func(dir string) error {
		spec.Dir = dir
		return errors.Join(readOutput(r.childProcess(ctx, spec), r.addPoint), ctx.Err())
	})
}

func (r *runner) addPoint(p report.Point) { r.results.AddAll(p.Section, p.System, p.Figures) }

func (r *runner) childProcess(ctx context.Context, spec library.ChildSpec) *exec.Cmd {
	text, _ := json.Marshal(spec) // it has only numbers and strings
	return r.benchProcess(ctx, "", childCommand, string(text))
}
