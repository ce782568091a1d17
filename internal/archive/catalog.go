package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// catalog is one reading of an archive: its histories, its ownership records, and the claim that says which history is
// current. Each operation reads its own, and only one goroutine uses it.
//
// A claim names the current history, and has an entry for each other one that its writer knew. Suppose that a cluster
// wrote history A up to index 500, was lost, and was restored, which started B:
//
//	claim   generation   history   entries
//	older   1            A
//	latest  2            B         A, which ended at 500
//
// claimed is then B, and A is retired. A restore takes B, as the only contender. A contends too if it grows beyond 500,
// because its cluster is then still running, and so does a history for which the claim has no entry. With several
// contenders the archive is ambiguous: see standing.
//
// read leaves out what cannot change the current history, and loadAll adds it. So a retired history, which may be in
// cold storage, usually costs no download.
type catalog struct {
	*Archive
	all     []*backupHistory // those with a manifest, and a claimed one that has lost its manifests
	records records
	pending string // the history that the reader holds, whose claim counts even before its first manifest; or ""
	// claimed has the histories of the valid claims with the highest generation. It has several if those were made
	// concurrently, and none in an archive of 0.3.0: see infer.go.
	claimed []string

	claimName string // of one of these claims
	claim     header // its content; empty until loadClaim, and if it is corrupt or unreadable
	claimErr  error  // why it is unreadable

	hasClaim   bool // loadClaim has completed
	isComplete bool // loadAll has completed
}

// read returns the catalog, with what is needed to find the current history: see loadAll. pending, if not empty, is a
// history whose claim is valid although it has no manifest yet.
func (a *Archive) read(ctx context.Context, pending string) (c catalog, err error) {
	c.Archive, c.pending = a, pending
	// Manifests first: a history is claimed before it has one.
	//mutant:later 2 archive-claims-read-before-manifests
	c.all, err = a.listHistories(ctx)
	if err != nil {
		return c, err
	}
	c.records, err = a.listRecords(ctx)
	if err != nil {
		return c, err
	}
	err = c.findClaims(ctx)
	switch {
	case err != nil:
	case len(c.claimed) == 0:
		err = c.loadUnclaimed(ctx)
	case c.hasSeveralHistories():
		err = c.loadClaim(ctx)
	}
	for _, h := range c.all {
		if err == nil && !c.isRetired(h.id) {
			err = c.loadNewest(ctx, h)
		}
	}
	return c, err
}

// readAll returns the whole catalog.
func (a *Archive) readAll(ctx context.Context) (catalog, error) {
	c, err := a.read(ctx, "")
	if err == nil {
		err = c.loadAll(ctx)
	}
	return c, err
}

// loadAll reads what read leaves out: older manifests, retired histories, and the claim of an only history.
func (c *catalog) loadAll(ctx context.Context) error {
	err := c.loadClaim(ctx)
	for _, h := range c.all {
		if err == nil {
			err = c.loadManifests(ctx, h)
		}
	}
	c.isComplete = err == nil
	return err
}

// loadUnclaimed loads an archive without claims, in which only the manifests show which history is current.
func (c *catalog) loadUnclaimed(ctx context.Context) error {
	err := c.loadAll(ctx)
	for _, h := range c.all {
		if len(c.all) > 1 || h.isUnreadable() {
			err = cmp.Or(err, h.unreadable)
		}
	}
	return err
}

func (c *catalog) hasSeveralHistories() bool {
	isOther := func(id string) bool { return !c.isClaimed(id) }
	return slices.ContainsFunc(c.all, func(h *backupHistory) bool { return isOther(h.id) }) ||
		slices.ContainsFunc(c.records, func(r record) bool { return r.kind != kindSignal && isOther(r.history) })
}

// isRetired reports whether the claim's writer knew of a history, and has made another one current.
func (c *catalog) isRetired(id string) bool {
	_, listed := c.claim.entryFor(id)
	deleted := c.find(id) == nil
	return (listed || deleted) && !slices.Contains(c.claimed, id) && id != c.pending
}

// maySkip reports whether err only says that a retired history is unreadable, which must not block the current one.
// Such histories are never pruned, so they may end up in cold storage.
func (c *catalog) maySkip(id string, err error) bool {
	isOtherUnreadable := staysUnreadable(err) && id != c.pending
	//mutant:false archive-retired-history-blocks
	return isOtherUnreadable && (c.isRetired(id) || c.hasUnrecordedSuccessor(id))
}

