package compaction

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/nodetest"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs"
)

// storeAt is a store at a revision.
type storeAt struct {
	*kv.Store
	current int64
}

func (s storeAt) Revision() (current, compacted int64) { return s.current, -1 }

// TestAgesSurviveRestarts: a member that runs for 25 minutes at a time compacts its first revision after an hour,
// unless that revision may be another write by then.
func TestAgesSurviveRestarts(t *testing.T) {
	same := datadir.Identity{ClusterID: 1, Member: 2, Incarnation: 3}
	forced := datadir.Identity{ClusterID: 9, Member: 2, Incarnation: 3}
	for name, third := range map[string]struct {
		identity      datadir.Identity
		current, want int64
	}{
		"the same history": {same, 7, 5},
		"a forced cluster": {forced, 7, 0},
		"lost writes":      {same, 4, 0},
	} {
		s := New(nodetest.Given{
			Settings: &settings.Settings{CompactionPeriod: time.Hour}, FS: vfs.OS(), MemberDir: t.TempDir(),
		}.Base())
		run := func(identity datadir.Identity, current int64) (to int64) {
			manifest := datadir.Manifest{Identity: identity, PreviousIDs: []uint64{8}}
			if err := manifest.Write(s.Files(), s.MemberDir); err != nil {
				t.Fatal(err)
			}
			s.Store = storeAt{current: current}
			c := newCompactor(s.Settings)
			file := s.resume(c)
			for clock := time.Duration(0); clock <= 25*time.Minute; clock += 5 * time.Minute {
				to = max(to, c.step(clock, current))
			}
			file.save(c.ages(-1))
			close(file.next)
			<-file.written
			return to
		}
		early := run(same, 5) + run(same, 6)
		if got := run(third.identity, third.current); early != 0 || got != third.want {
			t.Errorf("%s: compacted at %d within the hour, and then at %d", name, early, got)
		}
	}
}

// TestRestoredAges: no revision may seem older than it is, or the compaction would take history that was promised.
func TestRestoredAges(t *testing.T) {
	type ages = []RevisionAge
	at := func(revision int64, minutes time.Duration) RevisionAge {
		return RevisionAge{Revision: revision, Age: minutes * time.Minute}
	}
	stored := ages{at(3, 90), at(5, 40), at(7, 10)}
	for name, test := range map[string]struct {
		current, compacted int64
		want               ages
	}{
		"all":              {7, -1, ages{at(3, 60), at(5, 40), at(7, 10)}},
		"the last is lost": {6, -1, ages{at(3, 60), at(5, 40)}},
		"all are lost":     {2, -1, nil},
		"one is compacted": {7, 3, ages{at(5, 40), at(7, 10)}},
		"all compacted":    {7, 7, nil},
	} {
		c := &compactor{period: time.Hour}
		if c.restore(stored, test.current); !slices.Equal(c.ages(test.compacted), test.want) {
			t.Errorf("%s: got %v", name, c.ages(test.compacted))
		}
	}
}

// TestStalledAgesFile: neither the compaction nor a shutdown waits for the disk.
func TestStalledAgesFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &agesFile{next: make(chan []RevisionAge, 1), written: make(chan struct{})}
		if f.save(nil); len(f.next) > 0 {
			t.Error("an idle member writes")
		}
		for range 3 {
			f.save([]RevisionAge{{Revision: 1}})
		}
		since := time.Now()
		if f.close(); time.Since(since) != closeTimeout || len(f.next) != 1 {
			t.Errorf("it has waited for %v, with %d writes", time.Since(since), len(f.next))
		}
	})
}
