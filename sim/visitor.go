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
	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/fault"
	"github.com/balsa-raft/balsa/sim/record"
)

// visitor is the state machine of one process of a member, or the judge's. It implements cluster.Embedded.
type visitor[C, R any] struct {
	*trial[C, R]
	m       *cluster.Member // nil: it is the judge's
	name    record.Mention
	machine balsa.StateMachine[C, R]
	disk    *embeddedDisk[C, R]
	at      raft.Index  // the last command that is part of the state
	origin  string      // where the state comes from
	calls   int         // how many calls are in progress
	doing   *host.Entry // the entry that Apply works on; nil: none
	refused error       // why it could not be opened
	spoiled bool        // it has returned an error, so its state is not known
}

// Open makes the state machine, or opens the one on its disk.
func (v *visitor[C, R]) Open() {
	v.refused = v.call("New", func() (err error) {
		if v.disk == nil {
			v.machine = v.New()
		} else if v.machine, err = v.disk.Open(); err == nil {
			if _, ok := v.machine.(balsa.Durable); !ok {
				err = fmt.Errorf("%T does not implement balsa.Durable", v.machine)
			}
		}
		return err
	})
	if v.refused != nil {
		v.machine = nil
	}
	if v.machine != nil {
		v.opened = append(v.opened, v.machine)
	}
}

// errEnded is what the host is told when the run has failed.
var errEnded = errors.New("the run has ended")

// call calls the state machine. An error or a panic ends the run, except for an error that says what is wrong with the
// state machine's disk.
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
			v.w.Fail("No Panic", "%s: %s%s: %v (%s)", v.name, what, v.of(), r, v.history())
			v.w.Failure.Stack = ownStack(string(debug.Stack()))
			err = errEnded
		}
	}()
	if err := f(); err != nil {
		if v.excuses(err) {
			return err
		}
		v.w.Fail("No Error", "%s: %s%s: %v (%s)", v.name, what, v.of(), err, v.history())
		return errEnded
	}
	if v.w.Failure != nil {
		return errEnded
	}
	return nil
}

// ownStack is the state machine's part of a stack: from the panic down to the function here that called the state
// machine.
func ownStack(stack string) string {
	if i := strings.Index(stack, "\npanic("); i >= 0 {
		stack = stack[i+1:]
	}
	if i := strings.Index(stack, "\ngithub.com/balsa-raft/balsa/sim.(*visitor["); i >= 0 {
		stack = stack[:i]
	}
	return stack
}

// history says what has happened to the state machine.
func (v *visitor[C, R]) history() string {
	switch {
	case v.origin == "":
		return fmt.Sprintf("after entry %d", v.at)
	case v.m == nil:
		return fmt.Sprintf("after entry %d; it %s", v.at, v.origin)
	}
	return fmt.Sprintf("incarnation %d of the member, after entry %d; it %s", v.m.Incarnation, v.at, v.origin)
}

// Apply implements cluster.Embedded.
func (v *visitor[C, R]) Apply(batch []host.Entry) error {
	return v.withDiskError("Apply", func() error { return v.apply(batch) })
}

func (v *visitor[C, R]) apply(batch []host.Entry) error {
	for i := range batch {
		v.judged(&batch[i])
	}
	if v.w.Failure != nil {
		return errEnded
	}
	answers, err := v.answers(batch)
	if err != nil {
		return err
	}
	for i, a := range answers {
		e := &batch[i]
		x := v.executed[e.Index]
		if v.m != nil && v.w.Story != nil {
			v.m.Tell("applies entry %d, %s: %s", e.Index, x.command, show(a))
		}
		if !v.equal(a, x.answer) {
			v.w.Fail("Same Answers", "%s replies to entry %d, %s, with %s, and %s with %s (%s)",
				v.name, e.Index, x.command, show(a), v.rightly(), show(x.answer), v.history())
			return errEnded
		}
		if e.Digest != x.digest {
			v.w.Fail("Same Answers", "%s reports the digest %+v for entry %d, %s, and %s reports %+v (%s)",
				v.name, e.Digest, e.Index, x.command, v.judge.name, x.digest, v.history())
			return errEnded
		}
	}
	v.look()
	return nil
}

// rightly names what knows the correct reply.
func (t *trial[C, R]) rightly() record.Mention {
	if t.model != nil {
		return "the model"
	}
	return t.judge.name
}

// answers gives the state machine a batch, and returns its replies.
func (v *visitor[C, R]) answers(batch []host.Entry) ([]R, error) {
	given := make([]R, len(batch))
	err := v.call("Apply", func() error {
		var bad error
		err := v.machine.Apply(func(yield func(balsa.Entry[C, R]) bool) {
			for i := range batch {
				e := &batch[i]
				var c C
				v.take(e)
				if c, bad = v.codec.Decode(e.Command); bad != nil {
					bad = fmt.Errorf("its %d bytes cannot be decoded: %w", len(e.Command), bad)
					return
				}
				if !yield(balsa.NewEntry(e.Index, e.Term, c, func(r R) { given[i] = r }).CaptureDigest(&e.Digest)) {
					bad = errors.New("Apply returned before the end of its batch")
					return
				}
			}
		})
		switch {
		case err != nil:
			return fmt.Errorf("%w: an error stops the member; to reject a command, reply with a value of R", err)
		case bad == nil && v.at != batch[len(batch)-1].Index:
			return errors.New("it did not iterate over its batch")
		}
		return bad
	})
	if err == nil {
		v.doing = nil
	}
	return given, err
}

