package host

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// multiCluster is three hosts that share many groups. Nothing happens by itself.
type multiCluster struct {
	t       *testing.T
	hosts   []*multiHost
	groups  int
	network []multiMessage
	beats   int // delivered
	packets int // delivered, not counting beats
}

type multiHost struct {
	c      *multiCluster
	id     raft.NodeID
	fs     *memfs.FS
	starts uint64
	now    time.Duration
	host   *Host // nil: it is down
	groups []*Group
}

type multiMessage struct {
	from, to raft.NodeID
	packet   wire.Packet
}

const (
	multiElection  = 100
	crowdHeartbeat = 10
)

func newMultiCluster(t *testing.T, groups int) *multiCluster {
	c := &multiCluster{t: t, groups: groups}
	for id := raft.NodeID(1); id <= 3; id++ {
		c.hosts = append(c.hosts, &multiHost{c: c, id: id, fs: memfs.New()})
	}
	for _, h := range c.hosts {
		h.start()
	}
	t.Cleanup(func() {
		for _, h := range c.hosts {
			if h.host != nil {
				h.host.Close()
			}
		}
	})
	return c
}

func (h *multiHost) start() {
	h.starts++
	var err error
	h.host, err = Open(Config{
		FS: h.fs, Dir: "data", ID: h.id, ClusterID: 7, Epoch: h.starts << 50, Tick: testTick,
		Rand: rand.New(rand.NewPCG(uint64(h.id), h.starts)), QuiesceAfter: 50 * testTick,
		Logger: slog.New(slog.DiscardHandler), Log: wal.Options{SegmentBytes: 1 << 20},
	})
	if err != nil {
		h.c.t.Fatal(err)
	}
	h.now, h.groups = 0, nil
	for id := range h.c.groups {
		config := raft.Config{
			ElectionTicks: multiElection, HeartbeatTicks: crowdHeartbeat, Configuration: raft.NewConfiguration(1, 2, 3),
		}
		preferred := id % 3
		config.Configuration.Members[preferred].Priority = 1
		if h.starts == 1 {
			config.FirstLeader = raft.NodeID(preferred + 1)
		}
		g, err := h.host.Join(raft.GroupID(id+1), config, &recorder{})
		if err != nil {
			h.c.t.Fatal(err)
		}
		h.groups = append(h.groups, g)
	}
	h.host.Connect(SendFunc(multiTransport{h}.Send))
}

// kill kills the process. Its connections break, and the other hosts are notified.
func (h *multiHost) kill() {
	h.host, h.fs = nil, h.fs.KillClone()
	for _, o := range h.c.hosts {
		if o.host != nil {
			o.host.Unreachable(h.id)
		}
	}
}

type multiTransport struct{ h *multiHost }

func (p multiTransport) Send(to raft.NodeID, packet wire.Packet) {
	p.h.c.network = append(p.h.c.network, multiMessage{p.h.id, to, packet})
}

func (h *multiHost) work() {
	for again := true; again; {
		again = false
		for p := PartShard; p < PartCount; p++ {
			if h.host != nil && !h.host.Idle(p) {
				h.host.Step(p, h.now)
				again = true
			}
		}
	}
}

// settle steps all hosts and delivers their messages, until the cluster is idle.
func (c *multiCluster) settle() {
	for again := true; again; {
		for _, h := range c.hosts {
			h.work()
		}
		letters := c.network
		c.network = nil
		for _, l := range letters {
			if _, ok := l.packet.Message.(raft.Beat); ok {
				c.beats++
			} else {
				c.packets++
			}
			if h := c.hosts[l.to-1]; h.host != nil {
				h.host.Receive(l.from, []wire.Packet{l.packet})
			}
		}
		again = len(letters) > 0
	}
}

// pass ticks all hosts up to the given number of times, until done reports true. It returns the ticks passed.
func (c *multiCluster) pass(ticks int, done func() bool) int {
	for n := range ticks {
		if done() {
			return n
		}
		for _, h := range c.hosts {
			if h.host != nil {
				h.now += testTick
				h.host.Step(PartShard, h.now)
			}
		}
		c.settle()
	}
	return ticks
}

