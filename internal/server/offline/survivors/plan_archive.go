package survivors

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/archive/archiveurl"
	"github.com/balsa-raft/balsa/internal/base/badinput"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/internal/server/offline/archives"
	"github.com/balsa-raft/balsa/internal/server/offline/restore"
	"github.com/balsa-raft/balsa/raft"
)

// planArchive lets the plan take the archive's state if that is newer, and raises its revision above the archive's.
// survivor is the chosen one's report, with its fingerprints. It returns what to tell the operator.
func planArchive(
	ctx context.Context, env offline.Env, p *recovery.Plan, survivor recovery.Report, o PlanOptions,
) (remedy.Remedy, error) {
	recorded := RecordedArchives(p.Reports, p.Survivor)
	if o.ArchiveURL == "" {
		o.ArchiveURL = chooseArchive(ctx, env, recorded, survivor)
	}
	switch {
	case o.FromArchive && (survivor.Store == nil || o.ArchiveURL == "" || archiveurl.IsNone(o.ArchiveURL)):
		return nil, badinput.Errorf("--from-archive needs the reports of servers, and their --backup-url")
	case survivor.Store == nil:
		return nil, nil
	case archiveurl.IsNone(o.ArchiveURL):
		return remedy.Text("\nNo archive was compared. If there is one, this plan loses its newer writes.\n"), nil
	case o.ArchiveURL == "" && slices.Contains(recorded, recovery.UnknownBackupURL):
		return nil, notCompared(errors.New("a survivor's record of its URL is unreadable"))
	case o.ArchiveURL == "":
		return remedy.Do(remedy.CompareArchive, "\nThe survivors record no backup archive. If the cluster "+
			"has one, that may have newer writes: pass {command} to keep them.\n"), nil
	}
	// This comes first, so that the comparison sees the latest upload. In a rehearsal, production is meant to upload.
	isOldClusterRunning := !p.IsRehearsal() && archives.IsUploading(ctx, env, o.ArchiveURL)
	c, err := archives.Compare(ctx, env, o.ArchiveURL, survivor)
	if errors.Is(err, balsa.ErrAmbiguousHistory) {
		err = fmt.Errorf(`%w; to keep the writes of one, make it current with "%s backup promote", and plan again`,
			err, env.Program)
		if o.FromArchive {
			return nil, badinput.Errorf("%w", err)
		}
	}
	if err != nil && o.FromArchive {
		return nil, archives.Explain(env.Program, err)
	}
	if err != nil {
		return nil, cmp.Or(ctx.Err(), notCompared(fmt.Errorf("%s: %w", archiveurl.Redact(o.ArchiveURL), err)))
	}
	verdict := judgeArchive(c, survivor, o.Survivor != "")
	if verdict == archiveIsForeign && o.FromArchive {
		return nil, badinput.Errorf("--from-archive: the archive's current history is not of the survivors' cluster: " +
			`check --backup-url, or make that cluster's history current with "balsa backup promote"`)
	}
	if verdict == archiveIsForeign {
		return nil, notCompared(fmt.Errorf("the current history in %s, up to revision %d, is not of the "+
			"survivor's cluster, but of another with the ID %v. Check which cluster the clients used last",
			o.ArchiveURL, c.End.Revision, recovery.ID(c.Cluster)))
	}
	highest := archives.RevisionMax(ctx, env, o.ArchiveURL)
	p.Revision = max(p.Revision, survivor.Store.Revision+restore.Bump(survivor.Store.Revision, highest))
	isSource := verdict == archiveIsNewer || o.FromArchive
	if isSource {
		p.TakeArchive(archiveInPlan(o.ArchiveURL, c), o.Bump)
	} else if verdict == archiveHasNothingNew {
		p.Archive = new(archiveInPlan(o.ArchiveURL, c))
	}
	advice := archiveAdvice(verdict, c, survivor, isSource)
	if isOldClusterRunning {
		advice = remedy.Join(advice, remedy.Text("\nWarning: cluster %v is running, and still uploading. It accepts "+
			"writes until it reaches the new cluster, and those are lost. Stop it or its clients first, or repair the "+
			"link instead.", recovery.ID(c.Cluster)))
	}
	return remedy.Join(remedy.Text("\n"), advice, remedy.Text("\n")), nil
}

// RecordedArchives returns the URLs in the reports, the chosen survivor's first.
func RecordedArchives(reports []recovery.Report, chosen recovery.ID) (urls []string) {
	for _, isChosen := range []bool{true, false} {
		for _, r := range reports {
			isNew := r.BackupURL != "" && !archiveurl.IsNone(r.BackupURL) && !slices.Contains(urls, r.BackupURL)
			if isNew && isChosen == (r.Member == chosen) {
				urls = append(urls, r.BackupURL)
			}
		}
	}
	return urls
}

