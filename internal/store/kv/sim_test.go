package kv

import (
	"bytes"
	"errors"
	stdflag "flag"
	"io"
	"iter"
	oldrand "math/rand"
	"math/rand/v2"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/sim"
	"github.com/balsa-raft/balsa/vfs"
)

// volatile is teststore.Volatile, which this package cannot import. A member starts with an empty store, and rebuilds
// it from a snapshot and the log.
type volatile struct{ store func() *Store }

func newVolatile() balsa.StateMachine[Command, Response] {
	s := newStore()
	return volatile{func() *Store { return s }}
}

func (v volatile) Apply(batch iter.Seq[balsa.Entry[Command, Response]]) error {
	return v.store().Apply(batch)
}

func (v volatile) Snapshot() (func(io.Writer) error, error) { return v.store().Snapshot() }

func (v volatile) Restore(r io.Reader) error { return v.store().Restore(r) }

// TestSimulated: members with the store as state machine give the same responses under any faults.
func TestSimulated(t *testing.T) {
	long.Sweep(t)
	sim.Test(t, sim.Machine[Command, Response]{
		New:       newVolatile,
		Command:   randomCommand,
		SameBytes: true,
		State:     seen,
	}, sim.Options{})
}

// TestSimulatedOnDisk: the same with the store on disks that lose what was not synced, fill up and corrupt data.
func TestSimulatedOnDisk(t *testing.T) {
	long.Sweep(t)
	t.Run("short", func(t *testing.T) { simulateOnDiskTwice(t, "1") })
	t.Run("long", func(t *testing.T) {
		long.Test(t)
		simulateOnDiskTwice(t, "5")
		simulateOnDisk(t, "45", sim.Options{Seed: 6})
	})
}

// simulateOnDisk runs the given number of seeds, unless -sim.seeds overrides it.
func simulateOnDisk(t *testing.T, seeds string, o sim.Options) {
	if f := stdflag.Lookup("sim.seeds").Value; f.String() == "0" {
		f.Set(seeds)
		defer f.Set("0")
	}
	m := sim.Machine[Command, Response]{
		Disk: sim.Memory(func(fs vfs.FS) (balsa.StateMachine[Command, Response], error) {
			disk, err := OpenPebble(fs)
			if err != nil {
				return nil, err
			}
			s, err := Open(disk, 10_000)
			if err != nil {
				return nil, errors.Join(err, disk.Close())
			}
			s.backend.partBytes = 2 * 200 // many commands are committed in parts
			return s, nil
		}),
		Command:    randomCommand,
		SameBytes:  true,
		FindsRot:   true,
		DiskErrors: true,
		State:      seen,
	}
	sim.Test(t, m, o)
}

// simulateOnDiskTwice: a seed gives the same trace, although Pebble has goroutines of its own.
func simulateOnDiskTwice(t *testing.T, seeds string) {
	var traces [2]bytes.Buffer
	for i := range traces {
		simulateOnDisk(t, seeds, sim.Options{Trace: &traces[i]})
	}
	n := min(traces[0].Len(), traces[1].Len())
	a, b := traces[0].Bytes()[:n], traces[1].Bytes()[:n]
	if n == 0 {
		t.Fatal("there is no trace")
	}
	for i := range a {
		if a[i] != b[i] {
			from, to := max(0, i-2000), min(n, i+500)
			t.Fatalf("two runs of the same seeds differ at byte %d:\n%s\n\nand\n\n%s", i, a[from:to], b[from:to])
		}
	}
}

func randomCommand(r *rand.Rand) Command {
	g := &generator{Rand: oldrand.New(oldrand.NewSource(r.Int64())), current: r.Int64N(150)}
	for {
		if c := g.commandOrPublish(); c.Check(Limits{}) == nil { // others are rejected before they are proposed
			return c
		}
	}
}

func seen(m balsa.StateMachine[Command, Response]) any {
	if v, ok := m.(volatile); ok {
		m = v.store()
	}
	s := m.(*Store)
	current, compacted := s.Revision()
	return []any{s.Hash(), current, compacted, s.Members(), s.Alarms()}
}
