package raft

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/script"
)

// TestTranscripts runs the transcripts in testdata. The commands:
//
//	cluster n=3 election=10 heartbeat=1          n initial members start
//	        [joiners=2]                          further servers, with incarnations, that wait for a leader
//	        [folders=true]                       the initial members have incarnations, too
//	        [priorities=0,0,9] [down=true]       of the initial members; no server starts yet
//	        [append-bytes=] [inflight-bytes=] [uncommitted-bytes=] [apply-bytes=] [cache-bytes=] [promise=] [lease=]
//	        [sleep=20] [first=1]                 an idle group quiesces after that many ticks; 1 leads first
//	disk 1 [terms=1x3,4,5x2] [term=5] [vote=2]   sets the disk of a stopped server; without options, prints it
//	       [snapshot=3] [first=4]                a snapshot up to entry 3, which is committed; the log from 4 on
//	manual persist|apply|load|send|introduce [1 2]
//	                                             the host acts only on the commands below; auto reverts that
//	persist 1 [n=] [again=seq] | applied 1 [n=] | load 1 [bytes=] [fail=true | ahead=true]
//	compact 1 [to=3]                             1 takes a snapshot of what it has applied, and compacts its log:
//	                                             up to an entry, or all that is in the snapshot
//	send 1 | sent 1 2                            1 sends the next snapshot that was requested; it aborts the one to 2
//	change 1 voters=1,2,4 [learners=5] [base=] [force=true] [apart=true] [ready=true] [id=] [addresses=4@a:1]
//	                                             1 starts a membership change; id defaults to the next number
//	members [1 2] [all=true]                     the configuration in force, and what a change waits for
//	introduce 1 4 [folder=402]                   4 reports its incarnation to 1; normally automatic
//	replace 1 4 [folder=402] [lost=true]         1 is asked to replace the data directory of 4
//	wipe 4 [joins=false]                         4, which is down, loses its disk, and gets another data directory
//	forget 4 [joins=false]                       the host of 4, which is down, removes the group and joins it again
//	machine 1 [lost=true] [version=2] [in-use=2] 1's host reports on its state machine
//	reports 4 5 on=false                         whether their acknowledgements report on their state machines
//	transfer 1 [2]                               1 transfers leadership to 2, or to the server that it chooses
//	rand 1 3                                     1's election timeout is the minimum plus 3 ticks; the default is 5
//	tick [1 2] [n=]; campaign 1; unreachable 1 2 (at 1, of 2)
//	clock 1 n=35; slept 1                        1's clock advances without a tick (a tick is 10); it was paused
//	look 1                                       1's host checks which hosts it can reach; 1 wakes if it must
//	propose 1 x y [read=7]; read 1 7 8 [lease=true]; crash 1 [keep=] [torn=]; restart 1
//	deliver|drop|duplicate 1->2 [Type] [n=]      of the messages in flight; * is any server
//	delay 1->2 [Type] [n=] as=name [copy=true]   holds messages, or copies, until deliver name
//	cut 1->2; cut 1--2; isolate 1; heal
//	stabilize [1 2] [keep=true]                  delivers, saves and applies everything (between these) until all
//	                                             is idle; with keep, manual host actions stay pending
//	settle [1 2]                                 the same without output
//	elect 1                                      time passes for all but leaders, 1 campaigns, all settle
//	pass n=40                                    n ticks pass everywhere, and messages arrive immediately; the
//	                                             output shows elections, transfers and stalled disks
//	inject 1->2 Type fields...                   delivers a forged message
//	status; log; messages
//
// Crossed-out arrows (-x) are messages that were lost, because of a cut or because the other server is down.
func TestTranscripts(t *testing.T) {
	script.Run(t, "testdata/*.txt", func(t *testing.T) func(script.Command) string {
		i := &interpreter{t: t}
		return i.run
	})
}

type interpreter struct {
	t      *testing.T
	c      *cluster
	output *strings.Builder // of the current command

	changes uint64 // the ID of the last membership change
}

