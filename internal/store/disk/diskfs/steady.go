package diskfs

import (
	"encoding/binary"
	"hash/crc32"
	"strings"
	"time"

	pebble "github.com/cockroachdb/pebble/v2/vfs"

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
	return &steadyFile{File: created, isManifest: strings.HasPrefix(f.PathBase(name), "MANIFEST-")}, nil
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
		fixTimes(f.buffered[start:])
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

const (
	chunkHeadBytes = 7             // 4 checksum, 2 length, 1 kind
	fixedTime      = 1_000_000_000 // Unix seconds; its varint is as long as that of the current time
)

// processStart is a lower bound on all timestamps that this process writes.
var processStart = time.Now().Unix()

// fixTimes replaces the timestamps in MANIFEST chunks. They are varints of 5 bytes, and other data is very unlikely to
// decode to a time since the process started.
func fixTimes(b []byte) {
	now := time.Now().Unix()
	for len(b) > chunkHeadBytes {
		end := chunkHeadBytes + int(binary.LittleEndian.Uint16(b[4:]))
		if b[6] == 0 || end > len(b) {
			return // the rest of the block is padding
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
