package raft

import (
	"fmt"
	"slices"
)

// replica is a member in a model: a core, its disk, and a host that does everything but disk writes immediately. It is
// immutable: an input creates a new replica. So all states that contain a replica share it.
type replica struct {
	id   NodeID
	raft *Raft
	disk disk    // its saves are in flight, and a crash loses them
	log  []Entry // the core's view: the log on disk, with the in-flight saves applied

	wiped    bool // it runs on its second data directory
	rejected bool // and knows that

	memory, durable *chain // log, and what a restart would find
}

// chain is an interned log: a path in a trie of entries. Equal logs are the same chain, and logs with a common prefix
// share its nodes.
type chain struct {
	before *chain
	entry  Entry
	config Configuration // in force at the entry
	n      Index
	keys   []uint64 // by naming
}

func (c *chain) term() Term { return c.entry.Term }

// to returns the prefix of the log up to index i, or nil if the log is shorter.
func (c *chain) to(i Index) *chain {
	for c.n > i {
		c = c.before
	}
	if c.n < i {
		return nil
	}
	return c
}

// isPrefixOf reports whether c is a prefix of other.
func (c *chain) isPrefixOf(other *chain) bool { return c.n == 0 || other.to(c.n) == c }

type chainKey struct {
	before *chain
	term   Term
	kind   EntryType
	data   string
}

// inputKind is a type of input to a member.
type inputKind uint8

const (
	inputDeliver       inputKind = iota // a message arrives; arg is which
	inputSync                           // the oldest save becomes durable
	inputCrash                          // a restart from what is durable, and arg-1 entries of the oldest save
	inputCampaign                       // it campaigns, as after TimeoutNow
	inputTimeout                        // its election timer runs out
	inputStickinessEnd                  // the minimum election timeout has passed since it heard from its leader
	inputHeartbeat                      // a tick at a leader
	inputQuorumLost                     // a leader has had no response for an election timeout
	inputPropose                        // a client's command
	inputRead                           // a client's read; arg is its id
	inputTransfer                       // a leader starts a leadership transfer to member arg
	inputTransferEnd                    // a leader gives up transferring leadership
	inputChange                         // a leader starts change arg-1 of the model, with ID arg
	inputCompact                        // it takes a snapshot of all applied entries, and compacts the log up to it
	inputRemove                         // a restart, before which its host removes the group: its log is gone
	inputHole                           // a restart with the first arg entries, knowing where the log ended
	inputLoseTail                       // the same without that knowledge
	inputFetch                          // it responds to a request for entries
	inputWipe                           // a restart on an empty data directory
	inputRejected                       // a peer rejects its second data directory
	inputReplace                        // a leader replaces the data directory of member arg
	inputUnreachable                    // its connection to member arg breaks
	inputLoseState                      // its state machine loses its state, or has it back
	inputLimit                          // a leader is limited to one uncommitted command

	inputKinds = iota // the number of kinds
)

type input struct {
	kind inputKind
	arg  uint32
}

// mail is a message with its sender.
type mail struct {
	from NodeID
	Envelope
	snapshot []Entry // with InstallSnapshot: the entries that the snapshot covers

	fromWiped        bool // it is from a second data directory
	toFirst, toWiped bool // its sender admits the receiver's first directory, and its second one
}

// outcome is the result of an input. It depends only on the replica and the input.
type outcome struct {
	next     *replica
	sends    []mail
	acks     []ack
	ready    []ReadReady
	aborted  []ReadID
	accepted bool // a proposal, read, transfer or change was accepted
	crashed  bool
	broken   string // the violated property, if any
}

// ack says that a follower has acknowledged the log of the leader of term, up to match.
type ack struct {
	term  Term
	match *chain
}

// step is the transition from one replica to the next.
type step struct {
	*replica
	model  *model
	out    *outcome
	printf func(format string, args ...any) // nil disables logging
}

