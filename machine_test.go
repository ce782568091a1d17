package balsa

import (
	"bytes"
	"errors"
	"io"
	"iter"
	"strconv"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/host"
)

// earlyExit returns from each batch after a number of entries.
type earlyExit struct {
	echoMachine
	after, seen int
}

func (h *earlyExit) Apply(batch iter.Seq[Entry[int, string]]) error {
	for range batch {
		if h.seen++; h.seen == h.after {
			break
		}
	}
	return nil
}

func (*earlyExit) Snapshot() (func(io.Writer) error, error) { return nil, nil }

func entriesOf(commands ...string) (batch []host.Entry) {
	for i, c := range commands {
		batch = append(batch, host.Entry{Index: Index(i + 7), Term: 1, Command: []byte(c)})
	}
	return batch
}

// TestNoEntryIsLeftOut: a member that skipped a command would diverge permanently. So a command that cannot be decoded,
// or that the state machine does not consume, is an error that stops the member.
func TestNoEntryIsLeftOut(t *testing.T) {
	for _, test := range []struct {
		batch []host.Entry
		after int
		want  string // a substring of the error; empty if none is expected
	}{
		{entriesOf("1", "2", "3"), 0, ""},
		{entriesOf("1", "two", "3"), 0, "entry 8"},
		{entriesOf("1", "2", "3"), 2, "entry 8"},
	} {
		m := &machine[int, string]{user: &earlyExit{after: test.after},
			codec: CodecFor[int](), results: CodecFor[string]()}
		err := m.Apply(test.batch)
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s, left after %d: %v; want %q", test.batch[1].Command, test.after, err, test.want)
		}
	}
}

// TestRepliesAreNotRetained: the adapter does not retain the session replies of a batch after Apply.
func TestRepliesAreNotRetained(t *testing.T) {
	m := &machine[int, string]{user: &earlyExit{}, codec: CodecFor[int](), results: CodecFor[string]()}
	for range 3 {
		batch := entriesOf("1")
		batch[0].Answer = &host.Answer{}
		if err := m.Apply(batch); err != nil || len(m.replies) != 0 {
			t.Errorf("%v, %d replies were retained", err, len(m.replies))
		}
	}
}

// failingMachine fails at the second entry, or after the last one.
type failingMachine struct {
	earlyExit
	atEnd bool
}

func (u *failingMachine) Apply(batch iter.Seq[Entry[int, string]]) error {
	n := 0
	for range batch {
		if n++; n == 2 && !u.atEnd {
			return errors.New("unlucky")
		}
	}
	return errors.New("unlucky")
}

// TestErrorNamesEntry: a state machine's error is reported with the log index.
func TestErrorNamesEntry(t *testing.T) {
	for atEnd, want := range map[bool]string{
		false: "apply entry 8: unlucky", true: "apply entries 7 to 9: unlucky",
	} {
		m, err := newMachine(&failingMachine{atEnd: atEnd})
		if err != nil {
			t.Fatal(err)
		}
		if err := m.Apply(entriesOf("1", "2", "3")); err == nil || err.Error() != want {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

// hex writes commands in base 16.
type hex struct{}

func (hex) Append(b []byte, c int) ([]byte, error) { return strconv.AppendInt(b, int64(c), 16), nil }
func (hex) Decode(b []byte) (int, error) {
	c, err := strconv.ParseInt(string(b), 16, 64)
	return int(c), err
}

// coded has a custom codec for commands, and none for results.
type coded struct{ earlyExit }

func (*coded) Codecs() (Codec[int], Codec[string]) { return hex{}, nil }

// wrongCoded and wrongVersioned have the methods of optional interfaces, with the wrong command type.
type (
	wrongCoded     struct{ earlyExit }
	wrongVersioned struct{ earlyExit }
)

func (*wrongCoded) Codecs() (Codec[string], Codec[string])   { return nil, nil }
func (*wrongVersioned) CommandVersion() int                  { return 2 }
func (*wrongVersioned) VersionOf(command string) (level int) { return 2 }

// TestCoded: a state machine's own codec is used, and a method that would never be called is an error.
func TestCoded(t *testing.T) {
	m, err := newMachine(&coded{})
	if err != nil {
		t.Fatal(err)
	}
	if b, err := m.codec.Append(nil, 255); string(b) != "ff" || err != nil {
		t.Errorf("255 is written as %q, %v", b, err)
	}
	if b, err := m.results.Append(nil, "a"); string(b) != "a" || err != nil {
		t.Errorf("the result is written as %q, %v", b, err)
	}
	for _, user := range []StateMachine[int, string]{&wrongCoded{}, &wrongVersioned{}} {
		if _, err := newMachine(user); err == nil {
			t.Errorf("%T was accepted", user)
		}
	}
}

// large is a state machine with a state of 3 MiB.
type large struct{ StateMachine[int, string] }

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
	m := &machine[int, string]{user: errorIgnorer{}, maySnapshot: func(written int64) error {
		if written > 0 {
			return io.ErrShortWrite
		}
		return nil
	}}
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
		m := &machine[int, string]{user: large{}, maySnapshot: func(written int64) error {
			if written != int64(calls)<<20 {
				t.Errorf("call %d came after %d bytes", calls, written)
			}
			if calls++; calls > allowed {
				return no
			}
			return nil
		}}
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
