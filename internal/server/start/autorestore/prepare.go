package autorestore

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/manual"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/server/offline/restore"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// prepare stages the newest point, unless it is already staged, and reports its cluster ID to the peers.
func (r *restorer) prepare(ctx context.Context) error {
	newest, err := r.newest(ctx)
	if err != nil {
		return err
	}
	// Give an unlisted survivor time to dial this member, or to advance the archive.
	wait := r.RTT().Timeout(listenTime, rtt.Query)
	if !wakeup.Sleep(ctx, wait) || slices.ContainsFunc(r.queryAll(ctx), peer.mayHaveData) {
		return ctx.Err()
	}
	plan := r.plan(newest)
	if !r.staging.has(plan) {
		r.prepared.Store(0)
		if err := r.staging.prepare(plan, func(dir string) error { return r.restore(ctx, dir, newest) }); err != nil {
			return err
		}
	}
	if newest, err = r.newest(ctx); err != nil {
		return err
	}
	if r.plan(newest) == plan {
		r.prepared.Store(r.staging.cluster())
	} else if !slices.ContainsFunc(r.queryAll(ctx), peer.HasLog) { // otherwise the next round joins that cluster
		err := errors.New("a running cluster still writes to the archive: join it, or use another --backup-url")
		return errors.Join(err, r.staging.discard())
	}
	return nil
}

// plan identifies the inputs of a restore, so that files that were staged from other inputs are not used.
func (r *restorer) plan(from archive.Choice) string {
	sum := sha256.Sum256(fmt.Appendln(nil, from.History, from.Newest.Index, r.self.ID, r.self.Cluster(),
		r.Version, restore.Bump(from.Newest.Revision, from.RevisionMax)))
	return fmt.Sprintf("%x", sum[:8])
}

// newest returns the point to restore.
func (r *restorer) newest(ctx context.Context) (archive.Choice, error) {
	r.archiveReadAt = time.Now()
	newest, err := headersOf(r.Archive).Choose(ctx, archive.Restorer{
		History: r.History, Addresses: restore.Addresses(r.self), Automatic: true,
	})
	switch {
	case err == nil:
		r.archiveState.Store(uint64(lineage.ArchiveHasBackup))
	case errors.Is(err, balsa.ErrAmbiguousHistory):
		err = fmt.Errorf("%w; %w", err, remedy.Join(
			remedy.Do(remedy.NameHistory, "choose with --backup-history, "),
			remedy.Do(remedy.PromoteHistory, `or with "{command}"`)).Err())
	case errors.Is(err, balsa.ErrArchiveEmpty) && r.History != "":
		err = remedy.Do(remedy.NameHistory, "--backup-history is set, but the archive is empty").Err()
	case errors.Is(err, balsa.ErrArchiveEmpty) && r.archiveState.Load() == uint64(lineage.ArchiveHasBackup):
		err = errors.New("the archive had a backup, and is empty now: check its mount")
	case errors.Is(err, balsa.ErrArchiveEmpty):
		r.archiveState.Store(uint64(lineage.ArchiveEmpty))
	case errors.Is(err, fs.ErrNotExist):
		err = fmt.Errorf("%w: mount the archive's directory, or create it", err)
	}
	return newest, err
}

func (r *restorer) restore(ctx context.Context, dir string, from archive.Choice) error {
	r.log.Warn("all members have empty data directories; restoring from the backup archive", "history", from.History,
		"revision", from.Newest.Revision, "archived-at", from.Newest.Time)
	r.waiter.Wait(condition.Restoring, "restoring from the backup archive")
	config := r.self
	config.Dir = dir
	target := node.ArchiveTarget{History: from.History, Progress: r.Progress}
	_, err := restore.FromArchive(ctx, config, r.Archive, target, restore.Options{
		Above: from.RevisionMax, Named: r.History != "", Staged: true,
		Check: func(store *kv.Store) error { return r.checkUnlisted(ctx, from.History, store.Members()) },
	})
	if errors.Is(err, restore.ErrUsersUndecided) {
		return fmt.Errorf(`%w: run "balsa backup restore" with --history and --users-from`, err)
	}
	if errors.Is(err, balsa.ErrNotArchived) || errors.Is(err, balsa.ErrBadBackup) {
		return fmt.Errorf(`%w: to accept the loss of later writes, run "balsa backup restore" with --revision`, err)
	}
	if errors.Is(err, balsa.ErrArchiveEncrypted) {
		return fmt.Errorf("%w: check --backup-identity-file", err)
	}
	return err
}

// unlistedMembers returns the members of the archived cluster that were not queried. Members are matched by name,
// because their replacements may have other addresses.
func unlistedMembers(archived []kv.MemberAttributes, listed []settings.Member) (unlisted []kv.MemberAttributes) {
	matched := map[string]bool{}
	for _, a := range archived {
		switch {
		case a.Name == "": // it has never started
		case !matched[a.Name] && slices.ContainsFunc(listed, func(m settings.Member) bool { return m.Name == a.Name }):
			matched[a.Name] = true
		default:
			unlisted = append(unlisted, a)
		}
	}
	return unlisted
}

func errUnlisted(members []kv.MemberAttributes) error {
	var names []string
	for _, m := range members {
		names = append(names, m.Name)
	}
	return fmt.Errorf("the archived cluster has members that --initial-cluster lacks, and that may still have their "+
		`data (%s): start them, list all voters, or run "balsa backup restore". If a replica has data, take over with `+
		"it: see %s", strings.Join(names, ", "),
		manual.URL("docs/operate/disaster-recovery.md#take-over-with-a-standby-site"))
}
