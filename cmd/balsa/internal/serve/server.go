// Package serve implements "balsa server" and "balsa version". It runs one member, notifies systemd, and restarts the
// member after its disk was full.
package serve

import (
	"context"
	"errors"
	"io"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/logging"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/settings"
	"github.com/balsa-raft/balsa/server"
	"github.com/balsa-raft/balsa/server/bootstrap"
	"github.com/spf13/cobra"
)

func Command(a *cli.App) *cobra.Command {
	var showVersion bool
	cmd := settings.NewServerCommand()
	cmd.Short = "Run one member of a cluster"
	cmd.Long = `Run one member of a cluster. The flags are etcd's; each can also be given as
BALSA_NAME or ETCD_NAME in the environment, or in a configuration file under
its own name. A flag wins over the environment, that over the file, but neither
a flag nor an ETCD_ variable may weaken the file. "balsa config check" shows
what comes out, docs/reference/settings.md has all of it.

--initial-cluster begins a cluster; all its members are started with the same.
--join adds this server to a cluster that runs. To start a server again, give
the same flags again: its data folder knows who it is.

If the disk is full the server waits, and goes on by itself when there is room.

Exit codes: 1 something failed, 2 no server of the cluster could be reached,
3 a setting is wrong, 20 this server was removed from the cluster, 21 its data
folder was lost. After 20 and 21 a start with the same flags ends in the same
way until somebody has done what the error says.`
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

// runServer runs the member until ctx ends, or until the member stops by itself.
func runServer(ctx context.Context, a *cli.App, c *settings.Server, warnings []string) error {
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
	c.ConfigureStore()
	c.LogStartup()
	for _, w := range append(warnings, unused...) {
		c.Config.Logger.Warn(w)
	}
	if err := c.ConfigureTLS(); err != nil {
		return err
	}
	if err := forceNewCluster(ctx, c, c.Config.Logger); err != nil {
		if ctx.Err() != nil {
			return nil // stopped before it was open
		}
		return err
	}
	if err := c.Config.LimitMemory(); err != nil {
		c.Config.Logger.Warn("the garbage collector does not know how much memory there is", "error", err)
	}
	manager := newSystemd(a, c.Config.Logger)
	c.Config.Progress = manager.progress
	full := diskFullWaiter{settings: c, manager: manager}
	for {
		err := runMember(ctx, c, manager)
		if !server.IsDiskFull(err) || ctx.Err() != nil {
			return err
		}
		if !full.awaitSpace(ctx, err) {
			return nil
		}
	}
}

// runMember runs the member once.
func runMember(ctx context.Context, c *settings.Server, manager *systemd) error {
	member, err := bootstrap.Open(ctx, c.Bootstrap())
	if err != nil {
		manager.stopping(err)
		if ctx.Err() != nil {
			return nil // stopped before it was open
		}
		return settings.BootstrapError(c.ExplainStore(err))
	}
	manager.follow(member)
	err = settings.BootstrapError(member.Wait(ctx))
	manager.stopping(err)
	if err == nil {
		c.Config.Logger.Info("stopping")
	}
	closed := member.Close()
	if err == nil {
		c.Config.Logger.Info("stopped")
	}
	return errors.Join(err, closed)
}
