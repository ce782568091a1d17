package kv

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

// TestPin: a pinned revision stays readable through compactions and restores, and is trimmed after Close.
func TestPin(t *testing.T) {
	long.Sweep(t)
	eachDisk(t, func(t *testing.T, newDisk func() testDisk) {
		s := openEmpty(t, newDisk, 100_000)
		defer s.Close()
		testPin(t, s)
	})
}

func testPin(t *testing.T, s *Store) {
	const keys = 1000
	write := func(value string) {
		for i := range keys {
			mustApply(s, put(fmt.Sprintf("k%03d", i), value))
		}
	}
	trim := func() int64 {
		for s.Trim() {
		}
		return s.Size()
	}
	pin := func(revision int64) *Pinned {
		p, err := s.Pin(revision)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	expect := func(p *Pinned, value string, want int64) {
		t.Helper()
		var matches int64
		scanErr := p.Scan(b("k"), b("l"), true, func(_ []byte, v *Stored) bool {
			matches++
			return string(v.Value) == value
		})
		count, err := p.Count(b("k"), b("l"))
		if matches != want || count != want || scanErr != nil || err != nil {
			t.Errorf("%q: scanned %d keys (%v), counted %d (%v), want %d", value, matches, scanErr, count, err, want)
		}
	}

	write("obsolete")
	write("old")
	revision := s.current
	write("new")
	old, size := pin(revision), s.Size()
	mustApply(s, del("k5", "l"))
	mustApply(s, compact(s.current))
	pinnedSize := trim()
	expect(old, "old", keys)
	old.Close()
	if closedSize := trim(); pinnedSize >= size || closedSize >= pinnedSize {
		t.Errorf("%d bytes before the compaction, %d after it, and %d after Close", size, pinnedSize, closedSize)
	}
	if _, err := s.Pin(revision); !errors.Is(err, ErrCompacted) {
		t.Errorf("a compacted revision: %v", err)
	}

	write("last")
	last := pin(0)
	defer last.Close()
	mustApply(s, del("k", "l"))
	mustApply(s, compact(s.current))
	for range 2 {
		if err := s.Restore(bytes.NewReader(snapshotOf(t, s))); err != nil {
			t.Fatal(err)
		}
	}
	expect(last, "last", keys)
}
