package snapshot

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/backup"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/lifecycle/lineage"
	"github.com/balsa-raft/balsa/internal/remedy"
	"github.com/balsa-raft/balsa/internal/server/archiveurl"
	"github.com/balsa-raft/balsa/internal/server/recovery"
)

// compareArchive raises the plan's revision above those in the archive, and says whether that has newer writes.
func compareArchive(cmd *cobra.Command, a *cli.App, p *recovery.Plan, url string) string {
	store := p.Chosen().Store
	if store == nil {
		return ""
	}
	if url == "" {
		return a.Advise(remedy.Do(remedy.CompareArchive,
			"\nIf the cluster has continuous backup, the archive may have newer writes: pass {command} to compare.\n"))
	}
	highest := archivedRevision(cmd.Context(), a, url)
	if highest > store.Revision && !cmd.Flags().Changed("bump-revision") {
		p.Revision = max(p.Revision, highest+backup.RaiseDefault)
	}
	c, err := recoveryLoss(cmd.Context(), url, p.Chosen())
	if err != nil {
		return fmt.Sprintf("\nThe archive was not compared, and may have newer writes: %v.\n", err)
	}
	return "\n" + archiveAdvice(c, p.Chosen(), a.Program+" backup restore "+cli.Quote(url)) + "\n"
}

// archiveAdvice recommends the restore command only if that keeps what the survivor has.
func archiveAdvice(c archive.Comparison, survivor recovery.Report, restore string) string {
	archived, own := c.End.Revision, survivor.Store.Revision
	var lost string
	switch {
	case c.Cluster != uint64(survivor.Cluster):
		return fmt.Sprintf("The archive's current history, up to revision %d, is of cluster %v, and the survivor is "+
			"of cluster %v.\nThis plan loses the writes that only that cluster has, and a restore would lose those "+
			"that only the survivor has. Check --backup-url, and which cluster the clients used last.", archived,
			recovery.ID(c.Cluster), survivor.Cluster)
	case archived > own:
		lost = fmt.Sprintf("The archive has revision %d, and the survivor only %d. This plan loses the writes in "+
			"between.", archived, own)
	case c.Loss == lineage.LossCertain:
		lost = "The archive has newer writes than the survivor, such as changes of leases, users or roles. This " +
			"plan loses them."
	case c.Loss != lineage.LossNone || len(survivor.Store.Unreadable) > 0:
		lost = fmt.Sprintf("The archive ends at revision %d, and may have writes that the survivor lacks. This "+
			"plan would lose them.", archived)
	default:
		return fmt.Sprintf("The archive ends at revision %d, and has no newer writes.", archived)
	}
	const compare = "To compare the data, restore the archive to another directory with --drill."
	last := survivor.Origin()
	// The entries of an older term that follow the archive's end were never committed.
	hasLaterEntries := last.Index > uint64(c.End.Index) && last.Term >= uint64(c.End.Term)
	switch {
	case own > archived:
		return fmt.Sprintf("%s\nA restore would lose the survivor's writes after revision %d, up to %d. %s", lost,
			archived, own, compare)
	case hasLaterEntries:
		return fmt.Sprintf("%s\nA restore would lose any writes in the survivor's log after index %d, up to %d. %s",
			lost, c.End.Index, last.Index, compare)
	}
	return lost + "\nTo keep them, restore the archive instead of applying this plan:\n" + restoreSteps(restore)
}

func recoveryLoss(ctx context.Context, url string, survivor recovery.Report) (archive.Comparison, error) {
	ctx, cancel := context.WithTimeout(ctx, archiveCheckMax)
	defer cancel()
	from, err := archiveurl.Open(url, archiveurl.Options{})
	if err != nil {
		return archive.Comparison{}, err
	}
	return archiveurl.Objects(from).RecoveryLoss(ctx, uint64(survivor.Cluster), survivor.Origin())
}
