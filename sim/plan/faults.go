package plan

import (
	"fmt"
	"strings"
)

// Faults is a set of kinds of faults.
type Faults uint64

const (
	// FaultPower cuts a member's power at any moment. Of what was not synced, each sector, size and name survives
	// or not.
	FaultPower Faults = 1 << iota
	// FaultKill ends a member's process at any moment. Its disk keeps everything that was written.
	FaultKill
	// FaultBlackout takes the power from all members at once.
	FaultBlackout
	// FaultPartition cuts the members into two sets that do not hear each other.
	FaultPartition
	// FaultCut cuts single directions of single links.
	FaultCut
	// FaultPause stops a member's process for a while, as if no time passed; or it suspends the member's host machine,
	// whose clock then stands still.
	FaultPause
	// FaultSlowDisk makes a member's writes and reads take long.
	FaultSlowDisk
	// FaultDiskError fails one operation on a member's disk. The member is restarted later.
	FaultDiskError
	// FaultSlowMachine makes a member's state machine take long.
	FaultSlowMachine
	// FaultRumour tells a member that another one cannot be reached, which is not true.
	FaultRumour
	// FaultLoss loses messages.
	FaultLoss
	// FaultDuplicate delivers messages twice, the second time perhaps much later.
	FaultDuplicate
	// FaultDelay delivers some messages seconds late, perhaps to a later process of the member.
	FaultDelay
	// FaultReorder lets messages overtake each other. Without it a link keeps their order, except for late
	// messages.
	FaultReorder
	// FaultTransfer asks a leader to transfer leadership.
	FaultTransfer
	// FaultMembers adds, removes, promotes and demotes members.
	FaultMembers
	// FaultWipe takes a member's data directory away. The member must then be replaced.
	FaultWipe
	// FaultStall blocks a member's writes and syncs for seconds.
	FaultStall
	// FaultClock changes how fast members' clocks go, within the bound that the members are told.
	FaultClock
	// FaultUsurp keeps a leader from learning that it leads no longer.
	FaultUsurp
	// FaultBridge cuts the members into two halves that do not hear each other, except for one member that hears
	// both.
	FaultBridge
	// FaultRing arranges the members in a ring in which each hears only those beside it. These are other members
	// for each, and may be a majority. The ring may be open, or whole in one direction only.
	FaultRing
	// FaultSwizzle cuts the links of some members one after the other, and mends them in another order.
	FaultSwizzle
	// FaultFlap cuts and mends a member's links many times within an election timeout.
	FaultFlap
	// FaultSlowLink makes a member's links take up to an election timeout for a while, perhaps in one direction
	// only.
	FaultSlowLink
	// FaultJump makes a member's clock jump forward. It may jump farther than leases bear: then lease reads, and
	// nothing else, may be old (see balsa.Config.ClockDrift).
	FaultJump
	// FaultRecycle removes a member and adds it again under its id with an empty directory. Then it starts the old
	// directory in place of the new one.
	FaultRecycle
	// FaultTear lets a loss of power tear sectors that were not synced: one part has what was written, and the
	// other what was there before.
	FaultTear
	// FaultReadError fails one read of a member's disk: of its log, of a snapshot, or of a file with which it
	// starts. If the member stops, it is restarted later.
	FaultReadError
	// FaultFull leaves a member's disk little free space or none, for a while or until everything is mended. If the
	// member stops, it is restarted later. The disk of an embedder's state machine fills up too, if it has a Disk.Room.
	FaultFull
	// FaultRot flips bits in a member's files, truncates them or deletes them. The member must repair them. In a
	// few runs more members are corrupt than a cluster can lose. The disk of an embedder's state machine that has
	// FindsRot is corrupt too, and the state machine is then given an empty one.
	FaultRot
	// FaultNone lets nothing go wrong.
	FaultNone
)

// AllFaults is the set of all kinds of faults.
const AllFaults = FaultNone - 1

