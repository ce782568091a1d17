package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/balsa-raft/balsa/raft"
)

// errNoQuorum is no failure of the archive: this member is probably no longer the leader.
var errNoQuorum = errors.New("leadership is not confirmed")

// candidate is a history that this cluster has written.
type candidate struct {
	*history
	head       position
	replacedBy int // other candidates
	encrypted  bool
}

// seemsReplacedBy reports whether a restore would take o, a copy of this cluster, because this one has been idle since.
func (c candidate) seemsReplacedBy(o *history) bool {
	last := max(c.head.Time.Sub(o.newest().Started), c.newest().Last.Time.Sub(o.newest().Started))
	return slices.Contains(o.newest().Replaces, c.id) && last <= overlapMax
}

var errNoRecipients = errors.New("the archive is encrypted, and this member has no encryption key: configure the " +
	"recipients on every member, or use a new location for unencrypted backups")

// locate sets the cursor to where this cluster's history ends. If there is none, the leader of term starts one.
func (u *Uploader) locate(ctx context.Context, term raft.Term) error {
	all, err := u.archive.histories(ctx)
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // the first upload creates a directory
		return err
	}
	all = slices.DeleteFunc(all, func(h *history) bool { return len(h.fulls) == 0 })
	own, err := u.candidates(ctx, all)
	if err != nil {
		return err
	}
	// After the listing. Otherwise a deposed leader would take its successor's uploads for a revert.
	if term != 0 && (u.source.Barrier(ctx) != nil || u.source.Leads() != term) {
		return errNoQuorum
	}
	var c cursor
	if i := slices.IndexFunc(own, func(h candidate) bool { return term == 0 || u.continues(h) }); i >= 0 {
		if c, err = u.resume(ctx, own[i].history); err != nil {
			return err
		}
		if own[i].encrypted && u.archive.Encrypt == nil {
			return errNoRecipients
		}
		c.contested = slices.ContainsFunc(all, own[i].seemsReplacedBy)
	} else if term != 0 {
		c.full = u.newHistory(all, own)
	}
	c.term, u.stale, u.locatedAt = term, false, u.timeline.Now()
	u.update(func() { u.cursor = c })
	return nil
}

// candidates returns this cluster's histories, the most recent one first. The cluster ID does not tell them: a cluster
// that is bootstrapped or restored again has the same one, but other data directories.
func (u *Uploader) candidates(ctx context.Context, all []*history) (own []candidate, err error) {
	members := u.source.Incarnations()
	for _, h := range all {
		if h.newest().Cluster != u.options.Cluster {
			continue
		}
		if err := u.archive.loadLog(ctx, h, h.newest()); err != nil {
			return nil, err
		}
		head, err := u.archive.head(ctx, h)
		if err != nil {
			return nil, err
		}
		if head.hasMemberOf(members) {
			own = append(own, candidate{history: h, head: head.Last, encrypted: head.Encrypted})
		}
	}
	for i := range own {
		for _, o := range own {
			if slices.Contains(o.newest().Replaces, own[i].id) {
				own[i].replacedBy++
			}
		}
	}
	slices.SortStableFunc(own, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.replacedBy, b.replacedBy), cmp.Compare(b.head.Index, a.head.Index))
	})
	return own, nil
}

// continues reports whether the leader's log continues a history. It does not if the cluster's disks were reverted.
func (u *Uploader) continues(h candidate) bool {
	applied := u.timeline.Last()
	if h.head.Index > applied.Index || h.head.Term > applied.Term {
		return false
	}
	if local, ok := u.localPosition(h.head.Index); ok {
		return local.matches(h.head)
	}
	// A gap and a full backup keep the entries of two logs apart, but only if there is an entry to skip.
	c, _ := u.snapshot()
	return h.replacedBy == 0 && (h.head.Index < applied.Index || c.term != 0 && c.full.History == h.id)
}

func (u *Uploader) localPosition(i raft.Index) (_ position, ok bool) {
	entries, err := u.source.Entries(i, i, 1)
	if err != nil {
		return position{}, false
	}
	return positionOf(entries[0]), true
}

// hasEntry reports whether an archived entry is in this member's log, or is the last one that it has uploaded.
func (u *Uploader) hasEntry(p position) bool {
	if c, _ := u.snapshot(); c.term != 0 && c.isRestorable() && c.shipped.matches(p) {
		return true
	}
	local, ok := u.localPosition(p.Index)
	return ok && local.matches(p)
}

// resume returns the cursor at the end of what is restorable in a history.
func (u *Uploader) resume(ctx context.Context, h *history) (cursor, error) {
	full := h.newest()
	end, err := u.archive.reach(ctx, h, full)
	if err != nil {
		return cursor{}, err
	}
	c := cursor{full: full.header, shipped: end.Last}
	if !u.hasEntry(end.Last) && end.Last.Index < u.timeline.Last().Index {
		c.gapEnd = end.Last.Index + 1 // nothing proves that this log continues the archived one
	}
	if end.Last.Index > full.Last.Index || len(h.fulls) == 1 {
		return c, nil
	}
	// The last leader may have completed the full backup before the log up to it.
	previous := &h.fulls[len(h.fulls)-2]
	if err := u.archive.loadLog(ctx, h, previous); err != nil {
		return cursor{}, err
	}
	end, err = u.archive.reach(ctx, h, previous)
	if local, ok := u.localPosition(end.Last.Index); ok && local.matches(end.Last) {
		c.shipped = end.Last
	}
	return c, err
}

// newHistory returns the template for the manifests of a new history.
func (u *Uploader) newHistory(all []*history, reverted []candidate) header {
	c, _ := u.snapshot()
	h := header{History: c.full.History, Started: c.full.Started, Replaces: c.full.Replaces}
	if h.History != "" && c.term != 0 && !slices.ContainsFunc(all, func(o *history) bool { return o.id == h.History }) {
		return h // its manifests are not written or not listed yet, or were deleted
	}
	h = header{History: fmt.Sprintf("%016x", u.options.Rand()), Started: u.timeline.Now().UTC()}
	h.Replaces = u.predecessors(all, reverted)
	switch log := u.options.Logger.With("history", h.History); {
	case len(reverted) > 0:
		log.Warn("the archive has entries that this cluster lacks, so its disks were reverted; starting a new history",
			"kept-history", reverted[0].id, "archived-index", uint64(reverted[0].head.Index))
	case len(h.Replaces) < len(all):
		log.Warn("the archive has backups of another cluster; starting a new history beside them",
			"advice", "give each cluster its own archive, or name the history in each restore")
	default:
		log.Info("starting a new history in the archive", "replaces", h.Replaces)
	}
	return h
}

// predecessors returns the histories that a new one replaces: those from which this cluster was restored, recovered or
// reverted, and their other successors. A cluster that was bootstrapped empty replaces none.
func (u *Uploader) predecessors(all []*history, reverted []candidate) (ids []string) {
	for _, h := range reverted {
		ids = append(ids, h.id)
	}
	isKnown := func(id string) bool { return slices.Contains(ids, id) }
	for n := -1; n < len(ids); {
		n = len(ids)
		for _, h := range all {
			if m := h.newest(); !isKnown(h.id) && (h.id == u.options.Origin ||
				slices.Contains(u.options.Former, m.Cluster) || slices.ContainsFunc(m.Replaces, isKnown)) {
				ids = append(ids, h.id)
			}
		}
	}
	return ids
}
