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
	"github.com/balsa-raft/balsa/internal/lifecycle/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/restore"
	"github.com/balsa-raft/balsa/internal/lifecycle/standby"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server"
)

// prepare stages the newest moment, unless it is staged already, and reports its cluster ID to the peers.
func (r *restorer) prepare(ctx context.Context) error {
	newest, err := r.newest(ctx)
	if err != nil {
		return err
	}
	// A survivor that is not listed dials meanwhile, or advances the archive.
	if err := standby.Sleep(ctx, listenTime); err != nil || slices.ContainsFunc(r.queryAll(ctx), peer.mayHaveData) {
		return err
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
	} else if !slices.ContainsFunc(r.queryAll(ctx), peer.hasLog) { // otherwise the next round joins that cluster
		err := errors.New("a running cluster still writes to the archive: join it, or use another --backup-url")
		return errors.Join(err, r.staging.discard())
	}
	return nil
}

// plan identifies the inputs of a restore, so that files that were staged from others are not used.
func (r *restorer) plan(from balsa.ArchiveRange) string {
	sum := sha256.Sum256(fmt.Appendln(nil, from.History, from.To.Index, r.founder.ID, r.founder.Cluster(),
		r.Start.Server.OpenStore == nil, r.Start.Server.Version))
	return fmt.Sprintf("%x", sum[:8])
}

// newest returns the range that ends at the moment to restore.
func (r *restorer) newest(ctx context.Context) (newest balsa.ArchiveRange, err error) {
	a := r.Start.Server.Archive
	r.archiveReadAt = time.Now()
	objects := &archive.Archive{Store: archive.Timeouts{Store: a.Store}, Prefetch: true}
	// The successor, or a flag that was left in place would discard all writes since the first restore.
	history, err := objects.Successor(ctx, r.History)
	switch {
	case errors.Is(err, balsa.ErrAmbiguousHistory):
		return newest, fmt.Errorf("%w, with --backup-history", err)
	case errors.Is(err, balsa.ErrArchiveEmpty) && r.History != "":
		return newest, errors.New("--backup-history is set, but the archive is empty")
	case errors.Is(err, fs.ErrNotExist):
		return newest, fmt.Errorf("%w: mount the archive's directory, or create it", err)
	case err != nil:
		return newest, err
	}
	ranges, err := a.Ranges(ctx, 0)
	if err != nil {
		return newest, err
	}
	ranges = slices.DeleteFunc(ranges, func(r balsa.ArchiveRange) bool { return r.History != history })
	if len(ranges) == 0 {
		return newest, fmt.Errorf("history %s is no longer in the archive", history)
	}
	return ranges[len(ranges)-1], nil
}

func (r *restorer) restore(ctx context.Context, dir string, from balsa.ArchiveRange) error {
	r.log.Warn("all members have empty data directories; restoring from the backup archive", "history", from.History,
		"revision", from.To.Revision, "archived-at", from.To.Time)
	r.standby.Wait(condition.Restoring, "restoring from the backup archive")
	config, s := r.founder, r.Start.Server
	config.Dir = dir
	target := balsa.ArchiveTarget{History: from.History, Progress: s.Progress}
	_, err := restore.FromArchive(ctx, config, s.Archive, target, restore.Options{
		Memory: s.OpenStore == nil,
		Check:  func(store *kv.Store) error { return checkListed(store.Members(), r.members) },
	})
	if errors.Is(err, balsa.ErrNotArchived) || errors.Is(err, balsa.ErrBadBackup) {
		return fmt.Errorf(`%w: to accept the loss of later writes, run "balsa backup restore" with --revision`, err)
	}
	if errors.Is(err, balsa.ErrArchiveEncrypted) {
		return fmt.Errorf("%w: check --backup-identity-file", err)
	}
	return err
}

// checkListed fails if the archived cluster has a member that was not queried, and so may still have its data. Members
// are matched by name, because their replacements may have other addresses.
func checkListed(archived []kv.MemberAttributes, listed []server.Member) error {
	var missing []string
	matched := map[string]bool{}
	for _, a := range archived {
		switch {
		case a.Name == "": // it has never started
		case !matched[a.Name] && slices.ContainsFunc(listed, func(m server.Member) bool { return m.Name == a.Name }):
			matched[a.Name] = true
		default:
			missing = append(missing, a.Name)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return fmt.Errorf("the archived cluster has members that --initial-cluster lacks, and that may still have their "+
		`data (%s): start them, list all members, or run "balsa backup restore"`, strings.Join(missing, ", "))
}
