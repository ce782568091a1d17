package importer

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// isBolt reports whether the file has bbolt's magic number, which follows a page header of 16 bytes.
func isBolt(path string) (bool, error) {
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	var magic [4]byte
	if _, err := f.ReadAt(magic[:], 16); err != nil && err != io.EOF {
		return false, err
	}
	return binary.NativeEndian.Uint32(magic[:]) == 0xED0CDAED, nil
}

// openLog opens a bbolt file of raft-boltdb or raft-wal. It returns nil for any other bbolt file.
func (s *source) openLog(ctx context.Context, path string) (log *logStore, err error) {
	defer recoverBolt(path, &err, debug.SetPanicOnFault(true))
	db, err := bbolt.Open(path, 0, &bbolt.Options{ReadOnly: true, Timeout: 100 * time.Millisecond})
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return nil, fmt.Errorf("%s is locked, so the server is still running: stop all servers first", path)
	case errors.Is(err, fs.ErrPermission):
		return nil, err
	case err != nil:
		return nil, corrupt("open %s: %v", path, err)
	}
	tx, err := s.begin(db)
	if err != nil {
		return nil, err
	}
	if meta := tx.Bucket([]byte("wal-meta")); meta != nil {
		return s.openWAL(ctx, filepath.Dir(path), meta.Get([]byte("m")))
	}
	logs := tx.Bucket([]byte("logs"))
	if logs == nil || tx.Bucket([]byte("conf")) == nil {
		return nil, nil
	}
	first, _ := logs.Cursor().First()
	return &logStore{empty: first == nil, cursor: func() cursor { return boltCursor(path, logs.Cursor()) }}, nil
}

// boltCursor reads raft-boltdb's bucket: the keys are big-endian indexes, and the values are raft.Log in MessagePack.
func boltCursor(path string, c *bbolt.Cursor) cursor {
	step, previous := c.First, uint64(0)
	return func() (_ *raft.Log, err error) {
		defer recoverBolt(path, &err, debug.SetPanicOnFault(true))
		key, value := step()
		if key == nil {
			return nil, nil
		}
		e := new(raft.Log)
		// The FSM may keep the command after the file is unmapped.
		if err := decodeMsgpack(bytes.Clone(value), e); err != nil {
			return nil, corrupt("%s: the entry after %d: %v", path, previous, err)
		}
		if len(key) != 8 || binary.BigEndian.Uint64(key) != e.Index || e.Index <= previous {
			return nil, corrupt("%s: the entry after %d has a wrong index", path, previous)
		}
		step, previous = c.Next, e.Index
		return e, nil
	}
}

// recoverBolt turns a panic into an error: bbolt panics on a corrupt page, and faults on a truncated file.
func recoverBolt(path string, err *error, panicOnFault bool) {
	debug.SetPanicOnFault(panicOnFault)
	if r := recover(); r != nil {
		*err = corrupt("read %s: %v", path, r)
	}
}

var msgpack codec.MsgpackHandle

func decodeMsgpack(b []byte, into any) error { return codec.NewDecoderBytes(b, &msgpack).Decode(into) }