// run executes a command and returns its output.
func (i *interpreter) run(cmd script.Command) string {
	var story strings.Builder
	if cmd.Name == "cluster" {
		i.newCluster(cmd)
	}
	if i.c == nil {
		cmd.Fatalf("there is no cluster yet")
	}
	i.output, i.c.transcript = &story, &story
	defer func() {
		if v := recover(); v != nil {
			i.t.Log("the story so far:\n" + story.String())
			if broken, ok := v.(violation); ok {
				cmd.Fatalf("%s", string(broken))
			}
			panic(v)
		}
	}()
	i.execute(cmd)
	return story.String()
}

func (i *interpreter) execute(cmd script.Command) {
	switch cmd.Name {
	case "cluster":
		i.startAll(cmd)
	case "disk", "log", "status", "messages":
		i.show(cmd)
	case "manual", "auto", "persist", "applied", "load":
		i.host(cmd)
	case "compact", "send", "sent":
		i.snapshots(cmd)
	case "deliver", "drop", "duplicate", "delay", "stabilize", "settle", "inject":
		i.network(cmd)
	case "cut", "isolate", "heal":
		i.links(cmd)
	case "members", "change", "introduce", "wipe", "forget", "replace":
		i.members(cmd)
	default:
		i.server(cmd)
	}
}

func (i *interpreter) newCluster(cmd script.Command) {
	i.c = newCluster(cmd.Int("n", 3), Config{
		ElectionTicks: cmd.Int("election", 10), HeartbeatTicks: cmd.Int("heartbeat", 1),
		AppendBytesMax: cmd.Uint("append-bytes", 0), InflightBytesMax: cmd.Uint("inflight-bytes", 0),
		UncommittedBytesMax: cmd.Uint("uncommitted-bytes", 0), ApplyBytesMax: cmd.Uint("apply-bytes", 0),
		CacheBytesMax: cmd.Uint("cache-bytes", 0),
		Promise:       Nanos(cmd.Uint("promise", 0)), Promised: Nanos(cmd.Uint("promise", 0)),
		Lease: Nanos(cmd.Uint("lease", 0)), FirstLeader: NodeID(cmd.Uint("first", 0)),
	})
	i.c.quiescence = cmd.Uint("sleep", 0)
	i.c.addJoiners(cmd.Int("joiners", 0))
	for _, s := range i.c.servers {
		if cmd.Bool("folders", false) {
			s.incarnation = nthIncarnation(s.id, 1)
		}
	}
	for k, priority := range cmd.List("priorities") {
		i.c.config.Configuration.Members[k].Priority = uint8(parse(cmd, priority, 0))
	}
}

func (i *interpreter) startAll(cmd script.Command) {
	if cmd.Bool("down", false) {
		return
	}
	for _, s := range i.c.servers {
		i.c.start(s)
	}
}

