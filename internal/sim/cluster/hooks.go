package cluster

import (
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// Hooks are the callbacks through which other packages observe a run and act on it. whole/wiring.go registers them.
//
// A hook's functions are called in list order. Their random draws and the events that they schedule are part of the
// run, so reordering them changes every seed's run. Append a new function to its list, and give it its own random
// source (loop.Loop.Stream).
//
// A hook is called in one of two contexts:
//
//   - Between steps, no code of the member's host is running. The function may do anything: kill the process
//     (Member.Die), step a component, cut links.
//   - Within a step, the host is blocked in a call to the simulator. The function must not step that host. If it kills
//     the process, it must then panic(Died{}) to unwind the dead host's stack.
//
// In either context, a function may report a violation with World.Fail, which ends the run.
type Hooks struct {
	// Created is called once, after the members and the network are created and before anything happens. Packages
	// initialize their notes on the run here.
	Created []func(w *World)

	// Doing returns a running member's current activities (an election, a snapshot, ...): bit i is record.Activity i.
	// It is called whenever a fault hits, to count the combinations of faults and activities.
	Doing func(m *Member) uint32

	// Process lifecycle, between steps. A death (Dies, PowerCut, Died) may also occur within a step.

	// Starts: a new process starts, and has read nothing from its disk. Host and Group are nil.
	Starts []func(m *Member)
	// Removes: the host is about to remove the group, which the process then joins again.
	Removes []func(m *Member)
	// Removed: the host has removed it.
	Removed []func(m *Member)
	// Opened: the host has recovered from its data directory. Nothing is scheduled yet.
	Opened []func(m *Member)
	// Started: its ticks are scheduled, and it is running.
	Started []func(m *Member)
	// Stops: the process has stopped itself with err, or failed to start, in which case Host is nil. The first function
	// that returns true has handled it, and no other is called. If none does, Excuses is called.
	Stops []func(m *Member, err error) (handled bool)
	// Excuses: does a disk fault justify the process stopping or failing to start? All functions are called. If one
	// returns true, or if a disk error was injected in this incarnation (Member.DiskFailed), the process is restarted
	// later. Otherwise the run fails.
	Excuses []func(m *Member, err error) (excused bool)
	// Dies: the process is about to die. Its state is still intact.
	Dies []func(m *Member, d Death)
	// PowerCut: the host has lost power. Member.Disk is what survived, and before is the disk as it was.
	PowerCut []func(m *Member, before *memfs.FS, d Death)
	// Died: the process is gone. Host, Group and Machine are nil.
	Died []func(m *Member)
	// Mended: all of a member's pending faults must be canceled. Called by package operator.
	Mended []func(m *Member)

	// The steps of a process, between steps.

	// Steps: component p is about to be stepped. If a function ends the process or the run, the step is skipped, and no
	// further function is called.
	Steps []func(m *Member, p host.Part)
	// Observes: the shard was stepped or has skipped a tick, and s is its status. Called before Stepped.
	Observes []func(m *Member, s raft.Status)
	// Stepped: component p was stepped. If a function kills the process, no further one is called.
	Stepped []func(m *Member, p host.Part)
	// Polls: called after Stepped, to collect the completed calls of clients and operators.
	Polls []func(m *Member)

	// What the host does, within a step.

	// Events: the core reports an event, such as an election won.
	Events []func(m *Member, e raft.Event)
	// Saving: the writer submits a batch to the log. A crash may leave all of it, or nothing.
	Saving []func(m *Member, batch []wal.Save)
	// Saved: the batch is durable.
	Saved []func(m *Member, batch []wal.Save)
	// Reads: an operation that does not change the disk starts. If a function returns an error, the operation
	// fails with it, and no further function is called.
	Reads []func(m *Member, op memfs.Op, name string) error
	// Changes: the same for an operation that changes the disk.
	Changes []func(m *Member, op memfs.Op, name string) error
	// SnapshotFailed: an error was injected into an operation on a snapshot.
	SnapshotFailed []func(m *Member, op memfs.Op, name string)

	// The state machine, within a step.

	// Applied: the register has applied entry e, which writes value; previous is the command before it.
	Applied []func(r *Register, previous raft.Index, e *host.Entry, value uint64)
	// Responded: the register has responded to a session command. Called before Applied for that command.
	Responded []func(r *Register, e *host.Entry, value uint64, response []byte)
	// AppliedBatch: the register has applied a whole batch.
	AppliedBatch []func(r *Register, batch []host.Entry)
	// Restored: the register was restored from a snapshot.
	Restored []func(r *Register)
	// Resumes: a durable register has recovered from its journal.
	Resumes []func(j *Journal)
	// Rebuilds: an embedder's state machine has recovered its state up to command i. A function must bring the
	// register, which is not durable, to the same index.
	Rebuilds []func(r *Register, i raft.Index)
	// EmbeddedApplies: an embedder's state machine is about to apply its part of a command. The register's part is p.
	EmbeddedApplies []func(w *World, p Put)
	// CommittedTerm returns the term of a committed entry.
	CommittedTerm func(w *World, i raft.Index) raft.Term
	// Terms returns the terms of the entries in a member's log, for the trace.
	Terms func(m *Member, s raft.Status) []record.TraceTerm

	// The stages of a message, in order. It is sent within a step of its sender, and arrives between steps.

	// Sends: a member sends a message. No fault has affected it yet.
	Sends []func(from *Member, to raft.NodeID, m raft.Message)
	// Sent: the same message, encoded. Functions may keep the packet, and deliver it again later (Network.Arrive).
	Sent []func(w *World, p Packet, to raft.NodeID, what wire.Packet)
	// Loses: the first function that returns true drops the message, and no further one is called. None is called if
	// the link is cut, or if the message was dropped at random.
	Loses []func(w *World, p Packet, to raft.NodeID, m raft.Message) bool
	// Leaves decides the message's Fate. The greatest result wins.
	Leaves []func(from *Member, to raft.NodeID, p Packet, m raft.Message) Fate
	// Left: the message is in flight, or is held by a function that delivers it later.
	Left []func(from *Member, to raft.NodeID, m raft.Message)
	// Arrives: the message is about to be delivered to a running member. The first function that returns true drops it,
	// and no further one is called.
	Arrives []func(m *Member, p Packet, msg raft.Message) (lost bool)
	// Received: the host has queued the message, but has not processed it yet.
	Received []func(m *Member, msg raft.Message)

	// Commits: a leader has committed new entries. Called by package check, which detects that.
	Commits []func(by *Member, term raft.Term)

	// Additional groups, within a step. The hooks above see only the first group's events, saves and messages.

	// GroupsTolerate reports whether all additional groups can tolerate the loss of a member's data.
	GroupsTolerate func(m *Member) bool
	// GroupEvents: the core of an additional group reports an event.
	GroupEvents []func(m *Member, id raft.GroupID, e raft.Event)
	// GroupSaves: called when the writer submits an additional group's save to the log, and again when it is durable.
	GroupSaves []func(m *Member, s *wal.Save, durable bool)
	// GroupSends: a member sends a message of any group, the first one included.
	GroupSends []func(from *Member, to raft.NodeID, id raft.GroupID, m raft.Message)
}

// Fate is what happens to a sent message. If hooks disagree, the greatest value wins.
type Fate uint8

const (
	// GoesOn: the network delivers the message.
	GoesOn Fate = iota
	// IsKept: the hook holds the message and delivers it later. The network may still deliver a duplicate.
	IsKept
	// IsGone: like IsKept, but without a duplicate. No further function is called, nor is Left.
	IsGone
)