// act applies an input to a replica.
func (m *model) act(from *replica, in input, message *mail, printf func(string, ...any)) (out outcome) {
	next := *from
	next.raft = from.raft.clone()
	next.disk.saves = slices.Clone(from.disk.saves)
	out.next = &next
	s := &step{replica: &next, model: m, out: &out, printf: printf}
	defer func() {
		if v := recover(); v != nil {
			out.broken = fmt.Sprint(v)
		}
	}()
	s.input(in, message)
	s.settle()
	s.disk.endRepair(s.raft)
	s.check()
	next.memory, next.durable = m.chain(next.log), m.chain(next.disk.recovered())
	return out
}

func (s *step) logf(format string, args ...any) {
	if s.printf != nil {
		s.printf(format, args...)
	}
}

func (s *step) input(in input, message *mail) {
	r := s.raft
	err := error(nil)
	switch in.kind {
	case inputDeliver:
		if !s.admits(message) {
			return
		}
		s.logf("n%d -> n%d %s", message.from, s.id, describe(message.Message))
		s.storeSnapshot(message)
		if err := r.Receive(message.from, message.Message); err != nil {
			violate("receive", "n%d: %v", s.id, err)
		}
	case inputSync:
		save := s.disk.saves[0]
		s.logf("n%d: its oldest save is durable: %s", s.id, describeSave(save))
		s.sync()
	case inputCrash:
		s.crash(int(in.arg))
	case inputRemove:
		s.disk.saves = nil
		s.disk.removeGroup()
		s.logf("n%d: its host removes the group and joins it again", s.id)
		s.crash(0)
	case inputHole, inputLoseTail:
		s.corrupt(int(in.arg), in.kind == inputLoseTail)
	case inputFetch:
		s.serveFetch(in.arg)
	case inputWipe:
		s.wipe()
	case inputRejected:
		s.logf("n%d is rejected by a peer", s.id)
		s.rejected = true
		r.AwaitReplacement()
	case inputReplace:
		s.logf("n%d is asked to replace the data directory of n%d", s.id, in.arg)
		_ = r.Replace(NodeID(in.arg), uint64(in.arg)+secondDirectory, true) // a rejection changes nothing
	case inputUnreachable:
		s.logf("n%d loses its connection to n%d", s.id, in.arg)
		r.Unreachable(NodeID(in.arg))
	case inputLoseState:
		s.logf("n%d: its state machine has state: %v", s.id, r.machine.lost)
		r.ReportMachine(MachineReport{LacksState: !r.machine.lost})
	case inputLimit:
		s.logf("n%d is limited to one uncommitted command", s.id)
		r.LimitUncommitted(1)
	case inputCampaign:
		s.logf("n%d stands for election", s.id)
		r.startElection(true)
	case inputTimeout:
		s.logf("n%d: its election timer runs out", s.id)
		r.electionElapsed = r.electionTimeout + r.campaignDelay()
		r.Tick()
	case inputStickinessEnd:
		s.logf("n%d has not heard its leader for the minimum election timeout", s.id)
		r.electionElapsed = r.config.ElectionTicks
	case inputHeartbeat:
		s.logf("n%d: a tick", s.id)
		r.Tick()
	case inputQuorumLost:
		s.logf("n%d: an election timeout passes without a response", s.id)
		r.ticks += uint64(r.config.ElectionTicks)
		r.Tick()
	case inputPropose:
		s.logf("n%d is given a command", s.id)
		_, err = r.Propose(Proposal{ID: 1, Data: []byte{byte(s.id)}})
		s.out.accepted = err == nil
	case inputRead:
		s.logf("n%d is asked read %d", s.id, in.arg)
		s.out.accepted = r.ReadIndex(ReadID(in.arg)) == nil
	case inputTransfer:
		s.logf("n%d starts a leadership transfer to n%d", s.id, in.arg)
		s.out.accepted = r.TransferLeadership(NodeID(in.arg)) == nil
	case inputTransferEnd:
		s.logf("n%d: an election timeout has passed since the transfer started", s.id)
		r.transfer.since = r.ticks - uint64(r.config.ElectionTicks)
		r.Tick()
	case inputChange:
		change := s.model.changes[in.arg-1]
		change.ID, change.Base, change.Force = uint64(in.arg), r.Configuration().Change, true
		s.logf("n%d starts change %d: %s", s.id, change.ID, describeDesired(change))
		s.out.accepted = r.ChangeMembers(change) == nil
	case inputCompact:
		i := r.lastApplied
		s.logf("n%d takes a snapshot at %d and forgets the log before it", s.id, i)
		if int(i) > len(s.disk.snapshot) {
			s.disk.snapshot, s.disk.base = s.log[:i:i], s.model.configurationOf(s.log[:i])
		}
		r.Compact(i)
	}
}

