package archives

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// Finish requires that the archive of a healed cluster catches up. Then it stops the uploaders, and checks the archive.
func Finish(w *cluster.World) {
	if !plan.HasArchive || w.Failure != nil {
		return
	}
	r := runs.Of(w)
	w.Run(w.MendedAt+lateMax, nil)
	for end := w.Now + w.Patience(); w.Failure == nil; w.Run(w.Now+2*time.Second, nil) {
		problem := r.lag()
		if problem == "" {
			break
		}
		if w.Now > end {
			w.Fail("Liveness", "all faults ended %v ago, and %s", w.Now-w.MendedAt, problem)
		}
	}
	if End(w); w.Failure != nil {
		return
	}
	r.checkRanges(loop.Pick(r.rand, 20, 20, 20, 300)) // each restore reads the log again, so the cost is quadratic
	r.checkCorruption()
	if err := r.playSuccessors(); err != nil {
		w.Fail("Archive", "%v", err)
	}
}

// lag describes what the archive is still missing, or returns "".
func (r *run) lag() string {
	last := r.truth.checker.CommittedTo()
	if leader := r.w.Leader(); leader == nil || leader.Timeline.(*archive.Timeline).Archived() != last {
		return fmt.Sprintf("no leader has archived the log up to entry %d", last)
	}
	if s := processes.Of(r.w.Leader()).Status(); s.Conflict && r.mayNeedPromotion() {
		_, err := archiveIn(r.store.bucket).Promote(context.Background(), s.History, wallTime(r.w.Now))
		r.w.Logf("an operator promotes history %s: %v", s.History, err)
	}
	for _, m := range check.Cluster(r.w) {
		if s := processes.Of(m).Status(); s.Index != last || s.Error != "" {
			return fmt.Sprintf("entry %d is committed, and n%d reports %+v", last, m.ID, s)
		}
	}
	i, err := r.restore(context.Background(), archiveIn(r.store.bucket), archive.Target{})
	if i != last {
		return fmt.Sprintf("the default restore reaches entry %d of %d: %v", i, last, err)
	}
	return ""
}

func (r *run) mayNeedPromotion() bool {
	return r.hasReplacedAllMembers() || r.hasMovedTooSoon() || r.hasMovedDuringGap()
}

// hasMovedDuringGap reports whether a leader has found a gap, and some manifest has none of the members' addresses.
// Without proof that its log continues the archive, the cluster then looks like a clone of an older copy.
func (r *run) hasMovedDuringGap() bool {
	current := archive.Addresses(r.w.Leader().Group.Configuration().Configuration)
	return r.hadGap && slices.ContainsFunc(r.store.manifests(""), func(name string) bool {
		_, field, _ := bytes.Cut(r.store.bucket.Data(name), []byte(`"configuration":"`))
		encoded, _ := base64.StdEncoding.AppendDecode(nil, field[:max(0, bytes.IndexByte(field, '"'))])
		c, err := raft.DecodeConfiguration(encoded)
		isCurrent := func(address string) bool { return slices.Contains(current, address) }
		return err == nil && !slices.ContainsFunc(archive.Addresses(c), isCurrent)
	})
}

// hasReplacedAllMembers reports whether some manifest names none of the members' data directories. Its history can then
// look like that of another cluster.
func (r *run) hasReplacedAllMembers() bool {
	return slices.ContainsFunc(r.store.manifests(""), func(name string) bool {
		return !r.store.objects[name].corrupt && !slices.ContainsFunc(check.Cluster(r.w), func(m *cluster.Member) bool {
			return bytes.Contains(r.store.bucket.Data(name), fmt.Append(nil, m.Identity.Incarnation))
		})
	})
}

// hasMovedTooSoon reports whether the cluster has started a history at new addresses, and an object of the old history
// may have appeared after that. The cluster then looks like a clone whose original has returned. Nor does it replace a
// history whose manifest it could not read.
func (r *run) hasMovedTooSoon() bool {
	s := r.store
	replaces := func(name string) bool { return bytes.Contains(s.bucket.Data(name), []byte(`"replaces"`)) }
	return (s.late > 0 || s.listLag > 0 || s.misled) && slices.ContainsFunc(s.manifests(""), replaces)
}
