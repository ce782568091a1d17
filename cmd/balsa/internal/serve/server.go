// Package serve implements "balsa server" and "balsa version". It adds to package starter what belongs to
// the process: flags, the environment, signals, systemd and the garbage collector.
package serve

import (
	"context"
	"errors"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/logging"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/serverflags"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/systemd"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/manual"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/start/starter"
)

// Command returns "balsa server".
func Command(a *cli.App) *cobra.Command {
	var showVersion bool
	cmd := serverflags.NewServerCommand()
	cmd.Short = "Run one member of a cluster"
	cmd.Long = `Run one member of a cluster. The server accepts etcd's flags, and adds its own.
Each can also be set as BALSA_NAME or ETCD_NAME in the environment, or under its
own name in a configuration file. Flags override the environment, which
overrides the file. But neither a flag nor an ETCD_ variable may weaken the
file's security settings. "balsa config check" shows the effective settings. See
` + manual.URL("docs/reference/settings.md") + `

--initial-cluster bootstraps a new cluster, and must be the same on all members.
The first start waits for all of them; a restart needs only a majority.
--join adds this server to a running cluster. To restart a member, use the same
flags: its identity is in the data directory.

If the disk is full, the server waits and resumes when space is free. It repairs
corrupt files from the other members. SIGHUP reopens the log files.

Exit codes: 1 failure, 2 cluster unreachable, 3 invalid setting, 20 member
removed from the cluster, 21 data directory lost, 22 corrupt data that cannot be
repaired. After 20, 21 or 22, a restart fails in the same way until you follow
the advice in the error. See
` + manual.URL("docs/operate/member-stopped.md")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if showVersion {
			PrintVersion(a)
			return nil
		}
		logging.IgnoreSIGPIPE()
		defer logging.ReopenOnSIGHUP()() // before the settings are loaded, which may wait for DNS
		c, warnings, err := serverflags.Load(a, cmd)
		if err != nil {
			return err
		}
		return runServer(cmd.Context(), a, c, warnings)
	}
	cmd.Flags().BoolVar(&showVersion, "version", false, "print the version and exit")
	return cmd
}

// runServer runs the member until ctx is done or the member fails.
func runServer(ctx context.Context, a *cli.App, c *loader.Server, warnings []string) (err error) {
	log, closeLog, err := logging.Open(a, c.LogOutputs, c.LogLevel, c.LogFormat)
	if err != nil {
		return err
	}
	defer closeLog()
	wasReady := false
	defer func() { err = logging.Exit(log, cli.WithExitCode(err), wasReady) }()
	ctx, stopTuning := context.WithCancel(ctx)
	defer stopTuning()
	service := notifier{systemd.New(log)}
	c.Env, c.Logger, c.Progress = a.Env, log, service.Progress
	storeHeapBytes, err := c.Configure(warnings)
	if err != nil {
		return err
	}
	tuneRuntime(ctx, c, storeHeapBytes)
	s, err := starter.Start(ctx, starter.Options{
		Server: c, Notifier: service, BoundShutdown: func(closed <-chan struct{}) { exitUnlessClosed(closed, log) },
	})
	if err != nil {
		if errors.Is(err, ctx.Err()) {
			return nil // stopped before it was open
		}
		return err
	}
	select {
	case <-ctx.Done():
	case <-s.Err():
	}
	select {
	case <-s.Ready():
		wasReady = true
	default:
	}
	return s.Close()
}

// tuneRuntime dedicates the process's memory to the member, until ctx is done.
func tuneRuntime(ctx context.Context, c *loader.Server, storeHeapBytes int64) {
	if err := c.LimitMemory(); err != nil {
		c.Logger.Warn("failed to set the Go memory limit", "error", err)
	}
	if !c.Pprof {
		stopHeapProfile()
	}
	go tuneGC(ctx, storeHeapBytes)
}

// notifier is the binary's starter.Notifier.
type notifier struct{ *systemd.Notifier }

func (n notifier) Waiting(reason error) {
	n.Notifier.Waiting(reason)
	if condition.Of(reason) == condition.DiskFull {
		debug.FreeOSMemory() // the stopped member's data
	}
}
