package raft

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/must"
)

// Role is what a server currently is.
type Role uint8

const (
	// Follower responds to leaders and candidates.
	Follower Role = iota
	// PreCandidate asks whether it could win an election (§9.6).
	PreCandidate
	// Candidate gathers votes.
	Candidate
	// Leader replicates.
	Leader
)

func (r Role) String() string {
	return [...]string{"follower", "pre-candidate", "candidate", "leader"}[r]
}

// Raft is one server of one group. It is not safe for concurrent use: its owner calls one method at a time.
type Raft struct {
	config Config

	// Persistent state on all servers (Figure 3.1): changed here first, durable once a Save is Persisted.
	currentTerm Term
	votedFor    NodeID
	log         log

	// Volatile state on all servers.
	commitIndex Index
	lastApplied Index
	role        Role
	leader      NodeID // of currentTerm; zero while unknown

	// Volatile state on candidates: the responses of the others, reset when a candidacy starts. On a follower,
	// votesRefused has the voters that have reported its removal: see believesRemoval.
	votesGranted map[NodeID]bool
	votesRefused map[NodeID]bool

	// Volatile state on leaders: nextIndex[] and matchIndex[] with what else is known of each other server, in the
	// order of the configuration. It is nil on other servers.
	peers     []*peer
	commitDue Index // a peer without entries to be sent is notified of commits up to here

	// Beyond the figure: time, in ticks (§3.4, §6.2).
	ticks             uint64 // since start
	ledSince          uint64 // on leaders, ticks at the election
	heartbeatElapsed  int    // on leaders, since the last heartbeat
	electionElapsed   int    // since the leader was heard, a vote granted or the role changed
	electionTimeout   int    // electionElapsed at which to stand for election
	leaderUnreachable bool   // the connection to the leader broke: candidates may depose it

	// Beyond the figure: what is on its way to disk. See durable.go.
	disk durability

	// Beyond the figure: what a follower will acknowledge to the leader of currentTerm.
	ack acknowledgement

	// Beyond the figure: entries handed out to the state machine and not reported back.
	applying      Index // the last one handed out
	applyingBytes uint64
	applyLoading  bool // a Load for the state machine is in progress
	machine       machine

	reads      reads
	lease      lease
	proposals  proposals
	forwards   forwards // on followers
	inflow     inflow
	transfer   transfer      // on leaders
	refusals   []ChangeError // on leaders, of changes that were forwarded, oldest first
	preference attempts      // to transfer leadership to a voter of a higher priority
	stalls     attempts      // to transfer leadership because the disk is stuck
	members    members
	former     Former
	ledTerm    Term // the last one that this server has led since its start; zero once its log is truncated
	founded    bool // see founded.go
	begun      bool // see firstleader.go
	sleep      sleep

	effects  Effects // gathered since the last call of Effects
	scratch  []Index // of advanceCommitIndex
	previous checkedState
}

// LogState is what a log on disk holds, for New.
type LogState struct {
	HardState HardState
	First     Index // of the oldest entry; 1 for a log that was never compacted
	Last      Index // of the newest; First-1 for an empty log
	BaseTerm  Term  // of the entry before First; 0 if there is none
	Runs      []TermRun
	// Base is the configuration of the snapshot that the log goes on from; an empty one stands for
	// Config.Configuration. Configurations are those of the log's entries after it, ascending.
	Base           ConfigurationAt
	Configurations []ConfigurationAt
	// Applied is what the state machine already reflects: the index of the snapshot that it was restored from, or
	// what it kept by itself. It is at least First-1 and at most Last. What is applied is committed.
	Applied Index
	// Committed is how far the log is known to be committed, if that is beyond Applied; at most Last.
	Committed Index
	// Former is the lost log position: the end of the log that the server had before the group was removed from its
	// host. It is needed until this log has come as far; see Former.
	Former Former
}

// LastTerm returns the term of the newest entry, or of the one before First; 0 if there is neither.
func (s LogState) LastTerm() Term {
	if n := len(s.Runs); n > 0 {
		return s.Runs[n-1].Term
	}
	return s.BaseTerm
}

// New returns a server in the state that it left on disk: a follower that has voted as s says and knows of no
// commit. A server that starts for the first time has LogState{First: 1}. Everything in s must be durable: the
// server counts on it.
func New(config Config, s LogState) (*Raft, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	if err := s.validate(); err != nil {
		return nil, err
	}
	r := &Raft{
		config:      config.withDefaults(),
		currentTerm: s.HardState.CurrentTerm,
		votedFor:    s.HardState.VotedFor,
		log:         newLog(s),
		commitIndex: max(s.Applied, s.Committed),
		lastApplied: s.Applied,
		applying:    s.Applied,
		members:     newMembers(s.configurations(config.Configuration)),
		former:      s.Former,
	}
	r.members.steady = r.isSteady()
	r.outgrowFormer()
	r.disk = durability{term: s.HardState, handedState: s.HardState, lastHanded: s.Last, index: s.Last, first: s.First}
	r.reads.lastSeq = config.Epoch
	if s.HardState.CurrentTerm == 0 {
		r.config.Promised = 0 // it has never heard a leader
	}
	r.forwards = forwards{lastStream: config.Epoch}
	r.inflow = inflow{forgotten: s.HardState.CurrentTerm}
	r.electionTimeout = r.firstElectionTimeout()
	r.previous = r.state()
	r.checkState()
	return r, nil
}

