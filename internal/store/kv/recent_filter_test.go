package kv

import "testing"

// TestHistoryOfDeletedKeyAfterRestart: the filter knows only the keys that exist, so it must not serve a read of an
// older revision.
func TestHistoryOfDeletedKeyAfterRestart(t *testing.T) {
	d := &bulkMemDisk{memDisk: newMemDisk(), bytes: 1 << 20}
	s := openBulk(t, d, 1<<20)
	mustApply(s, put("k", "v"))
	mustApply(s, Command{DeleteRange: &DeleteRangeRequest{Key: []byte("k")}})
	if err := s.Sync(); err != nil {
		t.Fatal(err)
	}
	r, err := openBulk(t, d, 1<<20).Range(RangeRequest{Key: []byte("k"), Revision: 2})
	if err != nil || len(r.KVs) != 1 {
		t.Fatalf("got %+v (%v), want the key as it was at revision 2", r, err)
	}
}
