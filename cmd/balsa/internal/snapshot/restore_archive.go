package snapshot

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/archive/archiveurl"
	"github.com/balsa-raft/balsa/internal/base/escape"
)

// archiveCheckMax bounds the wait for an archive that is only consulted. It may have been lost with the cluster.
const archiveCheckMax = 30 * time.Second

// archivedRevision returns the highest revision that it can read in an archive, and warns of any error.
func archivedRevision(ctx context.Context, a *cli.App, warnings io.Writer, url string) (revision int64) {
	ctx, cancel := context.WithTimeout(ctx, archiveCheckMax)
	defer cancel()
	archive, err := archiveurl.Open(url, archiveurl.Options{Dial: a.Env.SimulatedDial()})
	if err == nil {
		revision, err = archive.Objects().RevisionMax(ctx)
	}
	if err != nil {
		cli.Warnf(warnings, "cannot read the archive, which may have higher revisions and newer writes: "+
			"%v", err)
	}
	return revision
}

// warnOfArchivedWrites compares the source of a restore, which has this revision, with the archive's current history.
func warnOfArchivedWrites(ctx context.Context, a *cli.App, request RestoreRequest, url string, revision int64) {
	ctx, cancel := context.WithTimeout(ctx, archiveCheckMax)
	defer cancel()
	var current archive.Choice
	from, err := archiveurl.Open(url, archiveurl.Options{Dial: a.Env.SimulatedDial()})
	if err == nil {
		current, err = from.Objects().Choose(ctx, archive.Restorer{OwnBump: true})
	}
	if err != nil {
		cli.Warnf(request.Warnings, "cannot tell whether the archive has writes that %s lacks: %v",
			request.Source, err)
		return
	}
	fmt.Fprintf(request.Warnings, "Warning: %s To see what the archive can restore, run:\n  %s backup list %s\n",
		describeSourceLoss(escape.Line(request.Source), revision, current.Newest.Revision), a.Program, cli.Quote(url))
}

// describeSourceLoss never says that nothing is lost: only a position in the archived log could show that.
func describeSourceLoss(source string, revision, archived int64) string {
	if archived > revision {
		return fmt.Sprintf("the archive has revision %d, and %s only %d. The restored cluster lacks any writes in "+
			"between.", archived, source, revision)
	}
	return fmt.Sprintf("cannot tell whether the archive, at revision %d, has writes that %s, at revision %d, lacks: "+
		"changes of leases, users and roles have no revision.", archived, source, revision)
}