func never() bool { return false }

// count returns the number of groups on running hosts that satisfy is.
func (c *multiCluster) count(is func(*Group) bool) (n int) {
	for _, h := range c.hosts {
		for _, g := range h.groups {
			if h.host != nil && is(g) {
				n++
			}
		}
	}
	return n
}

func isQuiescent(g *Group) bool { return g.onShard().quiescence.parked }
func leads(g *Group) bool       { return g.Status().Role == raft.Leader }

// quiesce ticks until all groups are quiescent.
func (c *multiCluster) quiesce() {
	c.t.Helper()
	up := 0
	for _, h := range c.hosts {
		if h.host != nil {
			up++
		}
	}
	quiescent := func() bool { return c.count(isQuiescent) == up*c.groups }
	if c.pass(20*multiElection, quiescent); !quiescent() {
		c.t.Fatalf("%d of %d groups are quiescent", c.count(isQuiescent), up*c.groups)
	}
}

// TestCrowd runs many groups on three hosts. They serve as soon as two hosts have joined them, quiesce when idle, and
// wake when they must, but not all at once.
func TestCrowd(t *testing.T) {
	const groups = 90
	c := newMultiCluster(t, groups)
	c.pass(1, never)
	for _, h := range c.hosts { // the first leaders
		for i, g := range h.groups {
			if leads(g) != (i%3 == int(h.id)-1) {
				t.Fatalf("after a tick, n%d has of group %d: %v", h.id, i, g.Status())
			}
		}
	}

	c.quiesce()
	c.beats, c.packets = 0, 0
	c.pass(10*crowdHeartbeat, never)
	if c.packets != 0 || c.beats != 10*6 || len(c.hosts[0].host.shardState().awakeGroups()) != 0 {
		t.Errorf("%d quiescent groups cost %d packets and %d beats in 10 heartbeats, and %d are ticked",
			groups, c.packets, c.beats, len(c.hosts[0].host.shardState().awakeGroups()))
	}

	// Without their leader's host, a third of the groups wake, one after the other.
	c.hosts[0].kill()
	most, before, awake := 0, c.count(leads), 0
	took := c.pass(3*multiElection, func() bool {
		now := c.count(leads)
		most, before = max(most, now-before), now
		awake = max(awake, 2*groups-c.count(isQuiescent))
		return now == groups
	})
	if c.count(leads) != groups || took > 3*multiElection/2 {
		t.Errorf("%d of %d groups have a leader %d ticks after a third has lost it", c.count(leads), groups, took)
	}
	if most > groups/3/4 || awake > 2*groups/3 {
		t.Errorf("%d leaders were elected in one tick, and %d groups were awake", most, awake)
	}

	for _, h := range c.hosts[1:] {
		led := 0
		for _, g := range h.groups {
			if leads(g) {
				led++
			}
		}
		if led < groups*2/5 {
			t.Errorf("of %d groups n%d leads %d, when one host of three is gone", groups, h.id, led)
		}
	}

	// The others quiesce without it, and catch it up when it is back. It regains leadership of the groups that prefer
	// it.
	c.quiesce()
	c.hosts[0].start()
	most, before = 0, 0
	elected := func() int { return c.count(func(g *Group) bool { return leads(g) && g.Status().Leader == 1 }) }
	took = c.pass(10*multiElection, func() bool {
		now := elected()
		most, before = max(most, now-before), now
		return now == groups/3
	})
	if most > groups/3/4 || elected() != groups/3 {
		t.Errorf("the host that is back leads %d groups after %d ticks, and %d came in one tick", elected(), took, most)
	}
	c.quiesce()
	for i, g := range c.hosts[0].groups {
		if s, o := g.Status(), c.hosts[1].groups[i].Status(); s.Term != o.Term || s.LastIndex != o.LastIndex {
			t.Fatalf("group %d: %v and %v", i, s, o)
		}
	}

	// A call wakes a group whose leader is down immediately, without waiting for the failure detector.
	c.hosts[1].kill()
	g := c.hosts[2].groups[firstLedBy(c, 2)]
	p := newProposal("x")
	if err := g.Propose(p); err != nil {
		t.Fatal(err)
	}
	took = c.pass(multiElection, func() bool { return closed(p.Done()) })
	if !closed(p.Done()) || took > 3*crowdHeartbeat {
		t.Errorf("a call for a group without its leader takes %d ticks: %v", took, g.Status())
	}
}

