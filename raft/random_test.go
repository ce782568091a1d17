package raft

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

var (
	seedFlag = flag.Uint64("seed", 0, "run TestRandom with this seed alone, and print its transcript")
	runsFlag = flag.Int("runs", 200, "how many seeds TestRandom runs")
	fromFlag = flag.Uint64("from", 1, "the first seed of TestRandom")
)

// TestRandom injects every fault that Raft tolerates: messages are lost, duplicated and reordered, links are cut in one
// direction, disks are slow, and servers crash and lose their in-flight saves. Safety is checked after every step.
// Finally the faults stop, and the cluster must make progress.
func TestRandom(t *testing.T) {
	long.Sweep(t)
	if *seedFlag != 0 {
		w, err := runSeed(*seedFlag, true)
		t.Log("the story:\n" + w.transcript.String())
		if err != nil {
			t.Error(err)
		}
		return
	}
	seen := map[string]int{}
	for seed := *fromFlag; seed < *fromFlag+uint64(*runsFlag); seed++ {
		w, err := runSeed(seed, false)
		if err != nil {
			w, _ = runSeed(seed, true)
			t.Logf("the story:\n%s", lastLines(w.transcript.String(), 150))
			t.Fatalf("%v\nreplay: go test ./raft -run 'TestRandom$' -seed=%d", err, seed)
		}
		for what, n := range w.seen {
			seen[what] += n
		}
	}
	t.Logf("seen: %v", seen)
	// Check coverage: a random test that never reaches these situations proves nothing.
	for _, what := range []string{
		"leaders", "committed", "crashes", "torn saves", "truncations", "refused proposals",
		"aborted reads", "confirmed reads", "quorums lost", "loads for peers", "loads to apply",
		"compactions", "snapshots asked for", "snapshots installed", "forwards sent again",
		"restarts behind a snapshot",
		"transfers", "transfers that ended", "votes for a transfer",
		"stuck disks", "transfers because of a stuck disk", "transfers to the preferred",
		"reads under a lease", "followers' reads under a lease",
		"changes refused", "joint configurations", "changes made", "configurations undone", "leaders removed",
		"joint configurations cancelled", "disks lost", "voters that had lost their disk",
		"logs removed", "logs found to be lost",
		"corrupt logs", "logs extended by a repair", "replacements", "replacements rejected", "directories replaced",
		"names set",
		"quiesced servers", "woken servers", "paused clocks", "states lost", "limits changed",
	} {
		if seen[what] < *runsFlag/30 {
			t.Errorf("in %d runs there were %d %s: they show little", *runsFlag, seen[what], what)
		}
	}
}

// TestRandomRepeats: the core and its effects depend only on the inputs, so a seed always gives the same run.
func TestRandomRepeats(t *testing.T) {
	for seed := uint64(1); seed <= 5; seed++ {
		first, _ := runSeed(seed, true)
		again, _ := runSeed(seed, true)
		if first.transcript.String() != again.transcript.String() {
			t.Errorf("two runs with seed %d differ", seed)
		}
	}
}

func lastLines(s string, n int) string {
	lines := strings.SplitAfter(s, "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "")
}

// world is a cluster under random faults.
type world struct {
	*cluster
	rand *rand.Rand

	// The probabilities of actions.
	weights []weight
	total   int
	fifo    int // of 100 deliveries, how many take the oldest message
	speed   int // of 10 messages in flight, how many arrive before the next tick

	lastChange uint64
	replaced   []*server // their old directories run until the replacement is committed
	lost       *server   // its directory is gone, and every leader is asked to replace it

	late     []*packet // duplicates of messages that were delivered long ago
	commands int
	nextRead ReadID
	clocks   *clocks // nil without leases: time is then measured in ticks
}

type weight struct {
	of  int
	act func(*world)
}

// runSeed makes one run.
func runSeed(seed uint64, verbose bool) (w *world, err error) {
	w = newWorld(rand.New(rand.NewPCG(seed, 0)))
	w.transcript = nil
	if verbose {
		w.transcript = &strings.Builder{}
	}
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("seed %d: %v", seed, v)
			if _, broken := v.(violation); !broken {
				err = fmt.Errorf("%w\n%s", err, debug.Stack())
			}
		}
	}()
	for _, s := range w.servers {
		w.start(s)
	}
	for range 1000 {
		w.act()
	}
	w.checkLiveness()
	w.awaitStableLeader()
	w.checkNoDisruption()
	w.count()
	return w, nil
}

