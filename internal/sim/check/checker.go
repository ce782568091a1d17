package check

import (
	"time"

	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/raft"
)

// Checker has a global view of the cluster, and checks the properties that span several members or several incarnations
// of one. It observes members from the outside: messages on the wire, durable batches, applied commands, and the status
// that they report.
//
// To check another property:
//
//   - Find the point at which a violation becomes visible. The hooks of package cluster are these points; most already
//     have a Checker method.
//   - Add a method to the file for its subject: votes.go, log.go, commits.go, configurations.go, snapshots.go,
//     machines.go, sessions.go, reads.go, quota.go, datadirs.go. Keep its state in Checker, or in a note
//     (cluster.NewNote).
//   - On a violation, call c.W.Fail("Name", format, args...), which ends the run. Pass members, indexes and terms as
//     raft.NodeID, raft.Index and raft.Term. The simulator uses these types to select the failure's trail: the few
//     events that are relevant to it.
//   - Add a row for "Name" to internal/sim/record/properties.go, with a sentence and its source. A test requires it.
//
// Then break the code that maintains the property, and confirm that a seed fails.
type Checker struct {
	W *cluster.World

	// Votes and leaders: votes.go.
	Leaders    map[raft.Term]leadership
	candidates map[raft.Term]raft.NodeID // the last candidate of each term
	votes      map[ballot]raft.NodeID
	campaigns  map[ballot]entryID       // the last entry of each candidate
	transfers  map[ballot]bool          // elections started by a leadership transfer
	requesters map[voteRequest]uint64   // the data directory from which each candidate last requested each vote
	dirs       map[raft.NodeID][]uint64 // incarnations of the data directories with which a member has voted

	// Logs: log.go and commits.go.
	entries   map[entryID]entryInfo                  // every entry ever seen
	firstOf   map[raft.Term]entryID                  // each term's first index, and the term of the preceding entry
	Logs      map[raft.Term]map[raft.Index]raft.Term // each term's leader's log: as of its election, plus what it sent
	Committed []Committed                            // from index 1 on
	Jumps     []time.Duration                        // times of recent clock jumps too large for leases to tolerate

	// Commands and sessions: machines.go and sessions.go.
	written   map[uint64]raft.Index // the index at which each value's write was applied
	rejected  map[uint64]bool       // values whose writes were reported as rejected
	sessionOf map[uint64]raft.Index // the session, if any, in which each value is written
	expired   map[raft.Index]bool   // sessions that were reported to clients as expired
	responses map[uint64][]byte     // responses to session commands, by value
	tables    map[raft.Index][]byte // the session table in the snapshots at each index
	puts      []cluster.Put         // in log order; only with an embedder's state machines
	reference reference

	// Snapshots in flight: snapshots.go.
	streams  map[streamKey]uint64 // bytes sent
	sizes    map[streamKey]uint64 // see sizeKey
	retained map[streamKey]bool   // the leader retains the log after the snapshot: see checkLogRetained
	// the last snapshot received in full, by member, data directory and leader's term
	installed map[ballot]raft.Index

	// Membership: configurations.go.
	Configurations configurations
	checked        map[raft.NodeID]checkedConfiguration
}

// checks holds each run's Checker.
var checks = cluster.NewNote[Checker]()

// CheckerOf returns the Checker of a run.
func CheckerOf(w interface{ Notebook() *cluster.Notes }) *Checker { return checks.Of(w) }

// StartChecks creates a run's Checker.
func StartChecks(w *cluster.World) {
	*checks.Of(w) = Checker{
		W:          w,
		Leaders:    make(map[raft.Term]leadership),
		candidates: make(map[raft.Term]raft.NodeID),
		votes:      make(map[ballot]raft.NodeID),
		campaigns:  make(map[ballot]entryID),
		transfers:  make(map[ballot]bool),
		requesters: make(map[voteRequest]uint64),
		dirs:       make(map[raft.NodeID][]uint64),
		entries:    make(map[entryID]entryInfo),
		firstOf:    make(map[raft.Term]entryID),
		Logs:       make(map[raft.Term]map[raft.Index]raft.Term),
		written:    make(map[uint64]raft.Index),
		rejected:   make(map[uint64]bool),
		streams:    make(map[streamKey]uint64),

		sessionOf: make(map[uint64]raft.Index),
		expired:   make(map[raft.Index]bool),
		responses: make(map[uint64][]byte),
		tables:    make(map[raft.Index][]byte),
		sizes:     make(map[streamKey]uint64),
		retained:  make(map[streamKey]bool),
		installed: make(map[ballot]raft.Index),

		Configurations: newConfigurations(w.Knobs.Raft.Configuration),
		reference:      reference{entries: make(map[entryID]logEntry), skipped: make(map[raft.Index]skipReason)},
		checked:        make(map[raft.NodeID]checkedConfiguration),
	}
}

