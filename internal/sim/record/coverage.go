package record

import (
	"fmt"
	"math"
	"math/bits"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/sim/plan"
)

// Coverage counts the situations that runs have reached. Running time alone says little: a situation that never
// occurred was not tested.
type Coverage struct {
	// States counts named situations that only some seeds reach.
	States [states]int
	// Pairs counts, for each fault, the activities in progress when it hit: on its target, or on any member if it
	// affects all. A message fault counts at the sender.
	Pairs [plan.FaultKinds][activities]int
}

// State is a named situation.
type State uint8

const (
	Truncates State = iota
	TruncatesTerms
	TruncatesSegments
	TruncatesBoth
	DiesTruncating
	DiesResetting
	DiesStarting
	TornTail
	TornHole
	StartsBetween
	ConfigurationBack
	JointByAnother
	JointBack
	JointOrphaned
	Promotes
	LeaderLeaves
	InstallStale
	InstallOld
	InstallOverTail
	InstallOverSaves
	InstallOverLoad
	InstallTermOver
	InstallFirstWord
	InstallBeforeTail
	ChangeInSnapshot
	ReadInAnother
	ReadForgotten
	MoveForgotten
	StreamResumed
	FigureC
	FigureD
	FigureE
	SplitVote
	TwoLeaders
	DeposedWakes
	NeverCommitted
	StaleMessage
	AllDown
	LeaderStalls
	TransferToLaggard
	RetryElsewhere
	RetryFromSnapshot
	RetryExpired
	LeaseOfDeposed
	StaleLease
	VotesAgain
	OldRejected
	GivenUpInside
	LeaderConfirmed
	LeaderLetIn
	KeptBeyond
	KeptBehind
	KeptTorn
	FullStops
	FullAtStart
	FullCreate
	FullRename
	FullSyncDir
	FullMkdir
	KeptRotten
	KeptRottenBehind
	ReadAtStart
	ReadStops
	ReadOfSnapshot
	LateCopy
	LateRejection
	WakesFresh
	RotHarmless
	RotInLog
	RotInSnapshot
	RotInFile
	RotRead
	RotInPart
	LostFile
	RotAtStart
	RotStops
	Ruined
	LeadsBridge
	LeadsRing
	LeadsStar
	LeadsAnyShape
	Resigns
	LeadsLongest
	LeadsOverOutdated
	GoesOnChanging
	RemovedIsNotified
	LateVoterVotes
	GoesOnAsBefore
	LeaseAttacked
	LeaseOutlived
	Oversleeps
	StandsLate
	PromisesLess
	JumpsWithin
	JointLeaseAttacked
	HearsOfTheFirst
	FollowsAgain
	LeadsSlowDisks
	LearnerLed
	LedInTurn
	OldWhileLeaving
	NotifiedLate
	OldConnected
	OldMajorityGoesOn
	ReadsAlone
	RejectedStays
	MovedAndListed
	OlderThanShown
	// These occur in runs in which the group quiesces.
	Quiesces
	WakesForLeader
	QuiescesWithout
	// These occur in runs in which hosts remove the group and rejoin it.
	BehindLostLog
	VotesWithoutLog
	states
)

