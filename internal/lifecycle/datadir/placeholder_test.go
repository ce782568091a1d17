package datadir

import (
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/crashes"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// memberWithPlaceholder returns a disk whose directory "data" has a member that has run in dir.
func memberWithPlaceholder(t *testing.T, dir string) *memfs.FS {
	disk := memfs.New()
	check(t, disk.MkdirAll(dir))
	_, err := Open(disk, dir, Identity{1, 1, 7})
	_, errEpoch := NextEpoch(disk, dir, 1)
	check(t, err, errEpoch)
	if IsNested(disk, dir) {
		check(t, BlockEtcd(disk, dir))
	} else { // as earlier releases have created it
		check(t, createInDir(disk, Nested(dir), SnapDir, placeholderText))
	}
	return disk
}

func TestSwappedPlaceholder(t *testing.T) {
	current := placeholderStamp{7, 2}.text()
	for _, dir := range []string{"data", "data/member"} {
		for text, want := range map[string]Kind{
			current:                        Usable,
			current[:len(current)-5]:       Usable, // corrupt
			current[:len(placeholderText)]: Usable,
			"":                             Usable,
			placeholderStamp{7, 1}.text():  Mixed,
			placeholderStamp{8, 9}.text():  Mixed,
			placeholderText:                Mixed, // from 0.5.0
		} {
			disk := memberWithPlaceholder(t, dir)
			check(t, StampPlaceholder(disk, dir, false), StampPlaceholder(disk, dir, false))
			check(t, WriteFile(disk, findPlaceholder(disk, "data"), strings.NewReader(text)))
			if s, err := InspectWithEtcd(disk, "data"); s.Kind != want || s.Dir != dir {
				t.Errorf("%s with %q: got %s in %s, %v", dir, text, s.Kind, s.Dir, err)
			}
		}
	}
}

// TestStampAfterPowerFailure: a member never rejects its own placeholder, also if it has to create it again.
func TestStampAfterPowerFailure(t *testing.T) {
	for _, dir := range []string{"data", "data/member"} {
		write := func(d *memfs.FS) { check(t, StampPlaceholder(d, dir, false)) }
		disk := memberWithPlaceholder(t, dir)
		all := crashes.Twice(disk, write, write)
		write(disk)
		check(t, RemoveAll(disk, findPlaceholder(disk, "data")))
		for _, crashed := range append(all, crashes.During(disk, write)...) {
			if s, err := InspectWithEtcd(crashed, "data"); s.Kind != Usable {
				t.Fatalf("%s: got %s, %v, %v", dir, s.Kind, s.Err, err)
			}
		}
	}
}

// TestLostStampOfReplacedMember: the loss of one small file must not need an operator.
func TestLostStampOfReplacedMember(t *testing.T) {
	const dir = "data/member"
	disk := memberWithPlaceholder(t, dir)
	check(t, stampFile.Write(disk, dir, placeholderStamp{6, 1}.body()), StampPlaceholder(disk, dir, false),
		stampFile.Remove(disk, dir), checkPlaceholder(disk, dir))
}

func TestStampFormat(t *testing.T) {
	const want = "Stamp: 42414c5341505331" + "0700000000000000" + "0200000000000000" + "c4901a6f\n"
	if got := (placeholderStamp{7, 2}).text(); !strings.HasSuffix(got, want) {
		t.Errorf("got %q", got)
	}
}

func FuzzPlaceholder(f *testing.F) {
	f.Add(placeholderText)
	f.Add(placeholderStamp{1, 2}.text())
	f.Fuzz(func(t *testing.T, text string) {
		s, _ := parseStamp(text)
		if again, ok := parseStamp(s.text()); !ok || again != s {
			t.Errorf("%v became %v", s, again)
		}
	})
}