// configurationOf returns the last configuration in a log.
func (m *model) configurationOf(log []Entry) ConfigurationAt {
	if named := configurationsOf(log); len(named) > 0 {
		return named[len(named)-1]
	}
	return ConfigurationAt{Configuration: m.configuration}
}

// storeSnapshot stores a received snapshot as a host does: it is durable before the core learns of it.
func (s *step) storeSnapshot(message *mail) {
	m, ok := message.Message.(InstallSnapshot)
	if ok && m.Term >= s.raft.currentTerm && len(message.snapshot) > len(s.disk.snapshot) {
		s.disk.snapshot, s.disk.base = message.snapshot, s.model.configurationOf(message.snapshot)
	}
}

// settle carries out effects until there are no more.
func (s *step) settle() {
	for range 100 {
		e := s.raft.Effects()
		if !s.carryOut(e) {
			return
		}
	}
	violate("model", "n%d does not become idle", s.id)
}

// carryOut carries out a core's effects, and reports whether that gave the core a new input.
func (s *step) carryOut(e Effects) (gaveInput bool) {
	for _, event := range e.Events {
		s.logf("         n%d %v", s.id, event)
	}
	for _, m := range e.Messages { // they do not wait for the save
		s.send(m)
	}
	if len(e.Refused) > 0 {
		violate("model", "n%d rejects a proposal, but no model forwards any", s.id)
	}
	for _, to := range e.Send {
		s.sendSnapshot(to)
		gaveInput = true
	}
	if e.Restore != nil {
		s.restore(*e.Restore)
		gaveInput = true
	}
	s.out.ready, s.out.aborted = append(s.out.ready, e.Reads...), append(s.out.aborted, e.Aborted...)
	if len(e.Apply) > 0 {
		s.apply(e.Apply)
		gaveInput = true
	}
	for _, l := range e.Load {
		s.load(l)
		gaveInput = true
	}
	if e.Configuration != nil && s.model.incarnations {
		for _, m := range e.Configuration.Members {
			if m.ID != s.id {
				s.raft.Introduce(m.ID, uint64(m.ID))
			}
		}
		gaveInput = true
	}
	if e.Save != nil {
		gaveInput = s.save(e.Save) || gaveInput
	}
	return gaveInput
}

// sendSnapshot sends the newest snapshot. The response shows whether it has arrived.
func (s *step) sendSnapshot(to NodeID) {
	n := len(s.disk.snapshot)
	last := s.disk.snapshot[n-1]
	m := InstallSnapshot{
		Term: s.raft.currentTerm, LeaderID: s.id, LastIncludedIndex: last.Index, LastIncludedTerm: last.Term,
		Configuration: AppendConfiguration(nil, s.disk.base.Configuration),
	}
	s.logf("         n%d sends n%d %s", s.id, to, describe(m))
	s.post(Envelope{to, m}, s.disk.snapshot)
	s.raft.SnapshotSent(to)
}

func (s *step) restore(r Restore) {
	if int(r.Index) > len(s.disk.snapshot) || s.disk.snapshot[r.Index-1].Term != r.Term {
		violate("S11 restored",
			"n%d must restore a snapshot at %s, which it does not have", s.id, at(r.Index, r.Term))
	}
	s.logf("         n%d continues from the snapshot at %s", s.id, at(r.Index, r.Term))
	s.raft.Applied(r.Index)
}

