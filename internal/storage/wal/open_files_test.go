package wal

import (
	"errors"
	"testing"

	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// keepsOpenFiles is a file system that cannot replace an open file, like a network share on Windows.
type keepsOpenFiles struct {
	vfs.FS
	opened map[string]int // only by Open: Create is for temporary names
}

type countedFile struct {
	vfs.File
	closed func()
}

func (f *countedFile) Close() error {
	f.closed()
	return f.File.Close()
}

func (k keepsOpenFiles) Open(name string) (vfs.File, error) {
	f, err := k.FS.Open(name)
	if err != nil {
		return nil, err
	}
	k.opened[name]++
	return &countedFile{f, func() { k.opened[name]-- }}, nil
}

func (k keepsOpenFiles) Rename(from, to string) error {
	if k.opened[to] > 0 {
		return errors.New("access denied: " + to + " is open")
	}
	return k.FS.Rename(from, to)
}

// TestRestartsWithoutWrites: each replaces the segment of the start before.
func TestRestartsWithoutWrites(t *testing.T) {
	d := memfs.New()
	l := mustOpen(t, d, small)
	m := fill(t, l, model{}, 1, 0)
	for range 3 {
		err := l.Close()
		if err != nil {
			t.Fatal(err)
		}
		l, err = Open(keepsOpenFiles{d, map[string]int{}}, dir, small)
		if err != nil {
			t.Fatal(err)
		}
	}
	mustRecover(t, d, small, m)
}
