package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/library"
	"github.com/balsa-raft/balsa/test/bench/internal/reference"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

// referenceRun measures the experiments of the performance reference, and writes its files.
type referenceRun struct {
	*runner
	target  string // the root of the written files
	isTrial bool
	saved   *reference.Results
}

func runReference(ctx context.Context, r *runner, args []string) error {
	fs := flag.NewFlagSet("reference", flag.ContinueOnError)
	fs.SetOutput(r.progress)
	fs.Usage = func() { printReferenceUsage(fs) }
	only := fs.String("only", "", "a `list` of experiments to measure, even if they have results")
	render := fs.Bool("render", false, "measure nothing, and write the tables and charts from the saved results")
	trial := fs.String("trial", "", "measure one round of the working tree, and write all files below this `directory`")
	fs.StringVar(&r.dir, "dir", os.TempDir(), "the `directory` for temporary data; it must be on a disk")
	if err := fs.Parse(args); err != nil {
		return err
	}
	if fs.NArg() > 0 {
		return fmt.Errorf("%q is not a flag: see -help", fs.Arg(0))
	}
	chosen, err := choose("experiment", *only, reference.Experiments)
	if err != nil {
		return err
	}
	run := &referenceRun{runner: r, target: cmp.Or(*trial, checkout), isTrial: *trial != ""}
	run.saved, err = reference.Read(run.target)
	if err != nil {
		return err
	}
	if *render {
		return run.saved.Write(checkout, run.target)
	}
	if err := run.identify(ctx, len(chosen) > 0); err != nil {
		return err
	}
	err = run.measureAll(ctx, chosen)
	return errors.Join(err, run.saved.Write(checkout, run.target))
}

func printReferenceUsage(fs *flag.FlagSet) {
	fmt.Fprint(fs.Output(), "Measure the performance reference, and write its tables and charts. "+
		"Experiments that have results for this code are skipped.\n\nExperiments:\n")
	for _, e := range reference.Experiments {
		fmt.Fprintf(fs.Output(), "  %-15s%s\n", e, e.Arguments())
	}
	fmt.Fprint(fs.Output(), "\nFlags:\n")
	fs.PrintDefaults()
}

// identify discards the saved results, unless they are of this code and this machine.
func (r *referenceRun) identify(ctx context.Context, isPartial bool) error {
	current, err := r.describe(ctx)
	if err != nil {
		return err
	}
	was, now := r.saved.Machine, current.Machine
	isSameMachine := was.CPU == now.CPU && was.Cores == now.Cores && was.Go == now.Go
	if r.saved.Code == current.Code && isSameMachine {
		return nil
	}
	if isPartial && len(r.saved.Experiments) > 0 {
		return fmt.Errorf("the saved results are of other code (%s) or another machine: measure all, without -only",
			r.saved.Commit)
	}
	r.saved = current
	return nil
}

// describe returns results without experiments.
func (r *referenceRun) describe(ctx context.Context) (*reference.Results, error) {
	commit, commitErr := resolveCommit(ctx, checkout, "HEAD")
	machine, machineErr := report.DescribeMachine(r.dir, library.Modules())
	etcd, etcdErr := etcdVersion(ctx)
	code, codeErr := "trial", error(nil)
	if !r.isTrial {
		code, codeErr = committedCode(ctx, checkout)
	}
	results := &reference.Results{Commit: commit, Code: code, Etcd: etcd, Machine: machine}
	return results, errors.Join(commitErr, machineErr, etcdErr, codeErr)
}

// committedCode identifies the product's code. It fails if any code differs from HEAD.
func committedCode(ctx context.Context, repository string) (string, error) {
	changed, changedErr := runIn(ctx, repository, "git", "diff", "--name-only", "HEAD")
	added, addedErr := runIn(ctx, repository, "git", "ls-files", "--others", "--exclude-standard")
	tree, treeErr := runIn(ctx, repository, "git", "ls-tree", "-r", "HEAD")
	if err := cmp.Or(changedErr, addedErr, treeErr); err != nil {
		return "", err
	}
	for name := range strings.SplitSeq(changed+"\n"+added, "\n") {
		if name != "" && reference.IsCode(name) {
			return "", fmt.Errorf("%s has uncommitted changes: commit them, or use -trial", name)
		}
	}
	return reference.ProductCode(tree), nil
}

func etcdVersion(ctx context.Context) (version string, _ error) {
	program, err := buildEtcd(ctx, etcdProgram)
	if err != nil {
		return "", err
	}
	text, err := runIn(ctx, ".", program, "--version")
	if err != nil {
		return "", err
	}
	_, err = fmt.Sscanf(text, "etcd Version: %s", &version)
	return version, err
}

// measureAll measures the chosen experiments, or else those without results. It continues after a failure.
func (r *referenceRun) measureAll(ctx context.Context, chosen []reference.Experiment) (failed error) {
	work, err := os.MkdirTemp(r.dir, "balsa-bench-*")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	r.work = work
	for _, e := range reference.Experiments {
		isChosen := slices.Contains(chosen, e)
		if r.isTrial {
			e.Rounds = 1
		}
		isDue := isChosen || len(chosen) == 0 && !r.saved.Has(e)
		if !isDue || ctx.Err() != nil {
			continue
		}
		if err := r.measure(ctx, e); err != nil {
			fmt.Fprintf(r.progress, "experiment %s FAILED: %v\n", e, err)
			failed = errors.Join(failed, fmt.Errorf("experiment %s: %w", e, err))
		}
	}
	return cmp.Or(failed, ctx.Err())
}

// measure saves the figures of an experiment if all its rounds succeed.
func (r *referenceRun) measure(ctx context.Context, e reference.Experiment) error {
	server, err := r.balsaServer(ctx, "")
	if err != nil {
		return err
	}
	fmt.Fprintf(r.progress, "experiment %s: go run . %s\n", e, e.Arguments())
	args := append(strings.Fields(e.Arguments()), "-dir", r.dir)
	one := &runner{stdout: r.stdout, progress: r.progress, args: args, program: server.Program}
	start := time.Now()
	if err := one.dispatch(ctx); err != nil {
		return err
	}
	took := time.Since(start)
	fmt.Fprintf(r.progress, "experiment %s took %v\n", e, took.Round(time.Second))
	r.saved.Set(e, one.results.Rows, took)
	return errors.Join(r.saved.Save(r.target), r.saved.CheckSelectors(e))
}
