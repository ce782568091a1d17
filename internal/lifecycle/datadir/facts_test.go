package datadir

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/vfs/memfs"
)

var factsMember = Identity{ClusterID: 1, Member: 2, Incarnation: 3}

// diskWithFacts returns a member in "data" that has started, and has recorded RandomSessionIDs.
func diskWithFacts(t *testing.T) *memfs.FS {
	t.Helper()
	disk := memfs.New()
	errDir := disk.MkdirAll("data")
	_, errOpen := Open(disk, "data", factsMember)
	_, errEpoch := NextEpoch(disk, "data", 1)
	err := UpdateFacts(disk, "data", func(f *Facts) { f.ThisStart.RandomSessionIDs = true })
	if err := errors.Join(errDir, errOpen, errEpoch, err); err != nil {
		t.Fatal(err)
	}
	return disk
}

// TestFactsAreVoid: each event is made as by a release that does not know the file.
func TestFactsAreVoid(t *testing.T) {
	for name, c := range map[string]struct {
		event  func(*memfs.FS) error
		isVoid bool
	}{
		"nothing": {func(*memfs.FS) error { return nil }, false},
		"a start": {func(d *memfs.FS) error { _, err := NextEpoch(d, "data", 1); return err }, true},
		"a replacement": {func(d *memfs.FS) error {
			return identityFile.Write(d, "data", Identity{ClusterID: 1, Member: 2, Incarnation: 4}.body())
		}, true},
		"a forced new cluster": {func(d *memfs.FS) error {
			return Manifest{Identity: Identity{5, 2, 3}, Former: []uint64{1}}.Write(d, "data")
		}, true},
		"a restore with the same IDs": {func(d *memfs.FS) error {
			return Manifest{Identity: factsMember, Former: []uint64{1}}.Write(d, "data")
		}, true},
		"the member is moved aside": {func(d *memfs.FS) error { return identityFile.Remove(d, "data") }, true},
	} {
		disk := diskWithFacts(t)
		errEvent := c.event(disk)
		f, err := ReadFacts(disk, "data")
		if errEvent != nil || err != nil || reflect.ValueOf(f).IsZero() != c.isVoid {
			t.Errorf("after %s: %+v, %v, %v", name, f, errEvent, err)
		}
	}
}

// TestCorruptFacts: one copy suffices, and an update repairs the other. The loss of both is never hidden.
func TestCorruptFacts(t *testing.T) {
	corrupt := func(disk *memfs.FS, name string) {
		if err := WriteFile(disk, "data/"+name, strings.NewReader("garbage")); err != nil {
			t.Fatal(err)
		}
	}
	disk := diskWithFacts(t)
	for _, name := range []string{factsName, factsName + copySuffix, factsName} {
		corrupt(disk, name)
		f, err := ReadFacts(disk, "data")
		err = errors.Join(err, UpdateFacts(disk, "data", func(*Facts) {}))
		if err != nil || !f.ThisStart.RandomSessionIDs {
			t.Fatalf("with a corrupt %s: %+v, %v", name, f, err)
		}
	}
	corrupt(disk, factsName)
	corrupt(disk, factsName+copySuffix)
	errUpdate := UpdateFacts(disk, "data", func(f *Facts) { f.ThisStart.RandomSessionIDs = true })
	if _, err := ReadFacts(disk, "data"); !errors.Is(err, ErrCorrupt) || !errors.Is(errUpdate, ErrCorrupt) {
		t.Errorf("with two corrupt copies: %v, and %v", err, errUpdate)
	}
}
