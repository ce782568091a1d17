package disk

import (
	"math"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// checkLists checks that each list is complete or empty, and that their memory is accounted for. It counts their keys.
func checkLists(t *testing.T, c *counts) (keys int) {
	t.Helper()
	c.mu.RLock()
	defer c.mu.RUnlock()
	bytes := 0
	for _, b := range c.blocks {
		if len(b.live.keys) > 0 && !b.isListed() {
			t.Errorf("block %.20q lists %d of %d keys", b.first, len(b.live.keys), b.keys)
		}
		for _, key := range b.live.keys {
			keys, bytes = keys+1, bytes+listedKeyBytes+len(key)
		}
	}
	if int64(bytes) != c.listedBytes || bytes > listedBytesMax {
		t.Errorf("the lists have %d bytes, and %d are accounted for", bytes, c.listedBytes)
	}
	return keys
}

// TestListCatchesUp: a list that an old reader builds has the changes that were committed since.
func TestListCatchesUp(t *testing.T) {
	s := newWatchedStore(t)
	s.put("a", 2, 2)
	old := s.reader()
	defer old.Close()
	s.delete("a", "b")
	s.put("a", 1, 1)
	s.put("b", 1, 1)
	r := s.reader()
	defer r.Close()
	c := &r.s.counts
	c.setList(&c.blocks[0], keyList{})
	noError(t, old.listIfSparse("a", 1000))
	if keys := checkLists(t, c); keys != 2 {
		t.Errorf("%d keys are listed", keys)
	}
	checkScan(t, r, span{}, math.MaxInt64, []string{"a00000", "b00000"})
	checkScan(t, old, span{}, math.MaxInt64, []string{"a00000", "a00001"})
}

func TestListsAreBounded(t *testing.T) {
	const keys = 300
	s := newWatchedStore(t)
	s.churn("a", 2000)
	s.put(strings.Repeat("b", listedBytesMax/(keys-10)), keys, keys)
	r := s.reader()
	defer r.Close()
	if got := len(scanKeys(t, r, span{}, math.MaxInt64)); got != keys {
		t.Errorf("found %d keys", got)
	}
	checkLists(t, &r.s.counts)
}

// TestRestoredTombstoneIsFound: a snapshot has the tombstones of its compacted revision, but not the versions before
// them. They change no count, and are still events.
func TestRestoredTombstoneIsFound(t *testing.T) {
	s := newWatchedStore(t)
	deleted := kv.Version{ModRevision: 4}
	noError(t, s.disk.Commit(&kv.DiskBatch{
		Changes: []kv.DiskChange{{Key: "b", Now: kv.Stored{Version: deleted}}},
		State:   kv.DiskState{Current: 4, Compacted: 4},
	}))
	r := s.reader()
	defer r.Close()
	checkKeyScan(t, r, span{"a", "c"}, 4, []kv.Event{{Key: "b", Now: deleted}})
}
