package check

import (
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
)

// Checker knows what has happened in the whole cluster, and checks the properties that bind several members, or
// several incarnations of one. What it knows comes from outside of the members' memories: messages on the wire,
// batches that are durable, commands that are applied, and what members report of themselves.
//
// To check another property:
//
//   - Find the moment at which it can be seen to be broken. The hooks of package cluster are these moments; most
//     have a method of Checker already.
//   - Put a method into the file of its subject: votes.go, log.go, commits.go, configurations.go, snapshots.go,
//     machines.go, sessions.go, reads.go, quota.go, folders.go. It remembers what it needs in Checker, or in a
//     note (cluster.NewNote).
//   - If the property is broken, call c.W.Fail("Name", format, args...), which ends the run. Pass members, indexes
//     and terms as raft.NodeID, raft.Index and raft.Term. By these types the simulator picks the failure's trail:
//     the few events that bear on it.
//   - Add a row for "Name" to sim/record/properties.go, with a sentence and its source. A test demands it.
//
// Then break the code that keeps the property, and see a seed fail.
type Checker struct {
	W *cluster.World

	// Votes and leaders: votes.go.
	Leaders    map[raft.Term]leadership
	candidates map[raft.Term]raft.NodeID // the last candidate of each term
	votes      map[ballot]raft.NodeID
	campaigns  map[ballot]place         // the last entry of each candidate
	handed     map[ballot]bool          // elections that a leader has asked for
	asked      map[askedBy]uint64       // the data directory with which a candidate last asked for a vote
	folders    map[raft.NodeID][]uint64 // incarnations of the data directories with which a member has voted

	// Logs: log.go and commits.go.
	entries   map[place]linked                       // every entry that was ever seen
	firstOf   map[raft.Term]place                    // the first entry of each term, and the term before it
	Logs      map[raft.Term]map[raft.Index]raft.Term // of each term's leader: when it was elected, and what it has sent
	Committed []Committed                            // from index 1 on
	Jumps     []time.Duration                        // when clocks have jumped farther than leases bear, of late

	// Commands and sessions: machines.go and sessions.go.
	written   map[uint64]raft.Index // where the command that writes a value was applied
	refused   map[uint64]bool       // values whose clients were told that they will never be written
	sessionOf map[uint64]raft.Index // of values that are written in sessions
	gone      map[raft.Index]bool   // sessions of which clients were told that they have expired
	answers   map[uint64][]byte     // to the commands of sessions, by value
	tables    map[raft.Index][]byte // of sessions, in the snapshots at an index
	puts      []cluster.Put         // in the order of the log, if there are embedders' machines
	reference reference

	// Snapshots on their way: snapshots.go.
	streams map[streamed]uint64 // how many bytes were sent
	sizes   map[streamed]uint64 // see sized
	spared  map[streamed]bool   // the leader keeps what comes after the snapshot: see checkSpared
	// by member, its directory, and the leader's term: the last snapshot that it has all of
	filled map[ballot]raft.Index

	// Members: configurations.go.
	Configurations configurations
	inForce        map[raft.NodeID]inForce
}

// checks holds each run's Checker.
var checks = cluster.NewNote[Checker]()

// CheckerOf returns the Checker of a run.
func CheckerOf(w interface{ Notebook() *cluster.Notes }) *Checker { return checks.Of(w) }

// BeginChecks gives a run its Checker.
func BeginChecks(w *cluster.World) {
	*checks.Of(w) = Checker{
		W:          w,
		Leaders:    make(map[raft.Term]leadership),
		candidates: make(map[raft.Term]raft.NodeID),
		votes:      make(map[ballot]raft.NodeID),
		campaigns:  make(map[ballot]place),
		handed:     make(map[ballot]bool),
		asked:      make(map[askedBy]uint64),
		folders:    make(map[raft.NodeID][]uint64),
		entries:    make(map[place]linked),
		firstOf:    make(map[raft.Term]place),
		Logs:       make(map[raft.Term]map[raft.Index]raft.Term),
		written:    make(map[uint64]raft.Index),
		refused:    make(map[uint64]bool),
		streams:    make(map[streamed]uint64),

		sessionOf: make(map[uint64]raft.Index),
		gone:      make(map[raft.Index]bool),
		answers:   make(map[uint64][]byte),
		tables:    make(map[raft.Index][]byte),
		sizes:     make(map[streamed]uint64),
		spared:    make(map[streamed]bool),
		filled:    make(map[ballot]raft.Index),

		Configurations: newConfigurations(w.Knobs.Raft.Configuration),
		reference:      reference{entries: make(map[place]logEntry), not: make(map[raft.Index]verdict)},
		inForce:        make(map[raft.NodeID]inForce),
	}
}