func newWorld(r *rand.Rand) *world {
	n := []int{1, 2, 3, 3, 3, 3, 4, 5}[r.IntN(8)]
	pick := func(of ...uint64) uint64 { return of[r.IntN(len(of))] }
	config := Config{
		ElectionTicks: 4 + r.IntN(5), HeartbeatTicks: 1 + r.IntN(2),
		AppendBytesMax: pick(1, 70, 200, 1<<20), InflightBytesMax: pick(1, 100, 400, 1<<20),
		UncommittedBytesMax: pick(200, 1000, 1<<20), ApplyBytesMax: pick(1, 100, 1<<20),
		CacheBytesMax: pick(1, 100, 1<<20),
	}
	var c *clocks
	if r.IntN(2) == 0 {
		c = newClocks(r, &config)
	}
	w := &world{cluster: newCluster(n, config), rand: r, nextRead: 1, clocks: c}
	if c != nil {
		w.clock = c.read
	}
	w.epochStep, w.confirms, w.quiescence = 1<<32, true, pick(0, 1)
	w.config.UnsafeRejoin = r.IntN(8) == 0 // it must be safe as long as no disk is lost
	w.addServers()
	if ms := w.config.Configuration.Members; r.IntN(2) == 0 {
		ms[r.IntN(n)].Priority, ms[r.IntN(n)].Priority = 1, 2
	}
	for _, s := range w.servers {
		s.rand = r
		s.manualPersist, s.manualApply = r.IntN(2) == 0, r.IntN(3) == 0
		s.manualLoad, s.manualSend = r.IntN(3) == 0, r.IntN(3) == 0
	}
	w.fifo, w.speed = 50+10*r.IntN(6), 3+r.IntN(10)
	if batches := r.IntN(3); batches > 0 {
		w.busy = func() bool { return r.IntN(3) < batches }
	}
	faults := r.IntN(4) // low and high fault rates find different bugs
	w.weights = []weight{
		{800, (*world).deliverOne},
		{160, (*world).tickAll},
		{80, (*world).tickOne},
		{400, (*world).hostOne},
		{90, (*world).proposeSome},
		{50, (*world).readSome},
		{20 * faults, (*world).dropOne},
		{15 * faults, (*world).duplicateOne},
		{15 * faults, (*world).deliverLate},
		{4 * faults, (*world).crashOne},
		{40, (*world).restartOne},
		{2 * faults, (*world).cutSome},
		{12 * faults, (*world).failLeader},
		{20, (*world).healAll},
		{4 * faults, (*world).breakConnection},
		{5, (*world).changeHost},
		{10 * r.IntN(4), (*world).compactOne},
		{3 * r.IntN(4), (*world).transferOne},
		{8 * r.IntN(4), (*world).changeSome},
		{4 * r.IntN(3), (*world).wipeOne},
		{4 * r.IntN(3), (*world).removeGroupOne},
		{4 * r.IntN(3), (*world).corruptOne},
		{4 * r.IntN(3), (*world).replaceSome},
		{3 * r.IntN(2), (*world).reportMachine},
		{3 * r.IntN(2), (*world).reportHealth},
		{3, (*world).pauseLeader},
		{2, (*world).limitUncommitted},
		{2 * int(w.quiescence), (*world).idle},
	}
	for i := range w.weights {
		w.weights[i].of = w.weights[i].of * (4 + r.IntN(16)) / 10 // vary the mix from run to run
		w.total += w.weights[i].of
	}
	return w
}

func (w *world) act() {
	n := w.rand.IntN(w.total)
	for _, wt := range w.weights {
		if n -= wt.of; n < 0 {
			wt.act(w)
			return
		}
	}
}

// any picks a server that is up, or nil.
func (w *world) any() *server {
	if s := w.servers[w.rand.IntN(len(w.servers))]; s.raft != nil {
		return s
	}
	return nil
}

func (w *world) pick() *packet {
	switch {
	case len(w.network) == 0:
		return nil
	case w.rand.IntN(100) < w.fifo:
		return w.network[0]
	}
	return w.network[w.rand.IntN(len(w.network))]
}

