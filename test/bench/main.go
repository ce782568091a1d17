// Command bench compares Balsa with etcd, other Raft libraries, and its own earlier commits. See README.md.
//
// Each subcommand is a set of loads. All of them use the runner (runner.go), which measures the systems in alternating
// rounds. Package cluster runs the servers, package library the Raft libraries, and package load sends the calls.
// Package report computes medians, ranges and ratios, and package reference writes the manual's tables from them.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/balsa-raft/balsa/test/bench/internal/library"
	"github.com/balsa-raft/balsa/test/bench/internal/slowdisk"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	r := &runner{stdout: stdout, progress: stderr, args: args}
	return r.dispatch(ctx)
}

// dispatch runs the subcommand that r.args name.
func (r *runner) dispatch(ctx context.Context) error {
	args := r.args
	if len(args) > 0 {
		switch args[0] {
		case "groups":
			return runGroups(ctx, r, args[1:])
		case "server":
			return runServer(ctx, r, args[1:])
		case "stall":
			return runStall(ctx, r, args[1:])
		case "replicas":
			return runReplicas(ctx, r, args[1:])
		case "slow":
			return runSlow(ctx, r, args[1:])
		case "backup":
			return runBackup(ctx, r, args[1:])
		case "large":
			return runLargeCluster(ctx, r, args[1:])
		case "compare":
			return runCompare(ctx, r, args[1:])
		case "reference":
			return runReference(ctx, r, args[1:])
		case childCommand:
			return library.RunChild(args[1:], r.stdout)
		case slowdisk.Command:
			return slowdisk.Serve(args[1:], os.Stdin, r.stdout)
		}
	}
	return runLibrary(ctx, r, args)
}
