package node

import (
	"cmp"
	"io"
)

// Snapshot implements host.Machine.
func (m *machine[C, R]) Snapshot() (func(io.Writer) error, error) {
	if m.maySnapshot == nil {
		return m.user.Snapshot()
	}
	if err := m.maySnapshot(0); err != nil {
		return nil, err
	}
	write, err := m.user.Snapshot()
	if err != nil {
		return nil, err
	}
	return func(w io.Writer) error {
		guarded := &guardedWriter{w: w, check: m.maySnapshot}
		err := write(guarded)
		return cmp.Or(err, guarded.err) // if write ignores the writer's error, the snapshot is truncated
	}, nil
}

// Restore implements host.Machine.
func (m *machine[C, R]) Restore(r io.Reader) error { return m.user.Restore(r) }

// snapshotCheckBytes is how much of a snapshot is written between two calls of Config.MaySnapshot.
const snapshotCheckBytes = 1 << 20

// guardedWriter fails as soon as Config.MaySnapshot rejects the snapshot.
type guardedWriter struct {
	w                  io.Writer
	check              func(written int64) error
	written, checkedAt int64
	err                error // from check; all further writes fail with it
}

func (w *guardedWriter) Write(b []byte) (int, error) {
	if w.err == nil && w.written-w.checkedAt >= snapshotCheckBytes {
		w.err, w.checkedAt = w.check(w.written), w.written
	}
	if w.err != nil {
		return 0, w.err
	}
	n, err := w.w.Write(b)
	w.written += int64(n)
	return n, err
}