func (w *world) deliverOne() {
	p := w.pick()
	if p == nil {
		return
	}
	w.clocks.pass(w.rand.Uint64N(trueTick / 20))
	w.deliver(p)
	if w.rand.IntN(4) > 0 {
		return
	}
	const lateMax = 40
	if len(w.late) < lateMax {
		w.late = append(w.late, p)
	} else {
		w.late[w.rand.IntN(lateMax)] = p
	}
}

// deliverLate redelivers an old message, perhaps from an earlier term or from before a restart.
func (w *world) deliverLate() {
	if len(w.late) > 0 {
		w.receive(w.late[w.rand.IntN(len(w.late))])
	}
}

func (w *world) dropOne() {
	if p := w.pick(); p != nil {
		w.remove(p)
		w.logf("lost: n%d to n%d %s", p.from, p.To, describe(p.Message))
	}
}

func (w *world) duplicateOne() {
	if p := w.pick(); p != nil {
		again := *p
		w.network = append(w.network, &again)
		w.logf("doubled: n%d to n%d %s", p.from, p.To, describe(p.Message))
	}
}

func (w *world) tickOne() {
	w.clocks.pass(w.rand.Uint64N(trueTick))
	w.tick(w.any())
}

// tickAll advances time. A tick is long compared with message latency, so most messages in flight arrive before it.
// Otherwise no election would ever succeed.
func (w *world) tickAll() {
	for range len(w.network) * w.speed / 10 {
		w.deliverOne()
	}
	w.tendRecoveries()
	w.clocks.pass(trueTick)
	for _, s := range w.servers {
		w.tick(s)
	}
}

func (w *world) tick(s *server) {
	if s != nil && s.raft != nil {
		for _, st := range s.streams {
			if st.started && w.rand.IntN(4*w.config.ElectionTicks) == 0 {
				w.logf("n%d gives up the snapshot for n%d", s.id, st.to)
				w.endStream(s, st.to)
				break
			}
		}
		if w.clocks.due(s) {
			w.cluster.tick(s)
		}
		w.checkQuiescence(s)
	}
}

// hostOne performs one pending action of a slow host.
func (w *world) hostOne() {
	s := w.any()
	if s == nil {
		return
	}
	switch n := w.rand.IntN(3); {
	case n == 0 && len(s.loads) > 0 && w.rand.IntN(3) == 0:
		if l := &s.loads[w.rand.IntN(len(s.loads))]; l.entries == nil {
			s.fetch(l, uint64(w.rand.IntN(200))) // read now, delivered later
		}
		return
	case n == 0 && len(s.loads) > 0:
		if w.rand.IntN(10) == 0 {
			l := s.loads[0]
			s.loads = s.loads[1:]
			s.raft.Loaded(l.Load, nil)
		} else {
			w.load(s, uint64(w.rand.IntN(200)))
		}
	case n == 1 && len(s.applyQueue) > 0:
		w.apply(s, 1+w.rand.IntN(len(s.applyQueue)))
	case n == 2 && len(s.unintroduced) > 0:
		w.introduce(s)
	case n == 2 && w.sendNext(s):
	case len(s.disk.saves) > 0:
		w.persist(s, 1+w.rand.IntN(len(s.disk.saves)))
	default:
		return
	}
	w.settle(s)
}

func (w *world) proposeSome() {
	if s := w.any(); s != nil {
		w.proposeTo(s)
	}
}

func (w *world) proposeTo(s *server) {
	var commands []string
	for range 1 + w.rand.IntN(3) {
		w.commands++
		commands = append(commands, fmt.Sprintf("c%d%s", w.commands, strings.Repeat(".", w.rand.IntN(40))))
	}
	err := w.propose(s, commands...)
	if w.rand.IntN(4) == 0 {
		w.readAt(s)
	}
	w.settle(s)
	w.logf("n%d is given %q: %v", s.id, commands, err)
}

func (w *world) readSome() {
	id := w.servers[w.rand.IntN(len(w.servers))].id
	for _, s := range w.servers {
		if s.raft != nil && (s.id == id || s.raft.role == Leader) { // several servers may consider themselves leader
			w.readAt(s)
			w.settle(s)
		}
	}
}

func (w *world) readAt(s *server) {
	id := w.nextRead
	w.nextRead++
	lease := w.rand.IntN(2) == 0
	w.logf("n%d is asked read %d, under a lease %v", s.id, id, lease)
	_ = w.read(s, id, lease)
}

