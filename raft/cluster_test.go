package raft

import (
	"fmt"
	"slices"
	"strings"
)

// cluster is an in-memory cluster: servers, their disks, and the messages in flight. It has no goroutines or timers. A
// transcript or a seed drives every step, and the properties of Figure 3.2 are checked after each.
type cluster struct {
	config  Config // shared by all servers, except ID, Epoch and Rand
	servers []*server
	network []*packet // in the order in which they were sent
	cut     map[link]bool
	checks  *checks

	epochStep  uint64           // the difference between the epochs of two consecutive starts
	transcript *strings.Builder // nil disables logging
	indent     string
	showSends  bool // log sends as well as deliveries
	seen       map[string]int
	clock      func(*server) Nanos  // if nil, each server's clock advances with its ticks
	observe    func(*server, Event) // may be nil
	quiescence uint64               // idle ticks before the group quiesces; zero disables that
	confirms   bool                 // hosts confirm the incarnation of a leader: see isConfirmed
	busy       func() bool          // may be nil; if true, a host batches more inputs before Effects
}

// link is one direction of a connection.
type link struct{ from, to NodeID }

// packet is a message in flight.
type packet struct {
	from NodeID
	Envelope
	held         string    // if not empty, it is delivered only on demand, under this name
	incarnations [2]uint64 // of its sender and its receiver when it was sent
	life         uint64    // disk.lives of its sender
}

// server is a core and its simulated host. The core is nil while the server is down.
type server struct {
	id          NodeID
	raft        *Raft
	starts      uint64
	clock       Nanos
	rand        Rand
	disk        disk
	incarnation uint64 // Config.Incarnation; zero if it has none
	joins       bool   // it starts with the empty configuration, and waits for a leader
	replacing   bool   // its host calls AwaitReplacement at each start
	noReports   bool   // its acknowledgements do not report on its state machine

	// log is the core's view of the log: the one on disk, with all in-flight saves applied.
	log     []Entry
	chain   []uint64          // of log, see checks.chainOf
	configs []ConfigurationAt // the configurations in log

	// If set, the host performs the action only on command, not automatically.
	manualPersist, manualApply, manualLoad, manualSend, manualIntroduce bool

	lastIssued   Index // the last index that the core has issued to be applied
	applyQueue   []applyItem
	applied      Index
	loads        []load
	streams      []stream // outgoing snapshots
	waiting      []waitingRead
	outcomes     map[ReadID]string
	unintroduced []NodeID          // connected servers whose incarnation the core has not been given yet
	lives        map[NodeID]uint64 // on leaders: disk.lives of each peer when its log loss was detected
}

// applyItem is an entry to apply, or a snapshot to restore.
type applyItem struct {
	Entry
	restore bool // from the snapshot that ends with the entry
}

// load is a Load, and what has been read for it.
type load struct {
	Load
	entries []Entry
}

type waitingRead struct {
	id    ReadID
	index Index
}

// disk is a server's durable state, and its in-flight saves.
type disk struct {
	hardState HardState
	log       []Entry         // from entry 1 on: entries before first are kept only for the checks
	first     Index           // the log's first index; 0 means 1
	snapshot  []Entry         // the newest snapshot, as the entries that it covers
	base      ConfigurationAt // in the snapshot
	lostLog   Former          // kept by the host when it has removed the group
	lives     uint64          // how often the server has lost entries
	saves     []*Save         // in flight, oldest first
}

// write makes the first entriesMax entries of a save durable, and the hard state before them.
func (d *disk) write(s *Save, entriesMax int) {
	d.hardState, d.first = s.HardState, s.First
	if s.Reset {
		d.log = d.replaced(s.First)
	}
	d.log = supersede(d.log, s.Entries[:min(entriesMax, len(s.Entries))])
}

