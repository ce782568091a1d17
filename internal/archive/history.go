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

// backupHistory is what one operation has read of a history: the backups of one continuous Raft log. It is loaded on
// demand, because each manifest costs a download, and the log a listing.
//
// The listing of the manifests puts their names into unread. loadUntil takes them from its end, and moves each to
// fulls, to skipped, or, if it is corrupt, nowhere. After loadNewest, a history whose newest manifest is in cold
// storage has:
//
//	index of the manifest   100  200   300     400
//	field                   unread     fulls   skipped
//
// Invariant: each name in unread is older than all manifests that have been read. So once fulls is not empty, its last
// element is the newest intact manifest. Loading more prepends to fulls, and shifts the positions in it.
type backupHistory struct {
	id         string
	lastFull   raft.Index // highest index of any manifest, intact or not
	lastFullAt time.Time  // time of that manifest

	unread     []manifestName // not downloaded yet, oldest first
	fulls      []object       // intact manifests, by ascending index
	skipped    []manifestName // unreadable manifests, newest first
	corrupt    error          // the error for its corrupt manifests
	unreadable error          // the error for skipped

	// listing is the last listing of the log, which segmentsAfter reuses. It is nil before the first.
	listing *logListing
	// segments are those after the full backup that was passed to loadLog, by ascending first index. They may overlap,
	// and have gaps: see chain. One that turns out to be lost is dropped from here, but not from listing.
	segments []segmentName
}

// logListing has the segments and gaps with entries after an index.
type logListing struct {
	after    raft.Index
	segments []segmentName
	gaps     []gap
}

func parseLogListing(history string, after raft.Index, names []string) *logListing {
	return &logListing{after: after, segments: parseSegments(history, names), gaps: parseGaps(history, names)}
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

// segmentsAfter is listSegments, but reuses the history's last listing if it can.
func (a *Archive) segmentsAfter(ctx context.Context, h *backupHistory, after raft.Index) ([]segmentName, error) {
	if h.listing == nil || after < h.listing.after {
		names, err := a.listLog(ctx, h.id, after)
		if err != nil {
			return nil, err
		}
		h.listing = parseLogListing(h.id, after, names)
	}
	return slices.DeleteFunc(slices.Clone(h.listing.segments), func(s segmentName) bool { return s.last <= after }), nil
}

// loadLog lists the segments after a full backup.
func (a *Archive) loadLog(ctx context.Context, h *backupHistory, full *object) (err error) {
	h.segments, err = a.segmentsAfter(ctx, h, full.Last.Index)
	return err
}

// lastIndex returns the highest index in any name, also beyond a gap.
func (h *backupHistory) lastIndex() raft.Index {
	last := h.lastFull
	for _, s := range h.segments {
		last = max(last, s.last)
	}
	return last
}

func (h *backupHistory) drop(s segmentName) {
	h.segments = slices.DeleteFunc(h.segments, func(o segmentName) bool { return o == s })
}

// contiguousEnd returns the header of the last object that continues a full backup without a gap.
func (a *Archive) contiguousEnd(ctx context.Context, h *backupHistory, full *object) (header, error) {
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
	end, err := a.contiguousEnd(ctx, &backupHistory{segments: all}, &object{header: header{Last: from}})
	return end.Last, err
}

// head returns the header of the intact object with the highest index. Unlike contiguousEnd it looks beyond gaps: it
// says how far the history's cluster got, and not how far a restore gets.
func (a *Archive) head(ctx context.Context, h *backupHistory) (header, error) {
	return a.lastIntact(ctx, h, h.newest(), func() []segmentName { return h.segments })
}

// unreadableMax bounds the search for a readable segment, because all of them may be in cold storage.
const unreadableMax = 8

// lastIntact returns the header of the last intact object. It drops corrupt segments from the end: an uploader may have
// crashed before it verified its last upload. If later entries are in an unreadable object, it also returns its error.
func (a *Archive) lastIntact(
	ctx context.Context, h *backupHistory, full *object, list func() []segmentName,
) (header, error) {
	var unreadable error
	var skipped []segmentName
	for all := list(); len(all) > 0 && len(skipped) < unreadableMax; all = list() {
		last := slices.MaxFunc(all, func(a, b segmentName) int { return cmp.Compare(a.last, b.last) })
		if last.last <= full.Last.Index {
			break
		}
		switch o, err := a.getSegment(ctx, last); {
		case isUnreadableObject(err):
			unreadable, skipped = cmp.Or(unreadable, err), append(skipped, last)
		//mutant:false archive-unreadable-end-ignored
		case err == nil && len(skipped) > 0 && skipped[0].last > last.last:
			return o.header, unreadable
		case !errors.Is(err, ErrCorrupt):
			return o.header, err
		}
		h.drop(last)
	}
	return full.header, unreadable
}

// loadHead loads a history's log, and returns its head. See lastIntact for one that is unreadable.
func (a *Archive) loadHead(ctx context.Context, h *backupHistory) (header, error) {
	if err := a.loadLog(ctx, h, h.newest()); err != nil {
		return header{}, err
	}
	end, err := a.head(ctx, &backupHistory{fulls: h.fulls, segments: slices.Clone(h.segments)})
	if err == nil && len(h.skipped) > 0 && h.skipped[0].index > end.Last.Index {
		err = h.unreadable
	}
	return end, err
}

// addresses returns the peer addresses that the history's cluster had at the full backups that are loaded.
func (h *backupHistory) addresses() (all []string) {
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
func (h *backupHistory) hadAnyOf(addresses []string) bool {
	own := h.addresses()
	return len(own)+len(addresses) == 0 || sharesAny(own, addresses)
}

func sharesAny(a, b []string) bool {
	return slices.ContainsFunc(a, func(address string) bool { return slices.Contains(b, address) })
}
