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
	check(t, err, errEpoch, RecordRelease(disk, dir))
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

// TestPlaceholderPutBack: the stamp also counts in a db that the member does not keep, or that it keeps on request.
func TestPlaceholderPutBack(t *testing.T) {
	const dir = "data/member"
	for _, withDB := range []bool{false, true} {
		disk := memberWithPlaceholder(t, dir)
		check(t, StampPlaceholder(disk, dir, true))
		old := readStart(disk, DBPath("data"))
		check(t, StampPlaceholder(disk, dir, withDB))
		if IsPresent(disk, DBPath("data")) != withDB {
			t.Errorf("with the db %t: got the opposite", withDB)
		}
		check(t, WriteFile(disk, DBPath("data"), strings.NewReader(old)))
		if s, err := InspectWithEtcd(disk, "data"); s.Kind != Mixed {
			t.Errorf("with the db %t: got %s, %v", withDB, s.Kind, err)
		}
	}
}

// TestPlaceholderAfterRollback: an earlier release has stamped only the db, which a copy may then lack.
func TestPlaceholderAfterRollback(t *testing.T) {
	const dir = "data/member"
	disk, later := memberWithPlaceholder(t, dir), placeholderStamp{7, 2}
	check(t, StampPlaceholder(disk, dir, false))
	_, err := NextEpoch(disk, dir, 1)
	check(t, err, stampFile.Write(disk, dir, later.body()), checkPlaceholder(disk, dir))
	for release, isStale := range map[string]bool{"0.8.0": false, "0.8.1": true, "1.0.0": true} {
		epoch, err := epochFile.Read(disk, dir)
		check(t, err, releaseFile.Write(disk, dir, append(epoch, release...)))
		if err := checkPlaceholder(disk, dir); (err != nil) != isStale {
			t.Errorf("after %s: got %v", release, err)
		}
	}
	check(t, WriteFile(disk, DBPath("data"), strings.NewReader(later.text())), RecordRelease(disk, dir))
	for _, crashed := range crashes.During(disk, func(d *memfs.FS) { check(t, StampPlaceholder(d, dir, false)) }) {
		check(t, checkPlaceholder(crashed, dir))
	}
}

// TestStampAfterPowerFailure: a member never rejects its own placeholder, also if it has to create it again, or if the
// setting for the db changes.
func TestStampAfterPowerFailure(t *testing.T) {
	for _, dir := range []string{"data", "data/member"} {
		with := func(d *memfs.FS) { check(t, StampPlaceholder(d, dir, true)) }
		without := func(d *memfs.FS) { check(t, StampPlaceholder(d, dir, false)) }
		disk := memberWithPlaceholder(t, dir)
		all := append(crashes.Twice(disk, with, without), crashes.Twice(disk, without, with)...)
		without(disk)
		check(t, RemoveAll(disk, findPlaceholder(disk, "data")))
		for _, crashed := range append(all, crashes.During(disk, without)...) {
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