func supersede(log, es []Entry) []Entry {
	if len(es) == 0 {
		return log
	}
	keep := es[0].Index - 1
	if keep > Index(len(log)) {
		panic(fmt.Sprintf("a save starts at entry %d, but the log ends at %d", es[0].Index, len(log)))
	}
	return append(log[:keep:keep], es...)
}

// state returns the LogState for New after a restart.
func (d *disk) state() LogState {
	d.recover()
	s := LogState{
		HardState: d.hardState, First: max(1, d.first), Last: Index(len(d.log)), Applied: Index(len(d.snapshot)),
	}
	if s.First > 1 {
		s.BaseTerm = d.log[s.First-2].Term
	}
	for _, e := range d.log[s.First-1:] {
		if n := len(s.Runs); n == 0 || s.Runs[n-1].Term != e.Term {
			s.Runs = append(s.Runs, TermRun{Term: e.Term, First: e.Index})
		}
	}
	if !d.isBehindLostLog() {
		d.lostLog = Former{} // hosts drop it once the log has caught up
	}
	s.Former = d.lostLog
	return s
}

// isBehindLostLog reports whether the log after a restart would end before the lost log position.
func (d *disk) isBehindLostLog() bool {
	log := d.recovered()
	if len(log) == 0 {
		return d.lostLog.LastIndex > 0
	}
	return d.lostLog.isAhead(log[len(log)-1].Term, Index(len(log)))
}

// removeGroup simulates a host that removes a server's group and rejoins it: the log and the snapshot are deleted, and
// the hard state and the lost log position are kept.
func (d *disk) removeGroup() {
	lostLog := d.lostLog
	log := d.recovered()
	if !d.isBehindLostLog() && len(log) > 0 {
		lostLog.LastIndex, lostLog.LastTerm = Index(len(log)), log[len(log)-1].Term
	}
	if at := configurationsOf(log); len(at) > 0 && !d.isBehindLostLog() {
		lostLog.Members = at[len(at)-1].Configuration
	}
	*d = disk{hardState: d.state().HardState, lostLog: lostLog, lives: d.lives + 1}
}

// corrupt cuts the log after keep entries, which must include those of the snapshot, and records the lost log position.
// With unknownEnd the host knows only its term, not where its log ended.
func (d *disk) corrupt(keep int, unknownEnd bool) {
	d.recover()
	was := *d
	d.removeGroup()
	d.log, d.first, d.snapshot, d.base = was.log[:keep:keep], max(1, was.first), was.snapshot, was.base
	if unknownEnd {
		d.lostLog.LastIndex, d.lostLog.LastTerm = UnknownIndex, d.hardState.CurrentTerm
	}
}

// repair returns the response of r's host to a server that asks for the entries after an index.
func (d *disk) repair(r *Raft, after Index, epoch uint64) Repair {
	m := Repair{Epoch: epoch}
	m.LedTerm, m.LedIndex = r.Led()
	if int(after) < len(d.log) && after+1 >= d.first {
		m.PrevLogIndex, m.Entries = after, d.log[after:]
		if after > 0 {
			m.PrevLogTerm = d.log[after-1].Term
		}
	}
	return m
}

// endRepair drops the tombstone as a host does: when the core has caught up, and that is durable.
func (d *disk) endRepair(r *Raft) {
	if d.lostLog.LastIndex == UnknownIndex && !r.LacksFormer() && len(d.saves) == 0 {
		d.lostLog = Former{}
	}
}

// fixedRand is the Rand of transcripts: it always returns the same number, capped at the largest allowed.
type fixedRand struct{ value int }

func (f *fixedRand) IntN(n int) int { return min(f.value, n-1) }

func newCluster(n int, config Config) *cluster {
	c := &cluster{
		config: config, cut: map[link]bool{}, checks: newChecks(), seen: map[string]int{},
		epochStep: 1000, showSends: true,
	}
	for id := NodeID(1); id <= NodeID(n); id++ {
		c.config.Configuration = NewConfiguration(append(c.config.Configuration.Voters(), id)...)
		c.servers = append(c.servers, &server{id: id, rand: &fixedRand{5}})
	}
	return c
}

