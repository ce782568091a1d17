package sim

import (
	"io"

	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/internal/sim/shrink"
)

// Added is a fault injected in addition to those that the seed chooses. See [plan.Added] for its fields.
type Added = plan.Added

// Addable returns the names of the faults that can be added. That excludes faults of single messages, and faults that
// only accompany others.
func Addable() (names []string) { return plan.Addable() }

// ParseAdded reads faults as String writes them, separated by commas.
func ParseAdded(text string) (all []Added, err error) { return plan.ParseAdded(text) }

// Decision is one choice of a run: a fault, or a client's turn, in which the client makes one or more calls. A
// membership change counts as a fault. See [plan.Decision] for its definition.
type Decision = plan.Decision

// Decisions is a set of decisions, or of whole kinds of them. See [plan.Decisions] for its methods.
type Decisions = plan.Decisions

// ParseDecisions reads a set as String writes it: names, separated by commas.
//
//	power             a kind of fault: see FaultNames
//	loss.append.vote  the loss of some kinds of messages: see MessageNames; also duplicate and delay
//	loss.but.append   the loss of all other kinds
//	f7, f7-9          faults by their numbers
//	a7, a7-9          faults that wait for a rare moment
//	c2, c2.5, c2.5-8  all turns of client 2, or some
//	m1/2.append.7-9   what happens to these messages of n1 to n2
//	calls             extra calls around elections, crashes and partitions
//	bursts, values    simplifications: see SimpleNames; simple is all of them
func ParseDecisions(text string) (Decisions, error) { return plan.ParseDecisions(text) }

// Faults is a set of kinds of faults. See [plan.Faults] for its methods.
type Faults = plan.Faults

const (
	// FaultPower cuts a member's power at any moment. Each unsynced sector, file size and name may or may not survive.
	FaultPower = plan.FaultPower
	// FaultKill kills a member's process at any moment. Its disk keeps everything that was written.
	FaultKill = plan.FaultKill
	// FaultBlackout cuts the power of all members at once.
	FaultBlackout = plan.FaultBlackout
	// FaultPartition partitions the members into two sets.
	FaultPartition = plan.FaultPartition
	// FaultCut cuts individual links in one direction.
	FaultCut = plan.FaultCut
	// FaultPause pauses a member's process for a while, or suspends its host, which also stops its clock.
	FaultPause = plan.FaultPause
	// FaultSlowDisk slows a member's disk writes and reads.
	FaultSlowDisk = plan.FaultSlowDisk
	// FaultDiskError fails one operation on a member's disk. The member is restarted later.
	FaultDiskError = plan.FaultDiskError
	// FaultSlowMachine slows a member's state machine.
	FaultSlowMachine = plan.FaultSlowMachine
	// FaultRumour falsely reports to a member that another one is unreachable.
	FaultRumour = plan.FaultRumour
	// FaultLoss drops messages.
	FaultLoss = plan.FaultLoss
	// FaultDuplicate delivers messages twice, possibly much later the second time.
	FaultDuplicate = plan.FaultDuplicate
	// FaultDelay delays some messages by seconds, possibly until after the receiver has restarted.
	FaultDelay = plan.FaultDelay
	// FaultReorder reorders messages. Without it a link preserves their order, except for delayed messages.
	FaultReorder = plan.FaultReorder
	// FaultTransfer asks a leader to transfer leadership.
	FaultTransfer = plan.FaultTransfer
	// FaultMembers adds, removes, promotes and demotes members.
	FaultMembers = plan.FaultMembers
	// FaultWipe deletes a member's data directory. The member must then be replaced.
	FaultWipe = plan.FaultWipe
	// FaultStall blocks a member's writes and fsyncs for seconds.
	FaultStall = plan.FaultStall
	// FaultClock makes members' clocks drift, within the configured bound.
	FaultClock = plan.FaultClock
	// FaultUsurp keeps a deposed leader from learning that it was replaced.
	FaultUsurp = plan.FaultUsurp
	// FaultBridge partitions the members into two halves, except for one member that reaches both.
	FaultBridge = plan.FaultBridge
	// FaultRing arranges the members in a ring in which each reaches only its neighbors. Each member thus sees a
	// different set, which may be a quorum. The ring may be open, or closed in one direction only.
	FaultRing = plan.FaultRing
	// FaultSwizzle cuts the links of some members one after the other, and heals them in a different order.
	FaultSwizzle = plan.FaultSwizzle
	// FaultFlap cuts and heals a member's links many times within an election timeout.
	FaultFlap = plan.FaultFlap
	// FaultSlowLink raises the latency of a member's links to as much as an election timeout for a while, possibly in
	// one direction only.
	FaultSlowLink = plan.FaultSlowLink
	// FaultJump makes a member's clock jump forward. The jump may exceed what leases tolerate: then lease reads, and
	// nothing else, may be stale (see balsa.Config.ClockDrift).
	FaultJump = plan.FaultJump
	// FaultRecycle removes a member and adds it again under the same ID with an empty data directory. Then it restarts
	// the member on its old directory.
	FaultRecycle = plan.FaultRecycle
	// FaultTear lets a power failure tear unsynced sectors: part of the sector has the new data, and the rest the old.
	FaultTear = plan.FaultTear
	// FaultReadError fails one read from a member's disk: of its WAL, a snapshot, or a file that it reads at startup.
	// If the member stops, it is restarted later.
	FaultReadError = plan.FaultReadError
	// FaultFull leaves a member's disk little or no free space, for a while or until all faults are healed. If the
	// member stops, it is restarted later. The disk of an application's state machine fills up too, if it has a
	// Disk.Room.
	FaultFull = plan.FaultFull
	// FaultRot flips bits in a member's files, truncates them or deletes them. The member must repair them. A few runs
	// corrupt more members than the cluster can lose. The disk of an application's state machine that sets FindsRot is
	// corrupted too, and is then replaced with an empty one.
	FaultRot = plan.FaultRot
	// FaultNone injects no faults.
	FaultNone = plan.FaultNone
)

