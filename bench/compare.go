package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
)

// workingTree is the name of the system that compare builds from the checkout.
const workingTree = "tree"

func runCompare(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	b := &serverBench{progress: stderr}
	fs := flag.NewFlagSet("compare", flag.ContinueOnError)
	rev := fs.String("rev", "", "the `commit` to compare with (default: HEAD if the tree has changes, else HEAD~1)")
	ops := fs.String("ops", "write,read", "a `list` of the library's operations; if empty, only the server is measured")
	conc := fs.String("conc", "1,64,512", "a `list` of numbers of the library's callers")
	const about = "Compare the working tree with a commit, by turns. With -loads '', only the library is measured."
	defaults := map[string]string{"clients": "1,256", "seconds": "1", "warm-up": "0.3"}
	if err := b.parse(fs, about, defaults, args); err != nil {
		return err
	}
	library := &settings{}
	if len(list(*ops)) > 0 {
		var err error
		if library, err = parse([]string{"-ops", *ops, "-conc", *conc, "-systems", "balsa"}, stderr); err != nil {
			return err
		}
		library.workload.warmUp, library.workload.length = b.warmUp, b.length
	} else if len(b.loads) == 0 {
		return errors.New("-loads and -ops must not both be empty")
	}
	commit, err := resolveCommit(ctx, checkout, *rev)
	if err != nil {
		return err
	}
	return b.within(func() error {
		fmt.Fprintf(stderr, "building %s\n", commit)
		tree := filepath.Join(b.work, commit)
		if err := extractCommit(ctx, commit, tree); err != nil {
			return err
		}
		defer b.results.write(stdout)
		if len(b.loads) > 0 {
			if err := b.compareServer(ctx, commit, tree); err != nil {
				return err
			}
		}
		if len(library.workload.ops) == 0 {
			return nil
		}
		return b.compareLibrary(ctx, commit, tree, library)
	})
}

// resolveCommit returns the short hash of rev in a repository, or of the commit before the latest change.
func resolveCommit(ctx context.Context, repository, rev string) (string, error) {
	if rev == "" {
		changes, err := runIn(ctx, repository, "git", "status", "--porcelain")
		if err != nil {
			return "", err
		}
		if rev = "HEAD"; changes == "" {
			rev = "HEAD~1"
		}
	}
	commit, err := runIn(ctx, repository, "git", "rev-parse", "--short", "--verify", "--end-of-options",
		rev+"^{commit}")
	if err != nil {
		return "", fmt.Errorf("%q is not a commit: name one that git log shows: %w", rev, err)
	}
	return commit, nil
}

func extractCommit(ctx context.Context, commit, tree string) error {
	archive, err := filepath.Abs(tree + ".tar")
	if err != nil {
		return err
	}
	if _, err := runIn(ctx, checkout, "git", "archive", "--output", archive, commit); err != nil {
		return err
	}
	if err := os.Mkdir(tree, 0o700); err != nil {
		return err
	}
	_, err = runIn(ctx, tree, "tar", "-xf", archive)
	return err
}

func (b *serverBench) compareServer(ctx context.Context, commit, tree string) error {
	old, current := tree+".balsa", filepath.Join(b.work, "balsa")
	if err := buildServer(ctx, tree, old); err != nil {
		return err
	}
	fmt.Fprintln(b.progress, "building the working tree")
	if err := buildServer(ctx, checkout, current); err != nil {
		return err
	}
	engines, err := b.engines(ctx, []string{commit + "=" + old, workingTree + "=" + current}, "")
	if err != nil {
		return err
	}
	return b.measure(ctx, engines)
}

// compareLibrary measures the commit with its own build of this command: today's may need API that the commit lacks.
func (b *serverBench) compareLibrary(ctx context.Context, commit, tree string, s *settings) error {
	old := system{name: "balsa", title: commit, program: tree + ".bench"}
	if err := buildGo(ctx, filepath.Join(tree, "bench"), old.program); err != nil {
		return err
	}
	s.dir = b.work
	for round := 1; round <= b.rounds; round++ {
		for _, sys := range inTurns([]system{old, {name: "balsa", title: workingTree}}, round) {
			fmt.Fprintf(b.progress, "round %d of %d: %s: library\n", round, b.rounds, sys.title)
			results, err := runProcess(ctx, s, sys, b.progress)
			if i := slices.IndexFunc(results, func(r Result) bool { return r.Failed > 0 }); i >= 0 {
				err = errors.Join(err, fmt.Errorf("a %s failed: %s", results[i].Op, results[i].FirstError))
			}
			if err != nil {
				return fmt.Errorf("%s, round %d: %w", sys.title, round, err)
			}
			for _, r := range results {
				section := fmt.Sprintf("library %s, %s", r.Op, callers(r.Conc))
				b.results.addResult(section, sys.title, r, r.CPUusPerOp)
				b.results.add(section, "allocations per operation", sys.title, r.AllocsPerOp)
			}
		}
	}
	return nil
}
