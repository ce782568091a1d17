package record

import (
	"fmt"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/plan"
)

// Report says what a run has seen.
type Report struct {
	Seed     uint64
	Members  int
	Steps    uint64        // how many things happened, one after the other
	Time     time.Duration // virtual
	Trace    uint64        // hash of everything that happened: the same seed and the same code give the same
	Recovery time.Duration // how long the mended cluster took until all was well

	Counts
	// LackedRoom is how often an embedder's state machines said that their disk is full, and NoticedRot how often they
	// said that it is corrupt.
	LackedRoom, NoticedRot int
	// DiskErrorsOfMachines is how often the disk of an embedder's state machine has failed in the middle of a call.
	DiskErrorsOfMachines int

	Coverage Coverage
	Events   map[raft.EventKind]int
	// ReadsBy counts reads by level and by the state of the member that was asked.
	ReadsBy ReadCounts

	// History is what the clients did, in the order in which it ended. Reads without a response are left out, and
	// so are reads that may be old.
	History []Operation
}

// Counts says how often something happened.
type Counts struct {
	Faults, Turns              int // decisions to make something go wrong, and turns of clients
	Starts, PowerCuts, Kills   int
	DeathsInside               int // of them, those in the middle of a step
	Partitions, Pauses         int
	Usurpations                int // leaders that were kept from learning of the next one
	Suspensions                int // of the pauses, those in which the clock stood still
	DiskErrors, Audits         int
	Stalls, DeathsStuck        int // of disks; and deaths of members whose disk was stuck
	Handovers                  int // that a leader with a stuck disk had to make
	Messages, Lost, Duplicated int
	Saves, Loads               int
	Committed, Applied         int
	Forwards, ForwardRefusals  int
	Writes, Refused, Unknown   int
	Sessions, SessionsExpired  int // sessions started; and tries of commands whose session was forgotten
	Tries                      int // of commands of sessions
	AnsweredAgain              int // of the tries, those of a command that had been applied before
	AnsweredFromSnapshots      int // of these, those at a member that has the response from a snapshot
	AnswersLost                int // responses to commands of sessions, lost for lack of space
	Reads, ReadsUnanswered     int
	Snapshots, Compactions     int // snapshots taken; and logs that were made to start later
	Streams, StreamsResumed    int // of snapshots to members; and those that found a part of it there
	Chunks, Restores           int
	StartsBehind               int // starts with a log that starts after a snapshot
	ResetsAtStart              int // starts with a snapshot that was newer than the log
	SnapshotErrors             int // errors of a disk that do not stop the member
	ReadErrors                 int // of disks
	Full                       int // disks with little free space
	Rots                       int // corruptions of bytes that were synced
	ChunksLost                 int // in a mended cluster, on purpose
	Transfers                  int // asked for
	TransfersDone              int
	TransfersFailed            int
	Changes, ChangesDone       int // of the members
	Recycled                   int // members that come back with empty directories
	LostStates                 int // starts of state machines that had lost the only copy of their state
	Survivors                  int // copies of disks on which a member went on alone
	Backups, Restored          int // backups of running members; and clusters that were bootstrapped from one
	// Removals are members that stopped because they were removed, Wipes are data directories that were lost, and
	// Refusals are members that stopped because the others reject their directory.
	Removals, Wipes, Refusals int
	ReadsUnderLease           int // reads served under a lease
	ReadsNotOld               int // reads served because an earlier response was not too old
	ReadsOfDeposed            int // reads started at a member that believed to lead, when a later leader had committed
}

// Violation says which property did not hold, and how to see it again.
type Violation struct {
	Seed     uint64
	Property string
	Detail   string
	At       time.Duration // virtual
	Step     uint64
	Stack    string // of a broken assertion

	About Subject
	// Summary is what a newcomer needs to know of the run, on one screen. It is empty if no story was wanted: see
	// Options.Story.
	Summary string
}

func (v *Violation) Error() string {
	return fmt.Sprintf("sim: seed %d: %s does not hold: %s (at %v, step %d)",
		v.Seed, v.Property, v.Detail, v.At, v.Step)
}

// Condition is the state of a member that is asked to read, as only the simulator knows it.
type Condition uint8

const (
	Leads     Condition = iota
	Deposed             // it believes to lead, and a later term has a leader
	HandsOver           // it leads, and a transfer is in progress
	Follows
	Learns
	Stands // for election, or it knows no leader
	IsPaused
	IsCutOff // it hears no majority, or is not heard by one
	IsBroken // it has stopped by itself
	conditions
)

func (p Condition) String() string {
	return [...]string{
		"leader", "deposed", "transferring leadership",
		"follower", "learner", "without a leader", "paused", "partitioned", "broken",
	}[p]
}

// ReadCount is what became of the reads of one level at members in one condition.
type ReadCount struct{ Asked, Answered int }

// ReadCounts are the counts of all levels and conditions.
type ReadCounts [plan.Levels][conditions]ReadCount

// Add adds the counts of another run.
func (c *ReadCounts) Add(more *ReadCounts) {
	for l := range c {
		for p := range c[l] {
			c[l][p].Asked += more[l][p].Asked
			c[l][p].Answered += more[l][p].Answered
		}
	}
}

func (c *ReadCounts) String() (s string) {
	for l := range c {
		s += fmt.Sprintf("\n\t%v:", plan.Level(l))
		for p, n := range c[l] {
			s += fmt.Sprintf(" %v %d/%d,", Condition(p), n.Answered, n.Asked)
		}
	}
	return s
}

// Undecided stands in place of a property when a run was broken off.
const Undecided = "Undecided"

// PlantedProperty is what does not hold in runs that tests make fail.
const PlantedProperty = "Planted"
