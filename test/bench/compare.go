package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"github.com/balsa-raft/balsa/test/bench/internal/library"
)

// workingTree is the name of the system that compare builds from the checkout.
const workingTree = "tree"

func runCompare(ctx context.Context, r *runner, args []string) error {
	b := &serverBench{runner: r}
	fs := flag.NewFlagSet("compare", flag.ContinueOnError)
	rev := fs.String("rev", "", "the `commit` to compare with (default: HEAD if the tree has changes, else HEAD~1)")
	ops := fs.String("ops", "write,read", "a `list` of the library's operations; if empty, only the server is measured")
	conc := fs.String("conc", "1,64,512", "a `list` of numbers of the library's callers")
	const about = "Compare the working tree with a commit, alternately. With -loads '', only the library is measured."
	defaults := map[string]string{"clients": "1,256", "seconds": "1", "warm-up": "0.3"}
	if err := b.parse(fs, about, defaults, args); err != nil {
		return err
	}
	calls, err := r.parseWorkload(*ops, *conc)
	if err != nil {
		return err
	}
	if len(calls.Ops) == 0 && len(b.loads) == 0 {
		return errors.New("-loads and -ops must not both be empty")
	}
	commit, err := resolveCommit(ctx, checkout, *rev)
	if err != nil {
		return err
	}
	return r.run(func() error {
		fmt.Fprintf(r.progress, "building %s\n", commit)
		tree := filepath.Join(b.work, commit)
		if err := extractCommit(ctx, commit, tree); err != nil {
			return err
		}
		if len(b.loads) > 0 {
			if err := b.compareServer(ctx, commit, tree); err != nil {
				return err
			}
		}
		if len(calls.Ops) == 0 {
			return nil
		}
		return b.compareLibrary(ctx, commit, tree, calls)
	})
}

// resolveCommit returns the short hash of rev in a repository, or of the commit before the latest change.
func resolveCommit(ctx context.Context, repository, rev string) (string, error) {
	if rev == "" {
		changes, err := runIn(ctx, repository, "git", "status", "--porcelain")
		if err != nil {
			return "", err
		}
		rev = "HEAD"
		if changes == "" {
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
	old := tree + ".balsa"
	if err := buildServer(ctx, tree, old); err != nil {
		return err
	}
	current, err := b.balsaServer(ctx, "")
	if err != nil {
		return err
	}
	servers, err := b.servers(ctx, []string{commit + "=" + old, workingTree + "=" + current.Program}, "")
	if err != nil {
		return err
	}
	return b.measure(ctx, servers)
}

// compareLibrary measures the commit with its own build of this command, because the current one may need newer APIs.
func (b *serverBench) compareLibrary(ctx context.Context, commit, tree string, w library.Workload) error {
	old := library.System{Name: "balsa", Title: commit, Program: tree + ".bench"}
	source := filepath.Join(tree, "test", "bench")
	if err := buildGo(ctx, source, old.Program); err != nil {
		return err
	}
	return b.libraries(ctx, []library.System{old, {Name: "balsa", Title: workingTree}}, w)
}
