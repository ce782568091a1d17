package cluster

import (
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// Register is each member's state machine: a set of numbered registers. It reports all that it applies to the hooks.
type Register struct {
	M       *Member
	Values  map[int]uint64
	Applied raft.Index // the last command
	State   uint64     // hash of all commands so far, with their indexes

	RestoredTo raft.Index // the last command that was restored from a snapshot
	Embedded   Embedded   // an embedder's state machine, which gets a part of each command, or nil
	Journal    *Journal   // persists the register's state; nil if it is not durable

	Misapplies bool // it reports a wrong digest for the next command
}

// CommandBytes is the size of a command without its padding: value u64, key u8.
const CommandBytes = 9

// Put is a register command.
type Put struct {
	Index raft.Index
	Key   int
	Value uint64
}

// NewRegister returns an empty state machine for a starting process.
func NewRegister(m *Member) *Register {
	r := &Register{M: m, Values: make(map[int]uint64)}
	r.openEmbedded()
	if m.W.Knobs.Keeps {
		r.Journal = &Journal{M: m, fs: m.Disk.FS}
	}
	return r
}

// DetachedRegister returns a register that belongs to no run, and so calls no hooks.
func DetachedRegister() *Register {
	return NewRegister(&Member{W: &World{Recorder: &record.Recorder{Loop: &loop.Loop{}}}})
}

// Apply implements host.Machine.
func (r *Register) Apply(batch []host.Entry) error {
	var keys []int
	for i := range batch {
		e := &batch[i]
		if len(e.Command) < CommandBytes {
			return fmt.Errorf("entry %d has a command of only %d bytes", e.Index, len(e.Command))
		}
		value, key := binary.LittleEndian.Uint64(e.Command), int(e.Command[8])
		previous := r.Applied
		if e.Response != nil {
			r.respond(e, value, r.Values[key])
		}
		r.Values[key] = value
		r.Applied = e.Index
		r.State = loop.MixBytes(loop.Mix(r.State, uint64(e.Index)), e.Command)
		e.Digest = r.digest()
		for _, f := range r.M.W.Hooks.Applied {
			f(r, previous, e, value)
		}
		keys = append(keys, key)
	}
	for _, f := range r.M.W.Hooks.AppliedBatch {
		f(r, batch)
	}
	if r.Keeps() {
		return r.Journal.recordBatch(r, batch[len(batch)-1].Term, keys)
	}
	return r.applyEmbedded(batch)
}

// respond sets the response to a session command.
func (r *Register) respond(e *host.Entry, value, previous uint64) {
	response := replyTo(value, previous)
	if response != nil {
		e.Response.Keep(response)
	}
	r.storeResult(e)
	for _, f := range r.M.W.Hooks.Responded {
		f(r, e, value, response)
	}
}

// replyTo returns the response to a session command: the same on every member, and nil for some commands.
func replyTo(value, previous uint64) []byte {
	if value%5 == 0 {
		return nil
	}
	b := binary.LittleEndian.AppendUint64(nil, value)
	return append(binary.LittleEndian.AppendUint64(b, previous), make([]byte, value%50)...)
}

// paddingKey is the key of the records that only pad a snapshot.
const paddingKey = 255

// stateBytes is the size of a register snapshot's header: the last command u64, the hash of all commands u64. With an
// embedder's state machine, the size of the register's own part follows, u32.
const stateBytes = 16

// Snapshot implements host.Machine.
func (r *Register) Snapshot() (func(io.Writer) error, error) {
	b := binary.LittleEndian.AppendUint64(nil, uint64(r.Applied))
	b = binary.LittleEndian.AppendUint64(b, r.State)
	for _, key := range slices.Sorted(maps.Keys(r.Values)) {
		b = append(binary.LittleEndian.AppendUint64(b, r.Values[key]), byte(key))
	}
	for i := range uint64(r.M.W.Knobs.Padding) {
		b = append(binary.LittleEndian.AppendUint64(b, loop.Mix(r.State, i)), paddingKey)
	}
	r.M.W.Report.Snapshots++
	return r.withEmbedded(b)
}

// Features implements host.Machine.
func (r *Register) Features() host.Features {
	return host.Features{Timeline: r.M.Timeline, SnapshotForArchive: r.SnapshotForArchive}
}

// SnapshotForArchive allows concurrent snapshots in every other process.
func (r *Register) SnapshotForArchive() (write func(io.Writer) error, concurrent bool, err error) {
	write, err = r.Snapshot()
	return write, (int(r.M.ID)+r.M.Incarnation)%2 == 0, err
}

// Restore implements host.Machine.
func (r *Register) Restore(from io.Reader) error {
	from, err := snapshotIn(from)
	if err != nil {
		return err
	}
	b, err := r.ownSnapshot(from)
	if err != nil {
		return err
	}
	if len(b) < 16 || (len(b)-16)%CommandBytes != 0 {
		return fmt.Errorf("invalid snapshot size: %d bytes", len(b))
	}
	before := r.Applied
	r.Applied, r.State = raft.Index(binary.LittleEndian.Uint64(b)), binary.LittleEndian.Uint64(b[8:])
	if r.Applied < before {
		r.M.W.Fail("State Machine Safety",
			"n%d's state machine is at command %d, but is restored to the earlier command %d",
			r.M.ID, before, r.Applied)
	}
	r.RestoredTo = r.Applied
	clear(r.Values)
	for b = b[16:]; len(b) > 0; b = b[CommandBytes:] {
		if b[8] != paddingKey {
			r.Values[int(b[8])] = binary.LittleEndian.Uint64(b)
		}
	}
	for _, f := range r.M.W.Hooks.Restored {
		f(r)
	}
	if r.Keeps() {
		return r.Journal.reset(r, r.M.W.Hooks.CommittedTerm(r.M.W, r.Applied))
	}
	return r.restoreEmbedded(from)
}

// forHost returns the state machine as the host sees it.
func (r *Register) forHost() host.Machine {
	switch {
	case r.HasKeepsAlone():
		return soleRegister{durableRegister{r}}
	case r.IsDurable():
		return durableRegister{r}
	}
	return r
}

// IsDurable reports whether the state machine persists its own state, as a host.Durable does.
func (r *Register) IsDurable() bool {
	return r.Keeps() || r.Embedded != nil && r.Embedded.Durable() != nil
}

// HasKeepsAlone reports whether the state machine may use small snapshots.
func (r *Register) HasKeepsAlone() bool {
	if r.Keeps() {
		return r.M.W.Knobs.Alone.Yes
	}
	return r.Embedded != nil && r.Embedded.Durable() != nil && r.Embedded.Durable().HasKeepsAlone()
}

// soleRegister is a durableRegister that may use small snapshots.
type soleRegister struct{ durableRegister }

// Features implements host.Machine.
func (r soleRegister) Features() host.Features {
	f := r.durableRegister.Features()
	f.KeepsAlone, f.Checkpoints = r.KeepsAlone, r.Checkpoints()
	return f
}

// KeepsAlone is that of host.Features: it reports whether the state machine's own files are the only copy of its state,
// so that snapshots can be small. The knobs decide that for the register's journal, and an embedded one decides itself.
func (r soleRegister) KeepsAlone() (stateBytes int64, yes bool) {
	if r.Keeps() {
		alone := r.M.W.Knobs.Alone
		return alone.StateBytes, r.M.W.Now >= alone.From
	}
	if stateBytes, yes = r.Embedded.Durable().KeepsAlone(); yes {
		r.M.W.EmbeddedBytesMax = max(r.M.W.EmbeddedBytesMax, stateBytes)
	}
	return stateBytes, yes
}

// KeepAlone reports whether the state machines of a run may have the only copy of their state on a member.
func KeepAlone(w *World) bool {
	return w.Knobs.Keeps && w.Knobs.Alone.Yes || w.Embedder != nil && w.Embedder.SoleKeepers()
}

// HadRot reports whether the disk of a member's state machine is corrupt, or was since the state machine last had all
// of its state.
func HadRot(m *Member) bool {
	return m.Disk.JournalHadRot || m.W.Embedder != nil && m.W.Embedder.HadRot(m)
}

// durableRegister is a register that persists its own state, or whose embedder's state machine does. In the second case
// the register persists nothing: package check, which knows all commands, rebuilds it.
type durableRegister struct{ *Register }

// Features implements host.Machine.
func (r durableRegister) Features() host.Features {
	f := r.Register.Features()
	f.Durable, f.Results = r, r
	return f
}

// Applied implements host.Durable.
func (r durableRegister) Applied() (raft.Index, raft.Term, error) {
	if r.Keeps() {
		return r.Journal.start(r.Register)
	}
	i, t, err := r.Embedded.Durable().Applied()
	if err == nil {
		for _, f := range r.M.W.Hooks.Rebuilds {
			f(r.Register, i)
		}
	}
	return i, t, err
}

// Sync implements host.Durable.
func (r durableRegister) Sync() error {
	if r.Keeps() {
		return r.Journal.sync()
	}
	return r.Embedded.Durable().Sync()
}
