package main

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
)

// checkout is the root of the repository, relative to the bench directory in which this command runs.
const checkout = ".."

// buildServer builds the balsa binary from a source tree.
func buildServer(ctx context.Context, tree, program string) error {
	return buildGo(ctx, filepath.Join(tree, "cmd", "balsa"), program)
}

// buildTree builds the balsa binary from the checkout, and returns its path.
func (r *runner) buildTree(ctx context.Context) (string, error) {
	fmt.Fprintln(r.progress, "building the working tree")
	program := filepath.Join(r.work, "balsa")
	return program, buildServer(ctx, checkout, program)
}

func buildGo(ctx context.Context, dir, program string) error {
	program, err := filepath.Abs(program)
	if err != nil {
		return err
	}
	if _, err := runIn(ctx, dir, "go", "build", "-o", program, "."); err != nil {
		return fmt.Errorf("build %s (run this command in the directory bench): %w", dir, err)
	}
	return nil
}

// buildEtcd returns the path of one of etcd's binaries. The first call on a host builds it, which takes minutes.
func buildEtcd(ctx context.Context, program string) (string, error) {
	dir, err := runIn(ctx, filepath.Join(checkout, "conformance"), "bash", "build.sh", program)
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
