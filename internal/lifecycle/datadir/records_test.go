package datadir

import (
	"bytes"
	"errors"
	"syscall"
	"testing"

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