func (c *cluster) server(id NodeID) *server { return c.servers[id-1] }

func (c *cluster) logf(format string, args ...any) {
	if c.transcript != nil {
		fmt.Fprintf(c.transcript, c.indent+format+"\n", args...)
	}
}

// indented runs f with its transcript output indented.
func (c *cluster) indented(f func()) {
	was := c.indent
	c.indent += "  "
	f()
	c.indent = was
}

// tickNanos is how long a tick takes by a server's clock, unless the test says otherwise.
const tickNanos = 10

// reportClock calls Clock with the server's current time.
func (c *cluster) reportClock(s *server) {
	if c.clock != nil {
		s.clock = c.clock(s)
	}
	if s.raft != nil {
		s.raft.Clock(s.clock)
	}
}

// tick advances a server by one tick.
func (c *cluster) tick(s *server) {
	s.clock += tickNanos
	c.reportClock(s)
	s.raft.Tick()
	if c.quiescence > 0 {
		s.raft.MaySleep(c.quiescence, c.silence(s))
	}
}

// silence returns the Silence of a server's host, based on which hosts it is connected to now.
func (c *cluster) silence(s *server) Silence {
	return func(id NodeID) uint64 {
		if c.server(id).raft == nil || c.cut[link{s.id, id}] || c.cut[link{id, s.id}] {
			return NeverHeard
		}
		return 0
	}
}

// checkQuiescence wakes a quiesced server if it may not stay quiesced.
func (c *cluster) checkQuiescence(s *server) {
	if s.raft.Asleep() && !s.raft.SleepsWell(c.silence(s)) {
		s.raft.Wake(c.silence(s))
	}
	c.settle(s)
}

// start starts a server from what is on its disk.
func (c *cluster) start(s *server) {
	s.starts++
	config := c.config
	config.ID, config.Rand, config.Epoch = s.id, s.rand, s.starts*c.epochStep
	config.Configuration, config.Incarnation = c.initialConfig(s), s.incarnation
	state := s.disk.state()
	state.Base = s.disk.base
	state.Configurations = configurationsOf(s.disk.log[len(s.disk.snapshot):])
	r, err := New(config, state)
	if err != nil {
		panic(fmt.Sprintf("n%d does not start: %v", s.id, err))
	}
	s.raft = r
	if s.replacing {
		r.AwaitReplacement()
	}
	c.reportClock(s)
	s.log = slices.Clone(s.disk.log)
	s.chain = c.checks.chainOf(s.log)
	s.configs = configurationsOf(s.log)
	s.applyQueue, s.loads, s.waiting, s.streams = nil, nil, nil, nil
	s.applied = Index(len(s.disk.snapshot))
	s.lastIssued = s.applied
	s.outcomes, s.lives = map[ReadID]string{}, map[NodeID]uint64{}
	c.connect(s)
	c.checks.store(c, s)
	c.settle(s)
}

// crash stops a server. The first keep in-flight saves have reached the disk, and so have the first torn entries of the
// next one.
func (c *cluster) crash(s *server, keep, torn int) {
	for i, save := range s.disk.saves {
		if i < keep {
			s.disk.write(save, len(save.Entries))
		} else if i == keep && torn > 0 {
			s.disk.write(save, torn)
		}
	}
	s.disk.saves = nil
	s.raft = nil
}

// settle carries out a server's effects and its host's automatic actions, until there are no more.
func (c *cluster) settle(s *server) {
	if c.busy != nil && c.busy() {
		c.checks.onLeaderAppend(c, s)
		return
	}
	for s.raft != nil {
		c.carryOut(s, s.raft.Effects())
		c.checks.step(c, s)
		s.disk.endRepair(s.raft)
		if !c.stepHost(s) {
			return
		}
	}
}