func (w *world) crashOne() {
	if s := w.any(); s != nil {
		w.crashServer(s)
	}
}

// failLeader crashes or partitions a leader while commands are in flight, and gives the others time to elect a new one.
// Then logs diverge, two servers consider themselves leader, and late messages are dangerous.
func (w *world) failLeader() {
	s := w.leader()
	if s == nil {
		return
	}
	w.proposeTo(s)
	switch w.rand.IntN(8) {
	case 0, 1:
		w.crashServer(s)
	case 2:
		w.transferOne() // its TimeoutNow may arrive late
		fallthrough
	default:
		w.logf("n%d is isolated", s.id)
		for _, other := range w.servers {
			w.cut[link{s.id, other.id}] = w.rand.IntN(8) > 0
			w.cut[link{other.id, s.id}] = w.rand.IntN(8) > 0
		}
		w.proposeTo(s)
	}
	meanwhile := []func(*world){
		(*world).deliverOne, (*world).deliverOne, (*world).deliverOne,
		(*world).hostOne, (*world).proposeSome, (*world).readSome,
	}
	for range w.rand.IntN(4 * w.config.ElectionTicks) {
		w.clocks.pass(trueTick)
		for _, other := range w.servers {
			if other != s || w.rand.IntN(4) == 0 { // the old leader's clock is slow, so it steps down late
				w.tick(other)
			}
		}
		for range w.rand.IntN(40) {
			meanwhile[w.rand.IntN(len(meanwhile))](w)
		}
	}
	if w.rand.IntN(4) > 0 {
		w.healAll()
	}
}

func (w *world) crashServer(s *server) {
	keep, torn := 0, 0
	if n := len(s.disk.saves); n > 0 {
		keep = w.rand.IntN(n + 1)
		if keep < n {
			torn = min(len(s.disk.saves[keep].Entries), w.rand.IntN(4))
		}
	}
	w.logf("n%d crashes; of %d saves it keeps %d, and %d entries of the next", s.id, len(s.disk.saves), keep, torn)
	w.crash(s, keep, torn)
	w.seen["crashes"]++
	if torn > 0 {
		w.seen["torn saves"]++
	}
}

func (w *world) restartOne() {
	if s := w.servers[w.rand.IntN(len(w.servers))]; s.raft == nil {
		w.start(s)
		w.logf("restarted: %v", s.raft.Status())
		if len(s.disk.snapshot) > 0 {
			w.seen["restarts behind a snapshot"]++
		}
	}
}

func (w *world) cutSome() {
	s := w.servers[w.rand.IntN(len(w.servers))]
	both := w.rand.IntN(2) == 0
	for _, other := range w.servers {
		if w.rand.IntN(3) > 0 {
			w.cut[link{s.id, other.id}] = true
			if both {
				w.cut[link{other.id, s.id}] = true
			}
		}
	}
	w.logf("n%d is cut from some, both ways %v", s.id, both)
}

func (w *world) healAll() { clear(w.cut) }

func (w *world) breakConnection() {
	if s := w.any(); s != nil {
		other := w.servers[w.rand.IntN(len(w.servers))]
		s.raft.Unreachable(other.id)
		w.settle(s)
	}
}

// compactOne makes a server take a snapshot, and compact its log except for a tail.
func (w *world) compactOne() {
	s := w.any()
	if s == nil || s.applied == 0 {
		return
	}
	w.compact(s, s.applied-min(s.applied, Index(w.rand.IntN(8))))
	w.seen["compactions"]++
	w.settle(s)
}

// transferOne tells a server to transfer leadership, whether it leads or not.
func (w *world) transferOne() {
	s, to := w.leader(), NodeID(w.rand.IntN(len(w.servers)+2))
	if s == nil {
		return
	}
	err := s.raft.TransferLeadership(to)
	w.logf("n%d starts a leadership transfer to n%d: %v", s.id, to, err)
	w.settle(s)
}

// changeHost makes a slow part of a host quick, or a quick one slow.
func (w *world) changeHost() {
	s := w.any()
	if s == nil {
		return
	}
	part := []*bool{&s.manualPersist, &s.manualApply, &s.manualLoad, &s.manualSend}[w.rand.IntN(4)]
	*part = !*part
	w.settle(s)
}

