package wal

import (
	"errors"
	"testing"

	"github.com/balsa-raft/balsa/vfs/memfs"
)

// readOnly is a hook that fails every operation that would modify the disk.
func readOnly(op memfs.Op, _ string) error {
	switch op {
	case memfs.OpOpen, memfs.OpList, memfs.OpReadAt:
		return nil
	}
	return errors.New("this changes the disk")
}

// TestReadIsOpenWithoutChanges: whatever state the log was left in, Read finds the same as Open, and writes nothing.
func TestReadIsOpenWithoutChanges(t *testing.T) {
	for _, words := range []string{
		"", "open", "open prepare", "open append", "open append append prepare", "open append open open",
		"open append rotate append",
		"open append rotate forget open prepare",
		"open append rotate forget append open append",
	} {
		f := startAfter(t, words)
		disk := f.disk.KillClone()
		disk.SetHook(readOnly)
		r, err := Read(disk, dir, small)
		if err != nil {
			t.Errorf("%q: %v", words, err)
			continue
		}
		if err := f.acked.diff(r.log); err != nil {
			t.Errorf("%q: %v", words, err)
		}
		if err := r.Close(); err != nil {
			t.Errorf("%q: %v", words, err)
		}
	}
}

// TestReadRejectsCorruption: Read rejects a log that Open would reject.
func TestReadRejectsCorruption(t *testing.T) {
	f := startAfter(t, "open append append append")
	disk := f.disk.KillClone()
	if err := disk.Flip(segmentPath(1), blockBytes+50, 1); err != nil {
		t.Fatal(err)
	}
	if _, err := Read(disk, dir, small); !errors.Is(err, ErrCorrupt) {
		t.Errorf("Read returned %v, want a corruption error", err)
	}
}
