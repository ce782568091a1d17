package host

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestLogOutlivesAFailedSnapshot: as long as no snapshot can be written the log is kept, and a restart finds all of it.
func TestLogOutlivesAFailedSnapshot(t *testing.T) {
	for _, op := range []memfs.Op{memfs.OpCreate, memfs.OpWriteAt, memfs.OpSync, memfs.OpRename} {
		c := compacting(t, 1)
		m := c.elect(1)
		m.fs.SetHook(func(is memfs.Op, name string) error {
			if is == op && strings.HasPrefix(name, "data/snapshots") {
				return errors.New("there is no space")
			}
			return nil
		})
		c.fill(m, 0, 60)
		if m.first() > 1 {
			t.Errorf("%v fails, and the log starts with entry %d", op, m.first())
		}
		if names, err := m.fs.List("data/snapshots"); err != nil || len(names) > 0 {
			t.Errorf("%v fails, and the disk fills up with %q: %v", op, names, err)
		}
		m.kill()
		m.start()
		c.fill(c.elect(1), 60, 60)
		expect(t, "commands that were applied", len(m.machine.commands), 120)
		if m.first() == 1 {
			t.Errorf("%v no longer fails, and the log still starts with entry 1", op)
		}
	}
}

// halfway is a state machine that fails while it writes its state.
type halfway struct{ *recorder }

func (halfway) Snapshot() (func(io.Writer) error, error) {
	return func(w io.Writer) error {
		_, err := io.WriteString(w, "half of it")
		return errors.Join(err, errors.New("out of luck"))
	}, nil
}

// TestHalfOfASnapshotIsRemoved: a state machine fails to write its state, and no partial snapshot is left. Otherwise
// each attempt would use disk space.
func TestHalfOfASnapshotIsRemoved(t *testing.T) {
	c := compacting(t, 1)
	m := c.elect(1)
	m.group.onApplier().machine = halfway{m.machine}
	c.fill(m, 0, 60)
	names, err := m.fs.List("data/snapshots")
	if err != nil || len(names) > 0 || !strings.Contains(m.log.String(), "out of luck") {
		t.Errorf("there are %q: %v", names, err)
	}
	expect(t, "the first entry", m.first(), 1)
}

// TestOneSnapshotAtATime: while the disk is slow, a state machine does not have to pin more and more snapshots.
func TestOneSnapshotAtATime(t *testing.T) {
	c := compacting(t, 1)
	m := c.elect(1)
	m.stalled[PartSnapshotter] = true
	c.fill(m, 0, 100)
	expect(t, "snapshots that are to be written", len(m.group.toSnapshot.Queued()), 1)
	m.stalled[PartSnapshotter] = false
	c.fill(m, 100, 30)
	if m.first() < 100 {
		t.Errorf("the disk has recovered, and the log still starts with entry %d", m.first())
	}
}
