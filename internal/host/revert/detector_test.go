package revert

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/stamp"
	"github.com/balsa-raft/balsa/raft"
)

func TestLacksBatch(t *testing.T) {
	starts := []datadir.Start{{Position: 10, ID: 1}, {Position: 20, ID: 2}}
	for _, c := range []struct {
		name            string
		position, start uint64
		lacks           bool
	}{
		{"no stamp", 0, 0, false},
		{"before the history", 10, 9, false},
		{"the last batch of an earlier start", 20, 1, false},
		{"the latest batch", 30, 2, false},
		{"after a hot copy", 21, 1, true},
		{"after a cold copy", 11, 9, true},
		{"reverted with its memory", 31, 2, true},
	} {
		if got := isBatchMissing(starts, 30, stamp.Stamp{Position: c.position, Start: c.start}); got != c.lacks {
			t.Errorf("%s: batch is missing: %v", c.name, got)
		}
	}
}

func TestHistoryBounds(t *testing.T) {
	var d Detector
	for i := range uint64(2 * peerStampsMax) {
		d.starts = withStart(d.starts, datadir.Start{Position: min(i, startsMax), ID: i})
		d.Record(2, i, stamp.Stamp{Position: 5})
		d.Record(2, i, stamp.Stamp{Position: 4}) // delayed
	}
	if len(d.starts) != startsMax || d.starts[0].ID != 1 {
		t.Errorf("%d starts from %v on", len(d.starts), d.starts[0])
	}
	if len(d.peers) != peerStampsMax || d.Recorded(2, 0).Position != 0 || d.Recorded(2, peerStampsMax).Position != 5 {
		t.Errorf("%d peers from %v on", len(d.peers), d.peers[0])
	}
	for i := range raft.GroupID(commitsMax + 1) {
		d.storeCommit(datadir.Commit{Group: i})
		d.storeFingerprint(lineage.Fingerprint{Group: i % 1000}, false)
	}
	if len(d.commits) != commitsMax || len(d.prints) != lineage.FingerprintsMax/2 {
		t.Errorf("%d commit indexes, %d fingerprints", len(d.commits), len(d.prints))
	}
}

func TestHandshakeDoesNotWaitForTheMarkerFile(t *testing.T) {
	d := Detector{starts: []datadir.Start{{Position: 10, ID: 1}}}
	d.markerMu.Lock() // as during a write to a stalled disk
	if err := d.Verify(2, stamp.Stamp{Position: 5}); err != nil {
		t.Error(err)
	}
}