func firstLedBy(c *multiCluster, id raft.NodeID) int {
	for i, g := range c.hosts[2].groups {
		if g.Status().Leader == id {
			return i
		}
	}
	c.t.Fatalf("n%d leads nothing", id)
	return 0
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// TestStoppedGroupWakesOthers: a quiescent group stops on the host that leads it. The host keeps running, and only its
// beats notify the others. They elect another leader for that group, and for no other.
func TestStoppedGroupWakesOthers(t *testing.T) {
	for name, stop := range map[string]func(*multiHost, *Group){
		"fails": func(h *multiHost, g *Group) {
			h.host.shard.inbox.Put(input{kind: inputFailed, group: g, err: errors.New("broken")}, 0, 0)
		},
		"leaves": func(_ *multiHost, g *Group) { g.Leave() },
		"steps down and leaves": func(h *multiHost, g *Group) {
			h.host.Receive(2, []wire.Packet{{Group: g.id, Message: raft.AppendEntriesReply{Term: 2}}})
			h.work()
			h.c.network = nil
			g.Leave()
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newMultiCluster(t, 30)
			c.quiesce()
			stop(c.hosts[0], c.hosts[0].groups[0])
			c.pass(4*multiElection, never)
			if !leads(c.hosts[1].groups[0]) && !leads(c.hosts[2].groups[0]) {
				t.Errorf("the others are quiescent without their leader: %v", c.hosts[1].groups[0].Status())
			}
			if n := c.count(func(g *Group) bool { return g.id != 1 && g.Status().Term > 1 }); n > 0 {
				t.Errorf("%d members of other groups have seen an election", n)
			}
		})
	}
}

// TestOrderlyStopWakesNoOtherGroup: a leader that transfers leadership first needs no other group to wake up.
func TestOrderlyStopWakesNoOtherGroup(t *testing.T) {
	c := newMultiCluster(t, 30)
	c.quiesce()
	first := c.hosts[0].groups[0]
	first.Transfer(0)
	c.settle()
	first.Leave()
	otherIsAwake := func(g *Group) bool { return g.id != 1 && !isQuiescent(g) }
	if c.pass(3*multiElection, func() bool { return c.count(otherIsAwake) > 0 }); c.count(otherIsAwake) > 0 {
		t.Error("other groups wake up")
	}
}

// TestWhoComesBackWakesOthers: a host removes a quiescent group, and joins it again. The others do not know, so the
// member must wake them, or it would wait for its data until the next call.
func TestWhoComesBackWakesOthers(t *testing.T) {
	c := newMultiCluster(t, 3)
	c.quiesce()
	h := c.hosts[2]
	h.groups[0].Leave() // n1 leads it
	h.work()
	if err := h.host.Remove(1); err != nil {
		t.Fatal(err)
	}
	g, err := h.host.Join(1, raft.Config{ElectionTicks: multiElection, HeartbeatTicks: crowdHeartbeat}, &recorder{})
	if err != nil {
		t.Fatal(err)
	}
	h.groups[0] = g
	has := func() bool { return g.Status().LastIndex == c.hosts[0].groups[0].Status().LastIndex }
	if took := c.pass(3*multiElection, has); !has() {
		t.Errorf("after %d ticks it is %v, and the leader %v", took, g.Status(), c.hosts[0].groups[0].Status())
	}
	c.quiesce()
}

