package raft

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/base/must"
)

// Role is a server's Raft state: follower, pre-candidate, candidate or leader.
type Role uint8

const (
	// Follower responds to leaders and candidates.
	Follower Role = iota
	// PreCandidate asks whether it could win an election (§9.6).
	PreCandidate
	// Candidate gathers votes.
	Candidate
	// Leader replicates the log.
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
	// votesDenied has the voters that have reported its removal: see acceptsRemoval.
	votesGranted map[NodeID]bool
	votesDenied  map[NodeID]bool

	// Volatile state on leaders: nextIndex[], matchIndex[] and the other per-peer state, in the order of the
	// configuration. It is nil on other servers.
	peers     []*peer
	commitDue Index // commits up to this index are announced even without entries to send

	// Beyond the figure: time, in ticks (§3.4, §6.2).
	ticks             uint64 // since start
	ledSince          uint64 // on leaders, ticks at the election
	heartbeatElapsed  int    // on leaders, since the last heartbeat
	electionElapsed   int    // since the leader was heard, a vote granted or the role changed
	electionTimeout   int    // electionElapsed at which to campaign
	leaderUnreachable bool   // the connection to the leader broke: candidates may depose it

	// Beyond the figure: saves in flight. See durable.go.
	disk durability

	// Beyond the figure: what a follower will acknowledge to the leader of currentTerm.
	ack acknowledgement

	// Beyond the figure: entries passed to the state machine and not yet reported as applied.
	applying      Index // the last index passed in Effects.Apply
	applyingBytes uint64
	applyLoading  bool // a Load for the state machine is in progress
	machine       machine

	rivals          rivals
	reads           reads
	lease           lease
	proposals       proposals
	forwards        forwards // on followers
	inflow          inflow
	roundTrip       uint64        // on followers: the ticks that the leader last took to respond
	transfer        transfer      // on leaders
	rejectedChanges []ChangeError // on leaders: rejected forwarded changes, oldest first
	preference      attempts      // to transfer leadership for priority or distance
	stalls          attempts      // to transfer leadership because the disk is stalled
	fallbacks       attempts      // to transfer leadership from a degraded leader to an unfit voter
	yields          attempts      // to transfer leadership to a voter that reaches more voters
	placement       placement     // on leaders
	members         members
	lostLog         Former
	ledTerm         Term // the last term that this server has led since it started; zero after a truncation
	bootstrapped    bool // see bootstrap.go
	started         bool // see firstleader.go
	quiescence      quiescence

	reportedCommit Index // the highest LeaderCommit since the start: see missedCommit

	effects  Effects // gathered since the last call of Effects
	scratch  []Index // buffer for advanceCommitIndex
	previous checkedState
}

// LogState is a server's persistent state, as passed to New.
type LogState struct {
	HardState HardState
	First     Index // of the oldest entry; 1 for a log that was never compacted
	Last      Index // of the newest; First-1 for an empty log
	BaseTerm  Term  // of the entry before First; 0 if there is none
	Runs      []TermRun
	// Base is the configuration of the snapshot that precedes the log. If it is empty, Config.Configuration applies.
	// Configurations are those in the log entries after it, in ascending order.
	Base           ConfigurationAt
	Configurations []ConfigurationAt
	// Applied is the state machine's applied index: the index of the snapshot that it was restored from, or the index
	// that it persisted itself. It is at least First-1 and at most Last. Applied entries count as committed.
	Applied Index
	// Committed is the known commit index, if that is beyond Applied; at most Last.
	Committed Index
	// Former is the lost log position: the end of the log that the server had before the group was removed from its
	// host. It is needed until this log has caught up with it; see Former.
	Former Former
}

// LastTerm returns the term of the newest entry, or of the one before First; 0 if there is neither.
func (s LogState) LastTerm() Term {
	if n := len(s.Runs); n > 0 {
		return s.Runs[n-1].Term
	}
	return s.BaseTerm
}