// server executes the commands that make one server do something.
func (i *interpreter) server(cmd script.Command) {
	c := i.c
	switch cmd.Name {
	case "tick":
		up := i.named(cmd, 0)
		for range cmd.Int("n", 1) {
			for _, s := range up {
				if s.raft != nil {
					c.tick(s)
					c.settle(s)
				}
			}
		}
	case "clock", "slept":
		s := i.up(cmd)
		s.clock += Nanos(cmd.Uint("n", 0))
		c.reportClock(s)
		if cmd.Name == "slept" {
			s.raft.Slept()
		}
	case "look":
		c.checkQuiescence(i.up(cmd))
	case "campaign":
		i.campaign(cmd)
	case "elect":
		i.elect(cmd)
	case "pass":
		i.pass(cmd)
	case "rand":
		i.one(cmd).rand = &fixedRand{int(cmd.ArgUint(1))}
		if s := i.one(cmd); s.raft != nil {
			s.raft.config.Rand = s.rand
			s.raft.resetElectionTimer()
		}
	case "propose":
		s := i.up(cmd)
		i.logError(s, c.propose(s, cmd.Args[1:]...))
		if cmd.Has("read") {
			i.logError(s, c.read(s, ReadID(cmd.Uint("read", 0)), false))
		}
		c.settle(s)
	case "read":
		s := i.up(cmd)
		for k := range cmd.Args[1:] {
			i.logError(s, c.read(s, ReadID(cmd.ArgUint(k+1)), cmd.Bool("lease", false)))
		}
		c.settle(s)
	case "transfer":
		s := i.up(cmd)
		to := NodeID(0)
		if len(cmd.Args) > 1 {
			to = NodeID(cmd.ArgUint(1))
		}
		i.logError(s, s.raft.TransferLeadership(to))
		c.settle(s)
	case "machine":
		s := i.up(cmd)
		s.raft.ReportMachine(MachineReport{
			LacksState:     cmd.Bool("lost", false),
			CommandVersion: uint32(cmd.Uint("version", 1)), VersionInUse: uint32(cmd.Uint("in-use", 1)),
		})
		c.settle(s)
	case "reports":
		for _, s := range i.named(cmd, 0) {
			s.noReports = !cmd.Bool("on", true)
		}
	case "unreachable":
		s := i.up(cmd)
		s.raft.Unreachable(NodeID(cmd.ArgUint(1)))
		c.settle(s)
	case "crash":
		i.crash(cmd)
	case "restart":
		s := i.one(cmd)
		if s.raft != nil {
			cmd.Fatalf("n%d is not down", s.id)
		}
		c.start(s)
		c.logf("%v", s.raft.Status())
	default:
		cmd.Fatalf("unknown command")
	}
}

func (i *interpreter) logError(s *server, err error) {
	if err != nil {
		i.c.logf("n%d: %v", s.id, err)
	}
}

// campaign ticks a server until it campaigns.
func (i *interpreter) campaign(cmd script.Command) {
	s := i.up(cmd)
	for range 2 * s.raft.config.ElectionTicks {
		i.c.tick(s)
		stands := s.raft.role != Follower && s.raft.electionElapsed == 0
		i.c.settle(s)
		if stands {
			return
		}
	}
	cmd.Fatalf("n%d does not stand for election", s.id)
}

// elect makes a server campaign once no follower hears from a leader any more.
func (i *interpreter) elect(cmd script.Command) {
	s := i.up(cmd)
	i.silently(func() {
		for _, s := range i.c.servers {
			for s.raft != nil && s.raft.role != Leader && s.raft.hearsLeader() {
				i.c.tick(s)
				i.c.settle(s)
			}
		}
		i.campaign(cmd)
		i.stabilize(cmd, i.c.servers)
	})
	i.c.logf("n%d is %v in term %d", s.id, s.raft.role, s.raft.currentTerm)
}

// pass ticks all servers, and delivers messages immediately. It logs which servers campaigned, won, and stepped down.
func (i *interpreter) pass(cmd script.Command) {
	c := i.c
	for n := range cmd.Int("n", 1) {
		c.observe = func(s *server, e Event) {
			switch e.Kind {
			case EventCandidate, EventLeader, EventQuorumLost, EventStalled, EventStallEnded, EventTransfer,
				EventTransferEnded:
				fmt.Fprintf(i.output, "tick %d: n%d %v\n", n+1, s.id, e)
			}
		}
		i.silently(func() {
			for _, s := range c.servers {
				if s.raft != nil {
					c.tick(s)
					c.settle(s)
				}
			}
			i.stabilize(cmd, c.servers)
		})
	}
	c.observe = nil
}

// silently runs f without transcript output.
func (i *interpreter) silently(f func()) {
	story := i.c.transcript
	i.c.transcript = nil
	defer func() { i.c.transcript = story }()
	f()
}

func (i *interpreter) crash(cmd script.Command) {
	s := i.up(cmd)
	keep, torn, under := cmd.Int("keep", 0), cmd.Int("torn", 0), len(s.disk.saves)
	i.c.crash(s, keep, torn)
	switch {
	case torn > 0:
		i.c.logf("n%d crashes; of %d saves under way it keeps %d, and of the next %d entries", s.id, under, keep, torn)
	case under > 0:
		i.c.logf("n%d crashes; of %d saves under way it keeps %d", s.id, under, keep)
	default:
		i.c.logf("n%d crashes", s.id)
	}
}