// hasUnrecordedSuccessor reports whether a history has replaced id, and the claim has not retired that successor, as
// when the successor's own claim is lost or corrupt. Both then contend, so no restore takes either by default.
func (c *catalog) hasUnrecordedSuccessor(id string) bool {
	return len(c.claimed) > 0 && slices.ContainsFunc(c.intact(), func(h *backupHistory) bool {
		_, listed := c.claim.entryFor(h.id)
		return !listed && h.id != id && slices.Contains(h.newest().Replaces, id)
	})
}

// findClaims finds the latest claims. It skips the claim of a history that has never had a full backup: until then,
// only the previous history is restorable.
func (c *catalog) findClaims(ctx context.Context) error {
	var last record
	for _, r := range slices.Backward(c.records) {
		if r.kind != kindClaim || r.number < last.number || slices.Contains(c.claimed, r.history) {
			continue
		}
		if c.find(r.history) == nil && r.history != c.pending {
			if log, err := c.listSegments(ctx, r.history, 0); err != nil {
				return err
			} else if len(log) == 0 && c.records.reached(r.history).kind == "" {
				continue
			}
			c.all = append(c.all, &backupHistory{id: r.history, corrupt: corrupt(fullDir+r.history+"-*",
				"the current history has lost its manifests: to restore another one, name or promote it")})
		}
		last, c.claimed = r, append(c.claimed, r.history)
	}
	c.claimName = last.name
	return nil
}

// loadClaim tolerates a lost claim, whose name still says which history is current. All others then contend.
func (c *catalog) loadClaim(ctx context.Context) error {
	if c.claimName == "" || c.hasClaim {
		return nil
	}
	o, err := c.getDispensable(ctx, c.claimName)
	if err != nil && !isLost(err) {
		return err
	}
	if c.claim, c.hasClaim = o.header, true; isUnreadableObject(err) {
		c.claimErr = err
	}
	return nil
}

func (c *catalog) find(id string) *backupHistory {
	if i := slices.IndexFunc(c.all, func(h *backupHistory) bool { return h.id == id }); i >= 0 {
		return c.all[i]
	}
	return nil
}

func (c *catalog) intact() []*backupHistory {
	return slices.DeleteFunc(slices.Clone(c.all), func(h *backupHistory) bool { return len(h.fulls) == 0 })
}

func (c *catalog) isClaimed(id string) bool { return slices.Equal(c.claimed, []string{id}) }

// pick returns the history whose ID starts with id, or the current one if id is empty. It has an intact manifest.
func (c *catalog) pick(ctx context.Context, id string) (*backupHistory, error) {
	h, err := c.match(ctx, id)
	if err == nil {
		err = h.checkManifests()
	}
	if err != nil {
		return nil, err
	}
	return h, nil
}

// match is pick for a history that need not be restorable.
func (c *catalog) match(ctx context.Context, id string) (*backupHistory, error) {
	if len(c.all) == 0 {
		return nil, c.explainEmpty(ctx)
	}
	found := slices.DeleteFunc(slices.Clone(c.all), func(h *backupHistory) bool {
		return !strings.HasPrefix(h.id, strings.ToLower(id))
	})
	var err error
	if id == "" {
		found, err = c.contenders(ctx)
	}
	switch {
	case err != nil:
		return nil, err
	case len(found) == 0:
		return nil, fmt.Errorf("%w: the archive has no history %q, only %s", ErrNotArchived, id, joinIDs(c.all))
	case len(found) > 1:
		return nil, c.ambiguous(ctx, found)
	}
	return found[0], c.loadNewest(ctx, found[0])
}

// explainEmpty returns ErrEmpty only if there is no evidence that the archive ever had a backup.
func (c *catalog) explainEmpty(ctx context.Context) error {
	for _, dir := range []string{logsDir, partsDir} {
		if names, err := c.list(ctx, dir, ""); err != nil {
			return err
		} else if len(names) > 0 {
			return fmt.Errorf("%w: the archive has objects in %s, but no manifest in %s: its first full backup has "+
				"not "+
				"completed, or its manifests were deleted", ErrCorrupt, dir, fullDir)
		}
	}
	if c.records.nextGeneration() > 1 {
		return fmt.Errorf("%w: the archive has no objects but the records in %s: its first full backup has not "+
			"completed, or was deleted", ErrCorrupt, recordDir)
	}
	return ErrEmpty
}

