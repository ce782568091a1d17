package history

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
	var y History
	for i := range uint64(2 * peerStampsMax) {
		y.starts = withStart(y.starts, datadir.Start{Position: min(i, startsMax), ID: i})
		y.Record(2, i, stamp.Stamp{Position: 5})
		y.Record(2, i, stamp.Stamp{Position: 4}) // delayed
	}
	if len(y.starts) != startsMax || y.starts[0].ID != 1 {
		t.Errorf("%d starts from %v on", len(y.starts), y.starts[0])
	}
	if len(y.peers) != peerStampsMax || y.Recorded(2, 0).Position != 0 || y.Recorded(2, peerStampsMax).Position != 5 {
		t.Errorf("%d peers from %v on", len(y.peers), y.peers[0])
	}
	for i := range raft.GroupID(commitsMax + 1) {
		y.storeCommit(datadir.Commit{Group: i})
		y.storeFingerprint(lineage.Fingerprint{Group: i % 1000}, false)
	}
	if len(y.commits) != commitsMax || len(y.prints) != lineage.FingerprintsMax/2 {
		t.Errorf("%d commit indexes, %d fingerprints", len(y.commits), len(y.prints))
	}
}

func TestHandshakeDoesNotWaitForTheMarkerFile(t *testing.T) {
	y := History{starts: []datadir.Start{{Position: 10, ID: 1}}}
	y.markerMu.Lock() // as during a write to a stalled disk
	if err := y.Verify(2, stamp.Stamp{Position: 5}); err != nil {
		t.Error(err)
	}
}