// stepHost performs one automatic action of the host, and reports whether there was one.
func (c *cluster) stepHost(s *server) bool {
	switch {
	case len(s.disk.saves) > 0 && !s.manualPersist:
		c.persist(s, len(s.disk.saves))
	case len(s.loads) > 0 && !s.manualLoad:
		c.load(s, ^uint64(0))
	case len(s.applyQueue) > 0 && !s.manualApply:
		c.apply(s, len(s.applyQueue))
	case len(s.unintroduced) > 0 && !s.manualIntroduce:
		c.introduce(s)
	case !s.manualSend && c.sendNext(s):
	default:
		return false
	}
	return true
}

// carryOut carries out a core's effects.
func (c *cluster) carryOut(s *server, e Effects) {
	for _, event := range e.Events {
		c.logf("n%d %v", s.id, event)
		c.count(event)
		if event.Kind == EventTransfer && s.raft.stalled() {
			c.seen["transfers because of a stuck disk"]++
		}
		if c.observe != nil {
			c.observe(s, event)
		}
	}
	for _, r := range e.Refused {
		c.checks.rejected(r)
		c.logf("n%d learns that proposals %d of t%d are refused: %v", s.id, r.IDs, r.Term, r.Reason)
	}
	for _, id := range e.Aborted {
		c.checks.endRead(s, id, "aborted")
		c.logf("n%d aborts read %d", s.id, id)
	}
	if e.Save != nil {
		c.startSave(s, e.Save)
	}
	c.checks.onElected(c, s)
	for _, m := range e.Messages {
		if reply, ok := m.Message.(AppendEntriesReply); ok && s.noReports {
			reply.LacksState, reply.CommandVersion, reply.Applied = false, 0, 0
			m.Message = reply
		}
		c.checks.sent(s, m)
		if v, ok := m.Message.(RequestVote); ok && v.Transfer {
			c.seen["votes for a transfer"]++
		}
		if f, ok := m.Message.(ForwardProposals); ok {
			c.checks.forwarded(c, f)
		}
		if c.showSends && c.transcript != nil {
			c.logf("n%d sends n%d %s", s.id, m.To, describe(m.Message))
		}
		c.post(s, m)
	}
	c.membersChanged(s, e)
	if e.Restore != nil {
		c.startRestore(s, *e.Restore)
	}
	if len(e.Apply) > 0 {
		c.checks.checkApply(s, e.Apply)
		for _, entry := range e.Apply {
			s.applyQueue = append(s.applyQueue, applyItem{Entry: entry})
		}
		s.lastIssued = e.Apply[len(e.Apply)-1].Index
	}
	for _, to := range e.Send {
		c.startStream(s, to)
	}
	for _, l := range e.Load {
		c.checks.checkLoad(s, l)
		s.loads = append(s.loads, load{Load: l})
		if s.manualLoad {
			c.logf("n%d wants %s", s.id, describeLoad(l))
		}
	}
	for _, r := range e.Reads {
		for _, id := range r.IDs {
			c.checks.confirmRead(s, id, r.Index)
			s.waiting = append(s.waiting, waitingRead{id, r.Index})
			if r.Index > s.applied {
				c.logf("n%d read %d waits until %d is applied", s.id, id, r.Index)
			}
		}
	}
	c.serveReads(s)
}

// count counts the events that a random run must cover.
func (c *cluster) count(e Event) {
	switch e.Kind {
	case EventTruncated:
		c.seen["truncations"]++
	case EventQuorumLost:
		c.seen["quorums lost"]++
	case EventInstalled:
		c.seen["snapshots installed"]++
	case EventTransfer:
		c.seen["transfers"]++
	case EventTransferEnded:
		c.seen["transfers that ended"]++
	case EventStalled:
		c.seen["stuck disks"]++
	case EventAsleep:
		c.seen["quiesced servers"]++
	case EventAwake:
		c.seen["woken servers"]++
	case EventLostLog:
		c.seen["logs found to be lost"]++
	}
}

