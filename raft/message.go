package raft

// Message is a message between servers: the figure's RPCs and their replies, and the messages that forward proposals
// and reads to the leader. Messages may be lost, duplicated, delayed and reordered.
type Message interface{ isMessage() }

// RequestVote is invoked by candidates to gather votes (§3.4). With PreVote, it asks whether the sender could win,
// without disrupting the group (§9.6).
type RequestVote struct {
	Term         Term // with PreVote: the term that the candidate would campaign in
	CandidateID  NodeID
	LastLogIndex Index
	LastLogTerm  Term
	PreVote      bool
	Transfer     bool // a leadership transfer: overrides leader stickiness (§4.2.3)
}

// RequestVoteReply responds to RequestVote. A granted pre-vote carries the term that was asked for, and every other
// reply the voter's own term.
type RequestVoteReply struct {
	Term        Term
	VoteGranted bool
	PreVote     bool
	// Founded means bootstrapped: it reports to a candidate with an empty log that the cluster has committed an entry.
	// See bootstrap.go.
	Founded bool
	// Stranger reports removal: it is the index of a committed configuration that excludes the candidate, and that is
	// not in the candidate's log. It is zero if there is none.
	Stranger Index
	// Leader is set in a rejection if the candidate's log may not have the current leader's incarnation. It names the
	// leader and that incarnation. See incarnation_confirm.go.
	Leader Vouch
}

// AppendEntries is invoked by the leader to replicate entries, as heartbeat, and to confirm reads (§3.5, §6.4).
type AppendEntries struct {
	Term         Term
	LeaderID     NodeID
	PrevLogIndex Index
	PrevLogTerm  Term
	Entries      []Entry // contiguous from PrevLogIndex+1
	LeaderCommit Index
	ReadSeq      uint64 // the leader's latest round of read confirmation; the reply echoes it
	// Sleep is set only in a heartbeat: no further heartbeat follows, and the follower may quiesce. See quiesce.go.
	Sleep bool
}

// AppendEntriesReply responds to AppendEntries. On success, MatchIndex is the last index that is known to match the
// leader's log and is durable on the sender. On failure, PrevLogIndex repeats the request's, so that the leader can
// recognize a stale rejection, and the conflict fields are a hint for the next probe: see "Finding where logs agree" in
// the package documentation.
type AppendEntriesReply struct {
	Term          Term
	Success       bool
	MatchIndex    Index
	PrevLogIndex  Index
	ConflictTerm  Term
	ConflictIndex Index
	ReadSeq       uint64
	// Promise is how long the sender will not vote for another server, by its own clock, counted from when it received
	// round ReadSeq (§6.4.1).
	Promise Nanos
	Asleep  bool // the sender has quiesced, in response to AppendEntries.Sleep

	// With Success, the sender reports on its state machine.
	LacksState     bool   // it has lost its state, or is restoring a snapshot
	CommandVersion uint32 // the highest that it supports; at least 1
	Applied        Index
}

// TimeoutNow asks a follower to campaign immediately (§3.10). LastLogIndex is the leader's last index.
type TimeoutNow struct {
	Term         Term
	LastLogIndex Index
}

// InstallSnapshot is invoked by the leader to catch up a follower whose next entry has been compacted (§5.1, figure
// 5.3). The hosts handle the chunks: they write, resume and verify the file. Once the snapshot is durable, the
// follower's host passes the last chunk to the core, without Data. The core responds with an AppendEntriesReply.
type InstallSnapshot struct {
	Term              Term
	LeaderID          NodeID
	LastIncludedIndex Index // the snapshot replaces all entries up through and including this one
	LastIncludedTerm  Term
	Configuration     []byte // in force at LastIncludedIndex, from AppendConfiguration; the figure's lastConfig
	Size              uint64 // of the whole snapshot, in bytes
	Offset            uint64 // of Data in it
	Data              []byte
}

// InstallSnapshotReply reports to the leader's host how much of a snapshot has arrived, so that it resumes from there.
// If LastIncludedIndex is zero, it requests a snapshot at index Offset or later.
type InstallSnapshotReply struct {
	Term              Term
	LastIncludedIndex Index
	Offset            uint64
}

// ForwardProposals carries commands from a follower to the leader of Term. A leader accepts it only in that term, so a
// forwarded command enters the log in Term or never. See forward.go.
type ForwardProposals struct {
	Term     Term
	Stream   uint64 // increases with each of the sender's streams, also across restarts
	Seq      uint64 // 1, 2, 3, ... in the stream; 0 only asks for a ForwardReply
	Commands [][]byte
}

// ForwardReply is a cumulative acknowledgement of forwarded proposals: all messages up to Seq are in the leader's log.
// With a Reason the stream is closed, and no message after Seq will ever be in the log.
type ForwardReply struct {
	Term   Term // the stream's term
	Stream uint64
	Seq    uint64
	Reason RefuseReason // zero while the stream is open
}

// ReadIndex asks the leader of Term for a read index (§6.4). Seq is unique per sender, also across restarts.
type ReadIndex struct {
	Term  Term
	Seq   uint64
	Lease bool // a leader that holds a lease may serve the read under it (§6.4.1)
}

// ReadIndexReply responds to ReadIndex: the state machine is fresh enough once it has applied Index.
type ReadIndexReply struct {
	Term  Term
	Seq   uint64
	Index Index
}

// ForwardChange forwards a membership change to the leader of Term.
type ForwardChange struct {
	Term   Term
	Change Change
}

// ForwardChangeReply responds to ForwardChange. With Reason zero the change has started.
type ForwardChangeReply struct {
	Term        Term
	ID          uint64 // Change.ID
	Reason      ChangeReason
	Detail      string
	Unreachable []NodeID
}

// Awake notifies the leader of Term that its sender is no longer quiesced, and needs heartbeats. It does not prove that
// its sender hears the leader. See quiesce.go.
type Awake struct{ Term Term }

// Digests carries a member's digests of the entries that it has applied, or its health, from host to host. No core sees
// it.
type Digests struct {
	Group  GroupID
	Report []byte // encoded by package host
}

func (Digests) isMessage() {}

// Beat is a host-to-host heartbeat, sent while the hosts share groups that are quiesced or about to quiesce. It belongs
// to no group, and no core sees it. Its timestamps are logical: they increase with each tick of a host, and are unique
// across its restarts.
type Beat struct {
	Boot  uint64 // the sender's start timestamp, plus a little for each quiescent leader that it has stopped
	At    uint64 // the timestamp of this Beat
	Heard uint64 // At of the last Beat that the sender has received from the receiver, or zero
	Wants bool   // the sender needs Beats in return
}

func (Awake) isMessage()                {}
func (Beat) isMessage()                 {}
func (ForwardChange) isMessage()        {}
func (ForwardChangeReply) isMessage()   {}
func (RequestVote) isMessage()          {}
func (RequestVoteReply) isMessage()     {}
func (AppendEntries) isMessage()        {}
func (AppendEntriesReply) isMessage()   {}
func (TimeoutNow) isMessage()           {}
func (InstallSnapshot) isMessage()      {}
func (InstallSnapshotReply) isMessage() {}
func (ForwardProposals) isMessage()     {}
func (ForwardReply) isMessage()         {}
func (ReadIndex) isMessage()            {}
func (ReadIndexReply) isMessage()       {}
