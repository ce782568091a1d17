package record

import (
	"fmt"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// Report is the result of a run.
type Report struct {
	Seed     uint64
	Members  int
	Steps    uint64        // the number of events
	Time     time.Duration // simulated
	Trace    uint64        // hash of all events: equal for the same seed and the same code
	Recovery time.Duration // how long the healed cluster took to recover

	Counts
	// LackedSpace counts the out-of-space errors of an application's state machines, and NoticedRot the corruptions
	// that they detected.
	LackedSpace, NoticedRot int
	// DiskErrorsOfMachines counts the disk failures during calls of an application's state machines.
	DiskErrorsOfMachines int

	Coverage Coverage
	Events   map[raft.EventKind]int
	// ReadsBy counts reads by consistency level and by the condition of the member that received them.
	ReadsBy ReadCounts

	// History lists the clients' operations in the order of their completion. It omits reads without a response, and
	// reads that may be stale.
	History []Operation
}

// Counts counts the events of a run.
type Counts struct {
	Faults, Turns               int // injected faults; client turns
	Starts, PowerCuts, Kills    int
	DeathsInside                int // crashes in the middle of a step
	Partitions, Pauses          int
	Usurpations                 int // leaders that were kept from learning of the next one
	Suspensions                 int // pauses that also stopped the clock
	DiskErrors, Audits          int
	Stalls, DeathsStuck         int // disk stalls; crashes during a stall
	StallTransfers              int // leadership transfers forced by a stalled disk
	Messages, Lost, Duplicated  int
	Saves, Loads                int
	Committed, Applied          int
	Forwards, ForwardRejections int
	Writes, Rejected, Unknown   int
	Sessions, SessionsExpired   int // sessions started; attempts of commands whose session had expired
	Tries                       int // attempts of session commands
	RespondedAgain              int // attempts of a command that had already been applied
	RespondedFromSnapshots      int // of these, those whose cached response came from a snapshot
	ResponsesLost               int // cached responses evicted for lack of space
	Reads, ReadsUnserved        int
	Snapshots, Compactions      int // snapshots taken; log compactions
	Streams, StreamsResumed     int // snapshot transfers; those that resumed a partial one
	Chunks, Restores            int
	StartsBehind                int // starts with a log that starts after a snapshot
	ResetsAtStart               int // starts with a snapshot that was newer than the log
	SnapshotErrors              int // disk errors that do not stop the member
	ReadErrors                  int // failed disk reads
	Full                        int // disks with little free space
	Rots                        int // corruptions of synced bytes
	ChunksLost                  int // dropped on purpose in a healed cluster
	Transfers                   int // leadership transfers requested
	TransfersDone               int
	TransfersFailed             int
	Changes, ChangesDone        int // membership changes requested; completed
	Recycled                    int // members that rejoined with an empty directory
	LostStates                  int // starts of state machines that had lost the only copy of their state
	Survivors                   int // disaster recoveries from a copy of one member's disk
	Backups, Restored           int // backups of running members; and clusters that were bootstrapped from one
	// Removals are members that stopped because they were removed, Wipes are data directories that were lost, and
	// Rejections are members that stopped because the others reject their directory.
	Removals, Wipes, Rejections int
	ReadsUnderLease             int // reads served under a lease
	ReadsNotOld                 int // bounded-staleness reads served because an earlier confirmation was recent enough
	ReadsOfDeposed              int // reads started on a deposed leader after a later leader had committed
}

// Violation says which property was violated, and how to reproduce that.
type Violation struct {
	Seed     uint64
	Property string
	Detail   string
	At       time.Duration // simulated
	Step     uint64
	Stack    string // the stack trace of a failed assertion or a panic

	About Subject
	// Summary explains the failure on one screen. It is empty unless a story was requested: see Options.Story.
	Summary string
}

func (v *Violation) Error() string {
	return fmt.Sprintf("sim: seed %d: %s does not hold: %s (at %v, step %d)",
		v.Seed, v.Property, v.Detail, v.At, v.Step)
}

// Condition is the true state of a member that receives a read, which only the simulator knows.
type Condition uint8

const (
	Leads     Condition = iota
	Deposed             // it considers itself the leader, but a later term has one
	Transfers           // it leads, and a transfer is in progress
	Follows
	Learns
	Stands // it campaigns, or knows no leader
	IsPaused
	IsCutOff // it is not connected to a quorum in both directions
	IsBroken // it has stopped by itself
	conditions
)

func (p Condition) String() string {
	return [...]string{
		"leader", "deposed", "transferring leadership",
		"follower", "learner", "without a leader", "paused", "partitioned", "broken",
	}[p]
}

// ReadCount counts the outcomes of the reads of one consistency level, at members in one condition.
type ReadCount struct{ Asked, Responded int }

// ReadCounts are the counts of all levels and conditions.
type ReadCounts [plan.Levels][conditions]ReadCount

// Add adds the counts of another run.
func (c *ReadCounts) Add(more *ReadCounts) {
	for l := range c {
		for p := range c[l] {
			c[l][p].Asked += more[l][p].Asked
			c[l][p].Responded += more[l][p].Responded
		}
	}
}

func (c *ReadCounts) String() (s string) {
	for l := range c {
		s += fmt.Sprintf("\n\t%v:", plan.Level(l))
		for p, n := range c[l] {
			s += fmt.Sprintf(" %v %d/%d,", Condition(p), n.Responded, n.Asked)
		}
	}
	return s
}

// Undecided is the property name of a run that was aborted.
const Undecided = "Undecided"

// PlantedProperty is the property that tests violate on purpose.
const PlantedProperty = "Planted"