// Event records an event that a core reports.
func Event(m *cluster.Member, e raft.Event) {
	c := CheckerOf(m.W)
	c.W.Report.Events[e.Kind]++
	c.follow(m, e)
	switch e.Kind {
	case raft.EventConfiguration:
		c.Configurations.own[m.ID] = place{e.Index, e.Term}
		if c.Leaders[e.Term].Member == m.ID {
			c.Configurations.led[m.ID] = place{e.Index, e.Term}
		}
	case raft.EventLeader:
		c.elected(m, e.Term)
	}
}

// Sent records a message at the moment that it leaves its sender.
func Sent(m *cluster.Member, to raft.NodeID, msg raft.Message) {
	c := CheckerOf(m.W)
	if m.DiskFailed && m.Host.Err() != nil {
		c.W.Fail("Fail Stop", "n%d sends %T although its disk has failed", m.ID, msg)
	}
	switch msg := msg.(type) {
	case raft.RequestVote:
		if !msg.PreVote {
			c.campaigns[ballot{member: m.ID, term: msg.Term}] = place{msg.LastLogIndex, msg.LastLogTerm}
			c.vote(m, msg.Term, m.ID, "asks for votes in term")
			c.keepsPromise(m, msg.Term, m.ID, msg.Transfer)
		}
	case raft.RequestVoteReply:
		switch {
		case msg.VoteGranted && !msg.PreVote:
			c.vote(m, msg.Term, to, "grants a vote in term")
			c.checkKnown(m, to, msg.Term)
			c.keepsPromise(m, msg.Term, to, false)
		case !msg.VoteGranted:
			c.checkTerm(m, msg.Term, "a refused vote")
			c.checkVouch(m, msg.Leader)
		}
	case raft.AppendEntries:
		c.checkVote(m, msg.Term, m.ID, "leads term")
		c.appended(m, &msg)
	case raft.AppendEntriesReply:
		c.checkTerm(m, msg.Term, "a reply to AppendEntries")
		m.Disk.Told = max(m.Disk.Told, time.Duration(msg.Promise))
		if msg.Success {
			c.acknowledged(m, &msg)
		}
	case raft.InstallSnapshot:
		c.chunk(m, to, &msg)
	case raft.InstallSnapshotReply:
		c.received(m, to, &msg)
	case raft.ForwardProposals:
		c.W.Report.Forwards++
	case raft.ForwardReply:
		c.W.Report.ForwardRefusals++
		c.checkTerm(m, msg.Term, "a refusal")
	case raft.ReadIndexReply:
		c.checkTerm(m, msg.Term, "a read index")
	}
}

// Observe records the status of a member after a step.
func Observe(m *cluster.Member, s raft.Status) {
	c := CheckerOf(m.W)
	c.machineAt(m, s.AppliedIndex)
	c.Says(m, s)
}

// Says records which entries a member says to be committed, and by which configuration it goes.
func (c *Checker) Says(m *cluster.Member, s raft.Status) {
	if s.CommitIndex < m.Commit {
		c.W.Fail("Commit Monotone", "n%d's commitIndex falls from %d to %d", m.ID, m.Commit, s.CommitIndex)
	}
	m.Commit = s.CommitIndex
	c.checkInForce(m, s)
	if s.CommitIndex <= c.CommittedTo() {
		return
	}
	// It is the first to say so, and therefore led at least until this step: others learn it from their leader.
	term, ok := c.lastLed(m)
	if !ok {
		c.W.Fail("Committed Is Durable", "n%d says in term %d that entry %d is committed, and no leader has said so",
			m.ID, s.Term, s.CommitIndex)
		return
	}
	// What it had in force as leader is still there, even if it has stepped down in this step.
	still := m.Group != nil && c.Configurations.own[m.ID] == (place{m.Group.Configuration().Index, term})
	if s.Role == raft.Leader || still {
		c.notSent(m, term)
	} else {
		c.notSeen(m, term)
	}
	c.commits(m, term, s.CommitIndex)
}
