package kv

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa"
)

// openOn opens the store on a disk.
func openOn(t *testing.T, open func() (Disk, error)) *Store {
	t.Helper()
	disk, err := open()
	if err != nil {
		t.Fatal(err)
	}
	s, err := Open(disk, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// putAt applies a put at index 7, term 3.
func putAt(t *testing.T, s *Store) {
	t.Helper()
	entry := balsa.NewEntry(7, 3, put("a", "1"), func(Response) {})
	if err := s.Apply(slices.Values([]balsa.Entry[Command, Response]{entry})); err != nil {
		t.Fatal(err)
	}
}

// TestPowerCutOnDisk: the log is compacted once Sync has returned, so from then on only the store has the writes. It
// must also persist its applied index, or entries are applied twice or never.
func TestPowerCutOnDisk(t *testing.T) { eachDisk(t, powerCutOnDisk) }

func powerCutOnDisk(t *testing.T, newDisk func() testDisk) {
	want := storeOf(put("a", "1"))
	for name, makeDurable := range map[string]func(*Store) error{
		"Sync":      func(s *Store) error { putAt(t, s); return s.Sync() },
		"Close":     func(s *Store) error { putAt(t, s); return s.Close() },
		"RestoreAt": func(s *Store) error { return s.RestoreAt(bytes.NewReader(snapshotOf(t, want)), 7, 3) },
	} {
		disk := newDisk()
		s := openOn(t, disk.open)
		if err := makeDurable(s); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if disk.crash(); name != "Close" {
			s.Close() // its remaining writes are lost
		}
		s = openOn(t, disk.open)
		if index, term, err := s.Applied(); index != 7 || term != 3 || err != nil {
			t.Errorf("after %s the store has entry %d of term %d: %v", name, index, term, err)
		}
		if s.Hash() != want.Hash() || s.Size() == 0 {
			t.Errorf("after %s the store has %s, in %d bytes", name, dump(t, s, 0), s.Size())
		}
		s.Close()
	}
}

// unsyncable is a disk whose first Sync fails. After that it is unknown what is durable.
type unsyncable struct {
	Disk
	syncs int
}

func (d *unsyncable) Sync() error {
	if d.syncs++; d.syncs == 1 {
		return io.ErrShortWrite
	}
	return nil
}

// TestFailedSyncIsReported: a failed Sync is never reported as a success.
func TestFailedSyncIsReported(t *testing.T) {
	disk := &unsyncable{Disk: newMemDisk()}
	s := openOn(t, func() (Disk, error) { return disk, nil })
	putAt(t, s)
	if err := s.Sync(); !errors.Is(err, io.ErrShortWrite) {
		t.Errorf("Sync: %v", err)
	}
	if err := s.Close(); !errors.Is(err, io.ErrShortWrite) || disk.syncs != 1 {
		t.Errorf("Close: %v, after %d syncs", err, disk.syncs)
	}
	if err := s.Sync(); err == nil {
		t.Error("a store that is closed is synced")
	}
}
