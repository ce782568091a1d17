package archive

import (
	"context"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
)

// TestLossIsReportedFirst: only a cluster that has lost its own entries reports that, and uploads nothing until then.
func TestLossIsReportedFirst(t *testing.T) {
	for name := range newcomers {
		for _, address := range []string{"a:1", "b:1"} {
			original, next := successionCase{newcomer: name, at: address, original: "stopped"}.start(t)
			w, failure := next.w, errInjected
			var reported Point
			next.u.archive.OnLoss = func(_ context.Context, end Point) error { reported = end; return failure }
			before := w.store.Names("")
			w.run(settleTime)
			if name != "older copy" {
				if reported.Index != 0 {
					t.Errorf("%s at %s has lost %v", name, address, reported)
				}
				continue
			}
			if int(reported.Index) != len(original.log) || !slices.Equal(w.store.Names(""), before) {
				t.Errorf("at %s, it has lost %v, and the archive has %q", address, reported, w.store.Names(""))
			}
			failure = nil
			w.run(settleTime)
			next.expectArchived()

			next.stop()
			next, reported = w.start(next.disks, address), Point{}
			next.u.archive.OnLoss = func(_ context.Context, end Point) error { reported = end; return nil }
			if w.run(settleTime); reported.Index != 0 {
				t.Errorf("at %s, a restart has lost %v", address, reported)
			}
		}
	}
}

// TestCloneIsNoLoss: its history has entries that the original lacks.
func TestCloneIsNoLoss(t *testing.T) {
	original, clone := successionCase{newcomer: "copy", at: otherAddress, original: "running"}.start(t)
	w := clone.w
	w.run(settleTime)
	clone.write()
	w.run(siteStep)
	original.stop()
	original = w.start(original.disks, "a:1")
	original.u.archive.OnLoss = func(_ context.Context, end Point) error {
		t.Errorf("the original has lost %v", end)
		return nil
	}
	w.run(settleTime)
}

// TestForceAfterRestores: it takes over for a restore that has not lived long enough, but not from that restore.
func TestForceAfterRestores(t *testing.T) {
	for _, hasArchived := range []bool{false, true} {
		original, restored := successionCase{newcomer: "snapshot file", at: sameAddress, original: "killed"}.start(t)
		w := restored.w
		w.run(siteStep)
		restored.kill()
		restored = w.start(newcomers["snapshot file"].disks(original), "a:1")
		d := restored.disks
		if w.run(siteStep); hasArchived {
			w.run(settleTime)
			restored.write()
			w.run(siteStep)
			w.expectCurrent(restored)
		}
		restored.kill()
		last := d.log[len(d.log)-1]
		d.previousIDs, d.cluster = []uint64{d.cluster}, w.number()
		d.origin = datadir.Origin{Kind: datadir.Recovered, Index: uint64(last.Index), Term: uint64(last.Term)}
		forced := w.start(d, "a:1")
		forced.u.options.Restore, forced.u.options.Incarnation = restored.origin, d.incarnation
		if w.run(settleTime); hasArchived {
			w.expectAmbiguous()
		} else {
			w.expectCurrent(forced)
		}
	}
}
