package archive

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"

	"github.com/balsa-raft/balsa/raft"
)

// Sink is a state machine with its sessions.
type Sink interface {
	// Restore replaces the state with what a Pinned wrote.
	Restore(r io.Reader, at Point) error
	// Apply applies entries, and returns the sum of their digests.
	Apply(entries []raft.Entry) (Digest, error)
	// Revision is as in Timeline, or returns zero.
	Revision() int64
	// Progress reports the bytes of the full backup, and then the entries of the log.
	Progress(log bool, done, total int64)
}

// Replayed describes a restored state.
type Replayed struct {
	History       string
	Cluster       uint64
	Member        raft.NodeID // the member that took the full backup
	Configuration []byte      // at the full backup
	Full, Last    Point
	Compared      uint64 // entries whose digests were compared with the cluster's
}

// Replay restores the state at a target into sink. After an error the sink's state is undefined.
func (a *Archive) Replay(ctx context.Context, t Target, sink Sink) (Replayed, error) {
	if err := t.validate(); err != nil {
		return Replayed{}, err
	}
	c, err := a.read(ctx, "")
	if err != nil {
		return Replayed{}, err
	}
	p, err := c.plan(ctx, t)
	if err != nil {
		return Replayed{}, err
	}
	r := replay{Archive: a, plan: p, sink: sink}
	needsRevisions, isApplications := sink.Revision() > 0, p.fulls[p.base].Last.Revision == 0
	err = r.restoreBase(ctx)
	isRejected := err != nil && !isLost(err) && ctx.Err() == nil
	// A key-value store would call the state truncated.
	if isRejected && needsRevisions && isApplications {
		return Replayed{}, ErrApplications
	}
	if err != nil {
		return Replayed{}, err
	}
	if err := r.applyLog(ctx); err != nil {
		return Replayed{}, err
	}
	if t.Revision != 0 && r.at.Revision != t.Revision {
		return Replayed{}, fmt.Errorf("%w: no log entry ends at revision %d; the nearest restorable moment is %v",
			ErrNotArchived, t.Revision, r.at)
	}
	full := r.fulls[r.base]
	return Replayed{p.id, full.Cluster, full.Member, full.Configuration, full.Last.Point, r.at.Point, r.compared}, nil
}

// replay is one run of a plan: restoreBase, and then applyLog.
type replay struct {
	*Archive
	plan
	sink     Sink
	at       position // the sink's position
	compared uint64   // as in Replayed
}

// restoreBase restores the plan's full backup. If that is lost, it falls back to an earlier one and a longer log.
func (r *replay) restoreBase(ctx context.Context) error {
	planned := r.fulls[r.base].Last.Index
	// first is the error of the planned backup. An earlier one serves only if its log reaches the planned one.
	for first := error(nil); ; {
		err := r.restoreFull(ctx, &r.fulls[r.base])
		if !isLost(err) {
			return err
		}
		if isUnreadableObject(first) { // it is the one to retrieve
			err = first
		}
		first = cmp.Or(first, err)
		var failed error
		if r.base, failed = r.fullBefore(ctx, r.backupHistory, r.base); failed != nil || r.base < 0 {
			return cmp.Or(failed, err)
		}
		if err := r.loadLog(ctx, r.backupHistory, &r.fulls[r.base]); err != nil {
			return err
		}
		end, failed := r.contiguousEnd(ctx, r.backupHistory, &r.fulls[r.base])
		if failed != nil && !isUnreadableObject(failed) {
			return failed
		}
		if end.Last.Index < planned {
			return fmt.Errorf("%w; the last restorable moment before it is %v", err, end.Last)
		}
	}
}

func (r *replay) restoreFull(ctx context.Context, full *object) error {
	next, stop := iter.Pull2(prefetch(ctx, r.scheduler, partsAhead, full.partNames(), r.readPart))
	defer stop()
	parts := &partReader{next: next, progress: func(done int64) { r.sink.Progress(false, done, full.Bytes) }}
	err := r.sink.Restore(parts, full.Last.Point)
	r.at = full.Last
	return cmp.Or(parts.err, err) // a state machine may drop or reword the reader's error
}

func (o *object) partNames() []string {
	names := make([]string, len(o.Parts))
	for i, sum := range o.Parts {
		names[i] = o.partName(i, sum)
	}
	return names
}

func (o *object) partName(i int, sum string) string {
	return fmt.Sprintf("%s%s-%06d-%s", dataDir(o.History), backupID(o.Last.Point), i, sum)
}

