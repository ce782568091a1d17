package archive

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// Manifests are read on demand, newest first. Otherwise each operation would fail with the oldest one, and its cost
// would grow with the retention.

// manifestName is the parsed name of a manifest, full/HISTORY-INDEX-TIME-CHECKSUM.
type manifestName struct {
	name  string
	index raft.Index
	at    time.Time
}

// listHistories returns the histories that have manifests, and reads none.
func (a *Archive) listHistories(ctx context.Context) (all []*backupHistory, _ error) {
	names, err := a.list(ctx, fullDir, "")
	for _, name := range names {
		n, ok := parseName(fullDir, name, 3)
		if !ok {
			continue
		}
		if id := hexID(n[0]); len(all) == 0 || all[len(all)-1].id != id {
			all = append(all, &backupHistory{id: id})
		}
		h := all[len(all)-1]
		h.lastFull, h.lastFullAt = raft.Index(n[1]), time.UnixMicro(int64(n[2]))
		h.unread = append(h.unread, manifestName{name, h.lastFull, h.lastFullAt})
	}
	return all, err
}

// loadUntil prepends older manifests to h.fulls until there are enough, or no more.
func (a *Archive) loadUntil(ctx context.Context, h *backupHistory, ahead int, isEnough func() bool) error {
	if isEnough() {
		return nil
	}
	names := slices.Clone(h.unread)
	slices.Reverse(names)
	get := func(ctx context.Context, n manifestName) (object, error) { return a.getDispensable(ctx, n.name) }
	for n, got := range prefetch(ctx, a.scheduler, ahead, names, get) {
		switch {
		case errors.Is(got.err, ErrCorrupt):
			h.corrupt = cmp.Or(h.corrupt, got.err)
		case isUnreadableObject(got.err):
			h.unreadable, h.skipped = cmp.Or(h.unreadable, got.err), append(h.skipped, n)
		case got.err != nil:
			return got.err
		case got.value.History != h.id || got.value.Last.Index != n.index:
			h.corrupt = cmp.Or(h.corrupt, corrupt(n.name, "its name does not match its content"))
		default:
			h.fulls = slices.Insert(h.fulls, 0, got.value)
		}
		if h.unread = h.unread[:len(h.unread)-1]; isEnough() {
			break
		}
	}
	return nil
}

// loadNewest reads the newest intact manifest.
func (a *Archive) loadNewest(ctx context.Context, h *backupHistory) error {
	return a.loadUntil(ctx, h, 0, func() bool { return len(h.fulls) > 0 })
}

// loadManifests reads all manifests of a history.
func (a *Archive) loadManifests(ctx context.Context, h *backupHistory) error {
	return a.loadUntil(ctx, h, smallAhead, func() bool { return false })
}

// fullBefore returns the position of the full backup before h.fulls[i], or -1. It may shift the others.
func (a *Archive) fullBefore(ctx context.Context, h *backupHistory, i int) (int, error) {
	n := len(h.fulls)
	err := a.loadUntil(ctx, h, 0, func() bool { return i > 0 || len(h.fulls) > n })
	return i - 1 + len(h.fulls) - n, err
}

// listedFulls returns all manifests that are not known to be corrupt, oldest first. Those that were not read have only
// what their names show.
func (h *backupHistory) listedFulls() []object {
	all := slices.Clone(h.fulls)
	for _, n := range slices.Concat(h.unread, h.skipped) {
		last := position{Point: Point{Index: n.index, Time: n.at}}
		all = append(all, object{name: n.name, header: header{History: h.id, Last: last}})
	}
	slices.SortFunc(all, func(a, b object) int { return cmp.Compare(a.name, b.name) })
	return all
}

// forgetBefore drops the manifests that were pruned.
func (h *backupHistory) forgetBefore(name string) {
	h.fulls = slices.DeleteFunc(h.fulls, func(o object) bool { return o.name < name })
	h.skipped = slices.DeleteFunc(h.skipped, func(n manifestName) bool { return n.name < name })
}

func (h *backupHistory) newest() *object { return &h.fulls[len(h.fulls)-1] }

// isUnreadable reports whether no manifest can be read, although some may be intact.
func (h *backupHistory) isUnreadable() bool { return len(h.fulls) == 0 && h.unreadable != nil }

func (h *backupHistory) hasUnreadableNewest() bool {
	return h.isUnreadable() || len(h.skipped) > 0 && h.skipped[0].name > h.newest().name
}

// checkManifests returns an error if the history's manifests do not allow a restore.
func (h *backupHistory) checkManifests() error {
	if len(h.fulls) > 0 {
		return nil
	}
	return cmp.Or(h.unreadable, h.corrupt)
}