// chooseArchive returns the recorded URL that has the survivor's cluster up to the latest entry, or else the first, or
// "". The URLs may be for other hosts, or from before a change.
func chooseArchive(ctx context.Context, env offline.Env, recorded []string, survivor recovery.Report) (url string) {
	urls := slices.DeleteFunc(slices.Clone(recorded), func(u string) bool { return u == recovery.UnknownBackupURL })
	if len(urls) < 2 {
		return cmp.Or(urls...)
	}
	var latest recovery.Position
	for _, u := range urls {
		c, err := archives.Compare(ctx, env, u, survivor)
		if end := (recovery.Position{Term: c.End.Term, Index: c.End.Index}); err == nil && c.IsOwn &&
			end.Compare(latest) > 0 {
			url, latest = u, end
		}
	}
	return cmp.Or(url, urls[0])
}

// notCompared is the error of a plan that could lose archived writes without anybody's choice.
func notCompared(cause error) error {
	skip := remedy.Do(remedy.SkipArchive, "If the archive is gone, or to lose those writes, add {command}")
	return badinput.Errorf("the cluster's backup archive was not compared, and may have newer writes: %v.\nNo plan "+
		"was written. Run this command on a host that can read the archive, with --backup-url if its URL differs "+
		"there. %w", cause, skip.Err())
}

func archiveInPlan(url string, c archive.Comparison) recovery.Archive {
	if archiveurl.IsRelative(url) { // the plan is applied in another working directory
		url, _ = archiveurl.Dir(url)
	}
	return recovery.Archive{
		URL: strings.TrimSpace(url), History: c.History, Cluster: recovery.ID(c.Cluster),
		Last: recovery.Position{Term: c.End.Term, Index: c.End.Index}, Revision: c.End.Revision, Encrypted: c.Encrypted,
	}
}

// archiveVerdict says whether the archive or the chosen survivor has the better data.
type archiveVerdict int

const (
	archiveHasNothingNew archiveVerdict = iota
	archiveIsNewer                      // it has each committed write of the survivor, and maybe more
	archiveDiffers                      // each may have writes that the other lacks
	archiveIsOfSuccessor                // an earlier plan has recovered the cluster, and the new one has uploaded
	archiveIsForeign                    // another cluster has written its current history
)

// judgeArchive compares the two logs as an election does (§3.6.1). That holds only within one history: after a revert,
// a later term or index does not show that a log has the commits of another.
func judgeArchive(c archive.Comparison, survivor recovery.Report, isNamed bool) archiveVerdict {
	origin := survivor.Origin()
	own := recovery.Position{Term: raft.Term(origin.Term), Index: raft.Index(origin.Index)}
	archived := recovery.Position{Term: c.End.Term, Index: c.End.Index}
	// An operator names a survivor to keep its side of a fork.
	mayHaveForked := c.OtherElection || !c.SameElection && (c.HasOtherBranch || survivor.Stopped || isNamed)
	isIntact := len(survivor.Store.Unreadable) == 0 && !survivor.Diverged
	switch {
	case lineage.IsRecoveredFrom(c.Cluster, uint64(survivor.Cluster)):
		return archiveIsOfSuccessor
	case !c.IsOwn:
		return archiveIsForeign
	case c.Loss == lineage.LossNone && isIntact && !c.OtherElection:
		return archiveHasNothingNew
	//mutant:true 1 recovery-takes-an-older-archive
	//mutant:true 2 recovery-takes-another-branch
	case archived.Compare(own) >= 0 && !mayHaveForked:
		return archiveIsNewer
	}
	return archiveDiffers
}

func archiveAdvice(v archiveVerdict, c archive.Comparison, survivor recovery.Report, isSource bool) remedy.Remedy {
	archived, own := c.End.Revision, survivor.Store.Revision
	switch {
	case isSource:
		text := fmt.Sprintf("The archive has revision %d, and the survivor %d. This plan keeps the archive's newer "+
			"writes, including changes of leases, users and roles.", archived, own)
		if v != archiveIsNewer {
			text = fmt.Sprintf("This plan keeps the archive's state, at revision %d. It loses any writes that only "+
				"the survivor has, at revision %d.", archived, own)
		}
		if c.Encrypted {
			text += "\nThe archive is encrypted: the chosen survivor needs its private key."
		}
		return remedy.Text("%s", text)
	case v == archiveIsOfSuccessor:
		return remedy.Do(remedy.TakeArchive, "The cluster was already recovered: cluster %v has uploaded up to "+
			"revision %d, and this plan loses those writes.\nIf that cluster still exists, join it instead. If it is "+
			"lost too, add {command}.", recovery.ID(c.Cluster), archived)
	case v == archiveHasNothingNew:
		return remedy.Text("The archive ends at revision %d, and has no newer writes.", archived)
	}
	return remedy.Do(remedy.TakeArchive, "The archive, at revision %d, and the survivor, at revision %d, may each "+
		"have writes that the other lacks. This plan loses those of the archive. To lose the survivor's instead, add "+
		"{command}.\nTo compare the data, restore the archive to another directory with --drill.", archived, own)
}