// post puts a message on the network.
func (c *cluster) post(s *server, e Envelope) {
	folders := [2]uint64{s.incarnation, c.server(e.To).incarnation}
	c.network = append(c.network, &packet{from: s.id, Envelope: e, incarnations: folders, life: s.disk.lives})
}

func (c *cluster) serveReads(s *server) {
	s.waiting = slices.DeleteFunc(s.waiting, func(w waitingRead) bool {
		if w.index > s.applied {
			return false
		}
		c.logf("n%d answers read %d from the state at %d", s.id, w.id, s.applied)
		return true
	})
}

func (c *cluster) startSave(s *server, save *Save) {
	was := s.disk.hardState
	if n := len(s.disk.saves); n > 0 {
		was = s.disk.saves[n-1].HardState
	}
	var parts []string
	if save.HardState != was {
		parts = append(parts, describeHardState(save.HardState))
	}
	if save.Reset {
		parts = append(parts, fmt.Sprintf("an empty log behind %s", at(save.First-1, save.BaseTerm)))
	} else if save.First > max(1, s.savedFirst()) {
		parts = append(parts, fmt.Sprintf("that the log begins behind %s", at(save.First-1, save.BaseTerm)))
	}
	if len(save.Entries) > 0 {
		parts = append(parts, describeEntries(save.Entries))
	}
	what := strings.Join(parts, " and ")
	if s.manualPersist {
		c.logf("n%d begins save %d: %s", s.id, save.Seq, what)
	} else {
		c.logf("n%d saves %s", s.id, what)
	}
	s.disk.saves = append(s.disk.saves, save)
	if save.Reset {
		s.log = s.disk.replaced(save.First)
		s.chain, s.configs = c.checks.chainOf(s.log), configurationsOf(s.log)
	}
	c.checks.compacted(s, save)
	s.log = supersede(s.log, save.Entries)
	c.checks.appended(s, save.Entries)
	c.checks.trackConfigurations(c, s, save.Entries)
}

// persist completes a server's oldest n saves, and reports them to its core.
func (c *cluster) persist(s *server, n int) {
	for _, save := range s.disk.saves[:n] {
		s.disk.write(save, len(save.Entries))
	}
	seq := s.disk.saves[n-1].Seq
	s.disk.saves = s.disk.saves[n:]
	c.checks.store(c, s)
	if s.manualPersist {
		c.logf("n%d save %d is durable", s.id, seq)
	}
	s.raft.Persisted(seq)
}

// apply applies the next n queued entries, and restores the snapshots among them.
func (c *cluster) apply(s *server, n int) {
	var es []Entry
	for _, h := range s.applyQueue[:n] {
		if h.restore {
			c.applied(s, es)
			c.restore(s, h.Entry)
			es = nil
			continue
		}
		es = append(es, h.Entry)
	}
	s.applyQueue = s.applyQueue[n:]
	c.applied(s, es)
}

func (c *cluster) applied(s *server, es []Entry) {
	if len(es) == 0 {
		return
	}
	c.checks.applied(s, es)
	s.applied = es[len(es)-1].Index
	if c.transcript != nil {
		c.logf("n%d applies %s", s.id, describeEntries(es))
	}
	c.serveReads(s)
	s.raft.Applied(s.applied)
}

// fetch reads the entries of a Load, within its limits and bytesMax but at least one. It reads none if they are
// compacted.
func (s *server) fetch(l *load, bytesMax uint64) {
	if l.From < s.disk.first {
		return
	}
	var size uint64
	for i := l.From; i <= min(l.To, Index(len(s.disk.log))); i++ {
		e := s.disk.log[i-1]
		if size += e.Size(); len(l.entries) > 0 && size > min(l.MaxBytes, bytesMax) {
			break
		}
		l.entries = append(l.entries, e)
	}
}

