package diskfs

import (
	"encoding/binary"
	"hash/crc32"
	"strings"
	"time"

	pebble "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/balsa-raft/balsa/vfs"
)

// NewSteady is New for runs that must be repeated exactly: if Pebble does the same, so do the files. Pebble writes some
// files from goroutines of their own, and notes when it has made a file. So what it writes goes to the file only when
// it is synced or closed, and each time is the same.
func NewSteady(files vfs.FS) pebble.FS { return steady{filesystem{files}} }

type steady struct{ filesystem }

func (f steady) Create(name string, category pebble.DiskWriteCategory) (pebble.File, error) {
	made, err := f.filesystem.Create(name, category)
	if err != nil {
		return nil, err
	}
	return &steadyFile{File: made, list: strings.HasPrefix(f.PathBase(name), "MANIFEST-")}, nil
}

// steadyFile holds back what is written.
type steadyFile struct {
	pebble.File
	held []byte
	list bool // of files, with times
}

func (f *steadyFile) Write(b []byte) (int, error) {
	held := len(f.held)
	if f.held = append(f.held, b...); f.list {
		fixTimes(f.held[held:])
	}
	return len(b), nil
}

func (f *steadyFile) flush() error {
	if len(f.held) == 0 {
		return nil
	}
	_, err := f.File.Write(f.held)
	f.held = f.held[:0]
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

const (
	chunkHeadBytes = 7             // 4 checksum, 2 length, 1 kind
	fixedTime      = 1_000_000_000 // in seconds, as long as that of today
)

// processStart is before all times that this process writes.
var processStart = time.Now().Unix()

// fixTimes replaces the times in chunks of Pebble's list of files. They are numbers of 5 bytes, and hardly anything
// else looks like one of the times since the process started.
func fixTimes(b []byte) {
	now := time.Now().Unix()
	for len(b) > chunkHeadBytes {
		end := chunkHeadBytes + int(binary.LittleEndian.Uint16(b[4:]))
		if b[6] == 0 || end > len(b) {
			return // the rest of a block is empty
		}
		chunk := b[chunkHeadBytes:end]
		for i := range chunk {
			if x, n := binary.Uvarint(chunk[i:]); n == 5 && int64(x) >= processStart && int64(x) <= now {
				binary.PutUvarint(chunk[i:], fixedTime)
			}
		}
		sum := crc32.Checksum(b[6:end], castagnoli)
		binary.LittleEndian.PutUint32(b, (sum>>15|sum<<17)+0xa282ead8)
		b = b[end:]
	}
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)
