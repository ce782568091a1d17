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

// hasty leaves each batch after a number of entries.
type hasty struct {
	repeater
	after, seen int
}

func (h *hasty) Apply(batch iter.Seq[Entry[int, string]]) error {
	for range batch {
		if h.seen++; h.seen == h.after {
			break
		}
	}
	return nil
}

func (*hasty) Snapshot() (func(io.Writer) error, error) { return nil, nil }

func entriesOf(commands ...string) (batch []host.Entry) {
	for i, c := range commands {
		batch = append(batch, host.Entry{Index: Index(i + 7), Term: 1, Command: []byte(c)})
	}
	return batch
}

// TestNoEntryIsLeftOut: a member that went on without a command would differ from the others for good. So if this
// program cannot read a command, or the state machine does not take it, that is an error, which stops the member.
func TestNoEntryIsLeftOut(t *testing.T) {
	for _, test := range []struct {
		batch []host.Entry
		after int
		want  string // in the error; none: no error
	}{
		{entriesOf("1", "2", "3"), 0, ""},
		{entriesOf("1", "two", "3"), 0, "entry 8"},
		{entriesOf("1", "2", "3"), 2, "entry 8"},
	} {
		m := &machine[int, string]{user: &hasty{after: test.after}, codec: CodecFor[int](), results: CodecFor[string]()}
		err := m.Apply(test.batch)
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s, left after %d: %v; want %q", test.batch[1].Command, test.after, err, test.want)
		}
	}
}

// TestAnswersAreGivenAway: the adapter does not keep what it has noted of a batch with commands of sessions.
func TestAnswersAreGivenAway(t *testing.T) {
	m := &machine[int, string]{user: &hasty{}, codec: CodecFor[int](), results: CodecFor[string]()}
	for range 3 {
		batch := entriesOf("1")
		batch[0].Answer = &host.Answer{}
		if err := m.Apply(batch); err != nil || len(m.answers) != 0 {
			t.Errorf("%v, %d answers are left", err, len(m.answers))
		}
	}
}

// unlucky fails at the second entry, or after the last one.
type unlucky struct {
	hasty
	atEnd bool
}

func (u *unlucky) Apply(batch iter.Seq[Entry[int, string]]) error {
	n := 0
	for range batch {
		if n++; n == 2 && !u.atEnd {
			return errors.New("unlucky")
		}
	}
	return errors.New("unlucky")
}

// TestErrorNamesEntry: the error of a state machine says where in the log it was.
func TestErrorNamesEntry(t *testing.T) {
	for atEnd, want := range map[bool]string{
		false: "apply entry 8: unlucky", true: "apply entries 7 to 9: unlucky",
	} {
		m, err := newMachine(&unlucky{atEnd: atEnd})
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

// coded brings a codec of its own for commands, and none for results.
type coded struct{ hasty }

func (*coded) Codecs() (Codec[int], Codec[string]) { return hex{}, nil }

// wrong and mistaken have the methods of optional interfaces, for other commands than theirs.
type (
	wrong    struct{ hasty }
	mistaken struct{ hasty }
)

func (*wrong) Codecs() (Codec[string], Codec[string])  { return nil, nil }
func (*mistaken) CommandVersion() int                  { return 2 }
func (*mistaken) VersionOf(command string) (level int) { return 2 }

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
	for _, user := range []StateMachine[int, string]{&wrong{}, &mistaken{}} {
		if _, err := newMachine(user); err == nil {
			t.Errorf("%T is taken", user)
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

// heedless ignores the errors of its writer.
type heedless struct{ large }

func (h heedless) Snapshot() (func(io.Writer) error, error) {
	write, err := h.large.Snapshot()
	return func(w io.Writer) error { write(w); return nil }, err
}

// TestMaySnapshotIgnored: a truncated snapshot fails even if the state machine reports no error.
func TestMaySnapshotIgnored(t *testing.T) {
	m := &machine[int, string]{user: heedless{}, mayWrite: func(written int64) error {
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

// TestMaySnapshot: the question comes before the snapshot and after each MiB, and a no ends it.
func TestMaySnapshot(t *testing.T) {
	no := errors.New("no")
	for refused, want := range []int{-1, 1 << 20, 2 << 20, 3 << 20} {
		asked := 0
		m := &machine[int, string]{user: large{}, mayWrite: func(written int64) error {
			if written != int64(asked)<<20 {
				t.Errorf("question %d comes after %d bytes", asked, written)
			}
			if asked++; asked > refused {
				return no
			}
			return nil
		}}
		var written bytes.Buffer
		write, err := m.Snapshot()
		if want < 0 {
			if err != no {
				t.Errorf("refused at once: %v", err)
			}
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		if err := write(&written); written.Len() != want || (err == no) != (want < 3<<20) {
			t.Errorf("refused after %d questions: %d bytes, %v", refused, written.Len(), err)
		}
	}
}
