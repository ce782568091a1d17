package diskfs

import (
	"time"

	pebble "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
	"github.com/balsa-raft/balsa/vfs"
)

// NewSteady is New for deterministic runs: the same Pebble operations produce the same files. Pebble writes some files
// from background goroutines, and records the creation time of each table. So writes are buffered until the file is
// synced or closed, and those timestamps are replaced with a constant.
func NewSteady(files vfs.FS) pebble.FS { return steady{filesystem{files}} }

type steady struct{ filesystem }

func (f steady) Create(name string, category pebble.DiskWriteCategory) (pebble.File, error) {
	created, err := f.filesystem.Create(name, category)
	if err != nil {
		return nil, err
	}
	return &steadyFile{File: created, isManifest: pebblefmt.IsManifest(name)}, nil
}

// steadyFile buffers writes until Sync or Close.
type steadyFile struct {
	pebble.File
	buffered   []byte
	isManifest bool // it is a MANIFEST, which contains timestamps
}

func (f *steadyFile) Write(b []byte) (int, error) {
	start := len(f.buffered)
	if f.buffered = append(f.buffered, b...); f.isManifest {
		pebblefmt.FixTimes(f.buffered[start:], processStart, time.Now())
	}
	return len(b), nil
}

func (f *steadyFile) flush() error {
	if len(f.buffered) == 0 {
		return nil
	}
	_, err := f.File.Write(f.buffered)
	f.buffered = f.buffered[:0]
	return err
}

func (f *steadyFile) Sync() error {
	if err := f.flush(); err != nil {
		return err
	}
	return f.File.Sync()
}

func (f *steadyFile) SyncData() error { return f.Sync() }

func (f *steadyFile) Close() error {
	err := f.flush()
	if errClose := f.File.Close(); err == nil {
		err = errClose
	}
	return err
}

// processStart is a lower bound on all timestamps that this process writes.
var processStart = time.Now()
