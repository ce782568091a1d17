package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
)

// An embedder's state machine lives in the register of a member's process. Each command of the register ends with a
// command of the state machine, where it has padding otherwise, and each snapshot of the register ends with a snapshot
// of the state machine. So whatever is checked with registers is checked with an embedder's state machines too.

// Embedder makes an embedder's state machines, and knows what their replies must be. Package sim implements it for
// Test.
type Embedder interface {
	// Around calls run, which is the whole run.
	Around(run func() (*record.Report, error)) (*record.Report, error)
	// Begin is called when the members exist, and none has started.
	Begin(w *World)
	// DrawCommand returns the bytes of a random command.
	DrawCommand(r *rand.Rand) []byte
	// Open returns the state machine of a process that starts.
	Open(m *Member) Embedded
	// Started is called when that process has recovered.
	Started(m *Member)
	// Accompanied reports whether something runs beside the state machines. If so, Calm is called when everything is
	// mended, and then Settle, which waits until it has ended.
	Accompanied() bool
	Calm()
	Settle()
	// Last is called when nothing is to happen any more and all members are in the same state.
	Last(members []*Member)
	// End is called after Last, and also after a failure.
	End()
	embedderDisks
}

// embedderDisks is what operator and faults do with the disks of an embedder's state machines. A call does nothing if
// the state machine keeps nothing, or if the embedder's test cannot do that to a disk.
type embedderDisks interface {
	// Limit leaves space for so many bytes more; negative: for as many as the state machine wants. It reports whether
	// it could.
	Limit(m *Member, bytes int64) bool
	// DiskFaults returns which of FaultFull and FaultRot the disks can have.
	DiskFaults() plan.Faults
	// Rot corrupts something, and says what.
	Rot(m *Member) (what string)
	// IsDamaged reports whether the state machine has noticed that its disk is corrupt.
	IsDamaged(m *Member) bool
	// SoleKeepers reports whether the state machines may have the only copy of their state on a member.
	SoleKeepers() bool
	// HadRot reports whether the state machine's disk is corrupt, or was since the state machine last had all of its
	// state.
	HadRot(m *Member) bool
	// Replace takes a corrupt disk away. A state machine that has not noticed the corruption is started on it once more
	// first.
	Replace(m *Member)
}

// Embedded is an embedder's state machine in a member's process.
type Embedded interface {
	Apply(batch []host.Entry) error // each entry has the state machine's part of the command
	Snapshot() (func(io.Writer) error, error)
	Restore(r io.Reader, i raft.Index) error // i is the last command that is in the snapshot
	// Durable returns nil if the state machine keeps nothing by itself.
	Durable() EmbeddedDurable
	// Die is called when the process dies.
	Die()
}

// EmbeddedDurable is a state machine that keeps its state by itself: see host.Durable.
type EmbeddedDurable interface {
	Applied() (raft.Index, raft.Term, error)
	Sync() error
	// IsSoleKeeper reports whether the state machine has the method that follows: see host.SoleKeeper.
	IsSoleKeeper() bool
	KeepsAlone() (stateBytes int64, yes bool)
}

// receive opens the embedder's state machine for a process that starts.
func (r *Register) receive() {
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

// withEmbedded returns a function that writes a snapshot: b, which is the register's, and after it the state machine's.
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

// ownSnapshot reads the register's part of a snapshot.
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
		return nil, fmt.Errorf("%d bytes of registers", n)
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

// brokenWriter fails every write: the state machine's snapshot must still be ended when the register's could not be
// written.
type brokenWriter struct{ err error }

func (w brokenWriter) Write([]byte) (int, error) { return 0, w.err }