// checkLiveness stops all faults, and expects the cluster to converge: one leader, one log, everything applied, every
// read finished.
func (w *world) checkLiveness() {
	w.logf("all faults cease")
	w.busy, w.quiescence = nil, 0
	clear(w.cut)
	for _, s := range w.servers {
		s.manualPersist, s.manualApply, s.manualLoad, s.manualSend = false, false, false, false
		s.manualIntroduce = false
		if s.raft == nil {
			w.start(s)
		}
		s.raft.Wake(w.silence(s))
		s.raft.ReportMachine(MachineReport{})
		for _, of := range w.servers { // a reported stall is a fault too, for which a membership change waits
			s.raft.ReportHealth(Health{ID: of.id})
		}
		w.settle(s)
	}
	last, given := "", Term(0)
	for range 60 * w.config.ElectionTicks {
		w.deliverAll()
		if l := w.leader(); l != nil && l.raft.Term() > given && !w.isCommitted(last) {
			w.commands++
			last = fmt.Sprintf("last%d", w.commands)
			if w.propose(l, last) == nil {
				given = l.raft.Term()
			}
			w.settle(l)
		}
		if w.isCommitted(last) && w.converged() {
			return
		}
		w.tickAll()
	}
	for _, s := range w.servers {
		w.logf("%v", s.raft.Status())
	}
	for _, s := range w.servers {
		w.logf("n%d: %s", s.id, describeMembers(s, true))
		for id, how := range s.outcomes {
			if how == "" {
				w.logf("n%d waits for read %d", s.id, id)
			}
		}
	}
	violate("liveness", "without faults the cluster does not come to rest with %q applied everywhere", last)
}

// awaitStableLeader waits until a server with the highest priority leads, and stays leader.
func (w *world) awaitStableLeader() {
	var highest uint8
	for _, m := range w.members().Members {
		if m.Suffrage == Voter {
			highest = max(highest, m.Priority)
		}
	}
	quiet, term := 0, Term(0)
	for range 2 << preferDoublings * preferTimeouts * w.config.ElectionTicks {
		w.deliverAll()
		l := w.leader()
		if l == nil || l.raft.Term() != term || l.raft.priority(l.id) < highest {
			quiet = 0
		}
		if l != nil && quiet == 0 {
			if l.raft.Term() > term && term > 0 {
				w.seen["transfers to the preferred"]++
			}
			term = l.raft.Term()
		}
		if quiet++; quiet > 2*preferTimeouts*w.config.ElectionTicks {
			return
		}
		w.tickAll()
	}
	violate("liveness", "without faults no server of the highest priority, %d, comes to lead", highest)
}

func (w *world) deliverAll() {
	for n := 0; len(w.network) > 0; n++ {
		if n == 200000 {
			violate("liveness", "the servers do not become quiet")
		}
		w.deliver(w.network[0])
	}
}

func (w *world) leader() *server {
	for _, s := range w.servers {
		if s.raft != nil && s.raft.role == Leader {
			return s
		}
	}
	return nil
}

func (w *world) isCommitted(command string) bool {
	p := w.checks.proposals[command]
	return p != nil && p.commits > 0
}

// converged reports whether all members have applied the same complete log, no membership change is in progress, and no
// read is pending.
func (w *world) converged() bool {
	end := len(w.checks.committed)
	if !w.members().AtRest() {
		return false
	}
	for _, s := range w.survivors() {
		if int(s.applied) != end || len(s.log) != end || len(s.waiting) > 0 || s.raft.LacksFormer() {
			return false
		}
	}
	for _, s := range w.servers {
		for _, how := range s.outcomes {
			if how == "" {
				return false
			}
		}
	}
	return !w.hangs()
}

// hangs reports whether a proposal of the current term is pending although its proposer is connected to the leader.
func (w *world) hangs() bool {
	for _, p := range w.checks.byID {
		alive := p.by != nil && p.by.raft != nil && p.by.starts == p.start
		if alive && slices.Contains(w.survivors(), p.by) && !p.rejected && p.commits == 0 &&
			p.term == p.by.raft.Term() {
			return true
		}
	}
	return false
}

func (w *world) count() {
	w.seen["leaders"] += len(w.checks.leaders)
	w.seen["committed"] += len(w.checks.committed)
	for _, s := range w.servers {
		for _, how := range s.outcomes {
			w.seen[how+" reads"]++
		}
	}
	for _, p := range w.checks.byID {
		if p.rejected {
			w.seen["refused proposals"]++
		}
	}
}
