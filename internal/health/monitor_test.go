package health

import (
	"slices"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// Package internal/sim/link tests whole hosts. These tests cover the inputs that it does not simulate.

const ms = time.Millisecond

type member struct {
	*Monitor
	read, write, late time.Duration
	isMute            bool // it neither sends nor receives reports
	hasReplicaRole    bool
	unapplied         raft.Index
	appended          uint64
	view              View
	sent              int

	disk             time.Duration // the time of a test read
	probes           int           // intervals with test reads that are left
	reads            Reads         // in each interval
	isResponding     bool
	savesSlowly      bool // each save takes an interval
	saved, persisted uint64
}

func (m *member) Delays() (read, write time.Duration) {
	if m.probes > 0 {
		m.probes--
		return max(m.read, m.disk), m.write
	}
	return m.read, m.write
}

func (m *member) Reads() Reads { return m.reads }
func (m *member) ProbeReads()  { m.probes = 3 * Intervals }

// cluster has three members, of which the first leads. Reports arrive at once.
type cluster struct {
	members [3]member
	leader  raft.NodeID
	now     time.Duration
}

func newCluster() *cluster {
	c := &cluster{leader: 1}
	for i := range c.members {
		m, id := &c.members[i], raft.NodeID(i+1)
		signal := &Signal{Store: m, IsBuildingResponse: func() bool { return m.isResponding }}
		m.Monitor = NewMonitor(id, time.Second, signal, func(to raft.NodeID, b []byte) {
			m.sent++
			if !m.isMute && !c.members[to-1].isMute {
				c.members[to-1].Receive(id, b, c.now)
			}
		})
	}
	return c
}

func (c *cluster) pass(d time.Duration) {
	s := &raft.Status{Term: 1, Leader: c.leader, CommitIndex: 2, DurableIndex: 2}
	s.Configuration.Configuration = raft.NewConfiguration(1, 2, 3)
	if last := &s.Configuration.Members[2]; c.members[2].hasReplicaRole {
		last.Suffrage, last.Target, last.Data = raft.Learner, raft.Learner, ReplicaLabel
	}
	for end := c.now + d; c.now < end; {
		c.now += 100 * ms
		for i := range c.members {
			m := &c.members[i]
			if m.savesSlowly {
				m.saved, m.persisted = m.saved+1, m.saved
			}
			m.Track(Progress{
				Status: s, Committed: 1, Applied: 2 - m.unapplied, AppendedBytes: m.appended,
				Saved: m.saved, Persisted: m.persisted,
			}, c.now)
			m.Late(m.late)
			m.view = m.EndInterval(s, c.now)
		}
	}
}

func TestJudge(t *testing.T) {
	type members = *[3]member
	for _, row := range []struct {
		name  string
		fault func(members)
		want  Component // of the last member
		proxy raft.NodeID
	}{
		{"slow reads", func(m members) { m[2].read = 100 * ms }, StoreRead, 1},
		{"a long flush", func(m members) { m[2].write = 800 * ms }, None, 0},
		{"a stalled flush", func(m members) { m[2].write = 2 * time.Second }, StoreWrite, 1},
		{"a stalled applier", func(m members) { m[2].unapplied = 1 }, Apply, 1},
		{"backpressure", func(m members) { m[2].unapplied, m[2].appended = 1, 300e6 }, None, 0},
		{"short of CPU", func(m members) { m[2].read, m[2].late = 100*ms, 40*ms }, None, 0},
		{"paused", func(m members) { m[2].read, m[2].late = time.Minute, time.Second }, CPU, 0},
		{"one fast member", func(m members) { m[1].read, m[2].read = 100*ms, 100*ms }, None, 0},
		{"two are stalled", func(m members) { m[0].read, m[2].read = time.Minute, time.Minute }, StoreRead, 2},
		{"a mute leader", func(m members) { m[0].isMute = true }, None, 0},
		{"slow beside a mute leader", func(m members) { m[0].isMute, m[2].read = true, 100*ms }, StoreRead, 2},
		{"nobody to compare with", func(m members) { m[2].isMute, m[2].read = true, time.Minute }, None, 0},
	} {
		c := newCluster()
		row.fault(&c.members)
		for c.pass(2 * time.Second); c.now < 10*time.Second; c.pass(100 * ms) {
			if v := c.members[2].view; v.Self.Degraded != row.want || v.Proxy != row.proxy {
				t.Errorf("%s, at %v: %+v, want %v and proxy %d", row.name, c.now, v, row.want, row.proxy)
				break
			}
		}
	}
}

// TestWritesStallWithoutAVoter: a follower counts a voter as down, even if it has never had a report from that voter.
func TestWritesStallWithoutAVoter(t *testing.T) {
	for _, isDown := range []bool{false, true} {
		c := newCluster()
		c.members[0].saved = 1 // the leader's WAL is stalled
		c.members[2].isMute = isDown
		c.pass(3 * time.Second)
		if got := c.members[1].view.WritesStalled; got != isDown {
			t.Errorf("a voter is down: %v, writes are stalled: %v", isDown, got)
		}
	}
}

func TestHoldTimeDoubles(t *testing.T) {
	c := newCluster()
	m := &c.members[2]
	var holds []int
	for _, healthyFor := range []time.Duration{0, 0, 0, 0, 0, 0, time.Minute} {
		c.pass(healthyFor)
		m.read = 100 * ms
		c.pass(2 * time.Second)
		m.read = 0
		seconds := 0
		for ; m.view.Self.Degraded != None; seconds++ {
			c.pass(time.Second)
		}
		holds = append(holds, seconds)
	}
	if want := []int{3, 6, 12, 24, 48, 48, 3}; !slices.Equal(holds, want) {
		t.Errorf("degraded for %v seconds after each fault, want %v", holds, want)
	}
}

func TestIdleClusterIsQuiet(t *testing.T) {
	c := newCluster()
	c.pass(5 * time.Second)
	c.members[0].sent = 0
	c.pass(10 * time.Second)
	if sent := c.members[0].sent; sent != 40 {
		t.Errorf("%d reports in 10 s, want a request and a response per peer and second", sent)
	}
}

func FuzzReceive(f *testing.F) {
	f.Add(report{Degraded: WAL, Term: 2, Leader: 3, Reach: 3}.encode())
	f.Add(report{IsResponse: true, SentAt: time.Hour, Stalled: Components}.encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		c := newCluster()
		c.pass(time.Second)
		c.members[1].isMute = true
		c.members[0].Receive(2, b, c.now)
		c.pass(100 * ms)
		for _, p := range c.members[0].view.Peers {
			if max(p.Degraded, p.Stalled) >= Components || slices.Min(p.Delays[:]) < 0 {
				t.Errorf("accepted %+v", p)
			}
		}
	})
}

func TestStartEndsOnAMemberThatAlwaysTrails(t *testing.T) {
	m := NewMonitor(2, time.Second, nil, nil)
	for i := range raft.Index(5) {
		m.Track(Progress{Status: &raft.Status{Leader: 1}, Committed: i + 2, Applied: i}, time.Duration(i)*100*ms)
	}
	if m.Health(2).Degraded {
		t.Error("it still counts as starting")
	}
}

func TestLearnerReachesNoMoreThanTheLeader(t *testing.T) {
	c := newCluster()
	c.members[2].hasReplicaRole = true
	c.pass(3 * time.Second)
	if leader, learner := c.members[0].own.Reach, c.members[2].own.Reach; leader != 2 || learner != 2 {
		t.Errorf("of 2 voters, the leader reaches %d, and the learner %d", leader, learner)
	}
}