var stateNames = [states]string{
	Truncates:         "a truncation",
	TruncatesTerms:    "a truncation across two terms",
	TruncatesSegments: "a truncation across a segment boundary",
	TruncatesBoth:     "a truncation across two terms and a segment boundary",
	DiesTruncating:    "a crash during a save that truncates",
	DiesResetting:     "a crash during a save that resets the log to a snapshot",
	DiesStarting:      "a crash during startup",
	TornTail:          "a torn tail: a write of which a part is lost",
	TornHole:          "a torn tail with a hole: a later part survives an earlier one",
	StartsBetween:     "a start with a snapshot that the log does not know of",
	ConfigurationBack: "a configuration rolled back",
	JointByAnother:    "a joint configuration left by another leader",
	JointBack:         "a joint configuration rolled back",
	JointOrphaned:     "a leader that crashes in a joint configuration",
	Promotes:          "a learner promoted to voter",
	LeaderLeaves:      "a leader that its own change removes",
	InstallStale:      "a snapshot of an earlier term's leader rejected",
	InstallOld:        "a snapshot of entries that the member already has",
	InstallOverTail:   "a snapshot that replaces a log that extends beyond it",
	InstallOverSaves:  "a snapshot that replaces entries that are not yet durable",
	InstallOverLoad:   "a snapshot that replaces entries just read to be applied",
	InstallTermOver:   "a snapshot that completes just after its leader's term has ended",
	InstallFirstWord:  "a complete snapshot that is its member's first contact with the leader",
	InstallBeforeTail: "a redundant snapshot, before entries that its leader does not have",
	ChangeInSnapshot:  "a membership change whose end is in a snapshot that its requester needs",
	ReadForgotten:     "entries compacted while they are read for another member",
	MoveForgotten:     "entries compacted while they are read to be moved",
	ReadInAnother:     "entries read in one leadership that reach the core in another",
	StreamResumed:     "a snapshot stream resumed",
	FigureC:           "figure 3.7 c: an entry of an earlier term on a majority, which does not make it committed",
	FigureD:           "figure 3.7 d: an entry of an earlier term superseded that a majority had",
	FigureE:           "figure 3.7 e: entries of earlier terms committed by one of the leader's own",
	SplitVote:         "two candidates of one term",
	TwoLeaders:        "a leader elected while another one believes it leads",
	DeposedWakes:      "a suspended host that resumes as leader while others lead",
	NeverCommitted:    "a leader deposed before it has committed anything",
	StaleMessage:      "a message that arrives at a later incarnation",
	AllDown:           "all members are down",
	LeaderStalls:      "a leader whose disk is stalled",
	TransferToLaggard: "a leadership transfer to a lagging member",
	RetryElsewhere:    "a retry served by a different member than the first attempt",
	RetryFromSnapshot: "a retry served from a restored session",
	RetryExpired:      "a retry rejected because its session was evicted",
	LeaseOfDeposed:    "a lease read on a deposed leader",
	StaleLease:        "a stale lease read after a clock has jumped too far",
	VotesAgain:        "a vote of a member that was removed and has rejoined with an empty directory",
	OldRejected:       "the old directory of a removed member, rejected because it has rejoined with another one",
	GivenUpInside:     "a caller that gives up while its command of an earlier term is being applied",
	LeaderConfirmed:   "a candidate told the leader's data directory",
	LeaderLetIn:       "a leader that rejoined with another directory, admitted because a voter vouches for it",
	KeptBeyond:        "a state machine that has persisted more than the newest snapshot has",
	KeptBehind:        "a state machine that has persisted less than the newest snapshot has",
	KeptTorn:          "a state machine's own journal with a torn tail",
	FullStops:         "a member that stops on a full disk",
	FullAtStart:       "a start that fails on a full disk",
	FullCreate:        "a file that cannot be created on a full disk",
	FullRename:        "a file that cannot be renamed on a full disk",
	FullSyncDir:       "a directory that cannot be synced on a full disk",
	FullMkdir:         "a directory that cannot be created on a full disk",
	KeptRotten:        "a state machine's own journal that has lost synced data to corruption",
	KeptRottenBehind:  "a state machine's own journal that corruption has put behind the newest snapshot",
	ReadAtStart:       "a read error at startup",
	ReadStops:         "a read error in the log, or in a snapshot being restored",
	ReadOfSnapshot:    "a read error in a snapshot being sent",
	LateRejection:     "a rejection from an earlier term while the rejected commands are being resubmitted",
	LateCopy:          "a late duplicate of a session's command whose response is no longer needed",
	WakesFresh:        "a suspended host that resumes and gets a read that its stale state could serve",
	RotHarmless:       "corruption of unused bytes",
	RotInLog:          "corruption in a log",
	RotInSnapshot:     "corruption in a snapshot",
	RotInFile:         "corruption in a file that a member reads at startup",
	RotRead:           "corruption in an entry that is being read back",
	RotInPart:         "corruption in a snapshot that is being received",
	LostFile:          "a missing segment or snapshot that is needed",
	RotAtStart:        "a start that fails on corruption",
	RotStops:          "a member that stops because it reads corrupt data",
	Ruined:            "corruption in more members than the cluster can lose",
	LeadsBridge:       "a leader in a lasting partition into two halves with a bridge",
	LeadsRing:         "a leader in a lasting ring topology",
	LeadsStar:         "a leader in a lasting star topology",
	LeadsAnyShape:     "a leader in a lasting partition with random one-way cuts",
	Resigns:           "a leader that steps down because it has no quorum",
	LeadsLongest:      "the only electable member elected although messages to it are delayed",
	LeadsOverOutdated: "a leader elected while messages of earlier terms arrive again and again",
	GoesOnChanging:    "a membership change that proceeds with the fewest possible servers",
	LeadsSlowDisks:    "a leader elected while each write takes almost an election timeout",
	RemovedIsNotified: "a server with a long log that learns that it was removed while it was down",
	LateVoterVotes:    "a leader elected by a server that was promoted and does not know it",
	LearnerLed:        "a learner that was down, led by a member whose disk was replaced meanwhile",
	LedInTurn:         "a member that was down, led in turn by two whose disks were replaced meanwhile",
	OldWhileLeaving: "an old directory that is started while a member leaves and does not know that this is " +
		"committed",
	NotifiedLate:      "a member that learns of its removal after it has been added again",
	OldConnected:      "a member connected to an old directory that learns of the new one from an uninformed leader",
	OldMajorityGoesOn: "a leader that steps down because it reaches only the new voters of a joint configuration",
	ReadsAlone:        "a leader that removes all other members while it serves reads",
	RejectedStays:     "a late duplicate of a change that was rejected, and could start now",
	MovedAndListed:    "members that have moved are listed at their new addresses",
	OlderThanShown:    "a monotonic read on a restarted member that is behind what it has returned before",
	GoesOnAsBefore:    "a member that rejoins with its original directory after an abandoned replacement",
	LeaseAttacked:     "a leader targeted by a lease attack",
	LeaseOutlived:     "a lease read on a leader just after others have committed without it",
	Oversleeps:        "a leader whose host resumes just when others have committed without it",
	StandsLate:        "a TimeoutNow that arrives after its sender has given up",
	PromisesLess:      "a lease attack with voters that have promised less than the leader counts on",
	JumpsWithin:       "a clock that jumps as far as leases tolerate",
	JointLeaseAttacked: "a lease attack on a leader that has started to replace voters," +
		" and reaches a quorum of only the new ones",
	HearsOfTheFirst: "a member that learns of an election when the next one is over, and waits to read",
	FollowsAgain:    "a follower that doubts its leader, and comes back to it in the same term",
	Quiesces:        "a quiescent group that sends nothing",
	WakesForLeader:  "a quiescent group that loses its leader, and elects another one",
	QuiescesWithout: "a group that quiesces without a member that is down, and wakes when that member is back",
	BehindLostLog:   "a member whose host has removed the group, and that comes back without its log",
	VotesWithoutLog: "a vote of such a member before it has caught up",
}

