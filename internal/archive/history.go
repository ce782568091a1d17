package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// history holds the backups of one continuous Raft log. A restore, a recovery and a disk revert each start a new one.
type history struct {
	id         string
	fulls      []object      // intact manifests, by ascending index
	lastFull   raft.Index    // highest index of any manifest, intact or not
	lastFullAt time.Time     // time of that manifest
	corrupt    error         // the error for its corrupt manifests
	unreadable error         // the error for its unreadable manifests; only a retired or replaced history has any
	segments   []segmentName // see loadLog
}

const (
	fullDir  = "full/" // has the manifests, full/HISTORY-INDEX-TIME-CHECKSUM
	partsDir = "data/"
	logsDir  = "log/"
)

func hexID(n uint64) string { return fmt.Sprintf("%016x", n) }

// backupID returns the name prefix of the objects of one full backup.
func backupID(p Point) string {
	return fmt.Sprintf("%016x-%016x", uint64(p.Index), uint64(p.Time.UnixMicro()))
}

func dataDir(history string) string { return partsDir + history + "/" }

// histories reads all manifests.
func (a *Archive) histories(ctx context.Context) (all []*history, err error) {
	names, err := a.list(ctx, fullDir, "")
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		_, ok := parseName(fullDir, name, 3)
		return !ok
	})
	for name, got := range prefetch(ctx, a.Prefetch, smallAhead, names, a.get) {
		n, _ := parseName(fullDir, name, 3)
		if id := hexID(n[0]); len(all) == 0 || all[len(all)-1].id != id {
			all = append(all, &history{id: id})
		}
		h := all[len(all)-1]
		h.lastFull, h.lastFullAt = raft.Index(n[1]), time.UnixMicro(int64(n[2]))
		switch {
		case errors.Is(got.err, ErrCorrupt):
			h.corrupt = got.err
		case staysUnreadable(got.err):
			h.unreadable = got.err
		case got.err != nil:
			return nil, got.err
		case got.value.History != h.id || got.value.Last.Index != h.lastFull:
			h.corrupt = corrupt(name, "its name does not match its content")
		default:
			h.fulls = append(h.fulls, got.value)
		}
	}
	return all, nil
}

func (h *history) newest() *object { return &h.fulls[len(h.fulls)-1] }

// checkManifests returns an error if the history's manifests do not allow a restore.
func (h *history) checkManifests() error {
	if h.unreadable == nil && len(h.fulls) == 0 {
		return h.corrupt
	}
	return h.unreadable
}

// loadLog lists the segments after a full backup.
func (a *Archive) loadLog(ctx context.Context, h *history, full *object) (err error) {
	h.segments, err = a.listSegments(ctx, h.id, full.Last.Index)
	return err
}

// lastIndex returns the highest index in any name, also beyond a gap.
func (h *history) lastIndex() raft.Index {
	last := h.lastFull
	for _, s := range h.segments {
		last = max(last, s.last)
	}
	return last
}

func (h *history) drop(s segmentName) {
	h.segments = slices.DeleteFunc(h.segments, func(o segmentName) bool { return o == s })
}

// contiguousEnd returns the header of the last object that continues a full backup without a gap.
func (a *Archive) contiguousEnd(ctx context.Context, h *history, full *object) (header, error) {
	return a.lastIntact(ctx, h, full, func() []segmentName {
		linked, _ := chain(h.segments, full.Last.Index)
		return linked
	})
}

// contiguousEndFrom returns the last entry that continues a position without a gap. It reads the object, because the
// name is not enough: if the object is corrupt, its entries are still needed.
func (a *Archive) contiguousEndFrom(ctx context.Context, id string, from position) (position, error) {
	all, err := a.listSegments(ctx, id, from.Index)
	if err != nil {
		return from, err
	}
	end, err := a.contiguousEnd(ctx, &history{segments: all}, &object{header: header{Last: from}})
	return end.Last, err
}

// head returns the header of the object with the highest index.
func (a *Archive) head(ctx context.Context, h *history) (header, error) {
	return a.lastIntact(ctx, h, h.newest(), func() []segmentName { return h.segments })
}

// lastIntact returns the header of the last intact object. It drops corrupt segments from the end: an uploader may have
// crashed before it verified its last upload.
func (a *Archive) lastIntact(ctx context.Context, h *history, full *object, list func() []segmentName) (header, error) {
	for all := list(); len(all) > 0; all = list() {
		last := slices.MaxFunc(all, func(a, b segmentName) int { return cmp.Compare(a.last, b.last) })
		if last.last <= full.Last.Index {
			break
		}
		if o, err := a.getSegment(ctx, last); !errors.Is(err, ErrCorrupt) {
			return o.header, err
		}
		h.drop(last)
	}
	return full.header, nil
}

// loadHead loads a history's log, and returns its head.
func (a *Archive) loadHead(ctx context.Context, h *history) (header, error) {
	if err := a.loadLog(ctx, h, h.newest()); err != nil {
		return header{}, err
	}
	return a.head(ctx, &history{fulls: h.fulls, segments: slices.Clone(h.segments)})
}

// addresses returns the peer addresses that the history's cluster had at its full backups.
func (h *history) addresses() (all []string) {
	for _, m := range h.fulls {
		c, _ := raft.DecodeConfiguration(m.Configuration) // an undecodable configuration has no addresses
		all = append(all, Addresses(c)...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// Addresses returns the non-empty addresses of a configuration's members.
func Addresses(c raft.Configuration) (all []string) {
	for _, m := range c.Members {
		if m.Address != "" {
			all = append(all, m.Address)
		}
	}
	return all
}

// hasMajorityOf reports whether a full backup's configuration has a majority of the addresses, or either side has none.
func (h *header) hasMajorityOf(addresses []string) bool {
	c, _ := raft.DecodeConfiguration(h.Configuration)
	own, shared := Addresses(c), 0
	for _, a := range addresses {
		if slices.Contains(own, a) {
			shared++
		}
	}
	return len(own) == 0 || len(addresses) == 0 || 2*shared > len(addresses)
}

// hadAnyOf reports whether the history's cluster had one of the addresses. On a transport without addresses it is
// always true.
func (h *history) hadAnyOf(addresses []string) bool {
	own := h.addresses()
	isShared := func(a string) bool { return slices.Contains(addresses, a) }
	return len(own)+len(addresses) == 0 || slices.ContainsFunc(own, isShared)
}