// host executes the commands for actions that a host otherwise performs automatically.
func (i *interpreter) host(cmd script.Command) {
	c := i.c
	switch cmd.Name {
	case "manual", "auto":
		for _, s := range i.named(cmd, 1) {
			i.setManual(cmd, s, cmd.Name == "manual")
			if s.raft != nil {
				c.settle(s)
			}
		}
		return
	case "persist":
		s := i.up(cmd)
		if seq := cmd.Uint("again", 0); seq > 0 {
			c.logf("n%d is told again that save %d is durable", s.id, seq)
			s.raft.Persisted(seq)
			break
		}
		if len(s.disk.saves) == 0 {
			cmd.Fatalf("n%d has no save in flight", s.id)
		}
		c.persist(s, cmd.Int("n", len(s.disk.saves)))
	case "applied":
		s := i.up(cmd)
		if len(s.applyQueue) == 0 {
			cmd.Fatalf("n%d has nothing to apply", s.id)
		}
		c.apply(s, cmd.Int("n", len(s.applyQueue)))
	case "load":
		s := i.up(cmd)
		if len(s.loads) == 0 {
			cmd.Fatalf("n%d has nothing to load", s.id)
		}
		switch l := &s.loads[0]; {
		case cmd.Bool("ahead", false):
			s.fetch(l, ^uint64(0))
			c.logf("n%d reads %s: %s", s.id, describeLoad(l.Load), describeEntries(l.entries))
		case cmd.Bool("fail", false):
			c.logf("n%d fails to load %s", s.id, describeLoad(l.Load))
			s.loads = s.loads[1:]
			s.raft.Loaded(l.Load, nil)
		default:
			c.load(s, cmd.Uint("bytes", ^uint64(0)))
		}
	}
	c.settle(i.one(cmd))
}

// snapshots executes the commands about compaction and snapshots.
func (i *interpreter) snapshots(cmd script.Command) {
	c, s := i.c, i.up(cmd)
	switch cmd.Name {
	case "compact":
		c.compact(s, Index(cmd.Uint("to", uint64(s.applied))))
	case "send":
		if !c.sendNext(s) {
			cmd.Fatalf("n%d has no snapshot to send", s.id)
		}
	case "sent":
		c.endStream(s, NodeID(cmd.ArgUint(1)))
	}
	c.settle(s)
}

func (i *interpreter) setManual(cmd script.Command, s *server, manual bool) {
	switch what := cmd.Arg(0); what {
	case "persist":
		s.manualPersist = manual
	case "apply":
		s.manualApply = manual
	case "load":
		s.manualLoad = manual
	case "send":
		s.manualSend = manual
	case "introduce":
		s.manualIntroduce = manual
	default:
		cmd.Fatalf("a host cannot wait with %q", what)
	}
}

func (i *interpreter) links(cmd script.Command) {
	c := i.c
	switch cmd.Name {
	case "heal":
		clear(c.cut)
	case "isolate":
		s := i.one(cmd)
		for _, other := range c.servers {
			c.cut[link{s.id, other.id}], c.cut[link{other.id, s.id}] = true, true
		}
	case "cut":
		for k := range cmd.Args {
			a, b, both := i.ends(cmd, cmd.Arg(k))
			for _, from := range a {
				for _, to := range b {
					c.cut[link{from, to}] = true
					if both {
						c.cut[link{to, from}] = true
					}
				}
			}
		}
	}
}

// show executes the commands that only print state.
func (i *interpreter) show(cmd script.Command) {
	c := i.c
	if cmd.Name == "messages" {
		for _, p := range c.network {
			held := ""
			if p.held != "" {
				held = " (held as " + p.held + ")"
			}
			c.logf("n%d .. n%d %s%s", p.from, p.To, describe(p.Message), held)
		}
		return
	}
	if cmd.Name == "disk" && (cmd.Has("terms") || cmd.Has("term")) {
		i.setDisk(cmd)
		return
	}
	for _, s := range i.named(cmd, 0) {
		switch {
		case cmd.Name == "disk":
			snapshot := ""
			if n := len(s.disk.snapshot); n > 0 {
				snapshot = fmt.Sprintf(", a snapshot at %s", at(Index(n), s.disk.snapshot[n-1].Term))
			}
			c.logf("n%d has on its disk %s%s, log %s",
				s.id, describeHardState(s.disk.hardState), snapshot, describeLog(s.disk.log, s.disk.first))
		case s.raft == nil:
			c.logf("n%d is down", s.id)
		case cmd.Name == "log":
			c.logf("n%d log %s", s.id, describeLog(s.log, s.raft.log.first))
		default:
			c.logf("%v", s.raft.Status())
		}
	}
}

