package api_test

import (
	"errors"
	"io"
	"iter"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
)

// collector keeps the commands that it applies.
type collector[C any] struct{ applied []C }

func (m *collector[C]) Apply(batch iter.Seq[balsa.Entry[C, int]]) error {
	for e := range batch {
		m.applied = append(m.applied, e.Command)
	}
	return nil
}

func (*collector[C]) Snapshot() (func(io.Writer) error, error) { return nil, errors.ErrUnsupported }
func (*collector[C]) Restore(io.Reader) error                  { return errors.ErrUnsupported }

type timedKey struct {
	time.Time
	Key string
}

// TestLossyCommandsOfOldLogs: entries that 0.2.0 wrote for lossy types decode as they did. New commands that would lose
// data are rejected on every path.
func TestLossyCommandsOfOldLogs(t *testing.T) {
	at := time.Unix(1, 0).UTC()
	checkOldLog(t, "\x01\x00\x00\x00\x0e\x77\x91\xf7\x01\x00\x00\x00\x00\xff\xff",
		timedKey{Time: at}, timedKey{at, "k"}, "timedKey.Key")
	type loose struct{ Value any }
	checkOldLog(t, `{"Value":9007199254740993}`, loose{float64(1 << 53)}, loose{int64(1<<53 + 1)}, "loose.Value")

	if _, err := openOne(t, t.TempDir(), &collector[timedKey]{}); err == nil ||
		!strings.Contains(err.Error(), "timedKey.Key") {
		t.Errorf("Open on an empty directory: %v", err)
	}
}

func checkOldLog[C any](t *testing.T, stored string, decoded, lossy C, field string) {
	t.Helper()
	ctx, dir := t.Context(), t.TempDir()
	old, err := openOne(t, dir, &collector[string]{})
	if err != nil {
		t.Fatal(err)
	}
	_, err = old.Propose(ctx, stored)
	if err := errors.Join(err, old.Close()); err != nil {
		t.Fatal(err)
	}
	m := &collector[C]{}
	n, err := openOne(t, dir, m)
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	session, err := n.NewSession(ctx)
	if err != nil {
		t.Fatal(err)
	}
	_, direct := n.Propose(ctx, lossy)
	_, pipelined := n.Pipeline().Propose(ctx, lossy).Wait(ctx)
	_, inSession := session.Propose(ctx, lossy)
	for _, err := range []error{direct, pipelined, inSession} {
		if !errors.Is(err, balsa.ErrNotCommitted) || !strings.Contains(err.Error(), field) {
			t.Errorf("a command that loses %s: %v", field, err)
		}
	}
	if _, err := n.Propose(ctx, decoded); err != nil || !reflect.DeepEqual(m.applied, []C{decoded, decoded}) {
		t.Errorf("applied %v, %v; want %v twice", m.applied, err, decoded)
	}
}

// TestRetryReturnsTheFirstResult: a retry returns an equal value, or ErrResultUnavailable with the field's name.
func TestRetryReturnsTheFirstResult(t *testing.T) {
	type outcome struct{ Value any }
	checkRetries(t, "", outcome{"a"}, outcome{map[string]any{"a": 1.5}}, outcome{})
	checkRetries(t, "outcome.Value", outcome{errors.New("a")}, outcome{1})
	checkRetries(t, "", []byte(nil), []byte{})
	checkRetries(t, "", (*time.Time)(nil))
	type nilTime struct{ *time.Time }
	checkRetries(t, "panic", nilTime{})
}

// checkRetries expects ErrResultUnavailable with lost in its message, unless lost is empty.
func checkRetries[R any](t *testing.T, lost string, results ...R) {
	t.Helper()
	n, err := openOne(t, t.TempDir(), &echo[R]{func(c string) (R, bool) { return results[len(c)], true }})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	s, err := n.NewSession(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range results {
		command := strings.Repeat("a", i)
		state := s.State()
		state.Next++
		if first, err := s.Propose(t.Context(), command); err != nil || !reflect.DeepEqual(first.Value, want) {
			t.Errorf("the first attempt returns %#v, %v; want %#v", first.Value, err, want)
		}
		resumed, err := n.ResumeSession(state)
		if err != nil {
			t.Fatal(err)
		}
		ticket, err := resumed.Retry(state.Wanted, command)
		if err != nil {
			t.Fatal(err)
		}
		switch r, err := ticket.Propose(t.Context()); {
		case lost == "" && err == nil && reflect.DeepEqual(r.Value, want):
		case lost != "" && errors.Is(err, balsa.ErrResultUnavailable) && strings.Contains(err.Error(), lost):
		default:
			t.Errorf("the retry returns %#v, %v; the first attempt returned %#v", r.Value, err, want)
		}
	}
}