// AllFaults is the set of all kinds of faults.
const AllFaults = plan.AllFaults

// ParseFaults reads names of faults, separated by commas or plus signs. The names "all" and "none" are valid, too.
func ParseFaults(text string) (f Faults, err error) { return plan.ParseFaults(text) }

// FaultNames are the faults' names and meanings, as ParseFaults and ParseDecisions take them.
func FaultNames() (all []Name) { return plan.FaultNames() }

// Name is a name that ParseFaults or ParseDecisions accepts, and its meaning. See [plan.Name] for its fields.
type Name = plan.Name

// SimpleNames are the names and meanings of the simplifications of a run that ParseDecisions accepts.
func SimpleNames() (all []Name) { return plan.SimpleNames() }

// MessageNames are the kinds of messages, as ParseDecisions takes them after loss, duplicate and delay.
func MessageNames() []string { return plan.MessageNames() }

// Options select a run. The seed chooses the fields that are zero. See [plan.Options] for its fields.
type Options = plan.Options

// Workloads are the names of the client workloads: mostly writes, mostly reads, session commands, almost idle, or so
// sparse that the group quiesces. With "removals", the seed chooses the clients' behavior, and hosts remove the group
// and rejoin it. With "groups", each host runs many groups, which are created, moved and removed. With "archive", the
// members back up continuously to an object store. With "placement", leadership follows the members' health. With
// "replicas", clients also call up to ten learners, and the voters switch between two sites.
var Workloads = plan.Workloads

// Coverage counts the situations that runs have reached. Running time alone says little: a situation that never
// occurred was not tested. See [record.Coverage] for its fields.
type Coverage = record.Coverage

// Outcome is how an operation ended for its client. See [record.Outcome] for its definition.
type Outcome = record.Outcome

const (
	// OutcomeUnknown says that a write may have taken effect, or may still do so. A History has no reads with this
	// outcome.
	OutcomeUnknown = record.OutcomeUnknown
	// OutcomeApplied says that a write took effect, or that a read returned Value.
	OutcomeApplied = record.OutcomeApplied
	// OutcomeRefused says that a write was rejected: it took no effect and never will.
	OutcomeRefused = record.OutcomeRefused
)

// Operation is a client's operation on a register: a write of a value that is unique in the run, or a read. See
// [record.Operation] for its fields.
type Operation = record.Operation