// setDisk sets the persistent state of a stopped server. Entry i of term t is the same on all servers.
func (i *interpreter) setDisk(cmd script.Command) {
	s := i.one(cmd)
	if s.raft != nil {
		cmd.Fatalf("n%d is not down", s.id)
	}
	s.disk = disk{}
	for _, run := range cmd.List("terms") {
		term, n, _ := strings.Cut(run, "x")
		for range parse(cmd, n, 1) {
			e := Entry{Term: Term(parse(cmd, term, 0)), Index: Index(len(s.disk.log) + 1)}
			e.Data = fmt.Appendf(nil, "%d.%d", e.Term, e.Index)
			s.disk.log = append(s.disk.log, e)
			s.disk.hardState.CurrentTerm = e.Term
		}
	}
	if n := Index(cmd.Uint("snapshot", 0)); n > 0 {
		s.disk.base = i.c.baseAt(s, n)
		s.disk.snapshot, s.disk.first = slices.Clone(s.disk.log[:n]), Index(cmd.Uint("first", uint64(n+1)))
		i.c.checks.chainOf(s.disk.log)
		i.c.checks.commit(s.disk.log[n-1].Term, s.disk.log[:n])
	}
	s.disk.hardState.CurrentTerm = Term(cmd.Uint("term", uint64(s.disk.hardState.CurrentTerm)))
	s.disk.hardState.VotedFor = NodeID(cmd.Uint("vote", 0))
}

// parse returns text as a number, or fallback if it is empty.
func parse(cmd script.Command, text string, fallback uint64) uint64 {
	if text == "" {
		return fallback
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		cmd.Fatalf("%q is not a number", text)
	}
	return n
}

// one returns the server that the first argument names.
func (i *interpreter) one(cmd script.Command) *server {
	id := cmd.ArgUint(0)
	if id == 0 || id > uint64(len(i.c.servers)) {
		cmd.Fatalf("there is no n%d", id)
	}
	return i.c.server(NodeID(id))
}

func (i *interpreter) up(cmd script.Command) *server {
	s := i.one(cmd)
	if s.raft == nil {
		cmd.Fatalf("n%d is down", s.id)
	}
	return s
}

// named returns the servers that the arguments name, starting at argument from. Without arguments it returns all
// servers.
func (i *interpreter) named(cmd script.Command, from int) []*server {
	if len(cmd.Args) <= from {
		return i.c.servers
	}
	var all []*server
	for k := from; k < len(cmd.Args); k++ {
		all = append(all, i.c.server(NodeID(cmd.ArgUint(k))))
	}
	return all
}

// ends parses the endpoints of a link: 1->2 or 1--2, where * is any server.
func (i *interpreter) ends(cmd script.Command, arg string) (from, to []NodeID, both bool) {
	a, b, ok := strings.Cut(arg, "->")
	if !ok {
		if a, b, both = strings.Cut(arg, "--"); !both {
			cmd.Fatalf("%q is not of the form 1->2 or 1--2", arg)
		}
	}
	return i.ids(cmd, a), i.ids(cmd, b), both
}

func (i *interpreter) ids(cmd script.Command, text string) []NodeID {
	var ids []NodeID
	for _, s := range i.c.servers {
		if text == "*" || slices.Contains(strings.Split(text, ","), fmt.Sprint(s.id)) {
			ids = append(ids, s.id)
		}
	}
	if len(ids) == 0 {
		cmd.Fatalf("%q names no server", text)
	}
	return ids
}
