// Package serve implements "balsa server" and "balsa version". It runs one member, notifies systemd, and restarts the
// member after its disk was full or to repair corruption.
package serve

import (
	"context"
	"errors"
	"io"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/logging"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/settings"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/systemd"
	"github.com/balsa-raft/balsa/internal/lifecycle/restore"
	"github.com/balsa-raft/balsa/server"
	"github.com/spf13/cobra"
)

// Command returns "balsa server".
func Command(a *cli.App) *cobra.Command {
	var showVersion bool
	cmd := settings.NewServerCommand()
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
the advice in the error.`
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if showVersion {
			PrintVersion(a)
			return nil
		}
		c, warnings, err := settings.Load(a, cmd)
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
	unused, err := c.CheckEtcdData()
	if err != nil {
		return err
	}
	logging.IgnoreSIGPIPE()
	out, err := logging.Open(a, c.LogOutputs)
	if err != nil {
		return err
	}
	if f, ok := out.(io.Closer); ok && out != a.Stderr && out != a.Stdout {
		defer f.Close()
	}
	c.Config.Logger = logging.New(out, c.LogLevel, c.LogFormat)
	defer func() { err = logging.Fatal(c.Config.Logger, err) }()
	storeHeapBytes := c.ConfigureStore()
	c.LogStartup()
	for _, w := range append(warnings, unused...) {
		c.Config.Logger.Warn(w)
	}
	if err := c.ConfigureTLS(); err != nil {
		return err
	}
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
	notifier := systemd.New(a, c.Config.Logger)
	c.Config.Progress = notifier.Progress
	if err = migrate(ctx, c, notifier); err == nil {
		err = forceNewCluster(ctx, c, c.Config.Logger)
	}
	if err == nil && c.InMemory() {
		err = restore.ForMemory(ctx, c.Config.Dir)
	}
	if err != nil {
		if ctx.Err() != nil {
			return nil // stopped before it was open
		}
		return explainCorrupt(c, err)
	}
	repair := repairRestarter{settings: c, notifier: notifier}
	full := diskFullWaiter{settings: c, notifier: notifier}
	for {
		err := runMember(ctx, c, notifier)
		if errors.Is(err, errReplace) || needsRepair(err) {
			if repair.await(ctx) {
				continue
			}
			return nil
		}
		if !server.IsDiskFull(err) || ctx.Err() != nil {
			return err
		}
		if !full.awaitSpace(ctx, err) {
			return nil
		}
	}
}

// errReplace restarts a member whose data directory has become unusable. The next start replaces the directory.
var errReplace = errors.New("the data directory must be replaced")

// runMember runs the member once.
func runMember(ctx context.Context, c *settings.Server, notifier *systemd.Notifier) error {
	member, err := openMember(ctx, c, notifier)
	if err != nil {
		notifier.Stopping(err, server.IsDiskFull(err))
		if ctx.Err() != nil {
			return nil // stopped before it was open
		}
		return explainCorrupt(c, settings.BootstrapError(c.ExplainStore(err)))
	}
	notifier.Follow(member)
	err = settings.BootstrapError(member.Wait(ctx))
	if c.Config.AutoReplace && errors.Is(err, balsa.ErrReplaced) {
		notifier.Stopping(err, true)
		return errors.Join(errReplace, member.Close())
	}
	notifier.Stopping(err, server.IsDiskFull(err) || needsRepair(err))
	if err == nil {
		c.Config.Logger.Info("stopping")
	}
	closed := member.Close()
	if err == nil {
		c.Config.Logger.Info("stopped")
	}
	return errors.Join(err, closed)
}
