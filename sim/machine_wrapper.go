package sim

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"reflect"
	"runtime/debug"
	"strings"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/host/restoremethod"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/fault"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// visitor wraps and checks one instance of the application's state machine: that of a member's process, or the
// reference. It implements cluster.Embedded.
type visitor[C, R any] struct {
	*trial[C, R]
	m           *cluster.Member // nil for the reference
	name        record.Mention
	machine     balsa.StateMachine[C, R]
	disk        *embeddedDisk[C, R]
	lastApplied raft.Index  // the index of the last applied command
	origin      string      // where the state comes from
	calls       int         // the number of calls in progress
	applying    *host.Entry // the entry that Apply is processing, or nil
	openErr     error       // the error from opening it
	errored     bool        // it has returned an error, so its state is unknown
}

// Open creates the state machine, or opens the one on its disk.
func (v *visitor[C, R]) Open() {
	v.openErr = v.call("New", func() (err error) {
		if v.disk == nil {
			v.machine = v.New()
		} else {
			v.machine, err = v.disk.Open()
		}
		if err == nil {
			err = balsa.CheckStateMachine(v.machine)
		}
		if _, ok := v.machine.(balsa.OnDiskStateMachine); err == nil && v.disk != nil && !ok {
			err = fmt.Errorf("%T does not implement balsa.OnDiskStateMachine", v.machine)
		}
		return err
	})
	if v.openErr != nil {
		v.machine = nil
	}
	if v.machine != nil {
		v.opened = append(v.opened, v.machine)
	}
}

// errEnded is returned to the host once the run has failed.
var errEnded = errors.New("the run has ended")

// call calls the state machine. An error or a panic fails the run, except for an error that an injected disk fault
// explains.
func (v *visitor[C, R]) call(what string, f func() error) (err error) {
	if !v.since.IsZero() {
		time.Sleep(time.Until(v.since.Add(v.w.Now)))
	}
	if v.m != nil && v.disk != nil {
		fault.CallsEmbedded(v.w, v.m, what)
	}
	v.calls++
	defer func() {
		v.calls--
		switch r := recover().(type) {
		case nil:
		case cluster.Died:
			v.torn[v.machine] = true
			panic(r)
		default:
			v.w.Fail("No Panic", "%s: %s%s: %v (%s)", v.name, what, v.ofEntry(), r, v.history())
			v.w.Failure.Stack = ownStack(string(debug.Stack()))
			err = errEnded
		}
	}()
	if err := f(); err != nil {
		if v.tolerates(err) {
			return err
		}
		v.w.Fail("No Error", "%s: %s%s: %v (%s)", v.name, what, v.ofEntry(), err, v.history())
		return errEnded
	}
	if v.w.Failure != nil {
		return errEnded
	}
	return nil
}

// ownStack returns the state machine's part of a stack trace: from the panic down to its caller in this package.
func ownStack(stack string) string {
	if i := strings.Index(stack, "\npanic("); i >= 0 {
		stack = stack[i+1:]
	}
	if i := strings.Index(stack, "\ngithub.com/balsa-raft/balsa/sim.(*visitor["); i >= 0 {
		stack = stack[:i]
	}
	return stack
}

// history describes where the state machine's state came from, for messages.
func (v *visitor[C, R]) history() string {
	switch {
	case v.origin == "":
		return fmt.Sprintf("after entry %d", v.lastApplied)
	case v.m == nil:
		return fmt.Sprintf("after entry %d; it %s", v.lastApplied, v.origin)
	}
	return fmt.Sprintf("incarnation %d of the member, after entry %d; it %s", v.m.Incarnation, v.lastApplied, v.origin)
}

// Apply implements cluster.Embedded.
func (v *visitor[C, R]) Apply(batch []host.Entry) error {
	return v.withDiskError("Apply", func() error { return v.apply(batch) })
}

func (v *visitor[C, R]) apply(batch []host.Entry) error {
	for i := range batch {
		v.expected(&batch[i])
	}
	if v.w.Failure != nil {
		return errEnded
	}
	replies, err := v.applyBatch(batch)
	if err != nil {
		return err
	}
	for i, a := range replies {
		e := &batch[i]
		x := v.applied[e.Index]
		if v.m != nil && v.w.Story != nil {
			v.m.Logf("applies entry %d, %s: %s", e.Index, x.command, show(a))
		}
		if !v.equal(a, x.reply) {
			v.w.Fail("Same Answers", "%s replies to entry %d, %s, with %s, and %s with %s (%s)",
				v.name, e.Index, x.command, show(a), v.oracleName(), show(x.reply), v.history())
			return errEnded
		}
		if e.Digest != x.digest {
			v.w.Fail("Same Answers", "%s reports the digest %+v for entry %d, %s, and %s reports %+v (%s)",
				v.name, e.Digest, e.Index, x.command, v.reference.name, x.digest, v.history())
			return errEnded
		}
	}
	v.checkState()
	return nil
}