func (s *step) save(save *Save) (gaveInput bool) {
	s.disk.saves = append(s.disk.saves, save)
	if save.Reset {
		s.log = s.disk.replaced(save.First)
	}
	before := int(save.First) - 1
	if before > len(s.disk.snapshot) || before > 0 && (before > len(s.log) || s.log[before-1].Term != save.BaseTerm) {
		violate("S11 compaction", "the log of n%d would start after %s; its snapshot ends at %d, its log at %d",
			s.id, at(save.First-1, save.BaseTerm), len(s.disk.snapshot), len(s.log))
	}
	s.log = supersede(s.log, save.Entries)
	switch s.model.disk {
	case diskQuick:
		s.sync()
		return true
	case diskLies:
		s.raft.Persisted(save.Seq)
		return true
	}
	s.logf("         n%d starts to save %s", s.id, describeSave(save))
	return false
}

func (s *step) sync() {
	save := s.disk.saves[0]
	was := s.disk.hardState
	s.disk.saves = s.disk.saves[1:]
	s.disk.write(save, len(save.Entries))
	if h := save.HardState; h.CurrentTerm < was.CurrentTerm ||
		h.CurrentTerm == was.CurrentTerm && was.VotedFor != 0 && h.VotedFor != was.VotedFor {
		violate("S7 one vote a term",
			"n%d had stored %v, now it stores %v", s.id, describeHardState(was), describeHardState(h))
	}
	if s.model.disk != diskLies {
		s.raft.Persisted(save.Seq)
	}
}

// crash stops the core and restarts it from its disk.
func (s *step) crash(left int) {
	was := s.raft
	if left > 0 {
		s.disk.write(s.disk.saves[0], left-1)
		s.logf("n%d crashes and starts again; of its oldest save the first %d entries are left, of the others nothing",
			s.id, left-1)
	} else {
		s.logf("n%d crashes and starts again; what was not durable, of %d saves, is lost", s.id, len(s.disk.saves))
	}
	s.disk.saves = nil
	s.raft = s.model.start(s.replica, max(was.reads.lastSeq, was.forwards.lastStream)+1)
	s.log = s.disk.log
	s.out.crashed = true
	s.logf("         n%d has %v, log %s", s.id, describeHardState(s.disk.hardState), describeLog(s.disk.log, 1))
}

// start creates a core from the state on disk.
func (m *model) start(of *replica, epoch uint64) *Raft {
	id, d := of.id, &of.disk
	config := Config{ID: id, Configuration: m.configuration, Rand: &fixedRand{}, HeartbeatTicks: 1, ElectionTicks: 1000}
	if m.incarnations {
		config.Incarnation = uint64(id)
	}
	if of.wiped {
		config.Incarnation += secondDirectory
	}
	if m.reads > 0 || m.max[inputLoseTail] > 0 {
		config.Epoch = epoch
	}
	state := d.state()
	state.Base, state.Configurations = d.base, configurationsOf(d.log[len(d.snapshot):])
	r, err := New(config, state)
	if err != nil {
		violate("model", "n%d does not start: %v", id, err)
	}
	if of.rejected {
		r.AwaitReplacement()
	}
	for _, peer := range m.configuration.Members {
		if m.incarnations && peer.Incarnation == 0 && peer.ID != id {
			r.Introduce(peer.ID, uint64(peer.ID))
		}
	}
	return r
}

// apply applies committed entries.
func (s *step) apply(es []Entry) {
	for i, e := range es {
		if e.Index != s.raft.lastApplied+Index(i)+1 {
			violate("S9 applied once, in order",
				"n%d applies entry %d after %d", s.id, e.Index, s.raft.lastApplied+Index(i))
		}
		stored := s.disk.recovered()
		isStored := int(e.Index) <= len(stored) && hashEntry(0, stored[e.Index-1]) == hashEntry(0, e)
		if s.model.disk != diskLies && !isStored {
			violate("S9 applied when durable", "n%d applies %v, which is not on its disk", s.id, e)
		}
	}
	s.logf("         n%d applies %s", s.id, describeEntries(es))
	s.raft.Applied(es[len(es)-1].Index)
}

func (s *step) load(l Load) {
	if l.From < s.raft.log.first || l.From <= s.disk.first-1 || int(l.To) > len(s.disk.log) {
		violate("loads", "n%d wants %s, its log on disk ends in %d", s.id, describeLoad(l), len(s.disk.log))
	}
	s.raft.Loaded(l, s.disk.log[l.From-1:l.To:l.To])
}

