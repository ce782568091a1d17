package archive

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/base/must"
	"github.com/balsa-raft/balsa/raft"
)

// fullsMin is how many full backups always stay, so that a restore can fall back from a corrupt one.
const fullsMin = 2

// planPrune returns the full backups that a restore within the retention may need: the last ones of fulls. That
// includes the newest one from before the retention, which is the base for the oldest moment within it.
func planPrune(fulls []object, retention, interval time.Duration, now time.Time) (kept []object) {
	if retention == math.MaxInt64 { // an age saturates at this value, and would reach it
		return fulls
	}
	// Keeping a minimum number of backups stops a clock that jumps ahead from deleting the whole retention window.
	keepMin := max(fullsMin, int64(retention/interval))
	//mutant:boundary 1 archive-prune-keeps-too-few
	//mutant:true 2 archive-prune-ignores-retention
	//mutant:replace fulls[1].Last.Time fulls[0].Last.Time archive-prune-by-the-oldest-backups-age
	for int64(len(fulls)) > keepMin && now.Sub(fulls[1].Last.Time) >= retention {
		fulls = fulls[1:]
	}
	return fulls
}

var errKeptLonger = errors.New("old backups are not pruned, because they have been kept for longer than the " +
	"retention allows: set --backup-retention")

// wasKeptLonger reports whether earlier leaders have kept far more than a schedule does. It is the only trace of a
// retention that was dropped at an upgrade from 0.7.0. The newest backup may follow a long stop, and does not count.
func wasKeptLonger(fulls []object, s Schedule) bool {
	earlier := fulls[:len(fulls)-1]
	if len(earlier) == 0 {
		return false
	}
	const delayMax = 24 * time.Hour // of a prune
	due := earlier[len(earlier)-1].Last.Time.Add(-delayMax)
	return len(planPrune(earlier, s.Retention, s.PruneInterval, due)) < len(earlier)
}

// nameRange is the names between dir+after and dir+before, exclusive.
type nameRange struct{ dir, after, before string }

// rangesBefore returns a history's objects before a full backup. Manifests come first, so that an interrupted prune
// leaves none without its parts.
func rangesBefore(history string, oldest Point) []nameRange {
	return []nameRange{
		{fullDir, history, history + "-" + backupID(oldest)},
		{dataDir(history), "", backupID(oldest)},
		{logDir(history), "", hexID(uint64(oldest.Index + 1))},
	}
}

// keptFulls returns the full backups that stay, and whether anything is to be deleted.
func (a *auditor) keptFulls(h *backupHistory) (kept []object, isDue bool) {
	all := h.listedFulls()
	schedule := a.schedule()
	kept = planPrune(all, schedule.Retention, schedule.PruneInterval, a.timeline.Now())
	// The listing may be missing an older manifest, whose objects must stay.
	//mutant:false archive-prune-trusts-listing
	if len(kept) == len(all) && a.pruning != backupID(kept[0].Last.Point) {
		return kept, false
	}
	return kept, true
}

// prune deletes what no restore within the retention needs. It never touches another history.
func (a *auditor) prune(ctx context.Context, h *backupHistory) error {
	if _, isDue := a.keptFulls(h); !isDue {
		return nil
	}
	// A corrupt manifest must not count as a backup. One in cold storage does.
	if err := a.archive.loadManifests(ctx, h); err != nil {
		return err
	}
	kept, isDue := a.keptFulls(h)
	if !isDue {
		return nil
	}
	if s := a.schedule(); s.IsAssumed && wasKeptLonger(h.listedFulls(), s) {
		return errKeptLonger
	}
	oldest := kept[0].Last.Point
	for _, m := range kept {
		if !strings.HasPrefix(m.name, fullDir+h.id+"-"+backupID(m.Last.Point)) { // the ranges could include its objects
			return fmt.Errorf("old backups are not pruned, because %s was renamed: restore its name", m.name)
		}
	}
	//mutant:later archive-interrupted-prune-forgotten
	a.pruning = backupID(oldest)
	for _, r := range rangesBefore(h.id, oldest) {
		names, err := a.archive.listRange(ctx, r)
		if err != nil {
			return err
		}
		assertUnneeded(names, h.id, kept)
		if err := a.archive.deleteAll(ctx, names); err != nil {
			return fmt.Errorf("old backups are not pruned, so the archive keeps growing: %w", err)
		}
	}
	a.pruning = ""
	h.forgetBefore(kept[0].name)
	return nil
}

// assertUnneeded checks that the objects belong to a history, and that no restore from the kept backups reads them.
func assertUnneeded(names []string, history string, kept []object) {
	needed := map[string]bool{}
	for _, m := range kept {
		for _, name := range append(m.partNames(), m.name) {
			needed[name] = true
		}
	}
	for _, name := range names {
		_, rest, _ := strings.Cut(name, "/")
		must.Be(strings.HasPrefix(rest, history), "deleted object %s belongs to history %s", name, history)
		must.Be(!needed[name], "deleted object %s belongs to no kept backup", name)
		if n, isSegment := parseName(logDir(history), name, 3); isSegment {
			must.Be(raft.Index(n[0]) <= kept[0].Last.Index, "deleted segment %s precedes all kept backups", name)
		}
	}
}
