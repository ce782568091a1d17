package record

import "github.com/balsa-raft/balsa/internal/base/manual"

// property is an invariant that must hold in every run.
type property struct {
	Says   string // in one sentence
	Source string // where it is promised
	Trail  topic  // selects the events that are relevant to it
}

// Properties are all properties by their names, as failures name them. The thesis is Ongaro's, "Consensus:
// Bridging Theory and Practice", 2014.
var Properties = map[string]property{
	// The guarantees of figure 3.2, and their preconditions.
	"Election Safety": {
		"A term has at most one leader, elected by a quorum.",
		"thesis figure 3.2, §3.4", aboutElection,
	},
	"Leader Append-Only": {
		"A leader never overwrites or deletes entries of its log; it only appends.",
		"thesis figure 3.2, §3.5", aboutEntry,
	},
	"Log Matching": {
		"If two logs have an entry with the same index and term, they are identical up to that entry.",
		"thesis figure 3.2, §3.5", aboutEntry,
	},
	"Leader Completeness": {
		"An entry committed in a term is in the logs of the leaders of all later terms.",
		"thesis figure 3.2, §3.6", aboutEntry | aboutElection,
	},
	"State Machine Safety": {
		"No two state machines apply different commands at one index, none applies an uncommitted entry, and all " +
			"have the same state after it.",
		"thesis figure 3.2, §3.6.3", aboutEntry,
	},
	"Vote Once": {
		"A member votes at most once in a term, even across restarts.",
		"thesis figure 3.1, §3.4 and §3.8", aboutElection,
	},
	"Vote of a Member": {
		"A server votes, for another or for itself, only if a configuration in its own log that may be in effect " +
			"lists it with its current data directory.",
		"thesis §4.2.1, and raft/doc.go, Disks that are lost", aboutElection,
	},
	"Durable First": {
		"Terms, votes, acknowledged entries and snapshots are durable before a member reports them. A crash must not " +
			"lose them.",
		"thesis §3.8, §10.2.1", aboutEntryOrElection,
	},
	"Committed Is Durable": {
		"An entry is committed only once a quorum has it on disk, and only through an entry of the leader's own " +
			"term; it survives crashes.",
		"thesis §3.6.2 and figure 3.7, §10.2.1", aboutEntry,
	},
	"Commit Monotone": {
		"A member's commitIndex never decreases while it runs.",
		"thesis figure 3.1", aboutEntry,
	},
	"Applied Once": {
		"A state machine applies the entries in log order, each once.",
		"thesis §3.5", aboutEntry,
	},

	// Crashes, disks and snapshots.
	"Recovery": {
		"A restarted member has everything that was durable when it crashed, and possibly writes that were in flight.",
		"thesis §3.8", aboutDisk,
	},
	"Fail Stop": {
		"A member stops and sends nothing more after a failed disk write; a member whose disk works does not stop.",
		manual.URL("docs/adr/0005-fail-stop-on-a-storage-error.md"), aboutDisk | aboutEntry,
	},
	"Compaction": {
		"A log is compacted only up to an entry that a durable snapshot covers, and only committed entries are " +
			"dropped.",
		"thesis §5.1", aboutDisk | aboutEntry,
	},
	"Snapshot Durable": {
		"A completed snapshot is entirely on disk, survives crashes, and is never replaced by an older one.",
		"thesis §5.1.3", aboutDisk,
	},
	"Snapshot State": {
		"A snapshot is taken at a committed entry, and has the state, sessions and membership that all members have " +
			"after it.",
		"thesis §5.1, figure 5.2", aboutDisk | aboutEntry,
	},
	"Promise": {
		"A member that has promised a leader not to vote for others for a while keeps that promise, even across a " +
			"restart.",
		"thesis §6.4.1", aboutElection,
	},
	"Rot": {
		"Corruption of synced bytes is detected when they are read: no member uses them, and the error says what is " +
			"corrupt.",
		"PAR, FAST '18; packages wal and snapshot", aboutDisk,
	},
	"Machine Durable": {
		"A durable state machine has its state on disk before a snapshot of it counts as complete.",
		"durable.go", aboutDisk,
	},
	"Identity": {
		"A member is told to stop for a wrong data directory, or because it was removed, only if that is true.",
		"internal/host/identity.go", aboutMembers,
	},
	"Vouch": {
		"A voter vouches for its leader's data directory only on the basis of committed entries.",
		"raft/incarnation_confirm.go", aboutMembers,
	},

	"Room": {
		"A member's directories hold the files it tracks, the files it considers live exist, and leftover files stay " +
			"within bounds.",
		"packages wal and snapshot; " + manual.URL("docs/reference/limits.md"), aboutDisk,
	},

	// Members.
	"Members": {
		"Membership changes are serialized: each is based on the result of the previous one, and completes when it " +
			"is committed.",
		"thesis §4.1, §4.3", aboutMembers,
	},
	"Transfer": {
		"A member that reports a successful leadership transfer is no longer the leader.",
		"thesis §3.10", aboutElection,
	},

	// Clients.
	"Linearizable": {
		"Each call takes effect at one instant between its start and its end, so a read sees the last write before it.",
		"Herlihy and Wing 1990; thesis §6.3", aboutHistory,
	},
	"Read Freshness": {
		"A read reflects what its consistency level promises: everything committed before it started, or what its " +
			"maximum age or minimum index allows, or everything its member has ever returned.",
		"thesis §6.4", aboutHistory | aboutEntry,
	},
	"Outcome": {
		"A proposal reported as applied is at the reported index; a rejected one never takes effect.",
		"host.ErrNotCommitted; " + manual.URL("docs/reference/limits.md"), aboutHistory | aboutEntry,
	},
	"Exactly Once": {
		"No write takes effect twice.",
		"thesis §6.3", aboutHistory | aboutEntry,
	},
	"Session": {
		"A session's command takes effect once, however many times it is retried, and every attempt gets the same " +
			"response. No live session expires, and no member loses a response that it must keep.",
		"thesis §6.3", aboutHistory | aboutEntry,
	},

	// Liveness, and Balsa's own guarantees.
	"Liveness": {
		"Once the faults are healed, or affect only a minority, a stable leader is elected, every call completes, " +
			"and members catch up.",
		"thesis §3.9, chapter 9", aboutWaiting,
	},
	"Quota": {
		"A leader that cannot commit accepts no more than its limit of uncommitted bytes.",
		"raft.Config.UncommittedBytesMax; " + manual.URL("docs/reference/limits.md"), aboutEntry,
	},
	"Backup": {
		"A backup has everything that was committed when it was requested. A cluster restored from it has that too, " +
			"and applies none of it again.",
		"internal/host/backup.go", aboutEntry,
	},
	"Archive": {
		"A restore from the archive fails or has the true state and sessions. Whatever is reported as restorable is, " +
			"and a gap has a cause.",
		"internal/archive/doc.go", aboutEntry,
	},
	"Assertion": {
		"The code's own assertions hold, and correct members never send messages that others must ignore or " +
			"cannot decode.",
		"raft/invariant.go, internal/base/must", aboutMembers,
	},

	// An application's state machines: see Test.
	"Command": {
		"A command can be encoded and decoded.",
		"sim.Machine", aboutMembers,
	},
	"Model": {
		"A state machine replies as the model does.",
		"sim.Machine", aboutEntry,
	},
	"No Panic": {
		"A state machine does not panic.",
		"sim.Machine", aboutEntry,
	},
	"No Error": {
		"A state machine returns no error while its disk is healthy.",
		"sim.Machine", aboutEntry,
	},
	"Same Answers": {
		"All state machines give the same reply to the same command: they are deterministic.",
		"thesis §2.1", aboutEntry,
	},
	"Same State": {
		"All state machines that have applied the same commands have the same state.",
		"thesis §2.1", aboutEntry,
	},
	"Same Bytes": {
		"State machines in the same state write the same snapshot, if they claim to.",
		"sim.Machine.SameBytes", aboutEntry,
	},
	"Durable": {
		"A durable state machine reports no command as applied that it was not given, and loses none that it synced.",
		"balsa.OnDiskStateMachine", aboutDisk,
	},

	"Companion": {
		"The checks of the companions pass.",
		"sim.Companion", aboutMembers,
	},

	Undecided: {
		"The run was aborted before it reached a verdict.",
		"internal/sim/shrink", aboutMembers,
	},
	PlantedProperty: {
		"No disk fails: a property for tests of the simulator itself.",
		"sim/shrink_test.go", aboutDisk,
	},
}