// New creates a server from its persistent state. It starts as a follower, with the term and vote in s. A server that
// starts for the first time has LogState{First: 1}. Everything in s must be durable.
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
		lostLog:     s.Former,
	}
	r.members.steady = r.isSteady()
	r.clearLostLogIfReached()
	r.disk = durability{term: s.HardState, handedState: s.HardState, lastHanded: s.Last, index: s.Last, first: s.First}
	//mutant:skip read-numbers-repeat-after-restart
	r.reads.lastSeq = config.Epoch
	//mutant:true promise-forgotten-at-restart
	if s.HardState.CurrentTerm == 0 {
		r.config.Promised = 0 // it has never heard from a leader, so it has made no promise
	}
	//mutant:skip stream-numbers-repeat-after-restart
	r.forwards = forwards{lastStream: config.Epoch}
	//mutant:skip stream-accepted-again-after-restart
	r.inflow = inflow{forgotten: s.HardState.CurrentTerm}
	r.electionTimeout = r.firstElectionTimeout()
	r.previous = r.state()
	r.checkState()
	return r, nil
}

// Receive handles a message from another server. It fails with *BadMessageError, and changes nothing, if the message is
// invalid. It fails with *SafetyError if a safety property is violated; the host must then stop this server.
func (r *Raft) Receive(from NodeID, m Message) error {
	if err := r.validate(from, m); err != nil {
		return err
	}
	r.ensureAwake()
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
	//mutant:boundary vote-cleared-within-its-term
	if term <= r.currentTerm {
		return
	}
	r.currentTerm = term
	r.votedFor = 0 // a vote is bound only to its term, so it is cleared only here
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

// leaveRole clears the state that belongs to the current role, term or leader.
func (r *Raft) leaveRole() {
	r.leader, r.leaderUnreachable = 0, false
	r.peers, r.votesGranted, r.votesDenied = nil, nil, nil
	//mutant:skip match-survives-a-leader-change
	r.ack = acknowledgement{}
	r.transfer, r.placement = transfer{}, placement{}
	r.rejectedChanges = nil
	r.lease.rounds, r.lease.timeoutNowAt = nil, 0
	//mutant:skip withheld-response-outlives-its-term
	r.disk.dropWithheld()
	//mutant:skip reads-survive-a-leader-change
	r.abortReads()
	r.quiescence = quiescence{quietSince: r.ticks}
}

// Tick reports that one unit of time has passed. A server that is quiesced counts no ticks.
func (r *Raft) Tick() {
	if r.quiescence.quiesced {
		return
	}
	r.quiescence.allowed = false
	r.ticks++
	r.electionElapsed++
	r.tickReads()
	r.tickForwards()
	r.tickDisk()
	if r.role == Leader {
		r.tickLeader()
		return
	}
	if r.electionElapsed < r.electionTimeout+r.campaignDelay() {
		return
	}
	//mutant:false campaign-during-a-lease
	if r.hasPromised() {
		r.awaitPromise()
		return
	}
	r.onElectionTimeout()
}

// Applied reports that the state machine has applied the entries from Effects.Apply up to index i.
func (r *Raft) Applied(i Index) {
	must.Be2(i > r.lastApplied, "applied index %d > lastApplied %d", i, r.lastApplied)
	must.Be2(i <= r.applying, "applied index %d <= last index issued to apply %d", i, r.applying)
	before := r.lastApplied
	r.lastApplied = i
	r.announceApplied(before)
	r.commitDue = max(r.commitDue, i)
	if i == r.applying {
		r.applyingBytes = 0
	}
}

// Loaded delivers the entries that l, a Load from Effects, requested. They are contiguous from l.From, or empty if the
// log no longer has them.
func (r *Raft) Loaded(l Load, es []Entry) {
	for i := range es {
		must.Be2(es[i].Index == l.From+Index(i),
			"loaded entry %d is contiguous from index %d", es[i].Index, l.From)
		must.Be2(es[i].Index <= l.To, "loaded entry %d <= last requested index %d", es[i].Index, l.To)
	}
	if l.For == 0 {
		r.applyLoading = false
		//mutant:true 2 loaded-entries-applied-twice
		//mutant:true 3 stale-loaded-entries-applied
		if len(es) > 0 && es[0].Index == r.applying+1 && r.log.matches(es) {
			r.queueApply(es)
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
	r.ensureAwake()
	if p := r.peer(id); p != nil {
		p.heard, p.unreachable = false, true // until its next response
		if !p.probing {
			r.probe(p, p.matchIndex+1) // what was in flight may be lost
		}
		if id == r.transfer.to {
			r.dropTarget()
		}
		return // the next heartbeat repeats a lost probe; retrying now would spin while the peer is down
	}
	if r.role == Follower && id == r.leader {
		// The leader's process has most likely exited. Start a pre-vote soon: it fails harmlessly if the others still
		// hear from the leader.
		r.leaderUnreachable = true
		r.forwards.restartTimer(r)
		r.resendForwards() // what was in flight may be lost
		if r.hasDeferred() {
			return // each failed attempt to reconnect is reported, and would end the wait for a rival
		}
		soon := r.electionElapsed + 1 + r.config.Rand.IntN(r.config.HeartbeatTicks)
		r.electionTimeout = min(r.electionTimeout, soon)
	}
}

// IsIdle reports whether Effects would return nothing after a Tick. It may return false even so: it only has to let a
// host with thousands of groups skip most calls of Effects. It is false for a leader at every heartbeat.
func (r *Raft) IsIdle() bool {
	e := &r.effects
	pending := len(e.Messages)+len(e.Events)+len(e.Aborted)+len(e.Refused)+len(e.Changes)+len(e.Reads)+len(e.Load) > 0
	switch {
	case pending || !r.started:
		return false
	case r.role == Follower:
		return !r.quiescence.woken
	case r.role != Leader || r.heartbeatElapsed == 0 || r.transfer.to != 0:
		return false
	case !r.members.steady && !r.members.inForce().AtRest():
		return false
	}
	return !slices.ContainsFunc(r.peers, func(p *peer) bool {
		return p.removedBy != 0 || r.owesCommit(p) || r.owesRound(p)
	})
}

// Effects returns the work that has accumulated since the last call.
func (r *Raft) Effects() Effects {
	r.startFirstElection()
	if r.role == Leader {
		r.tendMembers()
	}
	switch {
	case r.quiescence.quiesced:
	case r.role == Leader:
		r.startReadRound()
		for _, p := range r.peers {
			r.replicate(p)
		}
		r.maybeSendTimeoutNow()
	default:
		r.forwardReads()
		r.notifyAwake()
	}
	r.replyToForwards()
	r.save()
	r.apply()
	r.evict()
	r.checkStep()
	e := r.effects
	r.effects = Effects{}
	return e
}

// idleCacheShare limits the entries that all members already have to 1/idleCacheShare of CacheBytesMax. The next leader
// can send them to a member that lags a little. Keeping more would add garbage collection work, and with it latency.
const idleCacheShare = 8

// evict drops durable entries from the cache, starting with those that no peer or state machine still needs.
func (r *Raft) evict() {
	//mutant:min 1 unsaved-entries-evicted
	evictable := min(r.commitIndex, r.disk.index)
	consumed := r.applying
	for _, p := range r.peers {
		consumed = min(consumed, p.matchIndex)
	}
	idleBytes := r.config.CacheBytesMax / idleCacheShare
	if r.quiescence.quiesced { // or a host would keep that much for each of thousands of groups
		idleBytes = 0
	}
	r.log.cache.evict(min(evictable, consumed), idleBytes)
	r.log.cache.evict(evictable, r.config.CacheBytesMax)
}

// apply passes committed entries to the host, but only those that are locally durable. Otherwise the state machine
// could be ahead of its own log after a restart.
func (r *Raft) apply() {
	//mutant:min 1 apply-before-sync
	//mutant:min 2 apply-before-commit
	limit := min(r.commitIndex, r.disk.index)
	for r.applying < limit && !r.applyLoading && r.applyingBytes < r.config.ApplyBytesMax {
		from := r.applying + 1
		budget := r.config.ApplyBytesMax - r.applyingBytes
		es, ok := r.log.cached(from, limit, budget)
		if !ok {
			r.applyLoading = true
			to := min(limit, r.log.cache.first-1)
			bytesMax := min(budget, r.config.AppendBytesMax)
			r.effects.Load = append(r.effects.Load, Load{From: from, To: to, MaxBytes: bytesMax})
			return
		}
		r.queueApply(es)
	}
}

func (r *Raft) queueApply(es []Entry) {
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