// Event records an event that a Raft core reports.
func Event(m *cluster.Member, e raft.Event) {
	c := CheckerOf(m.W)
	c.W.Report.Events[e.Kind]++
	c.coverEvent(m, e)
	switch e.Kind {
	case raft.EventConfiguration:
		c.Configurations.own[m.ID] = entryID{e.Index, e.Term}
		if c.Leaders[e.Term].Member == m.ID {
			c.Configurations.led[m.ID] = entryID{e.Index, e.Term}
		}
	case raft.EventLeader:
		c.elected(m, e.Term)
	}
}

// Sent records a message at the moment that it leaves its sender.
func Sent(m *cluster.Member, to raft.NodeID, msg raft.Message) {
	c := CheckerOf(m.W)
	if m.DiskFailed && m.Host.Err() != nil {
		c.W.Fail("Fail Stop", "n%d sends %T after its disk has failed", m.ID, msg)
	}
	switch msg := msg.(type) {
	case raft.RequestVote:
		if !msg.PreVote {
			c.campaigns[ballot{member: m.ID, term: msg.Term}] = entryID{msg.LastLogIndex, msg.LastLogTerm}
			c.vote(m, msg.Term, m.ID, "requests votes in term")
			c.checkPromise(m, msg.Term, m.ID, msg.Transfer)
		}
	case raft.RequestVoteReply:
		switch {
		case msg.VoteGranted && !msg.PreVote:
			c.vote(m, msg.Term, to, "grants a vote in term")
			c.checkCandidateDir(m, to, msg.Term)
			c.checkPromise(m, msg.Term, to, false)
		case !msg.VoteGranted:
			c.checkTerm(m, msg.Term, "a vote rejection")
			c.checkLeaderIncarnation(m, msg.Leader)
		}
	case raft.AppendEntries:
		c.checkVote(m, msg.Term, m.ID, "leads term")
		c.checkAppend(m, &msg)
	case raft.AppendEntriesReply:
		c.checkTerm(m, msg.Term, "a reply to AppendEntries")
		m.Disk.LeasePromised = max(m.Disk.LeasePromised, time.Duration(msg.Promise))
		if msg.Success {
			c.checkAcknowledged(m, &msg)
		}
	case raft.InstallSnapshot:
		c.checkChunk(m, to, &msg)
	case raft.InstallSnapshotReply:
		c.checkChunkReply(m, to, &msg)
	case raft.ForwardProposals:
		c.W.Report.Forwards++
	case raft.ForwardReply:
		c.W.Report.ForwardRejections++
		c.checkTerm(m, msg.Term, "a rejection of forwarded proposals")
	case raft.ReadIndexReply:
		c.checkTerm(m, msg.Term, "a ReadIndex response")
	}
}

// Observe records the status of a member after a step.
func Observe(m *cluster.Member, s raft.Status) {
	c := CheckerOf(m.W)
	c.checkAppliedIndex(m, s.AppliedIndex)
	c.Says(m, s)
}

// Says checks the commit index and the configuration that a member reports.
func (c *Checker) Says(m *cluster.Member, s raft.Status) {
	if s.CommitIndex < m.Commit {
		c.W.Fail("Commit Monotone", "n%d's commit index decreases from %d to %d", m.ID, m.Commit, s.CommitIndex)
	}
	m.Commit = s.CommitIndex
	c.checkConfiguration(m, s)
	if s.CommitIndex <= c.CommittedTo() {
		return
	}
	// It is the first to report this commit index, so it was leader until this step: followers learn it from a leader.
	term, ok := c.lastLed(m)
	if !ok {
		c.W.Fail("Committed Is Durable",
			"n%d reports in term %d that entry %d is committed, but no leader has committed it",
			m.ID, s.Term, s.CommitIndex)
		return
	}
	// Its configuration as leader may still be in effect, even if it stepped down in this step.
	still := m.Group != nil && c.Configurations.own[m.ID] == (entryID{m.Group.Configuration().Index, term})
	if s.Role == raft.Leader || still {
		c.recordUnsentConfiguration(m, term)
	} else {
		c.inferConfiguration(m, term)
	}
	c.recordCommit(m, term, s.CommitIndex)
}
