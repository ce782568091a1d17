package archive

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"
)

// Between two whole audits, a leader only checks that the objects that it has verified are unchanged. That needs no
// listing of the manifests or of other histories. Any doubt leads to a whole audit, which reports the result.

// checksPerAudit is the interval of whole audits.
const checksPerAudit = 30

// baseline is what the last whole audit has read, if it found no fault.
type baseline struct {
	at      time.Time
	history *backupHistory
	claim   string // empty if it is lost, and no restore needs it

	checks   int            // since then
	listedAt map[string]int // the check that has last listed a directory
}

// mayRecheck reports whether the last whole audit still describes the history.
func (a *auditor) mayRecheck(c cursor) bool {
	a.mu.Lock()
	isValid := a.result.term == c.term && !a.result.retry && !a.result.isOutdated
	a.mu.Unlock()
	b := a.baseline
	if !isValid || b == nil || b.history.newest().name != c.manifest {
		return false
	}
	_, isPruneDue := a.keptFulls(b.history)
	return !isPruneDue && !a.hasPassed(b.at, checksPerAudit*a.checkRounds())
}

// isUnchanged reports whether the verified objects are still intact.
func (a *auditor) isUnchanged(ctx context.Context, c cursor) bool {
	a.baseline.checks++
	for _, name := range []string{c.manifest, a.baseline.claim} {
		if name == "" {
			continue
		}
		if _, err := a.archive.get(ctx, name); err != nil {
			return false
		}
	}
	var names []string
	versions := map[string]string{}
	for _, r := range rangesFrom(c.full.History, c.full.Last.Point) {
		verified := a.verifiedIn(r)
		names = append(names, verified...)
		more, err := a.currentVersions(ctx, r, verified)
		if err != nil {
			return false
		}
		maps.Copy(versions, more)
	}
	rekey, _, err := a.readObjects(ctx, names, versions)
	return err == nil && !rekey
}

// rangesFrom returns where the parts of a full backup start, and the segments after it.
func rangesFrom(history string, full Point) []nameRange {
	return []nameRange{
		{dir: dataDir(history), after: backupID(full)},
		{dir: logDir(history), after: hexID(uint64(full.Index + 1))},
	}
}

func (a *auditor) verifiedIn(r nameRange) []string {
	isOutside := func(name string) bool { return !strings.HasPrefix(name, r.dir) || name <= r.dir+r.after }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(a.verified)), isOutside)
}

// currentVersions lists a directory if that is due. Otherwise it assumes that what it has not peeked at is unchanged.
func (a *auditor) currentVersions(ctx context.Context, r nameRange, names []string) (map[string]string, error) {
	versions := a.peekAt(ctx, names)
	b := a.baseline
	checksPerListing := 1 + (len(names)-1)/a.archive.Store.Pace().NamesPerCheck
	if len(versions) < len(names) && b.checks-b.listedAt[r.dir] >= checksPerListing {
		b.listedAt[r.dir] = b.checks
		return a.archive.versions(ctx, r.dir, r.after)
	}
	for _, name := range names {
		if _, ok := versions[name]; !ok {
			versions[name] = a.verified[name].version
		}
	}
	return versions, nil
}
