package datadir

import (
	"testing"

	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestServedLastsUntilTheNextStart: that process may serve newer state, and then crash.
func TestServedLastsUntilTheNextStart(t *testing.T) {
	fsys, want := memfs.New(), Served{Revision: 7, AuthRevision: 3}
	if err := fsys.MkdirAll("data"); err != nil {
		t.Fatal(err)
	}
	start := func() {
		if _, err := NextEpoch(fsys, "data", 1); err != nil {
			t.Fatal(err)
		}
	}
	start()
	if err := want.Write(fsys, "data"); err != nil {
		t.Fatal(err)
	}
	if got := lastStartIn(fsys, "data").Served; got != want {
		t.Errorf("after the stop: got %+v", got)
	}
	start()
	if got := lastStartIn(fsys, "data").Served; got != (Served{}) {
		t.Errorf("after the next start: got %+v", got)
	}
}