// TestNoQuiescenceWithUnsupportedPeer: a host that does not support beats never gets a message that it cannot decode.
func TestNoQuiescenceWithUnsupportedPeer(t *testing.T) {
	c := newMultiCluster(t, 1)
	c.hosts[2].host.config.QuiesceAfter = 0
	c.pass(10*multiElection, func() bool {
		for _, l := range c.network {
			m, isHeartbeat := l.packet.Message.(raft.AppendEntries)
			if _, ok := l.packet.Message.(raft.Awake); ok || isHeartbeat && m.Sleep && l.to == 3 {
				t.Fatalf("n%d is sent %+v", l.to, l.packet)
			}
		}
		return false
	})
	if n := c.count(isQuiescent); n != 0 {
		t.Errorf("%d members are quiescent", n)
	}
}

// TestAllGroupsAreTicked: a message for one group comes before the first tick of all.
func TestAllGroupsAreTicked(t *testing.T) {
	c := newMultiCluster(t, 3)
	c.network = nil
	vote := raft.RequestVote{Term: 1, CandidateID: 2, PreVote: true}
	c.hosts[0].host.Receive(2, []wire.Packet{{Group: 2, Message: vote}})
	c.hosts[0].work()
	c.pass(1, never)
	if n := len(c.hosts[0].host.shardState().awakeGroups()); n != 3 {
		t.Errorf("%d of 3 groups are ticked", n)
	}
}

// chanTransport is a network between running hosts: one goroutine for each host delivers its packets.
type chanTransport struct {
	from raft.NodeID
	to   map[raft.NodeID]chan multiMessage
}

func (c chanTransport) Send(to raft.NodeID, packet wire.Packet) {
	c.to[to] <- multiMessage{c.from, to, packet}
}

// TestQuiescenceOfRunningHosts tests quiescence with the hosts' own goroutines, to expose data races.
func TestQuiescenceOfRunningHosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &multiCluster{t: t, groups: 5}
		network := map[raft.NodeID]chan multiMessage{}
		for id := raft.NodeID(1); id <= 3; id++ {
			h := &multiHost{c: c, id: id, fs: memfs.New()}
			h.start()
			c.hosts, network[id] = append(c.hosts, h), make(chan multiMessage, 1<<12)
		}
		for _, h := range c.hosts {
			h.host.Connect(SendFunc(chanTransport{h.id, network}.Send))
			h.host.Start()
			go func() {
				for l := range network[h.id] {
					h.host.Receive(l.from, []wire.Packet{l.packet})
				}
			}()
		}
		for i := range 6 {
			time.Sleep(3 * time.Second)
			synctest.Wait()
			for _, h := range c.hosts {
				for _, g := range h.groups {
					if s := g.Status(); !s.Asleep {
						t.Fatalf("a group is awake after 3 s without calls: %v", s)
					}
				}
			}
			g, p := c.hosts[i%3].groups[i%5], newProposal("x")
			if err := g.Propose(p); err != nil {
				t.Fatal(err)
			}
			<-p.Done()
			if _, err := g.Outcome(p); err != nil {
				t.Fatal(err)
			}
		}
		for _, h := range c.hosts {
			h.host.Close()
		}
		for _, packets := range network {
			close(packets)
		}
	})
}

// TestEchoBeforeAPauseOfTheBeats: a host's acknowledgement of a beat does not count if later beats to it were skipped.
func TestEchoBeforeAPauseOfTheBeats(t *testing.T) {
	s := newCluster(t, 3).startAll().elect(1).host.shardState()
	n := s.detector.peerHost(2)
	n.acked = s.ticks
	s.ticks++
	s.beat(20) // no host needs one
	expect(t, "after a beat was left out", s.monitor(2), raft.NeverHeard)
	s.ticks++
	n.acked = s.ticks
	expect(t, "after the echo of a later one", s.monitor(2), 0)
}

// TestBeatOfAStartWithALowerEpoch: a host with a new data directory may have an epoch just below its previous one.
func TestBeatOfAStartWithALowerEpoch(t *testing.T) {
	s := newCluster(t, 3).startAll().elect(1).host.shardState()
	for _, epoch := range []uint64{1 << 50, 1<<50 - uint64(time.Second)} {
		s.handleBeat(2, raft.Beat{Boot: epoch, At: epoch + 1})
		expect(t, "the last beat", s.detector.peerHost(2).at, epoch+1)
	}
}
