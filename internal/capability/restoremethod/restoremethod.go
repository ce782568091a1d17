// Package restoremethod chooses between a state machine's Restore and RestoreAt, for a member and for the test helpers
// that imitate one. balsa.RestorerAt documents the rule.
package restoremethod

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"github.com/balsa-raft/balsa/raft"
)

// Machine is a state machine.
type Machine interface{ Restore(io.Reader) error }

// restorerAt is balsa.RestorerAt.
type restorerAt interface {
	RestoreAt(r io.Reader, i raft.Index, t raft.Term) error
}

// onDisk is balsa.OnDiskStateMachine.
type onDisk interface {
	Applied() (raft.Index, raft.Term, error)
	Sync() error
}

// method is Restore or RestoreAt.
type method struct {
	name string
	call func(io.Reader) error
}

const advice = "declare RestoreAt on the state machine's own type, with the signature of balsa.RestorerAt, and " +
	"restore the state there, unless the state machine already has it"

// Restore restores m from a snapshot whose last entry has the index i and the term t.
//
// Releases differ in which method they call, so an application may have left either one empty. Stopping at an empty
// method would drop the whole state. So if the first method is a guess, and succeeds without reading, the other one is
// called.
func Restore(m Machine, r io.Reader, i raft.Index, t raft.Term, log *slog.Logger) error {
	at, hasRestoreAt := m.(restorerAt)
	if _, mustRecordIndex := m.(onDisk); mustRecordIndex && hasRestoreAt {
		return at.RestoreAt(r, i, t)
	}
	shape := shapeOf(m)
	if !shape.mentionsRestoreAt {
		return m.Restore(r)
	}
	log = log.With("state-machine", fmt.Sprintf("%T", m))
	restore := method{"Restore", m.Restore}
	if !hasRestoreAt {
		_, err := restore.run(r, log)
		return err
	}
	restoreAt := method{"RestoreAt", func(r io.Reader) error { return at.RestoreAt(r, i, t) }}
	if shape.isCertain {
		// RestoreAt may skip a snapshot whose state it already has. Restore would then roll that state back.
		_, err := restoreAt.run(r, log)
		return err
	}
	first, second := restoreAt, method{"Restore", unlessStub(m.Restore)}
	if shape.prefersRestore {
		first, second = restore, restoreAt
	}
	log.Warn("guessed the method that restores the state machine", "method", first.name, "advice",
		"declare RestoreAt on the state machine's own type, and call the intended method there")
	// An error of the first method may be real, even before a read. The other method could restore less than all.
	left, err := first.run(r, log)
	if err != nil || left == nil {
		return err
	}
	// A state machine without state has nothing to read. But an empty Restore has not dropped the previous state.
	mayBeStub := shape.prefersRestore && !shape.overridesRestore
	if left.isEmpty && !mayBeStub {
		return nil
	}
	_, err = second.run(left, log)
	return err
}

// unread is a snapshot that a method has not read.
type unread struct {
	io.Reader
	isEmpty bool
}

// run calls the method, and returns the snapshot if the method has succeeded without reading it.
func (m method) run(r io.Reader, log *slog.Logger) (*unread, error) {
	watched := &watchedReader{from: r}
	if err := m.call(watched); err != nil || watched.wasRead {
		return nil, err
	}
	buffered := bufio.NewReader(r)
	_, err := buffered.Peek(1)
	if errors.Is(err, io.EOF) {
		return &unread{buffered, true}, nil
	}
	if err != nil {
		return nil, err
	}
	log.Warn("the state machine's "+m.name+" did not read the snapshot", "advice", advice)
	return &unread{buffered, false}, nil
}

// unlessStub wraps a Restore that is called after RestoreAt has succeeded. It may exist only to satisfy an interface,
// so an error or a panic before its first read is ignored.
func unlessStub(restore func(io.Reader) error) func(io.Reader) error {
	return func(r io.Reader) (err error) {
		watched := &watchedReader{from: r}
		defer func() {
			if !watched.wasRead {
				_ = recover()
				err = nil
			}
		}()
		return restore(watched)
	}
}

// watchedReader records whether it was read.
type watchedReader struct {
	from    io.Reader
	wasRead bool
}

func (r *watchedReader) Read(b []byte) (int, error) {
	r.wasRead = true
	return r.from.Read(b)
}
