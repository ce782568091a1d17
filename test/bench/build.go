package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
)

// checkout is the root of the repository, relative to the bench directory in which this command runs.
const checkout = "../.."

// etcdProgram is a name that test/conformance/build.sh knows.
const etcdProgram = "etcd-3.7"

// serverCgo is the value of CGO_ENABLED with which releases are built.
var serverCgo = "0"

// buildServer builds the balsa binary from a source tree.
func buildServer(ctx context.Context, tree, program string) error {
	return buildGo(ctx, filepath.Join(tree, "cmd", "balsa"), program, "CGO_ENABLED="+serverCgo)
}

// balsaServer returns the server of a balsa binary. Without a path, it builds the checkout, once.
func (r *runner) balsaServer(ctx context.Context, path string) (cluster.Server, error) {
	if path == "" && r.program == "" {
		fmt.Fprintln(r.progress, "building the working tree")
		program := filepath.Join(r.work, "balsa")
		if err := buildServer(ctx, checkout, program); err != nil {
			return cluster.Server{}, err
		}
		r.program = program
	}
	return cluster.Server{Name: "balsa", Program: cmp.Or(path, r.program), Command: "server"}, nil
}

func buildGo(ctx context.Context, dir, program string, env ...string) error {
	program, err := filepath.Abs(program)
	if err != nil {
		return err
	}
	command := slices.Concat([]string{"env"}, env, []string{"go", "build", "-o", program, "."})
	if _, err := runIn(ctx, dir, command...); err != nil {
		return fmt.Errorf("build %s (run this command in the directory test/bench): %w", dir, err)
	}
	return nil
}

// buildEtcd returns the path of one of etcd's binaries. The first call on a host builds it, which takes minutes.
func buildEtcd(ctx context.Context, program string) (string, error) {
	dir, err := runIn(ctx, filepath.Join(checkout, "test", "conformance"), "bash", "build.sh", program)
	return filepath.Join(dir, program), err
}

// runIn runs a command in dir, and returns its output.
func runIn(ctx context.Context, dir string, command ...string) (string, error) {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	var stderr bytes.Buffer
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", strings.Join(command, " "), err, bytes.TrimSpace(stderr.Bytes()))
	}
	return strings.TrimSpace(string(out)), nil
}
