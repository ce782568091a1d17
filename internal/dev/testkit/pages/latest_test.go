package pages

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

// TestLatestManualPrograms is TestPrograms for the manual of the latest release, with the current library. It
// leaves out the programs that have not changed, which TestPrograms runs.
func TestLatestManualPrograms(t *testing.T) {
	long.Test(t)
	var mu sync.Mutex
	var breaks []string
	current := programs(t, root)
	all := slices.DeleteFunc(programs(t, released.LatestSource(t)), func(p program) bool {
		return slices.ContainsFunc(current, p.hasSameFiles)
	})
	t.Cleanup(func() { released.Report(t, released.Programs, breaks) }) // after the parallel subtests
	for _, p := range all {
		t.Run(p.file.Page, func(t *testing.T) {
			t.Parallel()
			if err := p.check(t); err != nil {
				mu.Lock()
				defer mu.Unlock()
				breaks = append(breaks, fmt.Sprintf("%s: %v", p.file.At(), err))
			}
		})
	}
}

func (p program) hasSameFiles(other program) bool {
	return p.file.Text == other.file.Text &&
		slices.EqualFunc(p.shared, other.shared, func(a, b Block) bool { return a.Text == b.Text })
}

// TestLatestManualExamples: the examples of the latest release build with the current library, and pass their tests.
// It leaves out those that have not changed, which go test ./... runs.
func TestLatestManualExamples(t *testing.T) {
	long.Test(t)
	source := released.LatestSource(t)
	module := examplesModule(t, source)
	t.Setenv("LONG_TESTS", "") // the examples' long tests take minutes

	var breaks []string
	adapterExample, _ := filepath.Glob(filepath.Join(source, "hashicorp/example/*.go")) // the pattern is valid
	vet := append([]string{"vet"}, adapterExample...)
	if _, err := run(filepath.Join(root, "hashicorp"), "go", vet...); err != nil {
		breaks = append(breaks, fmt.Sprintf("hashicorp/example: %v", err))
	}

	t.Setenv("GOWORK", filepath.Join(module, "go.work"))
	examples, _ := fs.Glob(os.DirFS(module), "examples/*")
	if len(examples) == 0 {
		t.Fatal("the release has no examples")
	}
	for _, example := range examples {
		if maps.Equal(readTree(t, source, example), readTree(t, root, example)) {
			continue
		}
		if out, err := run(module, "go", "test", "-count=1", "-vet=off", "./"+example); err != nil {
			breaks = append(breaks, fmt.Sprintf("%s: %v\n%s", example, err, out))
		}
	}
	released.Report(t, released.Examples, breaks)
}

// readTree returns the files below a directory of a module, by their names. It returns none for a missing directory.
func readTree(t *testing.T, module, dir string) map[string]string {
	t.Helper()
	all, files := map[string]string{}, os.DirFS(module)
	err := fs.WalkDir(files, dir, func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := fs.ReadFile(files, name)
		all[name] = string(text)
		return err
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	return all
}

// examplesModule copies a release's examples to a module of their own, in a workspace with the current source. Their
// tests import internal helpers, which may have changed since, so the module has the release's copy of those.
func examplesModule(t *testing.T, source string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	copyGoFile := func(name string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(name) != ".go" {
			return err
		}
		text, err := os.ReadFile(filepath.Join(source, name))
		if err := errors.Join(err, os.MkdirAll(filepath.Join(dir, filepath.Dir(name)), 0o700)); err != nil {
			return err
		}
		const internal = `"github.com/balsa-raft/balsa/internal/`
		write(t, dir, name, strings.ReplaceAll(string(text), internal, `"latest/internal/`))
		return nil
	}
	for _, tree := range []string{"examples", "internal"} {
		if err := fs.WalkDir(os.DirFS(source), tree, copyGoFile); err != nil {
			t.Fatal(err)
		}
	}
	current, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"mod", "init", "latest"}, {"work", "init", ".", current}} {
		if _, err := run(dir, "go", args...); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}