// load completes the oldest Load. It reads the entries now unless they were read before.
func (c *cluster) load(s *server, bytesMax uint64) {
	l := s.loads[0]
	s.loads = s.loads[1:]
	if l.entries == nil {
		s.fetch(&l, bytesMax)
	}
	c.logf("n%d loads %s", s.id, describeLoad(l.Load))
	if l.For == 0 {
		c.seen["loads to apply"]++
	} else {
		c.seen["loads for peers"]++
	}
	s.raft.Loaded(l.Load, l.entries)
}

// deliver removes a packet from the network and passes it to its receiver.
func (c *cluster) deliver(p *packet) {
	c.remove(p)
	c.receive(p)
}

func (c *cluster) receive(p *packet) {
	s := c.server(p.To)
	if c.cut[link{p.from, p.To}] || s.raft == nil || c.isRejected(p) {
		c.logf("n%d -x n%d %s", p.from, p.To, describe(p.Message))
		return
	}
	if c.transcript != nil { // formatting would dominate the random tests
		c.logf("n%d -> n%d %s", p.from, p.To, describe(p.Message))
	}
	c.checks.received(p)
	c.reportClock(s)
	c.countLease(s, p)
	if c.receiveForHost(s, p) {
		return
	}
	if s.raft.SleepsThrough(p.Message) {
		return
	}
	s.raft.Wake(c.silence(s))
	last := s.raft.log.last
	err := s.receive(p)
	if _, repair := p.Message.(Repair); repair && s.raft.log.last > last {
		c.seen["logs extended by a repair"]++
	}
	c.indented(func() {
		if err != nil {
			c.logf("n%d: %v", s.id, err)
		}
		if _, broken := err.(*SafetyError); broken {
			s.raft = nil // its host must stop it
			return
		}
		c.settle(s)
	})
}

// receive passes a message to the core. A leader that has detected a peer's log loss must not count the peer's earlier
// acknowledgements.
func (s *server) receive(p *packet) error {
	peer := s.raft.peer(p.from)
	if peer == nil {
		return s.raft.Receive(p.from, p.Message)
	}
	was := *peer
	err := s.raft.Receive(p.from, p.Message)
	switch now := s.raft.peer(p.from); {
	case now == nil:
	case now.since > was.since:
		s.lives[p.from] = p.life
	case now.since > 0 && now.matchIndex > was.matchIndex && p.life < s.lives[p.from]:
		violate("lost logs", "n%d has lost its log, and n%d counts what it said before: that it has entry %d",
			p.from, s.id, now.matchIndex)
	}
	return err
}

// countLease counts the followers' reads that a lease serves.
func (c *cluster) countLease(s *server, p *packet) {
	m, ok := p.Message.(ReadIndex)
	if ok && m.Lease && s.raft.role == Leader && m.Term == s.raft.currentTerm && s.raft.holdsLease() {
		c.seen["followers' reads under a lease"]++
	}
}

func (c *cluster) remove(p *packet) {
	c.network = slices.DeleteFunc(c.network, func(q *packet) bool { return q == p })
}

// propose proposes commands on a server, without carrying out its effects.
func (c *cluster) propose(s *server, commands ...string) error {
	ps := make([]Proposal, len(commands))
	for i, command := range commands {
		ps[i] = Proposal{ID: c.checks.newProposal(command), Data: []byte(command)}
	}
	c.reportClock(s)
	term, err := s.raft.Propose(ps...)
	c.checks.proposed(s, ps, term, err)
	return err
}

// read starts a read on a server, without carrying out its effects, so that several reads can be batched.
func (c *cluster) read(s *server, id ReadID, lease bool) error {
	c.checks.startRead(s, id)
	c.reportClock(s)
	read := s.raft.ReadIndex
	if lease {
		read = s.raft.ReadLease
	}
	if lease && s.raft.role == Leader && s.raft.holdsLease() {
		c.seen["reads under a lease"]++
	}
	err := read(id)
	if err != nil {
		delete(s.outcomes, id)
	}
	return err
}
