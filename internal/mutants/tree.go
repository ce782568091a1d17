package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// tree is a copy of the source, in which one rule at a time is broken.
type tree struct{ dir string }

// copyTree copies all files below root that are not hidden. Without a copy, files that are being edited would
// change during the runs.
func copyTree(ctx context.Context, root string) (*tree, error) {
	dir, err := os.MkdirTemp("", "balsa-mutants-")
	if err != nil {
		return nil, err
	}
	t := &tree{dir: dir}
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil || ctx.Err() != nil:
			return errors.Join(err, ctx.Err())
		case strings.HasPrefix(d.Name(), ".") && path != root:
			if d.IsDir() {
				return filepath.SkipDir
			}
			return nil
		case d.IsDir():
			return os.MkdirAll(filepath.Join(dir, path), 0o755)
		case !d.Type().IsRegular():
			return nil
		}
		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(dir, path), b, 0o644)
	})
	if err != nil {
		t.remove()
		return nil, err
	}
	return t, nil
}

func (t *tree) remove() { os.RemoveAll(t.dir) }

// apply returns source with the fault in it.
func (m *mutant) apply(source string) (string, error) {
	if n := strings.Count(source, m.old); n != 1 {
		return "", fmt.Errorf("%s: %s has %d places for it, not one: %q", m.name, m.file, n, m.old)
	}
	return strings.Replace(source, m.old, m.new, 1), nil
}

// plant writes the fault into the copy. restore takes it back.
func (t *tree) plant(m *mutant) (restore func() error, err error) {
	name := filepath.Join(t.dir, m.file)
	b, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	broken, err := m.apply(string(b))
	if err != nil {
		return nil, err
	}
	return func() error { return os.WriteFile(name, b, 0o644) }, os.WriteFile(name, []byte(broken), 0o644)
}

// blinders take from the simulator all but what clients see: the answers, and whether there was one.
var blinders = []mutant{
	{name: "blind: assertions", file: "internal/must/must.go",
		old: `	panic("balsa: broken invariant: " + fmt.Sprintf(format, args...))`,
		new: `	_ = fmt.Sprintf(format, args...)`},
	{name: "blind: what the simulator knows", file: "sim/record/recorder.go",
		old: `	if r.Failure != nil {
		return
	}
	r.Failure`, new: `	switch property {
	case "Linearizable", "Exactly Once", "Session", "Outcome", "Liveness":
	default:
		return
	}
	if r.Failure != nil {
		return
	}
	r.Failure`},
}

func (t *tree) blind() error {
	for i := range blinders {
		if _, err := t.plant(&blinders[i]); err != nil {
			return err
		}
	}
	return nil
}

// try returns what has failed with the fault in place.
func (t *tree) try(ctx context.Context, o options, m *mutant) (result string, err error) {
	restore, err := t.plant(m)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, restore()) }()
	if o.tests {
		return t.tryTests(ctx, o, m)
	}
	return t.trySeeds(ctx, o, m)
}

// survives is the result of a fault that nothing has noticed.
const survives = "**none**"

// tryTests runs the tests of the fault's own room first: most faults are found there. If the simulator runs that
// room, the tests of the other simulated rooms follow.
func (t *tree) tryTests(ctx context.Context, o options, m *mutant) (string, error) {
	own := m.room()
	order := []room{own}
	for _, r := range rooms {
		if r != own && r.simulated && own.simulated {
			order = append(order, r)
		}
	}
	for _, r := range order {
		args := []string{"test", "-trimpath", "-vet=off", "-ldflags=-s -w", "-failfast",
			"-timeout=" + testsTimeout.String(), "-run=" + o.run, "./" + r.dir}
		if r.dir == "server" {
			args = append(args, "./server/internal/...")
		}
		out, failed := t.command(ctx, "go", args...)
		if strings.Contains(out, "[build failed]") {
			return "", fmt.Errorf("%s does not compile:\n%s", m.name, out)
		}
		if failed {
			return "`" + r.name + "." + failedTest(out) + "`", nil
		}
	}
	return survives, nil
}

