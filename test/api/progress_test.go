package api_test

import (
	"context"
	"encoding/json"
	"io"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/host"
)

// TestProgress: startup reports each phase in order and to completion, with its total.
func TestProgress(t *testing.T) {
	var mu sync.Mutex
	var reports []balsa.Progress
	config := balsa.Config{
		Dir: t.TempDir(), ID: 1, Members: []balsa.Member{{ID: 1, Address: "127.0.0.1:0"}},
		SnapshotLogBytes: 200 << 10, LogTailBytes: 1, Logger: slog.New(slog.DiscardHandler),
		Progress: func(p balsa.Progress) {
			mu.Lock()
			defer mu.Unlock()
			reports = append(reports, p)
		},
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	// runOnce runs the member until it has applied some more commands, and returns the completed phases.
	runOnce := func(commands int) (ended []balsa.Progress) {
		reports = nil
		node, err := balsa.Open(ctx, config, &accumulator{})
		if err != nil {
			t.Fatal(err)
		}
		for range commands {
			if _, err := node.Propose(ctx, strings.Repeat("x", 10<<10)); err != nil {
				t.Fatal(err)
			}
		}
		if err := node.Close(); err != nil {
			t.Fatal(err)
		}
		for i, p := range reports {
			if p.Done < 0 || p.Done > p.Total ||
				i > 0 && (p.Phase < reports[i-1].Phase || p.Phase == reports[i-1].Phase && p.Done < reports[i-1].Done) {
				t.Errorf("%v: after %v", p, reports[:i])
			}
			if p.Done == p.Total {
				ended = append(ended, p)
			}
		}
		return ended
	}
	phases := func(all []balsa.Progress) (phases []host.Phase) {
		for _, p := range all {
			phases = append(phases, p.Phase)
		}
		return phases
	}

	if first := runOnce(5); !slices.Equal(first, []balsa.Progress{{Phase: host.ExecutingLog}}) {
		t.Errorf("a new member reported %v", first)
	}
	second := runOnce(50)
	if !slices.Equal(phases(second), []host.Phase{host.ReadingLog, host.ReadingEntries, host.ExecutingLog}) ||
		second[2].Total < 5 || second[0].Total < 50<<10 {
		t.Errorf("without a snapshot it reported %v", second)
	}
	third := runOnce(1)
	if !slices.Equal(phases(third), []host.Phase{host.ReadingLog, host.RestoringSnapshot, host.ReadingEntries,
		host.ExecutingLog}) || third[1].Total < 200<<10 {
		t.Errorf("with a snapshot it reported %v", third)
	}
}

// accumulator stores every command, so its snapshots grow.
type accumulator struct{ all []string }

func (s *accumulator) Apply(batch iter.Seq[balsa.Entry[string, int]]) error {
	for e := range batch {
		s.all = append(s.all, e.Command)
	}
	return nil
}

func (s *accumulator) Snapshot() (func(io.Writer) error, error) {
	all := slices.Clone(s.all)
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(all) }, nil
}

func (s *accumulator) Restore(r io.Reader) error { return json.NewDecoder(r).Decode(&s.all) }
