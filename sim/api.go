package sim

import (
	"io"

	"github.com/balsa-raft/balsa/sim/internal/shrink"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
)

// Added is a fault that strikes beside what the seed decides.
type Added = plan.Added

// Addable returns the names of the faults that can be added. Faults of single messages cannot, and neither can
// those that only go with others.
func Addable() (names []string) { return plan.Addable() }

// ParseAdded reads faults as String writes them, separated by commas.
func ParseAdded(text string) (all []Added, err error) { return plan.ParseAdded(text) }

// Decision is something that a run decides: that a fault strikes, or a client's turn, in which the client makes
// one call or more. A change of the members is a fault, too.
type Decision = plan.Decision

// Decisions is a set of decisions, or of whole kinds of them.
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
//	calls             calls that no client makes by itself: around elections, deaths and cuts
//	bursts, values    what can be simpler than the seed has it: see SimpleNames; simple is all of that
func ParseDecisions(text string) (Decisions, error) { return plan.ParseDecisions(text) }

// Faults is a set of kinds of faults.
type Faults = plan.Faults

const (
	// FaultPower cuts a member's power at any moment. Of what was not synced, each sector, size and name survives
	// or not.
	FaultPower = plan.FaultPower
	// FaultKill ends a member's process at any moment. Its disk keeps everything that was written.
	FaultKill = plan.FaultKill
	// FaultBlackout takes the power from all members at once.
	FaultBlackout = plan.FaultBlackout
	// FaultPartition cuts the members into two sets that do not hear each other.
	FaultPartition = plan.FaultPartition
	// FaultCut cuts single directions of single links.
	FaultCut = plan.FaultCut
	// FaultPause stops a member's process for a while, as if no time passed; or it suspends the member's machine,
	// whose clock then stands still.
	FaultPause = plan.FaultPause
	// FaultSlowDisk makes a member's writes and reads take long.
	FaultSlowDisk = plan.FaultSlowDisk
	// FaultDiskError fails one operation on a member's disk. The member is restarted later.
	FaultDiskError = plan.FaultDiskError
	// FaultSlowMachine makes a member's state machine take long.
	FaultSlowMachine = plan.FaultSlowMachine
	// FaultRumour tells a member that another one cannot be reached, which is not true.
	FaultRumour = plan.FaultRumour
	// FaultLoss loses messages.
	FaultLoss = plan.FaultLoss
	// FaultDuplicate delivers messages twice, the second time perhaps much later.
	FaultDuplicate = plan.FaultDuplicate
	// FaultDelay delivers some messages seconds late, perhaps to a later process of the member.
	FaultDelay = plan.FaultDelay
	// FaultReorder lets messages overtake each other. Without it a link keeps their order, except for late
	// messages.
	FaultReorder = plan.FaultReorder
	// FaultTransfer asks a leader to hand the lead over.
	FaultTransfer = plan.FaultTransfer
	// FaultMembers adds, removes, promotes and demotes members.
	FaultMembers = plan.FaultMembers
	// FaultWipe takes a member's data folder away. The member must then be replaced.
	FaultWipe = plan.FaultWipe
	// FaultStall leaves a member's writes and syncs without an answer for seconds.
	FaultStall = plan.FaultStall
	// FaultClock changes how fast members' clocks go, within the bound that the members are told.
	FaultClock = plan.FaultClock
	// FaultUsurp keeps a leader from learning that it leads no longer.
	FaultUsurp = plan.FaultUsurp
	// FaultBridge cuts the members into two halves that do not hear each other, except for one member that hears
	// both.
	FaultBridge = plan.FaultBridge
	// FaultRing arranges the members in a ring in which each hears only those beside it. These are other members
	// for each, and may be a majority. The ring may be open, or whole in one direction only.
	FaultRing = plan.FaultRing
	// FaultSwizzle cuts the links of some members one after the other, and mends them in another order.
	FaultSwizzle = plan.FaultSwizzle
	// FaultFlap cuts and mends a member's links many times within an election timeout.
	FaultFlap = plan.FaultFlap
	// FaultSlowLink makes a member's links take up to an election timeout for a while, perhaps in one direction
	// only.
	FaultSlowLink = plan.FaultSlowLink
	// FaultJump makes a member's clock jump forward. It may jump farther than leases bear: then lease reads, and
	// nothing else, may be old (see balsa.Config.ClockDrift).
	FaultJump = plan.FaultJump
	// FaultRecycle removes a member and adds it again under its id with an empty folder. Then it starts the old
	// folder in place of the new one.
	FaultRecycle = plan.FaultRecycle
	// FaultTear lets a loss of power tear sectors that were not synced: one part has what was written, and the
	// other what was there before.
	FaultTear = plan.FaultTear
	// FaultReadError fails one read of a member's disk: of its log, of a snapshot, or of a file with which it
	// starts. If the member stops, it is restarted later.
	FaultReadError = plan.FaultReadError
	// FaultFull leaves a member's disk little room or none, for a while or until everything is mended. If the
	// member stops, it is restarted later. The disk of an embedder's machine fills up too, if it has a Disk.Room.
	FaultFull = plan.FaultFull
	// FaultRot damages bytes on a member's disk that were synced. The member must notice, and is replaced. In a
	// few runs more members are damaged than a cluster can lose. The disk of an embedder's machine that has
	// FindsRot is damaged too, and the machine is then given an empty one.
	FaultRot = plan.FaultRot
	// FaultNone lets nothing go wrong.
	FaultNone = plan.FaultNone
)