// oracleName names the source of the expected replies.
func (t *trial[C, R]) oracleName() record.Mention {
	if t.model != nil {
		return "the model"
	}
	return t.reference.name
}

// applyBatch passes a batch to the state machine, and returns its replies.
func (v *visitor[C, R]) applyBatch(batch []host.Entry) ([]R, error) {
	replies := make([]R, len(batch))
	err := v.call("Apply", func() error {
		var iterErr error
		err := v.machine.Apply(func(yield func(balsa.Entry[C, R]) bool) {
			for i := range batch {
				e := &batch[i]
				var c C
				v.startEntry(e)
				if c, iterErr = v.codec.Decode(e.Command); iterErr != nil {
					iterErr = fmt.Errorf("its %d bytes cannot be decoded: %w", len(e.Command), iterErr)
					return
				}
				if !yield(balsa.NewEntry(e.Index, e.Term, c, func(r R) { replies[i] = r }).CaptureDigest(&e.Digest)) {
					iterErr = errors.New("Apply returned before the end of its batch")
					return
				}
			}
		})
		switch {
		case err != nil:
			return fmt.Errorf("%w: an error stops the member; to reject a command, reply with a value of R", err)
		case iterErr == nil && v.lastApplied != batch[len(batch)-1].Index:
			return errors.New("it did not iterate over its batch")
		}
		return iterErr
	})
	if err == nil {
		v.applying = nil
	}
	return replies, err
}

// startEntry records that an entry is passed to the state machine.
func (v *visitor[C, R]) startEntry(e *host.Entry) {
	v.lastApplied, v.applying = e.Index, e
	if v.disk != nil {
		v.disk.maxIndex = max(v.disk.maxIndex, e.Index)
	}
}

// ofEntry describes the command that is being applied, for messages.
func (v *visitor[C, R]) ofEntry() record.Mention {
	if v.applying == nil {
		return ""
	}
	return record.Mention(fmt.Sprintf(" of entry %d, %s", v.applying.Index, v.applied[v.applying.Index].command))
}

// state returns the state that readers see.
func (v *visitor[C, R]) state() (s any) {
	if v.State != nil && v.machine != nil && v.w.Failure == nil {
		v.call("State", func() error {
			s = v.State(v.machine)
			if err, ok := s.(error); ok && v.disk != nil && v.disk.corrupt {
				return err
			}
			return nil
		})
	}
	return s
}

// checkState compares the state with the reference's after the same command.
func (v *visitor[C, R]) checkState() {
	if v.State == nil || v.w.Failure != nil {
		return
	}
	want := v.empty
	if v.lastApplied > 0 {
		x := v.applied[v.lastApplied]
		if x == nil {
			return
		}
		want = x.state
	}
	if got := v.state(); v.w.Failure == nil && !v.errored && !v.disk.hasFailed() &&
		!reflect.DeepEqual(got, want) {
		v.w.Fail("Same State", "%s has the state %s, and %s had %s (%s)",
			v.name, show(got), v.reference.name, show(want), v.history())
	}
}

