package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// runTimeout stops a run that hangs. Such a run neither kills nor clears a mutant, so the host's speed cannot
	// change the verdict.
	runTimeout = 2 * time.Minute
	// fallbackSeeds is how many simulator seeds a mutant faces after it has survived the tests.
	fallbackSeeds = 200
)

var errSurvived = errors.New("survived; add a test that fails with this bug")

// runner builds instrumented test binaries on demand, and runs them.
type runner struct {
	ctx                context.Context
	abort              context.CancelCauseFunc
	root, dir, overlay string
	timeout            time.Duration
	// recorded are the known killers, which may be long tests. With all long tests, a search would take hours.
	recorded []test

	building  sync.Mutex // concurrent builds would each compile the shared dependencies
	binaries  memo[string, string]
	ranked    memo[string, []test]
	baselines memo[test, result]
}

// newRunner instruments the packages of the chosen mutants. Leaving the others alone saves recompiling them.
func newRunner(ctx context.Context, root string, all, chosen []*mutant) (r *runner, err error) {
	r = &runner{timeout: runTimeout}
	if r.root, err = filepath.Abs(root); err != nil {
		return nil, err
	}
	if r.dir, err = os.MkdirTemp("", "balsa-mutants-"); err != nil {
		return nil, err
	}
	r.ctx, r.abort = context.WithCancelCause(ctx)
	r.overlay, err = writeOverlay(r.dir, r.root, slices.DeleteFunc(slices.Clone(all), func(m *mutant) bool {
		return !slices.ContainsFunc(chosen, func(c *mutant) bool { return c.pkg() == m.pkg() })
	}))
	if err != nil {
		r.close()
	}
	return r, err
}

func (r *runner) close() {
	r.abort(nil)
	os.RemoveAll(r.dir)
}

// kill returns the first candidate that passes without the mutant and fails with it. It must fail twice, or a flaky
// test could be mistaken for a killer.
func (r *runner) kill(m *mutant, candidates iter.Seq[test]) (test, error) {
	verdict := errSurvived
	for t := range candidates {
		switch first := r.run(t, m.name); {
		case r.ctx.Err() != nil:
			return test{}, r.ctx.Err()
		case first.outcome == passed:
		case first.outcome == aborted || r.baseline(t).outcome == aborted:
			verdict = fmt.Errorf("no verdict: %v timed out or was killed; add a test that fails instead", t)
		case r.baseline(t).outcome == passed && first.reached(m) && r.run(t, m.name).outcome == failed:
			return t, nil
		}
	}
	return test{}, verdict
}

// candidates yields the hint, the tests that reach m in its package and those above it, and then simulator seeds.
func (r *runner) candidates(m *mutant, hint test, workload string) iter.Seq[test] {
	return func(yield func(test) bool) {
		if r.hasTests(hint.pkg) && !yield(hint) {
			return
		}
		for pkg := m.pkg(); pkg != "."; pkg = path.Dir(pkg) {
			for _, t := range r.fastestFirst(pkg) {
				if r.baseline(t).reached(m) && !yield(t) {
					return
				}
			}
		}
		if r.hasTests("sim") {
			seeds(fallbackSeeds, workload)(yield)
		}
	}
}

// seeds yields runs of one simulator seed each. Unlike a run of many seeds, these do not compare golden traces, which
// any change of behavior breaks and -update repairs.
func seeds(n int, workload string) iter.Seq[test] {
	return func(yield func(test) bool) {
		for seed := 1; seed <= n; seed++ {
			if !yield(test{"sim", "TestSeeds", fmt.Sprintf("-seed=%d -workload=%s -shrink=0", seed, workload)}) {
				return
			}
		}
	}
}

// drills yields runs of one drill each.
func drills(n int) iter.Seq[test] {
	return func(yield func(test) bool) {
		for seed := 1; seed <= n; seed++ {
			flags := fmt.Sprintf("-seed=%d -seeds=1 -shrink=0", seed)
			if !yield(test{"cmd/balsa/internal/drill", "TestDrills", flags}) {
				return
			}
		}
	}
}

