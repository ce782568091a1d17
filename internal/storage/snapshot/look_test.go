package snapshot

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestPreviousClusterIDs: a snapshot written under a previous cluster ID is valid here, and is marked as unusable by
// other members.
func TestPreviousClusterIDs(t *testing.T) {
	d := memfs.New()
	old, fresh := at(5), at(8)
	content := contentOf(old, 100_000)
	mustPut(t, mustOpen(t, d), old, content)

	_, err := Open(d, dir, Options{ClusterID: 9, PreviousIDs: []uint64{7}})
	if err == nil || !strings.Contains(err.Error(), "another cluster's") {
		t.Errorf("a snapshot of a cluster that the directory never belonged to: %v", err)
	}
	s, err := Open(d, dir, Options{ClusterID: 9, PreviousIDs: []uint64{7, clusterID}})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := get(s, old); err != nil || !bytes.Equal(got, content) {
		t.Errorf("the previous cluster's snapshot is read as %d bytes, %v", len(got), err)
	}
	mustPut(t, s, fresh, content)
	for _, m := range []Meta{old, fresh} {
		st, err := s.Stream(m)
		if err != nil {
			t.Fatal(err)
		}
		if former := st.HasPreviousID(); former != (m.Index == old.Index) {
			t.Errorf("the snapshot of %v is from a previous cluster: %v", m, former)
		}
		st.Close()
	}
}

// TestLookChangesNothing: files that Open would remove are kept.
func TestLookChangesNothing(t *testing.T) {
	d := memfs.New()
	s := mustOpen(t, d)
	mustPut(t, s, at(5), contentOf(at(5), 1000))
	mustPut(t, s, meta(3, 7), nil)
	if _, err := s.Create(at(9)); err != nil { // left unfinished, as if the process died
		t.Fatal(err)
	}
	d = d.KillClone()
	before := d.String()
	looked, err := Look(d, dir, Options{ClusterID: clusterID})
	if err != nil {
		t.Fatal(err)
	}
	if after := d.String(); after != before || !strings.Contains(before, tempSuffix) {
		t.Errorf("the directory was\n%sand is now\n%s", before, after)
	}
	if got := fmt.Sprint(looked.Groups()); got != "[1 3]" {
		t.Errorf("groups %v", got)
	}
	if m, ok, err := looked.Latest(1); !ok || err != nil || !sameMeta(m, at(5)) {
		t.Errorf("the newest is %v, %v, %v", m, ok, err)
	}
	if none, err := Look(d, "nowhere", Options{}); err != nil || len(none.Groups()) != 0 {
		t.Errorf("missing directory: %v, %v", none, err)
	}
}