// Snapshot implements cluster.Embedded.
func (v *visitor[C, R]) Snapshot() (func(io.Writer) error, error) {
	var write func(io.Writer) error
	at := v.lastApplied
	err := v.call("Snapshot", func() (err error) {
		write, err = v.machine.Snapshot()
		if err == nil && write == nil {
			err = errors.New("the returned function is nil")
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return func(w io.Writer) error {
		if v.w.Failure != nil {
			return errEnded
		}
		watched := &watchedWriter{w: w}
		if v.SameBytes {
			watched.copy = new(bytes.Buffer)
		}
		err := v.call("the function returned by Snapshot", func() error {
			if err := write(watched); watched.err == nil {
				return err
			}
			return nil
		})
		if err == nil && watched.err == nil {
			v.compareBytes(at, watched.copy)
		}
		return errors.Join(err, watched.err)
	}, nil
}

// compareBytes compares the snapshots that were taken after a command.
func (v *visitor[C, R]) compareBytes(at raft.Index, b *bytes.Buffer) {
	x := v.applied[at]
	if b == nil || x == nil {
		return
	}
	if x.snapshot != nil && !bytes.Equal(x.snapshot, b.Bytes()) {
		v.w.Fail("Same Bytes", "%s writes the snapshot %s, and another state machine has written %s (%s)",
			v.name, show(b.Bytes()), show(x.snapshot), v.history())
	}
	x.snapshot = append(b.Bytes(), []byte{}...)
}

// watchedWriter remembers its errors, so that they can be distinguished from the state machine's own.
type watchedWriter struct {
	w    io.Writer
	err  error
	copy *bytes.Buffer // may be nil
}

func (w *watchedWriter) Write(b []byte) (int, error) {
	n, err := w.w.Write(b)
	if err != nil {
		w.err = err
	}
	if w.copy != nil {
		w.copy.Write(b[:n])
	}
	return n, err
}

// Restore implements cluster.Embedded.
func (v *visitor[C, R]) Restore(r io.Reader, i raft.Index) error {
	return v.withDiskError("Restore", func() error { return v.restoreAndCheck(r, i) })
}

func (v *visitor[C, R]) restoreAndCheck(r io.Reader, i raft.Index) error {
	if v.disk != nil {
		v.disk.maxIndex, v.disk.synced = max(v.disk.maxIndex, i), 0 // anything may be lost until the next sync
	}
	v.origin = fmt.Sprintf("was restored from the snapshot after entry %d", i)
	if v.lastApplied > 0 {
		v.origin += fmt.Sprintf(", when it was after entry %d", v.lastApplied)
	}
	if err := v.call("Restore", func() error { return v.restore(r, i) }); err != nil {
		return err
	}
	v.lastApplied = i
	v.checkState()
	if v.w.Failure != nil {
		return errEnded
	}
	return nil
}

func (v *visitor[C, R]) restore(r io.Reader, i raft.Index) error {
	var term raft.Term
	if i > 0 {
		term = v.applied[i].term
	}
	return restoremethod.RequireRead(r, func(r io.Reader) error { return restoremethod.Restore(v.machine, r, i, term) })
}

// Durable implements cluster.Embedded.
func (v *visitor[C, R]) Durable() cluster.EmbeddedDurable {
	if v.disk == nil {
		return nil
	}
	return v
}

// Applied implements cluster.EmbeddedDurable. It checks that the state machine has kept what was synced, and nothing
// that it was not given.
func (v *visitor[C, R]) Applied() (i raft.Index, term raft.Term, err error) {
	switch {
	case v.w.Failure != nil:
		return 0, 0, errEnded
	case v.openErr != nil:
		return 0, 0, v.openErr
	}
	err = v.call("Applied", func() (err error) {
		i, term, err = v.machine.(balsa.OnDiskStateMachine).Applied()
		return err
	})
	if err != nil {
		return 0, 0, err
	}
	x := v.applied[i]
	switch {
	case i > v.disk.maxIndex || i > 0 && (x == nil || x.term != term) || i == 0 && term != 0:
		v.w.Fail("Durable", "%s reports entry %d, term %d as applied, but was only given entries up to %d",
			v.name, i, term, v.disk.maxIndex)
	case i < v.disk.synced && !v.disk.corrupt:
		v.w.Fail("Durable", "%s reports entry %d as applied, but was synced after entry %d",
			v.name, i, v.disk.synced)
	}
	if i < v.disk.synced {
		v.w.Report.NoticedRot++
	}
	v.disk.synced = min(i, v.disk.synced)
	v.lastApplied, v.origin = i, fmt.Sprintf("has recovered the state of entry %d", i)
	v.checkState()
	if v.w.Failure != nil {
		return 0, 0, errEnded
	}
	return i, term, nil
}

// Sync implements cluster.EmbeddedDurable.
func (v *visitor[C, R]) Sync() error { return v.withDiskError("Sync", v.sync) }

func (v *visitor[C, R]) sync() error {
	at := v.lastApplied
	err := v.call("Sync", v.machine.(balsa.OnDiskStateMachine).Sync)
	if err == nil && !v.errored {
		v.disk.synced = at
		v.disk.fresh = v.disk.fresh && at == 0
	}
	return err
}

// HasKeepsAlone implements cluster.EmbeddedDurable.
func (v *visitor[C, R]) HasKeepsAlone() bool {
	_, is := v.machine.(balsa.OnDemandSnapshotter)
	return is
}

// KeepsAlone implements cluster.EmbeddedDurable.
func (v *visitor[C, R]) KeepsAlone() (stateBytes int64, yes bool) {
	v.call("KeepsAlone", func() error {
		stateBytes, yes = v.machine.(balsa.OnDemandSnapshotter).KeepsAlone()
		return nil
	})
	return stateBytes, yes
}

// Die implements cluster.Embedded.
func (v *visitor[C, R]) Die() {
	if v.machine != nil && (v.calls > 0 || v.disk != nil) {
		v.torn[v.machine] = true
	}
	if v.disk != nil {
		v.disk.Crash()
	}
}
