package sim

import "github.com/balsa-raft/balsa/internal/sim/plan"

// Options select a run. The seed chooses the fields that are zero.
//
// Definition:
//
//	type Options struct {
//		Seed     uint64
//		Members  int           // initially, up to 9; the seed chooses 1, 3 or 5
//		Duration time.Duration // of faults and clients, in simulated time; the seed chooses 30 to 90 seconds
//		Faults   Faults        // the kinds that may happen
//		Workload string        // one of Workloads
//		Without  Decisions     // omitted; the seed's other decisions are unchanged
//		Only     Decisions     // unless empty, the only numbered decisions to keep
//		Add      []Added       // Faults, Without and Only do not apply to these
//		Story    io.Writer     // receives a readable log when the run has ended
//		All      bool          // do not fold or omit repetitive lines of the story
//		Trace    io.Writer     // receives the run as JSON Lines: see ReadTrace
//	}
//
//	func (Options) Check() error               // an error if the options are invalid
//	func (Options) Flags(dashes string) string // the flags that reproduce the run, except for its seed
type Options = plan.Options

// Workloads are the names of the client workloads: mostly writes, mostly reads, session commands, almost idle, or so
// sparse that the group quiesces. With "removals", the seed chooses the clients' behavior, and hosts remove the group
// and rejoin it. With "groups", each host runs many groups, which are created, moved and removed. With "archive", the
// members back up continuously to an object store. With "placement", leadership follows the members' health. With
// "replicas", clients also call up to ten learners, and the voters switch between two sites.
var Workloads = plan.Workloads

// Faults is a set of kinds of faults.
//
// Definition:
//
//	type Faults uint64
//
//	func (Faults) Has(one Faults) bool
//	func (Faults) String() string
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

// Decisions is a set of a run's choices, or of whole kinds of them. A choice is a fault, a membership change, or a
// client's turn, in which the client makes one or more calls.
//
// Definition:
//
//	type Decisions struct {
//	}
//
//	func (Decisions) String() string
type Decisions = plan.Decisions

// ParseDecisions reads a set as String writes it: names, separated by commas.
//
//	power             a kind of fault
//	loss.append.vote  the loss of some kinds of messages; also duplicate and delay
//	loss.but.append   the loss of all other kinds
//	f7, f7-9          faults by their numbers
//	a7, a7-9          faults that wait for a rare moment
//	c2, c2.5, c2.5-8  all turns of client 2, or some
//	m1/2.append.7-9   what happens to these messages of n1 to n2
//	calls             extra calls around elections, crashes and partitions
//	bursts, values    simplifications; simple is all of them
//
// "balsa sim --help" lists the names.
func ParseDecisions(text string) (Decisions, error) { return plan.ParseDecisions(text) }

// Added is a fault injected in addition to those that the seed chooses.
//
// Definition:
//
//	type Added struct {
//		Fault  Faults        // not a fault of single messages, nor one that only accompanies others
//		Member raft.NodeID   // starts at 1; IDs above the last server's wrap around
//		At     time.Duration // simulated time; no effect once all faults are healed
//	}
//
//	func (Added) String() string
type Added = plan.Added

// ParseAdded reads faults as String writes them, such as power.n2@2.5s, separated by commas.
func ParseAdded(text string) (all []Added, err error) { return plan.ParseAdded(text) }