func (a *Archive) readPart(ctx context.Context, name string) ([]byte, error) {
	o, err := a.get(ctx, name)
	if err != nil {
		return nil, err
	}
	return a.plain(o)
}

// partReader concatenates the parts of a full backup.
type partReader struct {
	next     func() (string, fetched[[]byte], bool)
	progress func(done int64)
	rest     []byte
	done     int64
	err      error
}

func (p *partReader) Read(b []byte) (int, error) {
	for len(p.rest) == 0 && p.err == nil {
		_, got, ok := p.next()
		if !ok {
			return 0, io.EOF
		}
		p.rest, p.err = got.value, got.err
		p.done += int64(len(p.rest))
		p.progress(p.done)
	}
	n := copy(b, p.rest)
	p.rest = p.rest[n:]
	return n, p.err
}

func (r *replay) isDone() bool {
	return r.at.Index >= r.last || r.revision != 0 && r.at.Revision >= r.revision
}

// applyLog applies the log up to the target. If a segment is lost, those of another uploader may overlap it.
func (r *replay) applyLog(ctx context.Context) error {
	from, cause := r.at.Index, ErrNotArchived
	for !r.isDone() {
		linked, _ := chain(r.segments, r.at.Index)
		if len(linked) == 0 {
			return fmt.Errorf("%w; the last restorable moment before it is %v", cause, r.at)
		}
		for name, got := range prefetch(ctx, r.scheduler, smallAhead, linked, r.readSegment) {
			if got.err == nil && !got.value.positionAt(r.at.Index).matches(r.at) {
				got.err = corrupt(name.name, "it continues another log")
			}
			if isLost(got.err) {
				cause = got.err
				r.drop(name)
				break
			}
			if got.err != nil {
				return got.err
			}
			if err := r.applySegment(got.value); err != nil {
				return err
			}
			r.sink.Progress(true, int64(r.at.Index-from), int64(r.last-from))
			if r.isDone() {
				break
			}
		}
	}
	return nil
}

// applySegment applies a segment up to the target, and compares the result with what the cluster had computed.
func (r *replay) applySegment(s *segment) error {
	want, start := s.digest, r.at.Index
	var got Digest
	for r.at.Index < s.Last.Index && !r.isDone() {
		end := r.batchEnd(s)
		d, err := r.sink.Apply(s.entries[r.at.Index-s.After.Index : end-s.After.Index])
		if err != nil {
			return err
		}
		// batchEnd keeps a batch wholly inside or outside the range of the digest.
		if want.after < end && end <= want.last {
			got = got.plus(d)
		}
		r.at = s.positionAt(end)
		r.at.Revision = r.sink.Revision()
		// If the batch ends at a mark, the cluster has recorded its revision there.
		m := s.marks[searchMarks(s.marks, end)]
		hasBothRevisions := m.index == end && m.revision != 0 && r.at.Revision != 0
		if hasBothRevisions && m.revision != r.at.Revision {
			return diverged(start, end)
		}
	}
	// The digest is one sum, so it is comparable only if all its entries were applied here.
	coversDigest := start <= want.after && want.last <= r.at.Index
	isComparable := got.Version != 0 && got.Version == want.Version
	if coversDigest && isComparable {
		if got.Sum != want.Sum {
			return diverged(want.after, want.last)
		}
		r.compared += uint64(want.last - want.after)
	}
	return nil
}

func diverged(after, last raft.Index) error {
	return fmt.Errorf("%w: entries %d to %d change the state differently than they did in the cluster: restore with "+
		"the version that wrote the archive, or to an earlier moment", ErrCorrupt, after+1, last)
}

// batchEnd returns the last index of the segment's next entries that can be applied as one batch. A batch ends at the
// target, and at both ends of the segment's digest, because the sink returns one sum for each batch. If the target is a
// revision, the entries after the last mark below it are applied one by one.
func (r *replay) batchEnd(s *segment) raft.Index {
	end := min(s.Last.Index, r.last)
	for _, bound := range []raft.Index{s.digest.after, s.digest.last} {
		if bound > r.at.Index {
			end = min(end, bound)
		}
	}
	if r.revision == 0 {
		return end
	}
	safe := r.at.Index + 1 // any entry after the last mark below the revision may be the one that reaches it
	for _, m := range s.marks[searchMarks(s.marks, safe):] {
		if m.revision == 0 || m.revision >= r.revision {
			break
		}
		safe = m.index
	}
	return min(end, safe)
}