func (r *runner) hasTests(pkg string) bool {
	files, _ := filepath.Glob(filepath.Join(r.root, pkg, "*_test.go")) // the pattern is valid
	return pkg != "" && len(files) > 0
}

var testName = regexp.MustCompile(`(?m)^(Test|Fuzz)\w*$`)

// fastestFirst runs each test of a package without a mutant, and sorts them by duration.
func (r *runner) fastestFirst(pkg string) []test {
	return r.ranked.get(pkg, func() (tests []test) {
		tests = r.listTests(pkg)
		slices.SortFunc(tests, func(a, b test) int { return cmp.Compare(r.baseline(a).took, r.baseline(b).took) })
		return tests
	})
}

func (r *runner) listTests(pkg string) (tests []test) {
	if !r.hasTests(pkg) {
		return nil
	}
	for _, name := range testName.FindAll(r.run(test{pkg: pkg, flags: "-test.list=."}, "").output, -1) {
		if !bytes.Contains(name, []byte("Golden")) { // it detects change, not error
			tests = append(tests, test{pkg: pkg, name: string(name)})
		}
	}
	return tests
}

type outcome int

const (
	passed  outcome = iota
	failed          // by an assertion or a panic
	aborted         // by the timeout or a signal
)

type result struct {
	outcome outcome
	output  []byte
	took    time.Duration
}

func (r result) reached(m *mutant) bool {
	return bytes.Contains(r.output, []byte(reachedLine(m.name)))
}

func (r *runner) baseline(t test) result {
	return r.baselines.get(t, func() result { return r.run(t, "") })
}

// run runs a test with the named mutant, or with none.
func (r *runner) run(t test, mutant string) result {
	binary := r.binary(t.pkg)
	ctx, cancel := context.WithTimeout(r.ctx, r.timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary, t.arguments()...)
	cmd.Dir = filepath.Join(r.root, t.pkg)
	// Tests that panic leave their temporary files behind.
	cmd.Env = append(cmd.Environ(), switchVariable+"="+mutant, "LONG_TESTS=", "TMPDIR="+r.dir)
	if slices.Contains(r.recorded, t) {
		cmd.Env = append(cmd.Env, "LONG_TESTS=1")
	}
	return execute(ctx, cmd, true)
}

func (t test) arguments() []string {
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.name), "/", "$/^") + "$"
	return append([]string{"-test.failfast", "-test.run=" + pattern}, strings.Fields(t.flags)...) // the last one wins
}

// execute runs a test binary. ctx is the command's.
func execute(ctx context.Context, cmd *exec.Cmd, keepOutput bool) result {
	var output bytes.Buffer
	if keepOutput {
		cmd.Stdout, cmd.Stderr = &output, &output
	}
	cmd.WaitDelay = time.Second
	start := time.Now()
	err := cmd.Run()
	res := result{aborted, output.Bytes(), time.Since(start)}
	if err == nil {
		res.outcome = passed
	} else if cmd.ProcessState.ExitCode() > 0 && ctx.Err() == nil {
		res.outcome = failed
	}
	return res
}

// binary returns the test binary of a package. A failed build aborts the runner.
func (r *runner) binary(pkg string) string {
	return r.binaries.get(pkg, func() string {
		r.building.Lock()
		defer r.building.Unlock()
		binary := filepath.Join(r.dir, flatten(pkg)+".test")
		cmd := exec.CommandContext(r.ctx, "go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-overlay", r.overlay,
			"-o", binary, "./"+pkg)
		cmd.Dir = r.root
		if output, err := cmd.CombinedOutput(); err != nil {
			r.abort(fmt.Errorf("build the tests of %s with mutants: %w\n%s", pkg, err, output))
		}
		return binary
	})
}

// memo computes the value of each key once.
type memo[K comparable, V any] struct{ values sync.Map }

func (m *memo[K, V]) get(key K, compute func() V) V {
	once, _ := m.values.LoadOrStore(key, sync.OnceValue(compute))
	return once.(func() V)()
}