// Receive takes a message from another server. It fails with *BadMessageError if no correct server sends it, and
// then nothing has changed. It fails with *SafetyError if the cluster is broken, and then the host must stop this
// server.
func (r *Raft) Receive(from NodeID, m Message) error {
	if err := r.validate(from, m); err != nil {
		return err
	}
	r.rouse()
	switch m := m.(type) {
	case RequestVote:
		r.onRequestVote(from, m)
	case RequestVoteReply:
		r.onRequestVoteReply(from, m)
	case AppendEntries:
		return r.onAppendEntries(from, m)
	case AppendEntriesReply:
		r.onAppendEntriesReply(from, m)
	case TimeoutNow:
		r.onTimeoutNow(from, m)
	case ForwardChange:
		r.onForwardChange(from, m)
	case ForwardChangeReply:
		r.onForwardChangeReply(m)
	case InstallSnapshot:
		return r.onInstallSnapshot(from, m)
	case ForwardProposals:
		r.onForwardProposals(from, m)
	case ForwardReply:
		r.onForwardReply(m)
	case ReadIndex:
		r.onReadIndex(from, m)
	case ReadIndexReply:
		r.onReadIndexReply(from, m)
	case Awake:
		r.onAwake(from, m)
	case Repair:
		r.onRepair(m)
	}
	return nil
}

// updateTerm applies the rule for all servers: if an RPC contains a term T > currentTerm, set currentTerm = T and
// convert to follower (§3.3). Every handler calls it first, except for the messages of a pre-vote.
func (r *Raft) updateTerm(term Term) {
	if term <= r.currentTerm {
		return
	}
	r.currentTerm = term
	r.votedFor = 0 // a vote belongs to its term, and to nothing else: it is forgotten only here
	r.becomeFollower(0)
}

// becomeFollower converts to follower in the current term. leader is zero while it is unknown.
func (r *Raft) becomeFollower(leader NodeID) {
	if r.role != Follower {
		r.resetElectionTimer()
	}
	r.leaveRole()
	r.role, r.leader = Follower, leader
	r.event(EventFollower, leader, 0)
}

// leaveRole ends what belongs to the current role, term or leader.
func (r *Raft) leaveRole() {
	r.leader, r.leaderUnreachable = 0, false
	r.peers, r.votesGranted, r.votesRefused = nil, nil, nil
	//mutant:skip match-survives-a-leader-change
	r.ack = acknowledgement{}
	r.transfer = transfer{}
	r.refusals = nil
	r.lease.rounds, r.lease.timeoutNowAt = nil, 0
	r.disk.dropWithheld()
	r.abortReads()
	r.sleep = sleep{quietSince: r.ticks}
}

// Tick reports that one unit of time has passed. A server that is quiesced counts no ticks.
func (r *Raft) Tick() {
	if r.sleep.asleep {
		return
	}
	r.sleep.allowed = false
	r.ticks++
	r.electionElapsed++
	r.tickReads()
	r.tickForwards()
	r.tickDisk()
	if r.role == Leader {
		r.tickLeader()
		return
	}
	//mutant:true 2 campaign-during-a-lease
	if r.electionElapsed >= r.electionTimeout+r.campaignDelay() && !r.awaitPromise() {
		r.timeOut()
	}
}

// Applied reports that the state machine has applied the entries up to i, of those handed out in Effects.Apply.
func (r *Raft) Applied(i Index) {
	must.Be2(i > r.lastApplied, "applied %d was not applied before, up to %d", i, r.lastApplied)
	must.Be2(i <= r.applying, "applied %d was handed out, up to %d", i, r.applying)
	before := r.lastApplied
	r.lastApplied = i
	r.announceApplied(before)
	r.commitDue = max(r.commitDue, i)
	if i == r.applying {
		r.applyingBytes = 0
	}
}

// Loaded hands in entries that a Load asked for, from l.From on without gaps, or none if the log no longer has
// them. l is the Load as Effects gave it.
func (r *Raft) Loaded(l Load, es []Entry) {
	for i := range es {
		must.Be2(es[i].Index == l.From+Index(i),
			"entry %d of what was loaded from %d on follows the one before it", es[i].Index, l.From)
		must.Be2(es[i].Index <= l.To, "entry %d was asked for, up to %d", es[i].Index, l.To)
	}
	if l.For == 0 {
		r.applyLoading = false
		if len(es) > 0 && es[0].Index == r.applying+1 && r.log.matches(es) {
			r.handToApply(es)
		}
		return
	}
	if p := r.peer(l.For); p != nil && p.loading {
		r.sendLoaded(p, es)
	}
}

