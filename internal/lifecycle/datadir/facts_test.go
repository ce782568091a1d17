package datadir

import (
	"errors"
	"math"
	"os"
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/crashes"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/readfaults"
	"github.com/balsa-raft/balsa/raft"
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
			return Manifest{Identity: Identity{5, 2, 3}, PreviousIDs: []uint64{1}}.Write(d, "data")
		}, true},
		"a restore with the same IDs": {func(d *memfs.FS) error {
			return Manifest{Identity: factsMember, PreviousIDs: []uint64{1}}.Write(d, "data")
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

func TestConcurrentUpdatesOfFacts(t *testing.T) {
	disk := diskWithFacts(t)
	var updates sync.WaitGroup
	for group := range raft.GroupID(32) {
		updates.Go(func() {
			if err := UpdateFacts(disk, "data", backUp(group)); err != nil {
				t.Error(err)
			}
		})
	}
	updates.Wait()
	if f, err := ReadFacts(disk, "data"); len(f.BackedUp) != 32 || len(factsLocks.of) > 0 {
		t.Errorf("%d groups, and %d locks are left: %v", len(f.BackedUp), len(factsLocks.of), err)
	}
}

func backUp(group raft.GroupID) func(*Facts) {
	return func(f *Facts) {
		if f.BackedUp == nil {
			f.BackedUp = map[raft.GroupID]uint64{}
		}
		f.BackedUp[group] = math.MaxUint64
	}
}

func TestPowerFailureDuringAnUpdateOfFacts(t *testing.T) {
	update := func(disk *memfs.FS) { check(t, UpdateFacts(disk, "data", backUp(1))) }
	for i, disk := range crashes.During(diskWithFacts(t), update) {
		update(disk)
		check(t, RemoveAll(disk, "data/"+factsName)) // so the copy is read
		if f, err := ReadFacts(disk, "data"); !f.ThisStart.RandomSessionIDs || len(f.BackedUp) != 1 {
			t.Errorf("crash %d: %+v, %v", i, f, err)
		}
	}
}

// TestFailedReadLosesNoFacts: an update that took the record for empty would overwrite it.
func TestFailedReadLosesNoFacts(t *testing.T) {
	disk := diskWithFacts(t)
	for fsys := range readfaults.Each(disk) {
		if s, err := Inspect(fsys, "data"); errors.Join(err, s.Err) == nil && !s.Facts.ThisStart.RandomSessionIDs {
			t.Errorf("%v: the facts are read as %+v", fsys, s.Facts)
		}
		_ = UpdateFacts(fsys, "data", backUp(1))
		if f, err := ReadFacts(disk, "data"); !f.ThisStart.RandomSessionIDs {
			t.Fatalf("%v: the facts have become %+v, %v", fsys, f, err)
		}
	}
}

// TestStoredFacts pins the encoding, and shows that the fields of a later release are read past, and then dropped.
func TestStoredFacts(t *testing.T) {
	const start = `{"owner":{"cluster":1,"incarnation":3,"previous":0},"epoch":1,` +
		`"facts":{"start":{"randomSessionIDs":true},`
	disk := diskWithFacts(t)
	check(t, factsFile.Write(disk, "data", []byte(start+`"later":[1]}}`)), UpdateFacts(disk, "data", backUp(7)))
	if body, err := factsFile.Read(disk, "data"); string(body) != start+`"backedUp":{"7":18446744073709551615}}}` {
		t.Errorf("got %s, %v", body, err)
	}
}

func TestFactsAreBounded(t *testing.T) {
	long.Test(t)
	disk := diskWithFacts(t)
	err := UpdateFacts(disk, "data", func(f *Facts) {
		for group := range raft.GroupID(factsBytesMax / 40) {
			backUp(1<<63 + group)(f)
		}
	})
	if f, errRead := ReadFacts(disk, "data"); err == nil || errRead != nil || f.BackedUp != nil {
		t.Errorf("the update: %v; then there are %d groups: %v", err, len(f.BackedUp), errRead)
	}
}

func TestFactsAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../../docs/internals/formats.md")
	check(t, err)
	for prefix, facts := range map[string]any{"": Facts{}, "start.": StartFacts{}} {
		for _, field := range reflect.VisibleFields(reflect.TypeOf(facts)) {
			name, isOmitted := strings.CutSuffix(field.Tag.Get("json"), ",omitzero")
			if !isOmitted || !strings.Contains(string(page), "\n| `"+prefix+name+"` |") {
				t.Errorf("%s needs a JSON name with omitzero, and a row under Facts in formats.md", field.Name)
			}
		}
	}
}
