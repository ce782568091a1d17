package api_test

import (
	"context"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"maps"
	"sync"
	"testing"

	"github.com/balsa-raft/balsa"
)

type callerKey struct{}

// awaits records, by command, whether an entry was awaited, and the value of its context.
type awaits struct {
	mu   sync.Mutex
	seen map[string]string
}

func (m *awaits) Apply(batch iter.Seq[balsa.Entry[string, int]]) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for e := range batch {
		ctx, ok := e.Awaited()
		m.seen[e.Command] = fmt.Sprint(ok, " ", ctx.Value(callerKey{}))
	}
	return nil
}

func (m *awaits) Snapshot() (func(io.Writer) error, error) { return nil, io.ErrClosedPipe } // so the log is replayed
func (m *awaits) Restore(io.Reader) error                  { return nil }

// TestAwaited: during a replay only session commands are awaited. They never see a caller's context, because their
// replies must be the same on every member.
func TestAwaited(t *testing.T) {
	t.Parallel()
	config := balsa.Config{
		Dir: t.TempDir(), ID: 1, Members: []balsa.Member{{ID: 1, Address: "127.0.0.1:0"}},
		Logger: slog.New(slog.DiscardHandler),
	}
	ctx := context.WithValue(t.Context(), callerKey{}, "caller")
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for start, want := range []map[string]string{
		{"plain": "true caller", "pipeline": "true <nil>", "session": "true <nil>"},
		{"plain": "false <nil>", "pipeline": "false <nil>", "session": "true <nil>"},
	} {
		m := &awaits{seen: map[string]string{}}
		n, err := balsa.Open(ctx, config, m)
		check(n, err)
		if start == 0 {
			check(n.Propose(ctx, "plain"))
			check(n.Pipeline().Propose(ctx, "pipeline").Wait(ctx))
			s, err := n.NewSession(ctx)
			check(s, err)
			check(s.Propose(ctx, "session"))
		}
		check(n.Read(ctx, balsa.Linearizable))
		check(nil, n.Close())
		if !maps.Equal(m.seen, want) {
			t.Errorf("start %d: %v, want %v", start, m.seen, want)
		}
	}
}
