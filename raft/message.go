package raft

// Message is one of the typed messages of this file: the figure's RPCs and their replies, and those by which a
// follower passes proposals and reads on to its leader. Messages may be lost, duplicated, delayed and reordered.
type Message interface{ isMessage() }

// RequestVote is invoked by candidates to gather votes (§3.4); with PreVote, by a server that asks whether it
// could win before it disturbs anybody (§9.6).
type RequestVote struct {
	Term         Term // with PreVote: the term that the candidate would campaign in
	CandidateID  NodeID
	LastLogIndex Index
	LastLogTerm  Term
	PreVote      bool
	Transfer     bool // the leader asked for the election: servers that hear the leader vote all the same (§4.2.3)
}

// RequestVoteReply responds to RequestVote. A granted pre-vote carries the term that was asked for, and every other
// reply the voter's own term.
type RequestVoteReply struct {
	Term        Term
	VoteGranted bool
	PreVote     bool
	// Founded means bootstrapped. It shows a candidate whose log is empty that something was committed in this cluster.
	// See founded.go.
	Founded bool
	// Stranger reports removal: it is the index of a committed configuration by which the candidate is no member, and
	// which its log does not have. It is zero if there is none.
	Stranger Index
	// Leader comes with a rejection. It names the leader that the voter hears, with its data directory, if the
	// candidate's log cannot tell which directory that is. See vouch.go.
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
	// Sleep comes without Entries: no heartbeat follows, and the follower may quiesce. See sleep.go.
	Sleep bool
}

// AppendEntriesReply responds to AppendEntries. On success MatchIndex is the last entry that is known to equal the
// leader's and is durable here. On failure PrevLogIndex repeats the request's, so that the leader can recognize an
// old rejection, and the conflict fields say where to look next: see "Finding where logs agree" in the package
// documentation.
type AppendEntriesReply struct {
	Term          Term
	Success       bool
	MatchIndex    Index
	PrevLogIndex  Index
	ConflictTerm  Term
	ConflictIndex Index
	ReadSeq       uint64
	// Promise is for how long its sender votes for no other server, by its own clock, from when it received round
	// ReadSeq on (§6.4.1).
	Promise Nanos
	Asleep  bool // its sender has quiesced, as the request has let it

	// With Success, the sender reports on its state machine. 0.1.0 and 0.2.0 do not: all three fields are zero.
	LacksState     bool   // it has lost its state, or is restoring a snapshot
	CommandVersion uint32 // the newest that it knows; at least 1
	Applied        Index
}

// TimeoutNow asks a follower to stand for election at once (§3.10). LastLogIndex is where the leader's log ended.
type TimeoutNow struct {
	Term         Term
	LastLogIndex Index
}

// InstallSnapshot is invoked by the leader to bring a follower forward whose next entry it no longer has (§5.1,
// figure 5.3). Its chunks are the hosts' business: they write, resume and verify the file. Once the snapshot is
// durable, the follower's host gives the core the last chunk, without Data. The core answers with an
// AppendEntriesReply.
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

// InstallSnapshotReply reports to the leader's host how much of a snapshot has arrived, so that it goes on from there.
// With LastIncludedIndex zero it asks for a snapshot of entry Offset or a later one.
type InstallSnapshotReply struct {
	Term              Term
	LastIncludedIndex Index
	Offset            uint64
}

// ForwardProposals carries commands from a follower to the leader of Term. A leader takes it only in that very
// term, so a forwarded command enters the log under Term or never. See forward.go.
type ForwardProposals struct {
	Term     Term
	Stream   uint64 // of a server's streams, over all its starts, a later one has a larger number
	Seq      uint64 // 1, 2, 3, ... in the stream
	Commands [][]byte
}

// ForwardReply says how far a stream of forwards has been taken: all messages up to Seq are in the leader's log.
// With a Reason the stream has ended, and no message after Seq will ever be in the log.
type ForwardReply struct {
	Term   Term // the stream's
	Stream uint64
	Seq    uint64
	Reason RefuseReason // zero: the stream goes on
}

// ReadIndex asks the leader of Term for a read index (§6.4). Seq is unique over all starts of the server that
// asks.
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

// ForwardChange passes a membership change on to the leader of Term.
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
// its sender hears the leader. See sleep.go.
type Awake struct{ Term Term }

// Digests carries a member's digests of the entries that it has applied, from host to host. No core sees it.
type Digests struct {
	Group  GroupID
	Report []byte // encoded by package host
}

func (Digests) isMessage() {}

// Beat is a heartbeat from host to host, while groups that both have are quiesced or about to quiesce. It is of
// no group, and no core sees it. A host names a moment by a number that rises with each of its ticks, and that no
// other start of it has.
type Beat struct {
	Boot  uint64 // the moment at which its sender started, plus a little for each quiescent leader that it has stopped
	At    uint64 // the moment at which it was sent
	Heard uint64 // At of the last Beat that its sender has heard from the receiver; zero: none
	Wants bool   // its sender needs Beats in return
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
