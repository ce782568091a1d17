package snapshot

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/backup"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/archiveurl"
	"github.com/balsa-raft/balsa/internal/lifecycle/recovery"
)

// compareArchive raises the plan's revision above those in the archive, and says whether that has newer writes.
func compareArchive(cmd *cobra.Command, a *cli.App, p *recovery.Plan, url string) (advice string) {
	store := p.Chosen().Store
	if store == nil {
		return ""
	}
	if url == "" {
		return "\nIf the cluster has continuous backup, the archive may have newer writes: pass --backup-url to " +
			"compare.\n"
	}
	highest := archivedRevision(cmd.Context(), a, url)
	if highest > store.Revision && !cmd.Flags().Changed("bump-revision") {
		p.Revision = max(p.Revision, highest+backup.RaiseDefault)
	}
	switch loss, end, err := recoveryLoss(cmd.Context(), url, p.Chosen()); {
	case err != nil:
		return fmt.Sprintf("\nThe archive was not compared, and may have newer writes: %v.\n", err)
	case end.Revision > store.Revision:
		advice = fmt.Sprintf("The archive has revision %d, and the survivor only %d. This plan loses the writes in "+
			"between.", end.Revision, store.Revision)
	case loss == archive.LossCertain:
		advice = "The archive has newer writes than the survivor, such as changes of leases, users or roles. This " +
			"plan loses them."
	case loss != archive.LossNone || len(store.Unreadable) > 0:
		advice = fmt.Sprintf("The archive ends at revision %d, and may have writes that the survivor lacks. This "+
			"plan would lose them.", end.Revision)
	default:
		return fmt.Sprintf("\nThe archive ends at revision %d, and has no newer writes.\n", end.Revision)
	}
	return fmt.Sprintf("\n%s\nTo keep them, use this instead:\n  %s backup restore %s\n", advice, a.Program,
		cli.Quote(url))
}

func recoveryLoss(ctx context.Context, url string, survivor recovery.Report) (archive.Loss, archive.Point, error) {
	ctx, cancel := context.WithTimeout(ctx, archiveCheckMax)
	defer cancel()
	from, err := archiveurl.Open(url, archiveurl.Options{})
	if err != nil {
		return archive.LossPossible, archive.Point{}, err
	}
	return archiveurl.Objects(from).RecoveryLoss(ctx, uint64(survivor.Cluster), survivor.Origin())
}
