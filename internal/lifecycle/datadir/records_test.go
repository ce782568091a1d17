package datadir

import (
	"bytes"
	"errors"
	"io/fs"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/readfaults"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

func diskWithDir(t *testing.T) *memfs.FS {
	disk := memfs.New()
	check(t, disk.MkdirAll("d"))
	return disk
}

func inspectForced(fsys vfs.FS, dir string) (Forced, error) {
	s, err := Inspect(fsys, dir)
	return s.Force, errors.Join(err, s.RecordErr, ioError(s.Err))
}

func lastStartIn(fsys vfs.FS, dir string) LastStart {
	s, _ := Inspect(fsys, dir)
	return s.LastStart
}

// TestForcedRecord: one that cannot be read must not pass for a missing one, or the old history would go on.
func TestForcedRecord(t *testing.T) {
	for f, want := range map[Forced][2]bool{
		{}: {false, false}, {From: 7}: {true, true}, {From: 7, HasEveryWrite: true}: {true, false},
		{From: 8}: {false, true}, {From: 8, HasEveryWrite: true}: {false, false},
	} {
		if got := [2]bool{f.Into(8), f.MayLackWrites()}; got != want {
			t.Errorf("%+v: forced into cluster 8, and in doubt: %v", f, got)
		}
		disk := diskWithDir(t)
		check(t, f.Write(disk, "d"))
		for fsys := range readfaults.Each(disk) {
			if got, err := inspectForced(fsys, "d"); (err != nil) != fsys.HasFailed() || err == nil && got != f {
				t.Errorf("%v: %+v is read as %+v, %v", fsys, f, got, err)
			}
		}
		disk.SetHook(func(memfs.Op, string) error { return syscall.EIO })
		if f.Write(disk, "d") == nil || RemoveForced(disk, "d") == nil {
			t.Error("a change has succeeded on a broken disk")
		}
		disk.SetHook(nil)
		check(t, RemoveForced(disk, "d"), RemoveForced(disk, "d"))
		if got, err := inspectForced(disk, "d"); got != (Forced{}) || err != nil {
			t.Errorf("after its removal: %+v, %v", got, err)
		}
	}
}

func TestRanThisRelease(t *testing.T) {
	disk := diskWithDir(t)
	expect := func(after string, want bool) {
		t.Helper()
		for fsys := range readfaults.Each(disk) {
			if got := lastStartIn(fsys, "d").IsThisRelease(); got && !want || !fsys.HasFailed() && got != want {
				t.Errorf("after %s, %v: got %t", after, fsys, got)
			}
		}
	}
	start := func() uint64 {
		epoch, err := NextEpoch(disk, "d", 1)
		check(t, err)
		return epoch
	}
	if RecordRelease(disk, "d") == nil {
		t.Error("a release was recorded without a start")
	}
	expect("no start", false)
	start()
	check(t, RecordRelease(disk, "d"))
	expect("a start", true)
	epoch := start()
	expect("a start of a release without the record", false)
	check(t, releaseFile.Write(disk, "d", append(u64(epoch), "0.0.1"...)))
	expect("a start of another release", false)
}

func TestTokenKeysHaveAnOwner(t *testing.T) {
	disk, owner := diskWithDir(t), TokenKeysOwner{7, "a:1"}
	if keys, err := owner.Read(disk, "d"); keys != nil || !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without a file: %q, %v", keys, err)
	}
	check(t, owner.Write(disk, "d", []byte("keys")))
	for reader, want := range map[TokenKeysOwner]string{owner: "keys", {8, "a:1"}: "", {7, "b:1"}: "", {}: ""} {
		if keys, err := reader.Read(disk, "d"); string(keys) != want || err != nil {
			t.Errorf("%+v reads %q, %v", reader, keys, err)
		}
	}
}

// TestRevisionAgesHaveAnOwner: another's ages, or ages out of order, could compact revisions too early.
func TestRevisionAgesHaveAnOwner(t *testing.T) {
	owner := Identity{ClusterID: 1, Member: 2, Incarnation: 3}
	ages := []RevisionAge{{2, time.Hour}, {5, time.Hour}, {9, 0}}
	var many []RevisionAge
	for i := range revisionAgesMax + 1 {
		many = append(many, RevisionAge{int64(i), 0})
	}
	for name, test := range map[string]struct {
		reader        Identity
		written, want []RevisionAge
	}{
		"its own":           {owner, ages, ages},
		"too many":          {owner, many, many[1:]},
		"another cluster":   {Identity{ClusterID: 9, Member: 2, Incarnation: 3}, ages, nil},
		"another member":    {Identity{ClusterID: 1, Member: 9, Incarnation: 3}, ages, nil},
		"another directory": {Identity{ClusterID: 1, Member: 2, Incarnation: 9}, ages, nil},
		"a negative age":    {owner, []RevisionAge{{2, -1}}, nil},
		"a later is older":  {owner, []RevisionAge{{2, 1}, {3, 2}}, nil},
		"a revision twice":  {owner, []RevisionAge{{2, 2}, {2, 1}}, nil},
	} {
		disk := diskWithDir(t)
		if _, err := ReadRevisionAges(disk, "d", owner); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("without a file: %v", err)
		}
		check(t, WriteRevisionAges(disk, "d", owner, test.written))
		if got, err := ReadRevisionAges(disk, "d", test.reader); err != nil || !slices.Equal(got, test.want) {
			t.Errorf("%s: got %d ages, %v", name, len(got), err)
		}
	}
}

// TestPeerKeyOutlastsAFailedRead: a member that finds no key creates one, which its cluster rejects.
func TestPeerKeyOutlastsAFailedRead(t *testing.T) {
	disk, key := diskWithDir(t), PeerKey{1, 2, 3}
	expect := func(after string, want bool) {
		t.Helper()
		for fsys := range readfaults.Each(disk) {
			got, isFound, err := ReadPeerKey(fsys, "d")
			if err != nil && !fsys.HasFailed() || err == nil && (isFound != want || want && got != key) {
				t.Errorf("after %s, %v: got %x, %t, %v", after, fsys, got, isFound, err)
			}
		}
	}
	expect("nothing", false)
	check(t, WritePeerKey(disk, "d", key))
	expect("a write", true)
	corrupt := peerKeyFile.Encode(key[:])
	corrupt[len(corrupt)-1]++
	check(t, WriteFile(disk, "d/"+peerKeyName, bytes.NewReader(corrupt)))
	expect("the corruption of one copy", true)
	check(t, WriteFile(disk, "d/"+MirrorDir+"/"+peerKeyName, bytes.NewReader(corrupt)))
	expect("the corruption of both", false)
}
