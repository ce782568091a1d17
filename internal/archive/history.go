package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// history is the backups of one unbroken Raft log. A restore, a recovery and a revert each start a new one.
type history struct {
	id         string
	fulls      []object      // intact manifests, by ascending index
	lastFull   raft.Index    // of all manifests, intact or not
	lastFullAt time.Time     // of that manifest
	corrupt    error         // about the manifests that are not intact
	segments   []segmentName // see loadLog
}

// fullDir has the manifests, full/HISTORY-INDEX-TIME-CHECKSUM.
const fullDir = "full/"

// backupID starts the names of the objects of one full backup.
func backupID(p Point) string {
	return fmt.Sprintf("%016x-%016x", uint64(p.Index), uint64(p.Time.UnixMicro()))
}

func dataDir(history string) string { return "data/" + history + "/" }

// histories reads all manifests.
func (a *Archive) histories(ctx context.Context) (all []*history, err error) {
	names, err := a.list(ctx, fullDir, "")
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		_, ok := parseName(fullDir, name)
		return !ok
	})
	for name, got := range prefetch(ctx, a.Prefetch, smallAhead, names, a.get) {
		n, _ := parseName(fullDir, name)
		if id := fmt.Sprintf("%016x", n[0]); len(all) == 0 || all[len(all)-1].id != id {
			all = append(all, &history{id: id})
		}
		h := all[len(all)-1]
		h.lastFull, h.lastFullAt = raft.Index(n[1]), time.UnixMicro(int64(n[2]))
		switch {
		case errors.Is(got.err, ErrCorrupt):
			h.corrupt = got.err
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

// reach returns the header of the last object that continues a full backup without a gap.
func (a *Archive) reach(ctx context.Context, h *history, full *object) (header, error) {
	return a.lastIntact(ctx, h, full, func() []segmentName {
		linked, _ := chain(h.segments, full.Last.Index)
		return linked
	})
}

// head returns the header of the object with the highest index.
func (a *Archive) head(ctx context.Context, h *history) (header, error) {
	return a.lastIntact(ctx, h, h.newest(), func() []segmentName { return h.segments })
}

// lastIntact drops corrupt segments from the end: an uploader may have died before it read its last one back.
func (a *Archive) lastIntact(ctx context.Context, h *history, full *object, of func() []segmentName) (header, error) {
	for all := of(); len(all) > 0; all = of() {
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

// pick returns the history whose ID starts with id. Without an id it is the one that has replaced all others.
func (a *Archive) pick(ctx context.Context, all []*history, id string) (*history, error) {
	if len(all) == 0 {
		return nil, ErrEmpty
	}
	var ids []string
	all = slices.DeleteFunc(slices.Clone(all), func(h *history) bool {
		ids = append(ids, h.id)
		return !strings.HasPrefix(h.id, strings.ToLower(id))
	})
	if len(all) == 0 {
		return nil, fmt.Errorf("%w: the archive has no history %q, only %s",
			ErrNotArchived, id, strings.Join(ids, ", "))
	}
	all, err := a.withoutAbandoned(ctx, all)
	if err != nil {
		return nil, err
	}
	if len(all) == 1 {
		return all[0], nil
	}
	return a.current(ctx, all)
}

// withoutAbandoned leaves out the histories whose uploader stopped before it had stored an intact manifest, and which
// another history has outlasted. Any other history without an intact manifest is an error: it may be the newest one.
func (a *Archive) withoutAbandoned(ctx context.Context, all []*history) ([]*history, error) {
	intact := slices.DeleteFunc(slices.Clone(all), func(h *history) bool { return len(h.fulls) == 0 })
	if len(intact) == len(all) {
		return all, nil
	}
	spans, err := a.spans(ctx, intact)
	if err != nil {
		return nil, err
	}
	for _, h := range all {
		if len(h.fulls) > 0 {
			continue
		}
		log, err := a.listSegments(ctx, h.id, 0)
		if err != nil {
			return nil, err
		}
		if len(log) > 0 || !slices.ContainsFunc(spans, func(s span) bool { return s.end.Time.After(h.lastFullAt) }) {
			return nil, h.corrupt
		}
	}
	return intact, nil
}

// span is a history and its last point.
type span struct {
	*history
	end Point
}

func (a *Archive) spans(ctx context.Context, all []*history) (spans []span, _ error) {
	for _, h := range all {
		if err := a.loadLog(ctx, h, h.newest()); err != nil {
			return nil, err
		}
		head, err := a.head(ctx, h)
		if err != nil {
			return nil, err
		}
		spans = append(spans, span{h, head.Last.Point})
	}
	return spans, nil
}

func (a *Archive) current(ctx context.Context, all []*history) (*history, error) {
	spans, err := a.spans(ctx, all)
	if err != nil {
		return nil, err
	}
	var left []span
	var texts []string
	for _, s := range spans {
		if !slices.ContainsFunc(spans, s.isReplacedBy) {
			left, texts = append(left, s), append(texts, fmt.Sprintf("%s (up to %v)", s.id, s.end))
		}
	}
	if len(left) != 1 {
		return nil, fmt.Errorf("%w: choose one of %s", ErrAmbiguous, strings.Join(texts, ", "))
	}
	return left[0].history, nil
}

// overlapMax is how long a history can seem to continue after its successor has started, because clocks differ. Beyond
// it both clusters ran at once, such as a test restore beside the original, and only an operator can choose.
const overlapMax = 10 * time.Second

func (s span) isReplacedBy(o span) bool {
	old, next := s.newest(), o.newest()
	switch {
	case slices.Contains(next.Replaces, s.id):
		return !o.end.Time.Before(s.end.Time) && s.end.Time.Sub(next.Started) <= overlapMax
	case slices.Contains(old.Replaces, o.id):
		return false
	}
	// Two leaders of one cluster have each started a history, because the store did not list the other's yet.
	return old.Cluster == next.Cluster && old.hasMemberOf(next.Incarnations) &&
		cmp.Or(cmp.Compare(s.end.Index, o.end.Index), cmp.Compare(s.id, o.id)) < 0
}
