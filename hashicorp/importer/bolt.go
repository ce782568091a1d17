package importer

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// A bbolt file starts with two meta pages: a page header, fields that begin with the magic number, and their FNV-1a.
const (
	pageHeaderBytes = 16
	metaPageBytes   = 56
	boltMagic       = 0xED0CDAED
)

func isBolt(path string) (bool, error) {
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	var magic [4]byte
	if _, err := f.ReadAt(magic[:], pageHeaderBytes); err != nil && err != io.EOF {
		return false, err
	}
	return binary.NativeEndian.Uint32(magic[:]) == boltMagic, nil
}

// openLog opens a bbolt file of raft-boltdb or raft-wal. It returns nil for any other bbolt file.
func (s *source) openLog(ctx context.Context, path string) (log *logStore, err error) {
	defer recoverBolt(path, &err, debug.SetPanicOnFault(true))
	db, err := bbolt.Open(path, 0, &bbolt.Options{ReadOnly: true, Timeout: 100 * time.Millisecond})
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return nil, fmt.Errorf("%s is locked, so the server is still running: stop all old processes first", path)
	case errors.Is(err, fs.ErrPermission):
		return nil, err
	case err != nil:
		return nil, corrupt("open %s: %v", path, err)
	}
	tx, err := s.begin(db)
	if err != nil {
		return nil, err
	}
	if err := checkAcyclic(path, tx.Cursor().Bucket()); err != nil {
		return nil, err
	}
	meta, logs, stable := tx.Bucket([]byte("wal-meta")), tx.Bucket([]byte("logs")), tx.Bucket([]byte("conf"))
	if err := checkAcyclic(path, meta, logs, stable); err != nil {
		return nil, err
	}
	switch {
	case meta != nil:
		if log, err = s.openWAL(ctx, filepath.Dir(path), meta.Get([]byte("m"))); err != nil {
			return nil, err
		}
	case logs != nil && stable != nil:
		log = boltLog(path, logs, stable)
	default:
		return nil, nil
	}
	valid, err := validMetaPages(path, int64(db.Info().PageSize))
	log.torn = log.torn || !valid
	return log, err
}

// checkAcyclic fails if a page of one of the buckets is its own descendant. A cursor would take all memory there.
//
// It cannot use internal/server/etcddata/pages.go: a program may combine this module with another version of Balsa's.
func checkAcyclic(path string, buckets ...*bbolt.Bucket) error {
	const leafPage, elementBytes = 2, 16
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	var pageBytes int64
	var pending []uint64
	for _, b := range buckets {
		if b != nil && b.Root() != 0 { // otherwise it is inside its parent's page
			pageBytes, pending = int64(b.Tx().DB().Info().PageSize), append(pending, uint64(b.Root()))
		}
	}
	isBranch := map[uint64]bool{}
	for head := make([]byte, pageHeaderBytes); len(pending) > 0; {
		page := pending[len(pending)-1]
		pending = pending[:len(pending)-1]
		if _, err := f.ReadAt(head, int64(page)*pageBytes); err != nil {
			return corrupt("%s: page %d: %v", path, page, err)
		}
		if binary.NativeEndian.Uint16(head[8:]) == leafPage {
			continue
		}
		elements := make([]byte, elementBytes*int(binary.NativeEndian.Uint16(head[10:])))
		_, err := f.ReadAt(elements, int64(page)*pageBytes+pageHeaderBytes)
		if err != nil || len(elements) == 0 || isBranch[page] {
			return corrupt("%s: page %d is invalid, or is used twice", path, page)
		}
		isBranch[page] = true
		for element := range slices.Chunk(elements, elementBytes) {
			pending = append(pending, binary.NativeEndian.Uint64(element[8:]))
		}
	}
	return nil
}

// validMetaPages checks both meta pages. If one is invalid, bbolt silently uses the other, which can undo the last
// transaction.
func validMetaPages(path string, pageBytes int64) (bool, error) {
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	for page := range int64(2) {
		var meta [metaPageBytes + 8]byte
		if _, err := f.ReadAt(meta[:], page*pageBytes+pageHeaderBytes); err != nil {
			return false, err
		}
		sum := fnv.New64a()
		sum.Write(meta[:metaPageBytes])
		if sum.Sum64() != binary.NativeEndian.Uint64(meta[metaPageBytes:]) {
			return false, nil
		}
	}
	return true, nil
}

func boltLog(path string, logs, stable *bbolt.Bucket) *logStore {
	term := uint64(math.MaxUint64) // if the StableStore is another file
	if b := stable.Get([]byte("CurrentTerm")); len(b) == 8 {
		term = binary.BigEndian.Uint64(b)
	}
	first, _ := logs.Cursor().First()
	return &logStore{empty: first == nil, cursor: func() cursor { return boltCursor(path, logs.Cursor(), term) }}
}

// boltCursor reads raft-boltdb's bucket: the keys are big-endian indexes, and the values are raft.Log in MessagePack.
func boltCursor(path string, c *bbolt.Cursor, currentTerm uint64) cursor {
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
		if e.Term > currentTerm { // it would make a lagging server the most advanced
			return nil, corrupt("%s: entry %d has term %d, above the server's %d", path, e.Index, e.Term, currentTerm)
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

var msgpack = func() *codec.MsgpackHandle {
	h := new(codec.MsgpackHandle)
	h.ErrorIfNoField = true // a corrupt field name would leave the field empty
	return h
}()

func decodeMsgpack(b []byte, into any) error { return codec.NewDecoderBytes(b, msgpack).Decode(into) }
