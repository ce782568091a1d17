package hashicorp

import (
	"errors"
	"io"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa"
)

// textFSM appends commands to a string. Its Restore ignores read errors, as a loop over json.Decoder.More does.
type textFSM struct {
	text      string
	snapshots int
}

func (f *textFSM) Apply(l *raft.Log) any { f.text += string(l.Data); return nil }

func (f *textFSM) Snapshot() (raft.FSMSnapshot, error) {
	f.snapshots++
	return nil, errors.ErrUnsupported
}

func (f *textFSM) Restore(r io.ReadCloser) error {
	b, _ := io.ReadAll(r)
	f.text = string(b)
	return nil
}

// TestInterruptedRestore: the FSM outlives a node that stops during a restore, so the next node finds a partial state.
func TestInterruptedRestore(t *testing.T) {
	half := strings.Repeat("x", 32)
	interrupted := func() (*machine, *textFSM) {
		fsm := &textFSM{}
		m := newMachine(fsm, raft.DefaultConfig(), Options{InMemory: true})
		m.RestoreAt(io.MultiReader(strings.NewReader(half), iotest.ErrReader(syscall.ENOSPC)), 10, 1)
		return m, fsm
	}
	apply := func(m *machine, i balsa.Index) error {
		return m.Apply(slices.Values([]entry{balsa.NewEntry(i, 1, &raft.Log{Data: []byte("!")}, func(any) {})}))
	}
	t.Run("it is repeated after a full disk", func(t *testing.T) {
		m, fsm := interrupted()
		m.resumed = true
		err := errors.Join(m.RestoreAt(strings.NewReader(half+half), 10, 1), apply(m, 11))
		if want := half + half + "!"; err != nil || fsm.text != want {
			t.Errorf("state %q, error %v; want %q", fsm.text, err, want)
		}
	})
	t.Run("no log is replayed onto it after a removal", func(t *testing.T) {
		m, fsm := interrupted()
		if err := apply(m, 2); err == nil || fsm.text != half {
			t.Errorf("state %q, error %v; want no change and an error", fsm.text, err)
		}
	})
	t.Run("no snapshot is taken of it", func(t *testing.T) {
		m, fsm := interrupted()
		m.Snapshot()
		if fsm.snapshots != 0 {
			t.Error("FSM.Snapshot was called")
		}
	})
}
