package node

import (
	"bytes"
	"errors"
	"io"
	"testing"
)

// large is a state machine with a state of 3 MiB.
type large struct{ required[Entry[int, string]] }

func (large) Snapshot() (func(io.Writer) error, error) {
	return func(w io.Writer) error {
		for range 3 << 10 {
			if _, err := w.Write(make([]byte, 1<<10)); err != nil {
				return err
			}
		}
		return nil
	}, nil
}

// errorIgnorer ignores the errors of its snapshot writer.
type errorIgnorer struct{ large }

func (h errorIgnorer) Snapshot() (func(io.Writer) error, error) {
	write, err := h.large.Snapshot()
	return func(w io.Writer) error { write(w); return nil }, err
}

// TestMaySnapshotIgnored: a truncated snapshot fails even if the state machine reports no error.
func TestMaySnapshotIgnored(t *testing.T) {
	m := newMachine(NewStateMachine(errorIgnorer{}))
	m.maySnapshot = func(written int64) error {
		if written > 0 {
			return io.ErrShortWrite
		}
		return nil
	}
	write, err := m.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	if err := write(io.Discard); err != io.ErrShortWrite {
		t.Errorf("the snapshot ends with %v", err)
	}
}

// TestMaySnapshot: MaySnapshot is called before the snapshot and after each MiB, and an error aborts the snapshot.
func TestMaySnapshot(t *testing.T) {
	no := errors.New("no")
	for allowed, want := range []int{-1, 1 << 20, 2 << 20, 3 << 20} {
		calls := 0
		m := newMachine(NewStateMachine(large{}))
		m.maySnapshot = func(written int64) error {
			if written != int64(calls)<<20 {
				t.Errorf("call %d came after %d bytes", calls, written)
			}
			if calls++; calls > allowed {
				return no
			}
			return nil
		}
		var written bytes.Buffer
		write, err := m.Snapshot()
		if want < 0 {
			if err != no {
				t.Errorf("rejected at the first call: %v", err)
			}
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		if err := write(&written); written.Len() != want || (err == no) != (want < 3<<20) {
			t.Errorf("rejected after %d calls: %d bytes, %v", allowed, written.Len(), err)
		}
	}
}
