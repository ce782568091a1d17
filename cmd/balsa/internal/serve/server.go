// Package serve implements "balsa server" and "balsa version". It runs one member under a supervisor.
package serve

import (
	"context"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/logging"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/serverflags"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/systemd"
	"github.com/balsa-raft/balsa/internal/lifecycle/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/supervisor"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/settings"
)

// Command returns "balsa server".
func Command(a *cli.App) *cobra.Command {
	var showVersion bool
	cmd := serverflags.NewServerCommand()
	cmd.Short = "Run one member of a cluster"
	cmd.Long = `Run one member of a cluster. The flags are etcd's. Each can also be set as
BALSA_NAME or ETCD_NAME in the environment, or under its own name in a
configuration file. Flags override the environment, which overrides the file,
but neither a flag nor an ETCD_ variable may weaken the file. "balsa config
check" shows the effective settings; see also docs/reference/settings.md.

--initial-cluster bootstraps a new cluster, and must be the same on all members.
--join adds this server to a running cluster. To restart a member, use the same
flags: its identity is in the data directory.

If the disk is full, the server waits and resumes when space is free. It repairs
corrupt files from the other members.

Exit codes: 1 failure, 2 cluster unreachable, 3 invalid setting, 20 member
removed from the cluster, 21 data directory lost, 22 corrupt data that cannot be
repaired. After 20, 21 or 22, a restart fails in the same way until you follow
the advice in the error: see docs/operate/member-stopped.md.`
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if showVersion {
			PrintVersion(a)
			return nil
		}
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
func runServer(ctx context.Context, a *cli.App, c *settings.Server, warnings []string) (err error) {
	logging.IgnoreSIGPIPE()
	log, closeLog, err := logging.Open(a, c.LogOutputs, c.LogLevel, c.LogFormat)
	if err != nil {
		return err
	}
	defer closeLog()
	c.Config.Logger = log
	defer func() { err = logging.Fatal(c.Config.Logger, cli.WithExitCode(err)) }()
	storeHeapBytes := c.ConfigureStore()
	c.LogStartup()
	for _, w := range warnings {
		c.Config.Logger.Warn(w)
	}
	if err := c.ConfigureTLS(); err != nil {
		return err
	}
	c.Backup.Keys.Dial = endpoint.SimulatedDial(ctx)
	if err := c.ConfigureBackup(); err != nil {
		return err
	}
	if err := c.Config.LimitMemory(); err != nil {
		c.Config.Logger.Warn("failed to set the Go memory limit", "error", err)
	}
	if !c.Config.Pprof {
		stopHeapProfile()
	}
	tuning, stopTuning := context.WithCancel(ctx)
	defer stopTuning()
	go tuneGC(tuning, storeHeapBytes)
	notifier := systemd.New(c.Config.Logger)
	c.Config.Progress = notifier.Progress
	s, err := supervisor.New(c, memoryFreer{notifier})
	if err != nil {
		return err
	}
	return s.Run(ctx)
}

// memoryFreer returns a stopped member's memory to the operating system while the disk is full.
type memoryFreer struct{ *systemd.Notifier }

func (f memoryFreer) Waiting(reason error) {
	f.Notifier.Waiting(reason)
	if condition.Of(reason) == condition.DiskFull {
		debug.FreeOSMemory()
	}
}