// Activity is something that can be in progress on a member.
type Activity uint8

const (
	DoesElection Activity = iota
	DoesTakeover
	DoesRepair
	DoesStream
	DoesRestore
	DoesCompaction
	DoesCatchUp
	DoesJoint
	DoesTransfer
	DoesRetry
	DoesRead
	DoesLeaseRead
	DoesWrite
	DoesForward
	DoesSave
	DoesStart
	activities
)

var activityNames = [activities]string{
	"election", "takeover", "repair", "stream", "restore", "compaction", "catch-up", "joint",
	"transfer", "retry", "read", "lease read", "write", "forward", "save", "start",
}

var activityMeanings = [activities]string{
	"it campaigns",
	"it leads and has committed nothing of its term",
	"it has truncated, or leads and probes a follower's log",
	"it sends or receives a snapshot",
	"it restores a snapshot",
	"it writes a snapshot or compacts its log",
	"its configuration has members that catch up",
	"its configuration is joint",
	"it transfers leadership",
	"a session's command is retried there",
	"a read waits there",
	"a lease read waits there",
	"a write waits there",
	"a write waits there and another one leads",
	"a save is in flight",
	"it started less than an election timeout ago",
}

// Struck records that a fault hits. doing is the bit set of the activities in progress.
func (r *Recorder) Struck(f plan.Faults, doing uint32) {
	row := &r.Report.Coverage.Pairs[bits.TrailingZeros64(uint64(f))]
	for a := range row {
		row[a] += int(doing >> a & 1)
	}
}

// Reach records that a situation has occurred.
func (r *Recorder) Reach(s State) { r.Report.Coverage.States[s]++ }

// ReachIf calls Reach if the condition holds.
func (r *Recorder) ReachIf(s State, cond bool) {
	if cond {
		r.Reach(s)
	}
}

// Add adds the counts of other runs.
func (c *Coverage) Add(o *Coverage) {
	for s, n := range o.States {
		c.States[s] += n
	}
	for f := range o.Pairs {
		for a, n := range o.Pairs[f] {
			c.Pairs[f][a] += n
		}
	}
}

// Reached returns how many states and pairs have occurred, and their total. Impossible pairs do not count.
func (c *Coverage) Reached() (reached, total int) {
	c.each(func(_ string, n int, _ int) {
		if total++; n > 0 {
			reached++
		}
	})
	return reached, total
}

// Empty returns the names of the states and pairs that have not occurred, although this many runs should reach them.
func (c *Coverage) Empty(runs int) (names []string) {
	c.each(func(name string, n, needs int) {
		if n == 0 && runs >= needs {
			names = append(names, name)
		}
	})
	return names
}

// runsElsewhere marks states that a dedicated test requires.
const runsElsewhere = math.MaxInt

// runsUsual is the number of runs that reach everything that is not rare. That many are run each night.
const runsUsual = 800

