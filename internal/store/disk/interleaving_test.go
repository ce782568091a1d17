package disk

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/balsa-raft/balsa/internal/dev/testkit/pause"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

func openEmptyStore(t *testing.T) *store {
	d, err := Open(Options{Dir: t.TempDir(), UnsafeNoFsync: true, Deterministic: true})
	noError(t, err)
	t.Cleanup(func() { d.Close() })
	return d.(*store)
}

// TestReaderDuringACommit: a reader claims no revision of which it lacks a change.
func TestReaderDuringACommit(t *testing.T) {
	s := openEmptyStore(t)
	state := s.State()
	noError(t, s.Commit(put(&state, nil)))
	expectReader := func(when string, complete, current int64) {
		r, err := s.newReader()
		noError(t, err)
		defer r.Close()
		if r.complete != complete || r.current != current {
			t.Errorf("%s: complete at %d of %d, want %d of %d", when, r.complete, r.current, complete, current)
		}
	}
	pause.AtLock(t, &s.counts.mu, func() { s.write(put(&state, nil), 100) }, func() { expectReader("before", 2, 2) })
	expectReader("after", 3, 3)
	part := put(&state, nil)
	part.State.Current--
	noError(t, s.Commit(part))
	expectReader("after a part of a command", 3, 4)
}

// TestCommitWhileAReaderOpens commits when Pebble inspects the bounds of an iterator, whose view is fixed by then.
func TestCommitWhileAReaderOpens(t *testing.T) {
	var meanwhile atomic.Pointer[func()]
	original, pausing := comparer, *comparer
	pausing.Split = func(key []byte) int {
		if do := meanwhile.Load(); do != nil && bytes.Equal(key, endOfVersions) {
			meanwhile.Store(nil)
			(*do)()
		}
		return original.Split(key)
	}
	comparer = &pausing
	t.Cleanup(func() { comparer = original })
	s := openEmptyStore(t)
	state := s.State()
	batch := put(&state, nil)
	meanwhile.Store(new(func() { noError(t, s.Commit(batch)) }))

	r, err := s.newReader()
	noError(t, err)
	defer r.Close()
	isCommitted := s.State() == state
	_, found, err := r.Find(batch.Changes[0].Key, state.Current, false)
	if !isCommitted || found || err != nil {
		t.Fatalf("the commit has missed the moment: committed %v, found %v, %v", isCommitted, found, err)
	}
	if max(r.complete, r.current) >= state.Current {
		t.Errorf("the reader is complete at %d of %d, but lacks revision %d", r.complete, r.current, state.Current)
	}
}

// TestFailedReplacement: until the placeholder is the store in use, it is not written, and the corrupt store stays
// whole.
func TestFailedReplacement(t *testing.T) {
	s, fs := newModelTest(t, 0).markedClone()
	noError(t, s.startWriting())
	before, err := fs.List("d/store-1")
	noError(t, err)
	fs.SetHook(func(op memfs.Op, name string) error {
		if op == memfs.OpRename && strings.HasPrefix(name, "d/"+currentFile) {
			return errors.New("injected")
		}
		return nil
	})
	state := s.State()
	if err := s.Commit(put(&state, nil)); err == nil || s.written.Load() == state.Current {
		t.Errorf("revision %d is written: %v", s.written.Load(), err)
	}
	if after, _ := fs.List("d/store-1"); !slices.Equal(before, after) {
		t.Errorf("the corrupt store had %v, and has %v", before, after)
	}
}

// TestRestoreWhileARebuildWaits: the rebuilt store must not replace the restored one, which is newer.
func TestRestoreWhileARebuildWaits(t *testing.T) {
	s := openEmptyStore(t)
	f := s.dataDir
	f.EvidenceDir = t.TempDir()
	f.replacing.Store(&corruptionError{wholeStore, "test"})
	var err error
	pause.AtLock(t, &f.retiring, func() { err = s.makeCurrent(true) }, func() { f.replacing.Store(nil) })
	if !errors.Is(err, errReplaced) {
		t.Errorf("got %v", err)
	}
}

// TestRecentLogIsCompleteSince: it has each revision after since, and no earlier one.
func TestRecentLogIsCompleteSince(t *testing.T) {
	r := recent{bytesMax: 100}
	for revision := int64(1); revision < 20; revision++ {
		r.add("k", revision, 1)
		if n := r.halves.len(); n != revision-r.since {
			t.Fatalf("at revision %d: %d deltas since %d", revision, n, r.since)
		}
	}
}

// syncCountingFile counts the bytes that are durable.
type syncCountingFile struct {
	vfs.File
	written, synced int
}

func (f *syncCountingFile) Write(b []byte) (int, error) {
	f.written += len(b)
	return len(b), nil
}

func (f *syncCountingFile) Sync() error {
	f.synced = f.written
	return nil
}

func (f *syncCountingFile) SyncData() error { return f.Sync() }

func TestSyncIncludesTheBuffer(t *testing.T) {
	for _, sync := range []func(*guardedFile) error{(*guardedFile).Sync, (*guardedFile).SyncData} {
		file := &syncCountingFile{}
		noError(t, sync(&guardedFile{File: file, g: &guard{stopped: func() error { return nil }}, buffer: []byte("x")}))
		if file.synced != 1 {
			t.Errorf("%d bytes are durable", file.synced)
		}
	}
}