// contenders returns the current history or, if that is ambiguous, all histories that an operator must choose from.
func (c *catalog) contenders(ctx context.Context) (found []*backupHistory, _ error) {
	if len(c.claimed) == 0 {
		return c.infer(ctx, c.all)
	}
	for _, h := range c.all {
		s := standing{claimed: slices.Contains(c.claimed, h.id), intact: len(h.fulls) > 0 || h.unreadable != nil}
		entry, listed := c.claim.entryFor(h.id)
		s.listed, s.ended = listed, entry.End.Index != 0
		s.newerFull = h.lastFull > entry.End.Index || h.lastFullAt.After(entry.End.Time)
		if s.needsLog() {
			log, err := c.segmentsAfter(ctx, h, entry.End.Index)
			switch {
			case err == nil:
				s.newerLog = len(log) > 0
			case c.maySkip(h.id, err):
				s.newerLog = c.records.reached(h.id).number > uint64(entry.End.Index)
			default:
				return nil, err
			}
		}
		if s.contends() {
			found = append(found, h)
		}
	}
	return found, nil
}

func (c *catalog) ambiguous(ctx context.Context, among []*backupHistory) error {
	var texts []string
	for _, h := range among {
		text, err := c.describe(ctx, h)
		if c.maySkip(h.id, err) || isUnreadableObject(err) {
			text = "it may have the newest data, but cannot be checked: " + err.Error()
		} else if err != nil {
			return err
		}
		texts = append(texts, h.id+" ("+text+")")
	}
	return errors.Join(fmt.Errorf("%w: choose one of %s", ErrAmbiguous, strings.Join(texts, ", ")), c.claimErr)
}

func (c *catalog) describe(ctx context.Context, h *backupHistory) (string, error) {
	if err := c.loadManifests(ctx, h); err != nil || h.isUnreadable() {
		return "", cmp.Or(err, h.unreadable)
	}
	if len(h.fulls) == 0 {
		return "no intact full backup", nil
	}
	end, err := c.loadHead(ctx, h)
	return fmt.Sprintf("%s, up to %v", strings.Join(h.addresses(), " "), end.Last), err
}

func joinIDs(all []*backupHistory) string {
	var ids []string
	for _, h := range all {
		ids = append(ids, h.id)
	}
	return strings.Join(ids, ", ")
}

// others returns the claim's entry for every history except one. A history that the claim does not list gets an empty
// entry.
func (c *catalog) others(except string) (all []claimEntry) {
	var ids []string
	for _, h := range c.all {
		ids = append(ids, h.id)
	}
	for _, r := range c.records {
		if r.kind == kindRival || r.kind == kindWriting { // it may have no manifest yet
			ids = append(ids, r.history)
		}
	}
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		if s, _ := c.claim.entryFor(id); id != except {
			all = append(all, s)
		}
	}
	return all
}

// Promote makes the history whose ID starts with id the current one, and returns its full ID.
func (a *Archive) Promote(ctx context.Context, id string, now time.Time) (string, error) {
	if id == "" {
		return "", errors.New("no history is named: pass its ID")
	}
	c, err := a.read(ctx, "")
	if err != nil {
		return "", err
	}
	h, err := c.pick(ctx, id)
	if err != nil {
		return "", err
	}
	m := h.newest()
	claim := header{Cluster: m.Cluster, Incarnations: m.Incarnations, Encrypted: m.Encrypted, Reason: "promotion"}
	claim.Addresses = h.addresses()
	for _, s := range c.others(h.id) {
		claim.Others = append(claim.Others, claimEntry{History: s.History, Retired: true})
	}
	claim.Ends = c.endsForClaim(ctx)
	// Skip one generation, so that this claim wins over a leader's claim that is based on the same listing.
	r := record{kind: kindClaim, history: h.id, number: c.records.nextGeneration() + 1, micros: now.UnixMicro()}
	if err = a.putRecord(ctx, r, claim); err == nil {
		a.signal(ctx) // without it, leaders notice the promotion later
	}
	return h.id, err
}