// KindsOfFaults are the faults one by one, in the order of their bits: FaultPower is the first.
var KindsOfFaults = [...]struct {
	Name    string
	meaning string
	// source decides whether a run has the fault. A new fault has a source of its own, so that the seeds that do
	// not draw it keep their runs.
	source uint64
}{
	{"power", "a member loses power at any moment: each unsynced sector, file size and name may or may not survive",
		ofKnobs},
	{"kill", "a member's process is killed at any moment; its disk keeps everything that was written", ofKnobs},
	{"blackout", "all members lose power at the same time", ofKnobs},
	{"partition", "the network is partitioned into two sets of members", ofKnobs},
	{"cut", "links are cut in one direction", ofKnobs},
	{"pause", "a process is paused for a while, or its host is, including the clock", ofKnobs},
	{"slow-disk", "a member's disk is slow for a while", ofKnobs},
	{"disk-error", "a disk operation fails with an I/O error, and may or may not have taken effect", ofKnobs},
	{"slow-machine", "a member's state machine is slow to apply commands", ofKnobs},
	{"rumour", "a member gets a false report that another one is unreachable", ofKnobs},
	{"loss", "messages are lost", ofKnobs},
	{"duplicate", "messages are duplicated, possibly with a long delay", ofKnobs},
	{"delay", "messages are delayed", ofKnobs},
	{"reorder", "messages are reordered", ofKnobs},
	{"transfer", "a leadership transfer is attempted", ofKnobs},
	{"members", "members are added, removed, promoted and demoted", ofKnobs},
	{"wipe", "a member loses its data directory and has to be replaced", ofKnobs},
	{"stall", "a member's writes and fsyncs stall for seconds", ofKnobs},
	{"clock", "clocks drift, within the configured bound", ofKnobs},
	{"usurp", "a deposed leader is kept from learning of the new term", ofKnobs},
	{"bridge", "two halves are partitioned from each other, and one member reaches both", ofKnobs},
	{"ring", "members reach only their neighbors in a ring", ofKnobs},
	{"swizzle", "a member's links are cut one after the other, and healed in a different order", ofKnobs},
	{"flap", "a member's links flap many times within an election timeout", ofKnobs},
	{"slow-link", "a member's links have a latency of up to an election timeout for a while", ofKnobs},
	{"jump", "a member's clock jumps forward", ofKnobs},
	{"recycle", "a member is replaced under its own ID, and then started on its old data directory", ofKnobs},
	{"tear", "with power: unsynced sectors may be partially written", ofDisks},
	{"read-error", "a read from a member's disk fails", ofDisks},
	{"full", "a member's disk is full or nearly full", ofDisks},
	{"rot", "synced bytes on a member's disk are corrupted", ofDisks},
}

// FaultKinds is how many kinds of faults there are.
const FaultKinds = len(KindsOfFaults)

// FaultsOfMembers are the faults that strike a member at some moment. One of them is drawn by its place in the
// list, so a new one goes to the end.
var FaultsOfMembers = []Faults{
	FaultPower, FaultKill, FaultBlackout, FaultPartition, FaultCut, FaultPause, FaultSlowDisk,
	FaultDiskError, FaultSlowMachine, FaultRumour, FaultDuplicate, FaultTransfer, FaultMembers,
	FaultWipe, FaultStall, FaultClock, FaultUsurp, FaultReadError, FaultFull, FaultRot, FaultBridge,
	FaultRing, FaultSwizzle, FaultFlap, FaultSlowLink, FaultJump, FaultRecycle,
}

// Has reports whether the set has one fault, or any of several.
func (f Faults) Has(one Faults) bool { return f&one != 0 }

// String returns the names of the faults, joined by plus signs.
func (f Faults) String() string {
	names := f.names()
	if f.Has(FaultNone) {
		names = append(names, noFault)
	}
	return strings.Join(names, "+")
}

const noFault = "none"

func (f Faults) names() (names []string) {
	for i := range KindsOfFaults {
		if f.Has(1 << i) {
			names = append(names, KindsOfFaults[i].Name)
		}
	}
	return names
}

// ParseFaults reads names of faults, separated by commas or plus signs. The names "all" and "none" are valid, too.
func ParseFaults(text string) (f Faults, err error) {
	for _, name := range strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == '+' }) {
		one, ok := faultOf(name)
		switch {
		case name == "all":
			one = AllFaults
		case name == noFault:
			one = FaultNone
		case !ok:
			return 0, fmt.Errorf("sim: unknown fault %q: the faults are %s, all and none",
				name, strings.Join(AllFaults.names(), ", "))
		}
		f |= one
	}
	if f.Has(FaultNone) && f != FaultNone {
		return 0, fmt.Errorf("sim: the faults %q: none cannot be combined with others", text)
	}
	return f, nil
}

func faultOf(name string) (Faults, bool) {
	for i := range KindsOfFaults {
		if KindsOfFaults[i].Name == name {
			return 1 << i, true
		}
	}
	return 0, false
}

// Name is a name that ParseFaults or ParseDecisions takes, and what it means.
type Name struct{ Name, Meaning string }

// FaultNames are the faults' names and meanings, as ParseFaults and ParseDecisions take them.
func FaultNames() (all []Name) {
	for i := range KindsOfFaults {
		all = append(all, Name{KindsOfFaults[i].Name, KindsOfFaults[i].meaning})
	}
	return all
}