// Report is the result of a run. See [record.Report] for its fields.
type Report = record.Report

// Counts counts the events of a run. See [record.Counts] for its fields.
type Counts = record.Counts

// Violation says which property was violated, and how to reproduce that. See [record.Violation] for its fields.
type Violation = record.Violation

// ReadCount counts the outcomes of the reads of one consistency level, at members in one condition. See
// [record.ReadCount] for its fields.
type ReadCount = record.ReadCount

// Subject is what a failure concerns. It selects the events of the failure's trail. Each list is ordered by relevance.
// See [record.Subject] for its fields.
type Subject = record.Subject

// EntryAt is a log position. A term of zero means any term. See [record.EntryAt] for its fields.
type EntryAt = record.EntryAt

// TraceVersion is the version of the trace format. It increases when a field changes its meaning, but not for new
// fields or kinds of lines.
const TraceVersion = record.TraceVersion

// TraceHeader is the first line of a trace. See [record.TraceHeader] for its fields.
type TraceHeader = record.TraceHeader

// TraceLine is one event. Its kind determines which fields it has. An omitted number is zero. See [record.TraceLine]
// for its fields.
type TraceLine = record.TraceLine

// TraceStatus is a member's status. See [record.TraceStatus] for its fields.
type TraceStatus = record.TraceStatus

// TraceTerm gives the term of the entries from From up to the start of the next TraceTerm. See [record.TraceTerm] for
// its fields.
type TraceTerm = record.TraceTerm

// TraceLink is one direction of a link. See [record.TraceLink] for its fields.
type TraceLink = record.TraceLink

// TraceCall is a client's call. See [record.TraceCall] for its fields.
type TraceCall = record.TraceCall

// The kinds of lines.
const (
	TraceStart  = record.TraceStart // a process starts
	TraceDeath  = record.TraceDeath // a process exits or crashes
	TraceEvent  = record.TraceEvent // an event of the Raft core; What is the name of a raft.EventKind
	TraceState  = record.TraceState // a member's status has changed
	TraceSend   = record.TraceSend
	TraceWay    = record.TraceWay    // the message, or a duplicate, is in flight
	TraceLost   = record.TraceLost   // the message was dropped
	TraceArrive = record.TraceArrive // a message may arrive more than once
	TraceSaved  = record.TraceSaved  // a write is durable
	TraceFault  = record.TraceFault  // one of the run's decisions; Text has its name
	TraceLinks  = record.TraceLinks  // the set of cut links has changed
	TraceBegin  = record.TraceBegin  // a client's call starts
	TraceEnd    = record.TraceEnd    // a client's call ends
	TraceRest   = record.TraceRest   // a state machine is restored from a snapshot
	TraceMended = record.TraceMended // all faults are healed
	TraceFailed = record.TraceFailed // a property is violated; What names it. The last line of such a run
	TraceDone   = record.TraceDone   // the last line of a run that passed
)

// ReadTrace reads a trace and calls f with each line. It checks the header first, and stops at the first error. A line
// may be up to a megabyte long.
func ReadTrace(from io.Reader, f func(TraceLine) error) (TraceHeader, error) {
	return record.ReadTrace(from, f)
}

// Shrunk is a failing run that Shrink has minimized.
//
// Definition:
//
//	type Shrunk struct {
//		Options    plan.Options      // reproduce the minimized run
//		Violation  *record.Violation // its failure, of the same property as the original's
//		Before     Size
//		After      Size
//		Runs       int  // the number of runs tried
//		Unfinished bool // the time limit expired before the search finished
//	}
type Shrunk = shrink.Shrunk

// Size is the size of a run up to its failure.
//
// Definition:
//
//	type Size struct {
//		Members  int // all servers, including spares
//		Faults   int // injected faults
//		Turns    int // client turns
//		Kinds    int // enabled kinds of faults
//		Steps    uint64
//		Busy     uint64        // steps before all faults were healed; 0 if they never were
//		Time     time.Duration // simulated
//		Messages int           // dropped, duplicated or delayed messages
//	}
//
//	func (Size) String() string
type Size = shrink.Size
