package archives

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/raft"
)

// checkStatus restores the index that a member reports as restorable.
func (r *run) checkStatus(m *cluster.Member, s archive.Status) {
	p := position{s.History, s.Index}
	if s.Index == 0 || r.claimed[p] {
		return
	}
	r.claimed[p] = true
	target := archive.Target{History: s.History, Index: s.Index}
	_, err := r.restore(context.Background(), archiveIn(r.store.bucket), target)
	if err != nil && !r.hasExpired(p) {
		r.w.Fail("Archive", "n%d reports entry %d of history %s as restorable: %v", m.ID, s.Index, s.History, err)
	}
}

// hasExpired reports whether the full backup before an index is beyond the retention.
func (r *run) hasExpired(p position) bool {
	for _, name := range slices.Backward(r.store.manifests(p.history)) {
		if full := positionOf(name); full.index <= p.index && !r.store.objects[name].corrupt {
			return r.store.overtaken[full]
		}
	}
	return r.store.pruned[p.history]
}

// checkRanges restores the ends of each range, the indexes around its full backups, and about samples other indexes.
func (r *run) checkRanges(samples int) {
	ranges, err := archiveIn(r.store.bucket).Ranges(context.Background())
	isIntact := func(name string) bool { return !r.store.objects[name].corrupt }
	if err != nil && slices.ContainsFunc(r.store.manifests(""), isIntact) {
		r.w.Fail("Archive", "the ranges cannot be listed: %v", err)
	}
	for k, in := range ranges {
		if k == 0 || ranges[k-1].History != in.History {
			r.checkRetention(in)
		} else if ranges[0].History == ranges[len(ranges)-1].History { // members keep their log for one history
			r.checkGap(ranges[k-1], in)
		}
		for i := in.From.Index; i <= in.To.Index; i++ {
			atFull := slices.ContainsFunc(in.Full, func(p archive.Point) bool { return p.Index == i || p.Index == i+1 })
			if atFull || i == in.To.Index || r.rand.IntN(int(in.To.Index-in.From.Index)) < samples {
				r.checkRestorable(in, archive.Target{Index: i})
			}
		}
		if k+1 < len(ranges) && ranges[k+1].From.Time.Before(in.To.Time) { // a lagging member has uploaded its end
			in.To.Time = ranges[k+1].From.Time
		}
		for range 3 {
			r.checkOtherTargets(in)
		}
	}
}

// checkOtherTargets restores a random revision and a random time of a range.
func (r *run) checkOtherTargets(in archive.Range) {
	i := in.From.Index + raft.Index(r.rand.IntN(int(in.To.Index-in.From.Index)+1))
	if command, _ := r.truth.checker.StateAt(i); revisionAfter(command) <= in.To.Revision {
		r.checkRestorable(in, archive.Target{Revision: revisionAfter(command)})
	}
	if span := in.To.Time.Sub(in.From.Time); r.clockJump == 0 && span >= 0 {
		r.checkRestorable(in, archive.Target{Time: in.From.Time.Add(loop.Between(r.rand, 0, span))})
	}
}

// checkRestorable checks that a target in a range can be restored.
func (r *run) checkRestorable(in archive.Range, t archive.Target) {
	t.History = in.History
	_, err := r.restore(context.Background(), archiveIn(r.store.bucket), t)
	if errors.Is(err, archive.ErrTimeUnknown) {
		return
	}
	if err != nil && !r.hasExpired(position{in.History, max(t.Index, in.From.Index)}) {
		r.w.Fail("Archive", "entries %d to %d are listed as restorable, and a restore of %+v fails: %v",
			in.From.Index, in.To.Index, t, err)
	}
}

// checkRetention checks the first range of a history.
func (r *run) checkRetention(first archive.Range) {
	age := wallTime(r.w.Now).Sub(first.From.Time)
	tooFew := len(r.store.manifests(first.History)) < 2
	if r.store.pruned[first.History] && (tooFew || age+r.clockJump < r.options.Retention) {
		r.w.Fail("Archive", "too much of history %s was pruned: it starts %v ago, with entry %d",
			first.History, age, first.From.Index)
	}
}

// reset records that a snapshot has replaced a member's log. As the leader it could not archive the entries up to it.
type reset struct{ archived, snapshot raft.Index }

// checkGap requires a cause for the gap between two ranges.
func (r *run) checkGap(before, after archive.Range) {
	end := r.gapStart(position{before.History, before.To.Index})
	switch {
	case r.logBytesMax != unbounded, r.store.misled, r.hasExpired(position{before.History, before.To.Index}):
	case r.isFirstBackup(position{after.History, after.From.Index}): // an earlier attempt only appeared to fail
	case r.w.Chaos && r.store.logged <= after.From.Index: // the log may yet catch up with the full backup
	case slices.ContainsFunc(r.resets, func(s reset) bool { return s.archived <= end && end <= s.snapshot }):
	case slices.ContainsFunc(r.w.Members, func(m *cluster.Member) bool { return m.Disk.MayReport }): // repairs compact
	default:
		r.w.Fail("Archive", "no log has exceeded its bound, and there is a gap between entries %d and %d",
			end, after.From.Index)
	}
}

// gapStart returns the entry after which a leader left a gap. Its deposed predecessor may have uploaded more since.
func (r *run) gapStart(end position) raft.Index {
	for _, name := range r.store.bucket.Names("log/" + end.history) {
		if rest, ok := strings.CutSuffix(name, "-gap"); ok && positionOf(name).index > end.index {
			first, _ := strconv.ParseUint(rest[len(rest)-16:], 16, 64)
			end.index = min(end.index, raft.Index(first-1))
		}
	}
	return end.index
}

func (r *run) isFirstBackup(p position) bool {
	return slices.ContainsFunc(r.store.manifests(""), func(name string) bool {
		return positionOf(name) == p && bytes.Contains(r.store.bucket.Data(name), []byte(`"reason":"first"`))
	})
}

// restoreUnderFaults runs concurrently with uploads and pruning. It may fail, but must not restore a wrong state.
func (r *run) restoreUnderFaults(ctx context.Context) {
	if r.w.Chaos {
		i, err := r.restore(ctx, r.store.open(), r.drawTarget())
		r.w.Logf("a restore under faults reaches entry %d: %v", i, err)
	}
}

func (r *run) drawTarget() archive.Target {
	i := raft.Index(r.rand.IntN(int(r.truth.checker.CommittedTo()) + 1))
	return loop.Pick(r.rand, archive.Target{}, archive.Target{Index: i}, archive.Target{Revision: revisionAfter(i)},
		archive.Target{Time: wallTime(loop.Between(r.rand, 0, r.w.Now))})
}

// checkCorruption corrupts, deletes and swaps objects in a copy of the store. Restores may fail, but must not restore a
// wrong state.
func (r *run) checkCorruption() {
	b := r.store.bucket.Clone()
	names := b.Names("")
	for range 10 {
		switch name := loop.Pick(r.rand, names...); r.rand.IntN(3) {
		case 0:
			b.Remove(name)
		case 1:
			b.Set(name, b.Data(loop.Pick(r.rand, names...)))
		default:
			b.Set(name, corrupted(r.rand, b.Data(name)))
		}
		r.restore(context.Background(), archiveIn(b), r.drawTarget())
	}
}
