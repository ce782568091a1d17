package disk

import (
	"bytes"
	"errors"
	"runtime"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
)

// Pebble frees the garbage in a blob file by rewriting it. Version 2.1.7 does not handle the errors of that:
//
//   - After a failed read of the input, it keeps its buffers and its reference to the file, and then panics.
//   - It reports no error to BackgroundError, and retries at once. Each attempt leaks a descriptor and a goroutine.
//
// A rewrite can fail safely only when it creates its output, which precedes its reads. So the store verifies the input
// at that point, and keeps a copy in memory. If a read fails later, Pebble gets the bytes from that copy.
//
// If a version of Pebble takes these steps in another order, the store starts no further rewrite. A blob file is then
// freed only when no table refers to it.

// copyMemtablesMax bounds that copy, in memtables. A flush writes no larger file. A larger one is only verified, so
// corruption that appears during its rewrite ends the process. The store is marked by then, and the next start repairs
// it.
const copyMemtablesMax = 2

// blobRewrite is the state of a store's rewrites. Pebble runs one at a time.
type blobRewrite struct {
	input     atomic.Pointer[rewriteInput] // nil between rewrites
	hasFailed atomic.Bool                  // no further rewrite starts
}

type rewriteInput struct {
	file       checkpoint.File
	content    []byte // the verified copy, if there is one
	isVerified bool
}

func (r *blobRewrite) onBegin(info pebble.BlobFileRewriteInfo) {
	name := info.Input.DiskFileNum.String() + pebblefmt.BlobSuffix
	r.input.Store(&rewriteInput{file: checkpoint.File{Name: name, Size: int64(info.Input.Size)}})
}

var errRewriteOrder = pebblefmt.Unsupported("rewrite order", errors.New("the input was not verified first"))

// prepareRewrite verifies and copies the input of the rewrite that is about to create its output.
func (s *store) prepareRewrite() error {
	if err := s.stopped(); err != nil {
		return err
	}
	input := s.rewrite.input.Load()
	if input == nil {
		s.stopRewrites(errRewriteOrder)
		return errRewriteOrder
	}
	file := input.file
	if file.Size > copyMemtablesMax*max(s.dataDir.MemtableBytes, flushFileBytesMin) {
		s.rewrite.input.Store(&rewriteInput{file: file, isVerified: true}) // or the rewrite ends with the error
		return s.verifyCached(file.Name, file.Size)
	}
	at := fspath.Join(s.dataDir.store(s.number), file.Name)
	content, err := s.readWhole(at, file.Size)
	if err != nil {
		return readError(at, err)
	}
	if err := s.VerifyFile(file, bytes.NewReader(content)); err != nil {
		return readError(at, err)
	}
	s.rewrite.input.Store(&rewriteInput{file, content, true})
	return nil
}

// readWhole reads a file at the pace of a compaction.
func (s *store) readWhole(name string, size int64) ([]byte, error) {
	file, err := s.dataDir.openStored(name, false)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	content := make([]byte, size)
	for at := int64(0); at < size; at += pebblefmt.VerifyBytes {
		part := content[at:min(at+pebblefmt.VerifyBytes, size)]
		if n, err := file.ReadAt(part, at); n < len(part) {
			return nil, err
		}
		runtime.Gosched()
		s.pace.throttle.pauseCompaction()
	}
	return content, nil
}

// readCopy fills b from the copy of a file, and reports whether there is one.
func (r *blobRewrite) readCopy(name string, b []byte, offset int64) bool {
	input := r.input.Load()
	if input == nil || input.file.Name != fspath.Base(name) || offset+int64(len(b)) > int64(len(input.content)) {
		return false
	}
	copy(b, input.content[offset:])
	return true
}

// onRewriteEnd is called by Pebble, which holds its locks.
func (s *store) onRewriteEnd(info pebble.BlobFileRewriteInfo) {
	input, err := s.rewrite.input.Swap(nil), info.Err
	if err == nil && (input == nil || !input.isVerified) {
		err = errRewriteOrder
	}
	if errors.Is(err, ErrUnsupportedPebble) {
		s.stopRewrites(err)
		return
	}
	if err == nil || errors.Is(err, errOpening) || errors.Is(err, pebble.ErrCancelledCompaction) {
		return
	}
	s.reportUnlessStopped(wrap(err))
	// Reported corruption leaves the store running: if it is the last copy, it serves the keys that it can read.
	if !errors.Is(err, errCorrupt) || s.dataDir.found.Load() == nil {
		s.fail(err)
	}
	s.rewrite.hasFailed.Store(true)
}

// stopRewrites is for a cause that does not stop the store.
func (s *store) stopRewrites(cause error) {
	if !s.rewrite.hasFailed.Swap(true) {
		s.logger.Warn("stopped rewriting blob files; disk space is freed more slowly", "error", cause)
	}
}