// testsTimeout is several times what the tests of one room take.
const testsTimeout = 3 * time.Minute

var failLine = regexp.MustCompile(`(?m)^\s*--- FAIL: (\S+)`)

// failedTest returns the first test that has failed, or its subtest.
func failedTest(out string) string {
	found := failLine.FindAllStringSubmatch(out, 2)
	switch {
	case strings.Contains(out, "panic: test timed out"):
		return "a test without an end"
	case len(found) == 0:
		return "a panic"
	case len(found) == 2 && strings.HasPrefix(found[1][1], found[0][1]+"/"):
		return found[1][1]
	}
	return found[0][1]
}

const (
	// seedsFirst is how many seeds the first process runs: most faults are found by then. Each process after it
	// runs twice as many, because processors are idle while its last seeds run.
	seedsFirst = 30
	// seedsAtOnce is so small that a run without an end is noticed, and that TestSeeds demands nothing of all
	// seeds together.
	seedsAtOnce = 240
)

func (t *tree) trySeeds(ctx context.Context, o options, m *mutant) (string, error) {
	binary := filepath.Join(t.dir, "sim.test")
	if out, failed := t.command(ctx, "go", "test", "-trimpath", "-ldflags=-s -w", "-c", "-o", binary, "./sim"); failed {
		return "", fmt.Errorf("%s does not compile:\n%s", m.name, out)
	}
	ctx, cancel := context.WithTimeout(ctx, o.limit)
	defer cancel()
	for first, next := 1, seedsFirst; first <= o.seeds; first, next = first+next, min(2*next, seedsAtOnce) {
		n := min(next, o.seeds-first+1)
		out, failed := t.command(ctx, binary, "-test.run=^TestSeeds$", "-shrink=0", "-seeds", strconv.Itoa(n),
			"-first", strconv.Itoa(first), "-workload", o.workload, "-test.timeout=120s")
		switch {
		case ctx.Err() != nil:
			return fmt.Sprintf("%s of %d", survives, first-1), nil
		case failed:
			return firstRed(out, first), nil
		}
	}
	return fmt.Sprintf("%s of %d", survives, o.seeds), nil
}

var (
	violation = regexp.MustCompile(`sim: seed (\d+): (.+?) does not hold: ([^\n;]*)`)
	broken    = regexp.MustCompile(`broken invariant: ([^\n]*)`)
)

// firstRed returns the number of seeds that it took, and the check that has fired.
func firstRed(out string, first int) string {
	if v := violation.FindStringSubmatch(out); v != nil {
		what := v[2]
		if b := broken.FindStringSubmatch(v[3]); what == "Assertion" && b != nil {
			what += ": " + shorten(b[1])
		}
		return v[1] + " | " + what
	}
	if b := broken.FindStringSubmatch(out); b != nil {
		return fmt.Sprintf("from %d on | Assertion: %s", first, shorten(b[1]))
	}
	if strings.Contains(out, "test timed out") {
		return fmt.Sprintf("from %d on | a run without an end", first)
	}
	return fmt.Sprintf("from %d on | the test stops", first)
}

var digits = regexp.MustCompile(`\d+`)

// shorten removes the values of an assertion, and what would break the page's table.
func shorten(s string) string {
	s, _, _ = strings.Cut(s, " (at ")
	s = strings.ReplaceAll(digits.ReplaceAllString(s, "N"), "|", "/")
	if len(s) > 70 {
		s = s[:70] + "..."
	}
	return s
}

// command runs a command in the copy, on one processor, and reports whether it has failed.
func (t *tree) command(ctx context.Context, name string, args ...string) (out string, failed bool) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = t.dir
	if strings.HasSuffix(name, "sim.test") {
		cmd.Dir = filepath.Join(t.dir, "sim")
	}
	cmd.Env = append(os.Environ(), "GOMAXPROCS=1", "GOFLAGS=-p=1", "LONG_TESTS=1")
	cmd.WaitDelay = 5 * time.Second
	b, err := cmd.CombinedOutput()
	return string(b), err != nil
}