// take records that the state machine is given an entry.
func (v *visitor[C, R]) take(e *host.Entry) {
	v.at, v.doing = e.Index, e
	if v.disk != nil {
		v.disk.given = max(v.disk.given, e.Index)
	}
}

// of names the command that the state machine works on.
func (v *visitor[C, R]) of() record.Mention {
	if v.doing == nil {
		return ""
	}
	return record.Mention(fmt.Sprintf(" of entry %d, %s", v.doing.Index, v.executed[v.doing.Index].command))
}

// state returns what readers see of the state machine.
func (v *visitor[C, R]) state() (s any) {
	if v.State != nil && v.machine != nil && v.w.Failure == nil {
		v.call("State", func() error {
			s = v.State(v.machine)
			if err, ok := s.(error); ok && v.disk != nil && v.disk.rotten {
				return err
			}
			return nil
		})
	}
	return s
}

// look compares the state with the judge's after the same command.
func (v *visitor[C, R]) look() {
	if v.State == nil || v.w.Failure != nil {
		return
	}
	want := v.empty
	if v.at > 0 {
		x := v.executed[v.at]
		if x == nil {
			return
		}
		want = x.state
	}
	if is := v.state(); v.w.Failure == nil && !v.spoiled && !v.disk.hasFailed() &&
		!reflect.DeepEqual(is, want) {
		v.w.Fail("Same State", "%s has the state %s, and %s had %s (%s)",
			v.name, show(is), v.judge.name, show(want), v.history())
	}
}

// Snapshot implements cluster.Embedded.
func (v *visitor[C, R]) Snapshot() (func(io.Writer) error, error) {
	var write func(io.Writer) error
	at := v.at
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
	x := v.executed[at]
	if b == nil || x == nil {
		return
	}
	if x.written != nil && !bytes.Equal(x.written, b.Bytes()) {
		v.w.Fail("Same Bytes", "%s writes the snapshot %s, and another state machine has written %s (%s)",
			v.name, show(b.Bytes()), show(x.written), v.history())
	}
	x.written = append(b.Bytes(), []byte{}...)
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
	return v.withDiskError("Restore", func() error { return v.restoreAndLook(r, i) })
}

func (v *visitor[C, R]) restoreAndLook(r io.Reader, i raft.Index) error {
	if v.disk != nil {
		v.disk.given, v.disk.synced = max(v.disk.given, i), 0 // until it is synced anything may be lost
	}
	v.origin = fmt.Sprintf("was restored from the snapshot after entry %d", i)
	if v.at > 0 {
		v.origin += fmt.Sprintf(", when it was after entry %d", v.at)
	}
	if err := v.call("Restore", func() error { return v.restore(r, i) }); err != nil {
		return err
	}
	v.at = i
	v.look()
	if v.w.Failure != nil {
		return errEnded
	}
	return nil
}

func (v *visitor[C, R]) restore(r io.Reader, i raft.Index) error {
	if m, ok := v.machine.(balsa.RestorerAt); ok && i > 0 {
		return m.RestoreAt(r, i, v.executed[i].term)
	}
	return v.machine.Restore(r)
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
	case v.refused != nil:
		return 0, 0, v.refused
	}
	err = v.call("Applied", func() (err error) {
		i, term, err = v.machine.(balsa.Durable).Applied()
		return err
	})
	if err != nil {
		return 0, 0, err
	}
	x := v.executed[i]
	switch {
	case i > v.disk.given || i > 0 && (x == nil || x.term != term) || i == 0 && term != 0:
		v.w.Fail("Durable", "%s reports entry %d, term %d as applied, but was only given entries up to %d",
			v.name, i, term, v.disk.given)
	case i < v.disk.synced && !v.disk.rotten:
		v.w.Fail("Durable", "%s reports entry %d as applied, but was synced after entry %d",
			v.name, i, v.disk.synced)
	}
	if i < v.disk.synced {
		v.w.Report.NoticedRot++
	}
	v.disk.given, v.disk.synced = i, min(i, v.disk.synced)
	v.at, v.origin = i, fmt.Sprintf("has recovered the state of entry %d", i)
	v.look()
	if v.w.Failure != nil {
		return 0, 0, errEnded
	}
	return i, term, nil
}

// Sync implements cluster.EmbeddedDurable.
func (v *visitor[C, R]) Sync() error { return v.withDiskError("Sync", v.sync) }

func (v *visitor[C, R]) sync() error {
	at := v.at
	err := v.call("Sync", v.machine.(balsa.Durable).Sync)
	if err == nil && !v.spoiled {
		v.disk.synced = at
		v.disk.fresh = v.disk.fresh && at == 0
	}
	return err
}

// IsSoleKeeper implements cluster.EmbeddedDurable.
func (v *visitor[C, R]) IsSoleKeeper() bool {
	_, is := v.machine.(balsa.SoleKeeper)
	return is
}

// KeepsAlone implements cluster.EmbeddedDurable.
func (v *visitor[C, R]) KeepsAlone() (stateBytes int64, yes bool) {
	v.call("KeepsAlone", func() error {
		stateBytes, yes = v.machine.(balsa.SoleKeeper).KeepsAlone()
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