// each calls f with every state and possible pair, its count, and the number of runs that must reach it.
func (c *Coverage) each(f func(name string, n, needs int)) {
	for s, n := range c.States {
		needs := runsUsual
		if more, ok := rareStates[State(s)]; ok {
			needs = more
		}
		f(stateNames[s], n, needs)
	}
	for fault := range c.Pairs {
		for a, n := range c.Pairs[fault] {
			if needs := runsFor(1<<fault, Activity(a)); needs != impossible {
				f(plan.KindsOfFaults[fault].Name+" x "+activityNames[a], n, needs)
			}
		}
	}
}

// impossible replaces the number of runs for a pair that cannot occur.
const impossible = -1

// runsMany is the number of runs that reach a rare situation: one that occurs fewer than ten times in runsUsual.
const runsMany = 10 * runsUsual

// rareStates says how many runs must reach the states that are rare. For figure 3.7 d there is also a transcript,
// which plays it step by step: raft/testdata/fig3.7_old_term_not_committed_by_counting.txt.
var rareStates = map[State]int{
	Quiesces:           runsElsewhere,
	WakesForLeader:     runsElsewhere,
	QuiescesWithout:    runsElsewhere,
	BehindLostLog:      runsElsewhere,
	VotesWithoutLog:    runsElsewhere,
	TornHole:           runsMany,
	JointByAnother:     runsMany,
	FigureD:            5 * runsMany,
	RotStops:           runsMany,
	FullSyncDir:        runsMany,
	FullMkdir:          runsMany,
	StaleLease:         runsMany,
	DeposedWakes:       runsMany,
	OldRejected:        runsMany,
	VotesAgain:         runsMany,
	JointLeaseAttacked: runsMany,
	HearsOfTheFirst:    runsMany,
}

// rareWith lists, for each fault, the activities that it rarely hits.
var rareWith = map[plan.Faults][]Activity{
	plan.FaultBlackout:    {DoesTransfer},
	plan.FaultPartition:   {DoesTransfer},
	plan.FaultCut:         {DoesTransfer, DoesRestore, DoesCompaction},
	plan.FaultPause:       {DoesRestore, DoesCompaction, DoesTransfer},
	plan.FaultSlowDisk:    {DoesRestore, DoesJoint, DoesTransfer},
	plan.FaultDiskError:   {DoesTransfer, DoesRestore, DoesJoint},
	plan.FaultSlowMachine: {DoesCompaction, DoesTransfer},
	plan.FaultTransfer:    {DoesRestore, DoesCompaction},
	plan.FaultWipe: {
		DoesElection, DoesTakeover, DoesRestore, DoesCompaction,
		DoesTransfer, DoesLeaseRead, DoesSave, DoesStart,
	},
	plan.FaultStall:     {DoesRestore, DoesTransfer},
	plan.FaultClock:     {DoesCompaction},
	plan.FaultUsurp:     {DoesRestore},
	plan.FaultFlap:      {DoesRestore, DoesSave},
	plan.FaultJump:      {DoesCompaction, DoesJoint, DoesTransfer},
	plan.FaultRecycle:   {DoesTakeover, DoesCompaction, DoesTransfer, DoesSave},
	plan.FaultTear:      {DoesTransfer, DoesRestore},
	plan.FaultReadError: {DoesTransfer, DoesRestore, DoesJoint, DoesSave, DoesCompaction},
	plan.FaultFull:      {DoesCompaction, DoesTransfer, DoesRestore, DoesJoint},
	plan.FaultRot: {
		DoesElection, DoesTakeover, DoesRestore, DoesCompaction,
		DoesCatchUp, DoesTransfer, DoesSave, DoesStart,
	},
}

// runsFor returns the number of runs within which a fault must hit during an activity.
func runsFor(f plan.Faults, a Activity) int {
	switch {
	case f == plan.FaultWipe && (a == DoesCatchUp || a == DoesJoint):
		return impossible // a directory is wiped only while no membership change is in progress
	case f == plan.FaultRot && a == DoesJoint:
		return 5 * runsMany
	case slices.Contains(rareWith[f], a):
		return runsMany
	}
	return runsUsual
}

// String returns the table.
func (c *Coverage) String() string {
	var b strings.Builder
	for s, n := range c.States {
		fmt.Fprintf(&b, "%9d  %s\n", n, stateNames[s])
	}
	b.WriteString("\n             ")
	for _, name := range activityNames {
		fmt.Fprintf(&b, " %10s", name)
	}
	b.WriteString("\n")
	for f := range c.Pairs {
		fmt.Fprintf(&b, "%-13s", plan.KindsOfFaults[f].Name)
		for a, n := range c.Pairs[f] {
			cell := fmt.Sprint(n)
			if runsFor(1<<f, Activity(a)) == impossible {
				cell = "-"
			}
			fmt.Fprintf(&b, " %10s", cell)
		}
		b.WriteString("\n")
	}
	return b.String()
}