// AllFaults is the set of all kinds of faults.
const AllFaults = plan.AllFaults

// ParseFaults reads names of faults, separated by commas or plus signs. The names "all" and "none" are valid, too.
func ParseFaults(text string) (f Faults, err error) { return plan.ParseFaults(text) }

// FaultNames are the faults' names and meanings, as ParseFaults and ParseDecisions take them.
func FaultNames() (all []Name) { return plan.FaultNames() }

// Name is a name that ParseFaults or ParseDecisions takes, and what it means.
type Name = plan.Name

// SimpleNames are the names and meanings of what can be simpler than a seed has it, as ParseDecisions takes them.
func SimpleNames() (all []Name) { return plan.SimpleNames() }

// MessageNames are the kinds of messages, as ParseDecisions takes them after loss, duplicate and delay.
func MessageNames() []string { return plan.MessageNames() }

// Options say which run is wanted. What is zero, the seed decides.
type Options = plan.Options

// Workloads are the names of what clients can do: mostly write, mostly read, give commands of sessions, do next to
// nothing, or come so seldom that the group quiesces. With "removals", clients do as the seed decides, and hosts remove
// the group and join it again. With "groups", each host runs many groups, which are created, moved and removed.
var Workloads = plan.Workloads

// Coverage says which situations runs have been in. How long the simulator ran says little: a situation that never
// came up was not tested.
type Coverage = record.Coverage

// Outcome is how an operation ended for its client.
type Outcome = record.Outcome

const (
	// OutcomeUnknown says that a write may have taken effect, or may still do so. A History has no reads with this
	// outcome.
	OutcomeUnknown = record.OutcomeUnknown
	// OutcomeApplied says that a write took effect, or that a read returned Value.
	OutcomeApplied = record.OutcomeApplied
	// OutcomeRefused says that a write took no effect and never will.
	OutcomeRefused = record.OutcomeRefused
)

// Operation is what a client did to a register: a write of a value that no other write of the run has, or a read.
type Operation = record.Operation

// Report says what a run has seen.
type Report = record.Report

// Counts says how often something happened.
type Counts = record.Counts

// Violation says which property did not hold, and how to see it again.
type Violation = record.Violation

// ReadCount is what became of the reads of one level at members in one condition.
type ReadCount = record.ReadCount

// Subject is what a failure is about, for people and for the trail that leads there. In each list, what matters
// most comes first.
type Subject = record.Subject

// EntryAt is a place in logs. A term of zero means any term.
type EntryAt = record.EntryAt

// TraceVersion is the version of the lines. It rises when a field changes its meaning. New fields and kinds of
// lines do not change it.
const TraceVersion = record.TraceVersion

// TraceHeader is the first line of a trace.
type TraceHeader = record.TraceHeader

// TraceLine is one thing that happened. Its kind says which fields it has. A number that is left out is zero.
type TraceLine = record.TraceLine

// TraceStatus is what a member says of itself.
type TraceStatus = record.TraceStatus

// TraceTerm says that entries have a term, from From up to where the next TraceTerm begins.
type TraceTerm = record.TraceTerm

// TraceLink is one direction of a link.
type TraceLink = record.TraceLink

// TraceCall is a client's call.
type TraceCall = record.TraceCall

// The kinds of lines.
const (
	TraceStart  = record.TraceStart // a process begins
	TraceDeath  = record.TraceDeath // a process ends
	TraceEvent  = record.TraceEvent // something that a core says of itself; What is the name of a raft.EventKind
	TraceState  = record.TraceState // what a member says of itself has changed
	TraceSend   = record.TraceSend
	TraceWay    = record.TraceWay    // it, or a copy of it, is on its way
	TraceLost   = record.TraceLost   // it will not arrive
	TraceArrive = record.TraceArrive // a message may arrive more than once
	TraceSaved  = record.TraceSaved  // something is durable
	TraceFault  = record.TraceFault  // one of the run's decisions; Text has its name
	TraceLinks  = record.TraceLinks  // which links are cut has changed
	TraceBegin  = record.TraceBegin  // a client's call begins
	TraceEnd    = record.TraceEnd    // a client's call ends
	TraceRest   = record.TraceRest   // a machine continues from a snapshot
	TraceMended = record.TraceMended // nothing goes wrong from now on
	TraceFailed = record.TraceFailed // a property does not hold; What names it. The last line of such a run
	TraceDone   = record.TraceDone   // the last line of a run in which all held
)

// ReadTrace reads a trace and calls f with each line. It checks the header first, and ends with the first error. A
// line may have a megabyte.
func ReadTrace(from io.Reader, f func(TraceLine) error) (TraceHeader, error) {
	return record.ReadTrace(from, f)
}

// Shrunk is a failing run that was made smaller.
type Shrunk = shrink.Shrunk

// Size says how large a run is up to where it fails.
type Size = shrink.Size