// send checks that a message depends on no state that a crash could lose.
func (s *step) send(e Envelope) {
	s.logf("         n%d sends n%d %s", s.id, e.To, describe(e.Message))
	if s.model.disk != diskLies {
		s.checkDurable(e)
	}
	if m, ok := e.Message.(AppendEntriesReply); ok && m.Success {
		match := s.model.chain(s.disk.recovered()).to(m.MatchIndex)
		if s.model.disk == diskLies {
			match = s.model.chain(s.log).to(m.MatchIndex)
		}
		if match == nil {
			violate("S6 durable before sent",
				"n%d acknowledges entry %d, its log on disk ends in %d", s.id, m.MatchIndex, len(s.disk.recovered()))
		}
		s.out.acks = append(s.out.acks, ack{m.Term, match})
	}
	s.post(e, nil)
}

func (s *step) post(e Envelope, snapshot []Entry) {
	toFirst := !hostRejects(s.raft, e.To, uint64(e.To))
	toWiped := s.model.max[inputWipe] > 0 && !hostRejects(s.raft, e.To, uint64(e.To)+secondDirectory)
	s.out.sends = append(s.out.sends, mail{s.id, e, snapshot, s.wiped, toFirst, toWiped})
	if m, ok := e.Message.(AppendEntries); ok && s.model.overtaking && m.PrevLogIndex > 0 {
		m.PrevLogIndex, m.PrevLogTerm, m.Entries = 0, 0, nil
		s.post(Envelope{To: e.To, Message: m}, nil)
	}
}

func (s *step) checkDurable(e Envelope) {
	stored := s.disk.hardState
	fail := func() {
		violate("S7 durable before sent",
			"n%d sends n%d %s, and has stored %s", s.id, e.To, describe(e.Message), describeHardState(stored))
	}
	switch m := e.Message.(type) {
	case RequestVote:
		if !m.PreVote && stored != (HardState{m.Term, s.id}) {
			fail()
		}
	case RequestVoteReply:
		if m.VoteGranted && !m.PreVote && stored != (HardState{m.Term, e.To}) ||
			!m.VoteGranted && stored.CurrentTerm < m.Term {
			fail()
		}
	case AppendEntries:
		if stored != (HardState{m.Term, s.id}) {
			fail()
		}
	case AppendEntriesReply:
		if stored.CurrentTerm < m.Term {
			fail()
		}
	}
}

// check asserts the assumptions of the state key (see notInKey), and that a server uses the last configuration in its
// log.
func (s *step) check() {
	r := s.raft
	if r.members.steady != r.isSteady() {
		panic("members.steady is not that of the configuration in force")
	}
	l := &r.log
	runs := len(l.runs)
	for i, e := range s.log {
		if e.Index < l.first-1 {
			continue
		}
		isCached := e.Index >= l.cache.first
		if !l.has(e.Term, e.Index) ||
			isCached && hashEntry(0, l.cache.slice(e.Index, e.Index, 0)[0]) != hashEntry(0, e) {
			violate("model", "n%d has issued no save for its entry %d", s.id, e.Index)
		}
		if e.Index == l.first || e.Index > l.first && s.log[i-1].Term != e.Term {
			runs--
		}
	}
	if l.last != Index(len(s.log)) || runs != 0 {
		violate("model", "the log of n%d ends at %d, but its saves end at %d", s.id, l.last, len(s.log))
	}
	if r.previous != r.state() || r.forwards.stream != 0 || len(r.inflow.streams) > 0 ||
		len(r.forwards.unacknowledged) > 0 {
		violate("model", "n%d has state that its key does not capture", s.id)
	}
	want := s.model.configurationOf(s.log).Configuration
	voters, old := halves(want)
	inForce, q := r.Configuration().Configuration, r.members.quorum
	if !inForce.equal(want) || !slices.Equal(q.voters, voters) || !slices.Equal(q.old, old) {
		violate("S10 in force on append", "n%d uses %v, the last in its log is %v", s.id, r.Configuration(), want)
	}
}

func describeSave(s *Save) string {
	if len(s.Entries) == 0 {
		return describeHardState(s.HardState)
	}
	return describeHardState(s.HardState) + " and " + describeEntries(s.Entries)
}
