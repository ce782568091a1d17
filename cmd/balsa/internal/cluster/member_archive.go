package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/interrupt"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/server/memberdir"
)

func memberArchiveCommand(a *cli.App) *cobra.Command {
	c := &client.Client{}
	cmd := &cobra.Command{
		Use: "archive DIR", Short: "Move away the data directory of a removed member",
		Long: `Rename the data directory DIR to DIR.removed if its member was removed from the
cluster, so that "balsa server --join" can add the server again as a new member.
An earlier DIR.removed is deleted or, if it has other files than a member's,
renamed to DIR.removed-TIME.

The directory is renamed only if a quorum of its own cluster confirms the
removal within --command-timeout. Otherwise the command changes nothing and
succeeds, so it can run before each start of a server.`,
		Args: cli.ArgCount(1, 1, "members archive DIR [flags]"),
		RunE: func(cmd *cobra.Command, args []string) error { return archiveIfRemoved(cmd.Context(), a, c, args[0]) },
	}
	client.AddFlags(a, cmd, c)
	return cmd
}

func archiveIfRemoved(ctx context.Context, a *cli.App, c *client.Client, dir string) error {
	cluster, id, err := balsa.DataDirOwner(dir)
	if errors.Is(err, fs.ErrNotExist) {
		cli.Linef(a.Stdout, "Nothing to archive: %s is not a data directory.", dir)
		return nil
	}
	if errors.Is(err, balsa.ErrCorrupt) || errors.Is(err, balsa.ErrDataDirLost) { // the server repairs or replaces it
		cli.Linef(a.Stdout, "Kept %s: %v", dir, err)
		return nil
	}
	if err != nil {
		return err
	}
	r, err := awaitRoster(ctx, c)
	switch {
	case ctx.Err() != nil:
		return interrupt.ErrNothingDone
	case err != nil: // failing here would prevent a restart after a full cluster shutdown
		cli.Linef(a.Stdout, "Kept %s: failed to list the members: %v", dir, err)
	case r.Cluster != cluster:
		cli.Linef(a.Stdout, "Kept %s: it belongs to cluster %x, and the endpoints to %x.", dir, cluster, r.Cluster)
	case slices.ContainsFunc(r.Members, func(m *pb.Member) bool { return m.ID == uint64(id) }):
		cli.Linef(a.Stdout, "Kept %s: %s is a member.", dir, id.Hex())
	default:
		archive, err := memberdir.Archive(dir)
		if err != nil {
			return fmt.Errorf("member %s was removed, but %w: move %s away yourself", id.Hex(), err, dir)
		}
		cli.Linef(a.Stdout, "Renamed %s to %s: member %s was removed.", dir, archive, id.Hex())
	}
	return nil
}

// awaitRoster retries fetchRoster for the client's timeout. A new container may have no network for a moment.
func awaitRoster(ctx context.Context, c *client.Client) (roster, error) {
	deadline := time.Now().Add(c.Timeout)
	for {
		r, err := fetchRoster(ctx, c)
		if err == nil || time.Now().After(deadline) || !wakeup.Sleep(ctx, retryInterval) {
			return r, err
		}
	}
}
