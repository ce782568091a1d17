package host

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/stamp"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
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
	var y history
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
		y.storeFingerprint(stamp.Fingerprint{Group: i % 1000}, false)
	}
	if len(y.commits) != commitsMax || len(y.prints) != stamp.FingerprintsMax/2 {
		t.Errorf("%d commit indexes, %d fingerprints", len(y.commits), len(y.prints))
	}
}

func TestKnownCommitContradicts(t *testing.T) {
	k := knownCommit{
		datadir.Commit{Index: 5, Term: 2, KnownIn: 4},
		&raft.LogState{First: 1, Last: 6, Runs: []raft.TermRun{{First: 1, Term: 2}}},
	}
	for name, c := range map[string]struct {
		raft.AppendEntries
		want bool
	}{
		"same entry":        {raft.AppendEntries{Term: 5, PrevLogIndex: 5, PrevLogTerm: 2}, false},
		"other entry":       {raft.AppendEntries{Term: 5, PrevLogIndex: 5, PrevLogTerm: 3}, true},
		"overwrites":        {raft.AppendEntries{Term: 5, Entries: []raft.Entry{{Index: 1, Term: 5}}}, true},
		"uncommitted entry": {raft.AppendEntries{Term: 5, PrevLogIndex: 6, PrevLogTerm: 3}, false},
		"earlier leader":    {raft.AppendEntries{Term: 3, PrevLogIndex: 5, PrevLogTerm: 3}, false},
	} {
		if got := k.contradicts(c.AppendEntries); got != c.want {
			t.Errorf("%s: contradicts: %v", name, got)
		}
	}
}

// TestLostWriteIsNeverReplaced: a directory with a lost write is not replaced, even if it is also reverted. Only
// removing the group clears that.
func TestLostWriteIsNeverReplaced(t *testing.T) {
	config := Config{FS: memfs.New(), Dir: "data", ID: 1, ClusterID: 1, Rand: rand.New(rand.NewPCG(1, 2))}
	h, err := Open(config)
	if err != nil {
		t.Fatal(err)
	}
	h.history.stopped.LostWrites = []datadir.LostWrite{{Group: 7}, {Group: 8}}
	if err := errors.Join(h.Remove(7), h.history.checkLostWrite(7)); err != nil {
		t.Error(err)
	}
	running := h.history.Verify(2, stamp.Stamp{Position: 100})
	h.Close()
	_, reopened := Open(config)
	datadir.SetMarker(config.FS, "data/"+datadir.Replacement.Clearing, true)
	_, interrupted := Open(config)
	for _, err := range []error{running, reopened, interrupted} {
		if !errors.Is(err, ErrLostWrite) || errors.Is(err, ErrReplaced) {
			t.Errorf("got %v", err)
		}
	}
}