// Unreachable reports that the connection to another server broke or could not be made. It is a hint, which may be
// wrong or missing.
func (r *Raft) Unreachable(id NodeID) {
	r.rouse()
	if p := r.peer(id); p != nil {
		p.heard, p.unreachable = false, true // until its next response
		if !p.probing {
			r.probe(p, p.matchIndex+1) // what was in flight may be lost
		}
		if id == r.transfer.to {
			r.dropTarget()
		}
		return // the next heartbeat repeats a lost probe; repeated at once, a peer that is down would keep us busy
	}
	if r.role == Follower && id == r.leader {
		// Most likely its process has ended. Ask the others soon, by pre-vote: if they still hear it, nothing
		// happens.
		r.leaderUnreachable = true
		r.forwards.restartTimer(r)
		r.resendForwards() // what was in flight may be lost
		soon := r.electionElapsed + 1 + r.config.Rand.IntN(r.config.HeartbeatTicks)
		r.electionTimeout = min(r.electionTimeout, soon)
	}
}

// IsIdle reports whether Effects has nothing to hand out after a Tick. It may say no although there is nothing: what
// matters is that most ticks of thousands of groups end here. A leader is asked for its Effects with each heartbeat.
func (r *Raft) IsIdle() bool {
	e := &r.effects
	waits := len(e.Messages)+len(e.Events)+len(e.Aborted)+len(e.Refused)+len(e.Changes)+len(e.Reads)+len(e.Load) > 0
	switch {
	case waits || !r.begun:
		return false
	case r.role == Follower:
		return !r.sleep.woken
	case r.role != Leader || r.heartbeatElapsed == 0 || r.transfer.to != 0:
		return false
	case !r.members.steady && !r.members.inForce().AtRest():
		return false
	}
	return !slices.ContainsFunc(r.peers, func(p *peer) bool {
		return p.removedBy != 0 || r.owesCommit(p) || p.readSeqSent < r.reads.round
	})
}

// Effects returns what is to be done since the last call.
func (r *Raft) Effects() Effects {
	r.begin()
	if r.role == Leader {
		r.tendMembers()
	}
	switch {
	case r.sleep.asleep:
	case r.role == Leader:
		r.startReadRound()
		for _, p := range r.peers {
			r.replicate(p)
		}
		r.askTarget()
	default:
		r.forwardReads()
		r.tellAwake()
	}
	r.answerForwards()
	r.save()
	r.apply()
	r.evict()
	r.checkStep()
	e := r.effects
	r.effects = Effects{}
	return e
}

// idleCacheShare is the part, one in so many, of CacheBytesMax that entries may take which all members have. The
// next leader can send them to a member that lags a little. More of them would be work for the garbage collector,
// and everything waits longer while it works.
const idleCacheShare = 8

// evict drops entries from memory that are on disk, and first those that no other server waits for.
func (r *Raft) evict() {
	there := min(r.commitIndex, r.disk.index)
	wanted := r.applying
	for _, p := range r.peers {
		wanted = min(wanted, p.matchIndex)
	}
	r.log.cache.evict(min(there, wanted), r.config.CacheBytesMax/idleCacheShare)
	r.log.cache.evict(there, r.config.CacheBytesMax)
}

// apply hands out committed entries, as far as they are durable here. Otherwise the state machine could be ahead
// of its own log after a restart.
func (r *Raft) apply() {
	//mutant:min 1 apply-before-sync
	//mutant:min 2 apply-before-commit
	limit := min(r.commitIndex, r.disk.index)
	for r.applying < limit && !r.applyLoading && r.applyingBytes < r.config.ApplyBytesMax {
		from := r.applying + 1
		room := r.config.ApplyBytesMax - r.applyingBytes
		es, ok := r.log.cached(from, limit, room)
		if !ok {
			r.applyLoading = true
			to := min(limit, r.log.cache.first-1)
			bytesMax := min(room, r.config.AppendBytesMax)
			r.effects.Load = append(r.effects.Load, Load{From: from, To: to, MaxBytes: bytesMax})
			return
		}
		r.handToApply(es)
	}
}

func (r *Raft) handToApply(es []Entry) {
	r.applying = es[len(es)-1].Index
	for i := range es {
		r.applyingBytes += es[i].Size()
	}
	if r.effects.Apply == nil {
		r.effects.Apply = es
		return
	}
	n := len(r.effects.Apply)
	r.effects.Apply = append(r.effects.Apply[:n:n], es...)
}

func (r *Raft) send(to NodeID, m Message) {
	if r.effects.Messages == nil {
		r.effects.Messages = make([]Envelope, 0, max(1, len(r.peers))) // a leader mostly sends to all
	}
	r.effects.Messages = append(r.effects.Messages, Envelope{To: to, Message: m})
}

func (r *Raft) event(k EventKind, node NodeID, i Index) { r.eventIn(r.currentTerm, k, node, i) }

func (r *Raft) eventIn(t Term, k EventKind, node NodeID, i Index) {
	r.effects.Events = append(r.effects.Events, Event{Kind: k, Term: t, Node: node, Index: i})
}
