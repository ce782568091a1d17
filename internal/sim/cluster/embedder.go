package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// An embedder's state machine is wrapped in the register of a member's process. Each register command ends with a
// command for that state machine, in place of the padding, and each register snapshot ends with its snapshot. So every
// check on registers also covers an embedder's state machines.

// Embedder creates an embedder's state machines, and checks their responses. Package sim implements it for Test.
type Embedder interface {
	// Around calls run, which is the whole run.
	Around(run func() (*record.Report, error)) (*record.Report, error)
	// Begin is called after the members are created, before any starts.
	Begin(w *World)
	// DrawCommand returns the bytes of a random command.
	DrawCommand(r *rand.Rand) []byte
	// Open returns the state machine for a starting process.
	Open(m *Member) Embedded
	// Started is called when that process has recovered.
	Started(m *Member)
	// Accompanied reports whether application code runs beside the state machines. If so, Calm is called when all
	// faults are healed, and then Settle, which waits for that code to finish.
	Accompanied() bool
	Calm()
	Settle()
	// Last is called when all activity has ended and all members have converged.
	Last(members []*Member)
	// End is called after Last, and also after a failure.
	End()
	embedderDisks
}

// embedderDisks is how the operator and the faults act on the disks of an embedder's state machines. A call does
// nothing if the state machine is not durable, or if the embedder's test does not support that action.
type embedderDisks interface {
	// Limit limits the free space to bytes; a negative value lifts the limit. It reports whether that is supported.
	Limit(m *Member, bytes int64) bool
	// DiskFaults returns which of FaultFull and FaultRot the disks can have.
	DiskFaults() plan.Faults
	// Rot corrupts the disk, and describes the corruption.
	Rot(m *Member) (what string)
	// IsCorrupt reports whether the state machine has detected corruption on its disk.
	IsCorrupt(m *Member) bool
	// SoleKeepers reports whether the state machines may have the only copy of their state on a member.
	SoleKeepers() bool
	// HadRot reports whether the state machine's disk is corrupt, or was since the state machine last had all of its
	// state.
	HadRot(m *Member) bool
	// Replace replaces a corrupt disk. If the state machine has not detected the corruption, it is first restarted on
	// that disk once more.
	Replace(m *Member)
}

// Embedded is an embedder's state machine in a member's process.
type Embedded interface {
	Apply(batch []host.Entry) error // each entry has the state machine's part of the command
	Snapshot() (func(io.Writer) error, error)
	Restore(r io.Reader, i raft.Index) error // i is the last command that is in the snapshot
	// Durable returns nil if the state machine does not persist its own state.
	Durable() EmbeddedDurable
	// Die is called when the process dies.
	Die()
}

// EmbeddedDurable is a state machine that persists its own state: see host.Durable.
type EmbeddedDurable interface {
	Applied() (raft.Index, raft.Term, error)
	Sync() error
	// HasKeepsAlone reports whether the state machine implements KeepsAlone: see host.Features.
	HasKeepsAlone() bool
	KeepsAlone() (stateBytes int64, yes bool)
}

// openEmbedded opens the embedder's state machine for a starting process.
func (r *Register) openEmbedded() {
	if gs := r.M.W.Embedder; gs != nil {
		r.Embedded = gs.Open(r.M)
	}
}

// applyEmbedded gives the embedder's state machine its part of each command.
func (r *Register) applyEmbedded(batch []host.Entry) error {
	if r.Embedded == nil || r.M.W.Failure != nil {
		return nil
	}
	own := make([]host.Entry, len(batch))
	for i, e := range batch {
		for _, f := range r.M.W.Hooks.EmbeddedApplies {
			f(r.M.W, Put{e.Index, int(e.Command[8]), binary.LittleEndian.Uint64(e.Command)})
		}
		e.Command = e.Command[CommandBytes:]
		own[i] = host.Entry{Index: e.Index, Term: e.Term, Command: e.Command}
	}
	return r.Embedded.Apply(own)
}

// withEmbedded returns a function that writes the register's snapshot b, followed by the embedded state machine's.
func (r *Register) withEmbedded(b []byte) (func(io.Writer) error, error) {
	write := func(io.Writer) error { return nil }
	if r.Embedded != nil {
		var err error
		if write, err = r.Embedded.Snapshot(); err != nil {
			return nil, err
		}
		b = append(binary.LittleEndian.AppendUint32(b[:stateBytes:stateBytes], uint32(len(b))), b[stateBytes:]...)
	}
	return func(w io.Writer) error {
		if _, err := w.Write(b); err != nil {
			return errors.Join(err, write(brokenWriter{err}))
		}
		return write(w)
	}, nil
}

// ownSnapshot reads the register's part of a snapshot, and leaves the embedded state machine's in from. withEmbedded
// has inserted the length of that part after its first stateBytes.
func (r *Register) ownSnapshot(from io.Reader) ([]byte, error) {
	if r.Embedded == nil {
		return io.ReadAll(from)
	}
	head := make([]byte, stateBytes+4)
	if _, err := io.ReadFull(from, head); err != nil {
		return nil, err
	}
	n := int(binary.LittleEndian.Uint32(head[stateBytes:]))
	if n < stateBytes || n > 1<<20 {
		return nil, fmt.Errorf("invalid size of the register's snapshot: %d bytes", n)
	}
	b := append(head[:stateBytes:stateBytes], make([]byte, n-stateBytes)...)
	_, err := io.ReadFull(from, b[stateBytes:])
	return b, err
}

// restoreEmbedded gives the embedder's state machine the rest of the snapshot.
func (r *Register) restoreEmbedded(from io.Reader) error {
	if r.Embedded == nil || r.M.W.Failure != nil {
		return nil
	}
	return r.Embedded.Restore(from, r.Applied)
}

// brokenWriter fails every write. The state machine's snapshot function must still be called if writing the register's
// part failed.
type brokenWriter struct{ err error }

func (w brokenWriter) Write([]byte) (int, error) { return 0, w.err }
