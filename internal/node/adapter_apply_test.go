package node

import (
	"errors"
	"io"
	"iter"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/host"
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
		m := newMachine(NewStateMachine(&earlyExit{after: test.after}))
		err := m.Apply(test.batch)
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s, left after %d: %v; want %q", test.batch[1].Command, test.after, err, test.want)
		}
	}
}

// TestBatchIsNeverEmpty: an on-disk state machine that stores the index of its batch's last entry would store zero.
func TestBatchIsNeverEmpty(t *testing.T) {
	m := newMachine(NewStateMachine(&failingMachine{}))
	if err := m.Apply(entriesOf("one", "2")); err == nil || !strings.Contains(err.Error(), "decode the command") {
		t.Errorf("got %v, want no call of Apply", err)
	}
}

// TestRepliesAreNotRetained: the adapter does not retain the session replies of a batch after Apply.
func TestRepliesAreNotRetained(t *testing.T) {
	m := newMachine(NewStateMachine(&earlyExit{}))
	for range 3 {
		batch := entriesOf("1")
		batch[0].Response = &host.Response{}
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
		m := newMachine(NewStateMachine(&failingMachine{atEnd: atEnd}))
		if err := m.Apply(entriesOf("1", "2", "3")); err == nil || err.Error() != want {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

// repeater changes each command, and iterates twice, as a transaction that is retried does.
type repeater struct {
	echoMachine
	sum int
}

func (r *repeater) Apply(batch iter.Seq[Entry[[]int, int]]) error {
	for range 2 {
		for e := range batch {
			r.sum += e.Command[0]
			e.Command[0] = 0
		}
	}
	return nil
}

func TestEveryIterationHasItsOwnCommands(t *testing.T) {
	r := &repeater{}
	m := newMachine(NewStateMachine(r))
	if err := m.apply(entriesOf("[1]", "[10]")); err != nil || r.sum != 22 {
		t.Errorf("the sum is %d, want 22: %v", r.sum, err)
	}
}
