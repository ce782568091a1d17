package cluster

import (
	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/record"
	"github.com/balsa-raft/balsa/vfs/memfs"
	"github.com/balsa-raft/balsa/wal"
	"github.com/balsa-raft/balsa/wire"
)

// Hooks are the functions by which the packages after this one follow a run, and act in it. whole/wiring.go says which
// function is called by which hook.
//
// The functions of a hook are called in the order of its list. What they draw at random and the events that they
// schedule are part of the run, so another order makes every seed another run. A new function comes last in its
// list, and draws from a source of its own (loop.Loop.Stream).
//
// A hook is called at one of two kinds of moments:
//
//   - Between steps, no code of the member's host is running. The function may do anything: end the process
//     (Member.Die), step a part, cut links.
//   - Within a step, the host has called the simulator and waits. The function must not step that host. If it ends
//     the process, it must then panic(Died{}), which leaves the dead host's code for good.
//
// At any moment a function may find that a property does not hold. It says so with World.Fail, which ends the run.
type Hooks struct {
	// Created is called once, when members and network exist and nothing has happened yet. Packages initialize their
	// notes of the run here.
	Created []func(w *World)

	// Doing returns what a running member is in the middle of (an election, a snapshot, ...): bit i is
	// record.Activity i. It is asked whenever a fault strikes, to count which faults have met which activities.
	Doing func(m *Member) uint32

	// The life of a process: between steps. But a death (Dies, PowerCut, Died) may come within a step.

	// Starts: a new process starts, and has read nothing from its disk. Host and Group are nil.
	Starts []func(m *Member)
	// Removes: the host is about to remove the group, which the process then joins again.
	Removes []func(m *Member)
	// Removed: the host has removed it.
	Removed []func(m *Member)
	// Opened: the host has recovered from its data directory. Nothing is scheduled yet.
	Opened []func(m *Member)
	// Started: its clock ticks, and it goes on from here.
	Started []func(m *Member)
	// Stops: the process has stopped by itself with err, or it cannot start, and then Host is nil. The first
	// function that returns true has taken care of the member, and no other is asked. If none does, Excuses comes.
	Stops []func(m *Member, err error) (dealtWith bool)
	// Excuses: may the process stop, or fail to start, because of what is wrong with its disk? All functions are
	// asked. If one returns true, or if an operation of this incarnation was made to fail (Member.DiskFailed), the
	// process is restarted later. Otherwise the run fails.
	Excuses []func(m *Member, err error) (excused bool)
	// Dies: the process is about to end. Everything is still as it was.
	Dies []func(m *Member, d Death)
	// PowerCut: the host machine has lost power. Member.Disk has what is left, and before is the disk as it was.
	PowerCut []func(m *Member, before *memfs.FS, d Death)
	// Died: nothing of the process is left. Host, Group and Machine are nil.
	Died []func(m *Member)
	// Mended: whatever was going to go wrong with a member must not happen any more. Called by package operator.
	Mended []func(m *Member)

	// The steps of a process, between steps.

	// Steps: part p is about to work. If a function ends the process or the run, the part does not work, and no
	// further function is called.
	Steps []func(m *Member, p host.Part)
	// Observes: the shard has worked, and this is its status. Called before Stepped.
	Observes []func(m *Member, s raft.Status)
	// Stepped: part p has worked. If a function ends the process, no further one is called.
	Stepped []func(m *Member, p host.Part)
	// Polls: a part has worked, and Stepped is over. The calls of clients and operators that have ended are
	// collected here.
	Polls []func(m *Member)

	// What the host does, within a step.

	// Events: the core reports an event, such as an election won.
	Events []func(m *Member, e raft.Event)
	// Saving: the writer gives a batch to the log. A crash may leave all of it, or nothing.
	Saving []func(m *Member, batch []wal.Save)
	// Saved: the batch is durable.
	Saved []func(m *Member, batch []wal.Save)
	// Reads: an operation that does not change the disk starts. If a function returns an error, the operation
	// fails with it, and no further function is called.
	Reads []func(m *Member, op memfs.Op, name string) error
	// Changes: the same for an operation that changes the disk.
	Changes []func(m *Member, op memfs.Op, name string) error
	// SnapshotFailed: an operation on a snapshot was made to fail.
	SnapshotFailed []func(m *Member, op memfs.Op, name string)

	// The state machine, within a step.

	// Applied: the register has applied entry e, which writes value; previous is the command before it.
	Applied []func(r *Register, previous raft.Index, e *host.Entry, value uint64)
	// Answered: the register has replied to a command of a session. Called before Applied for that command.
	Answered []func(r *Register, e *host.Entry, value uint64, answer []byte)
	// Executed: the register has applied a whole batch.
	Executed []func(r *Register, batch []host.Entry)
	// Restored: the register goes on from a snapshot.
	Restored []func(r *Register)
	// Resumes: a register that keeps its own state goes on from its journal.
	Resumes []func(j *Journal)
	// Rebuilds: an embedder's state machine has kept its state up to command i. A function must bring the register,
	// which keeps nothing, to the same index.
	Rebuilds []func(r *Register, i raft.Index)
	// EmbeddedApplies: an embedder's state machine is about to apply its part of a command. The register's part is p.
	EmbeddedApplies []func(w *World, p Put)
	// CommittedTerm returns the term of a committed entry.
	CommittedTerm func(w *World, i raft.Index) raft.Term
	// Terms returns the terms of the entries in a member's log, for the trace.
	Terms func(m *Member, s raft.Status) []record.TraceTerm

	// A message, in the order of its way. It leaves within a step of its sender, and arrives between steps.

	// Sends: a member sends a message. Nothing has gone wrong with it yet.
	Sends []func(from *Member, to raft.NodeID, m raft.Message)
	// Sent: the same message, encoded. Functions may keep the packet, and deliver it once more later
	// (Network.Arrive).
	Sent []func(w *World, p Packet, to raft.NodeID, what wire.Packet)
	// Loses: is the message lost? The first true loses it, and no further function is called. None is called if the
	// link is cut, or if the message is lost by chance.
	Loses []func(w *World, p Packet, to raft.NodeID, m raft.Message) bool
	// Leaves: what becomes of the message? The strongest result counts: see Fate.
	Leaves []func(from *Member, to raft.NodeID, p Packet, m raft.Message) Fate
	// Left: the message is on its way, or is kept by a function that delivers it later.
	Left []func(from *Member, to raft.NodeID, m raft.Message)
	// Arrives: a running member is about to be given the message. The first true loses it, and no further function
	// is called.
	Arrives []func(m *Member, p Packet, msg raft.Message) (lost bool)
	// Received: the host has the message, and has not worked on it yet.
	Received []func(m *Member, msg raft.Message)

	// Commits: a leader has committed something for the first time. Called by package check, which finds that out.
	Commits []func(by *Member, term raft.Term)

	// Further groups, within a step. The hooks above see the events, saves and messages of the first group alone.

	// GroupsTolerate reports whether all further groups can do without what a member has stored.
	GroupsTolerate func(m *Member) bool
	// GroupEvents: the core of a further group reports an event.
	GroupEvents []func(m *Member, id raft.GroupID, e raft.Event)
	// GroupSaves: the writer gives a save of a further group to the log, and later: that save is durable.
	GroupSaves []func(m *Member, s *wal.Save, durable bool)
	// GroupSends: a member sends a message of any group, the first one included.
	GroupSends []func(from *Member, to raft.NodeID, id raft.GroupID, m raft.Message)
}

// Fate is what becomes of a message that leaves its sender. Of several results the greatest counts.
type Fate uint8

const (
	// GoesOn: the network carries the message.
	GoesOn Fate = iota
	// IsKept: the function that says so delivers the message later. The network may still deliver a duplicate.
	IsKept
	// IsGone: like IsKept, but without a duplicate. No further function is asked, and Left is not called.
	IsGone
)
