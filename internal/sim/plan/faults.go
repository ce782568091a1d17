package plan

import (
	"fmt"
	"strings"
)

// Faults is a set of kinds of faults.
type Faults uint64

const (
	// FaultPower cuts a member's power at any moment. Each unsynced sector, file size and name may or may not survive.
	FaultPower Faults = 1 << iota
	// FaultKill kills a member's process at any moment. Its disk keeps everything that was written.
	FaultKill
	// FaultBlackout cuts the power of all members at once.
	FaultBlackout
	// FaultPartition partitions the members into two sets.
	FaultPartition
	// FaultCut cuts individual links in one direction.
	FaultCut
	// FaultPause pauses a member's process for a while, or suspends its host, which also stops its clock.
	FaultPause
	// FaultSlowDisk slows a member's disk writes and reads.
	FaultSlowDisk
	// FaultDiskError fails one operation on a member's disk. The member is restarted later.
	FaultDiskError
	// FaultSlowMachine slows a member's state machine.
	FaultSlowMachine
	// FaultRumour falsely reports to a member that another one is unreachable.
	FaultRumour
	// FaultLoss drops messages.
	FaultLoss
	// FaultDuplicate delivers messages twice, possibly much later the second time.
	FaultDuplicate
	// FaultDelay delays some messages by seconds, possibly until after the receiver has restarted.
	FaultDelay
	// FaultReorder reorders messages. Without it a link preserves their order, except for delayed messages.
	FaultReorder
	// FaultTransfer asks a leader to transfer leadership.
	FaultTransfer
	// FaultMembers adds, removes, promotes and demotes members.
	FaultMembers
	// FaultWipe deletes a member's data directory. The member must then be replaced.
	FaultWipe
	// FaultStall blocks a member's writes and syncs for seconds.
	FaultStall
	// FaultClock makes members' clocks drift, within the configured bound.
	FaultClock
	// FaultUsurp keeps a deposed leader from learning that it was replaced.
	FaultUsurp
	// FaultBridge partitions the members into two halves, except for one member that reaches both.
	FaultBridge
	// FaultRing arranges the members in a ring in which each reaches only its neighbors. Each member thus sees a
	// different set, which may be a quorum. The ring may be open, or closed in one direction only.
	FaultRing
	// FaultSwizzle cuts the links of some members one after the other, and heals them in a different order.
	FaultSwizzle
	// FaultFlap cuts and heals a member's links many times within an election timeout.
	FaultFlap
	// FaultSlowLink raises the latency of a member's links to as much as an election timeout for a while, possibly in
	// one direction only.
	FaultSlowLink
	// FaultJump makes a member's clock jump forward. The jump may exceed what leases tolerate: then lease reads, and
	// nothing else, may be stale (see balsa.Config.ClockDrift).
	FaultJump
	// FaultRecycle removes a member and adds it again under the same ID with an empty data directory. Then it restarts
	// the member on its old directory.
	FaultRecycle
	// FaultTear lets a power failure tear unsynced sectors: part of the sector has the new data, and the rest the old.
	FaultTear
	// FaultReadError fails one read from a member's disk: of its WAL, a snapshot, or a file that it reads at startup.
	// If the member stops, it is restarted later.
	FaultReadError
	// FaultFull leaves a member's disk little or no free space, for a while or until all faults are healed. If the
	// member stops, it is restarted later. The disk of an application's state machine fills up too, if it has a
	// Disk.Room.
	FaultFull
	// FaultRot flips bits in a member's files, truncates them or deletes them. The member must repair them. A few runs
	// corrupt more members than the cluster can lose. The disk of an application's state machine that sets FindsRot is
	// corrupted too, and is then replaced with an empty one.
	FaultRot
	// FaultNone injects no faults.
	FaultNone
)

// AllFaults is the set of all kinds of faults.
const AllFaults = FaultNone - 1

// KindsOfFaults lists the faults in the order of their bits, starting with FaultPower.
var KindsOfFaults = [...]struct {
	Name    string
	meaning string
	// source is the random stream that decides whether a run has the fault. A new fault gets its own, so that seeds
	// that do not draw it keep their runs.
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

// FaultKinds is the number of kinds of faults.
const FaultKinds = len(KindsOfFaults)

// FaultsOfMembers are the faults that hit a member at a point in time. They are drawn by index, so append new ones at
// the end.
var FaultsOfMembers = []Faults{
	FaultPower, FaultKill, FaultBlackout, FaultPartition, FaultCut, FaultPause, FaultSlowDisk,
	FaultDiskError, FaultSlowMachine, FaultRumour, FaultDuplicate, FaultTransfer, FaultMembers,
	FaultWipe, FaultStall, FaultClock, FaultUsurp, FaultReadError, FaultFull, FaultRot, FaultBridge,
	FaultRing, FaultSwizzle, FaultFlap, FaultSlowLink, FaultJump, FaultRecycle,
}

// Has reports whether the set contains any of the given faults.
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

// Name is a name that ParseFaults or ParseDecisions accepts, and its meaning.
type Name struct{ Name, Meaning string }

// FaultNames are the faults' names and meanings, as ParseFaults and ParseDecisions take them.
func FaultNames() (all []Name) {
	for i := range KindsOfFaults {
		all = append(all, Name{KindsOfFaults[i].Name, KindsOfFaults[i].meaning})
	}
	return all
}
