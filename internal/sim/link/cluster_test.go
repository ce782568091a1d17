package link

import (
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/network/control"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

const (
	ms   = time.Millisecond
	tick = 10 * ms
	mbit = 1e6 / 8
)

// cluster is hosts with default timeouts and windows. Each has one uplink, which its streams share.
type cluster struct {
	*loop.Loop
	t       *testing.T
	members []*member
	fsync   time.Duration
}

// setting describes a cluster.
type setting struct {
	voters     int
	roundTrip  time.Duration
	twoSites   bool // members whose IDs are both odd or both even are 2 ms apart
	fsync      time.Duration
	stateBytes int // if set, the log is compacted early
}

type member struct {
	c          *cluster
	id         raft.NodeID
	host       *host.Host
	group      *host.Group
	uplink     Bottleneck
	streams    map[raft.NodeID]*streams
	isolated   bool
	received   int // bytes
	stateBytes int
	due        [host.PartCount]bool
	calls      []call
	signal     health.Signal
	delays     [host.PartCount]func() time.Duration // of a part's next step, in addition
	pause      func() time.Duration                 // until the process runs again
	cut        map[raft.NodeID]bool
}

type streams struct{ main, bulk, control Stream }

type call struct {
	done <-chan struct{}
	then func()
}

// newCluster returns a cluster that its first member leads.
func newCluster(t *testing.T, s setting) *cluster {
	c := &cluster{Loop: loop.NewLoop(1), t: t, fsync: max(s.fsync, ms)}
	ids := []raft.NodeID{1, 2, 3, 4, 5}[:s.voters]
	for _, id := range ids {
		m := &member{c: c, id: id, streams: map[raft.NodeID]*streams{}, stateBytes: s.stateBytes}
		m.cut = map[raft.NodeID]bool{}
		for _, to := range ids {
			stream := Stream{Loop: c.Loop, Bottleneck: &m.uplink, Delay: s.roundTrip / 2}
			if s.twoSites && id%2 == to%2 {
				stream.Delay = ms
			}
			m.streams[to] = &streams{stream, stream, stream}
		}
		m.start(raft.Config{Configuration: raft.NewConfiguration(ids...), FirstLeader: 1})
		c.members = append(c.members, m)
	}
	c.await(c.members[0].put(0))
	c.pass(time.Second)
	return c
}

func (c *cluster) check(err error) {
	if err != nil {
		c.t.Fatalf("at %v: %v", c.Now, err)
	}
}

func (c *cluster) pass(d time.Duration) { c.Run(c.Now+d, nil) }

// until returns how long it takes until a condition holds.
func (c *cluster) until(holds func() bool) time.Duration {
	start := c.Now
	if c.Run(start+5*time.Minute, holds); !holds() {
		c.check(errors.New("timed out"))
	}
	return c.Now - start
}

// operation starts a call, and calls then when it has succeeded.
type operation func(then func())

func (c *cluster) await(op operation) time.Duration {
	done := false
	op(func() { done = true })
	return c.until(func() bool { return done })
}

// load starts calls at uneven intervals. stop waits for them, and returns their latencies in ascending order.
func (c *cluster) load(op operation, perSecond time.Duration) (stop func() []time.Duration) {
	var took []time.Duration
	var next func()
	started, stopped := 0, false
	next = func() {
		if start := c.Now; !stopped {
			started++
			op(func() { took = append(took, c.Now-start) })
			c.After(loop.Between(c.Rand, 500*ms, 1500*ms)/perSecond, next)
		}
	}
	next()
	return func() []time.Duration {
		stopped = true
		c.until(func() bool { return len(took) == started })
		slices.Sort(took)
		return took
	}
}

func (m *member) start(config raft.Config) {
	c := host.Config{
		FS: memfs.New(), Dir: "data", ID: m.id, ClusterID: 1, Rand: rand.New(rand.NewPCG(1, uint64(m.id))), Epoch: 1,
		Tick: tick, Log: wal.Options{SegmentBytes: 256 << 10}, Logger: slog.New(slog.DiscardHandler),
		AutoTransfer: true,
	}
	c.Health = &m.signal
	if m.stateBytes > 0 {
		c.Compaction = host.CompactionOptions{LogBytes: 64 << 10, TailBytes: 1}
	}
	var err error
	m.host, err = host.Open(c)
	m.c.check(err)
	m.group, err = m.host.Join(1, config, m)
	m.c.check(err)
	m.host.Connect(m)
	m.c.After(loop.Between(m.c.Rand, 0, tick), m.tick)
}

// postpones has f run at the end of the process's pause, if it is paused.
func (m *member) postpones(f func()) bool {
	isPaused := m.pause != nil && m.pause() > 0
	if isPaused {
		m.c.After(m.pause(), f)
	}
	return isPaused
}

func (m *member) tick() {
	if m.postpones(m.tick) {
		return
	}
	m.c.After(tick, m.tick)
	if m.host.Sending() {
		m.step(host.PartSender)
	}
	m.step(host.PartShard)
}

func (m *member) step(p host.Part) {
	m.host.Step(p, m.c.Now)
	m.c.check(m.group.Err())
	m.calls = slices.DeleteFunc(m.calls, func(c call) bool {
		select {
		case <-c.done:
			m.c.After(0, c.then)
			return true
		default:
			return false
		}
	})
	m.wake()
}

func (m *member) wake() {
	for p := range host.PartCount {
		if m.due[p] || m.host.Idle(p) {
			continue
		}
		delay := 20 * time.Microsecond
		if p == host.PartWriter {
			delay = loop.Between(m.c.Rand, m.c.fsync/2, m.c.fsync*3/2)
		}
		if m.delays[p] != nil {
			delay += m.delays[p]()
		}
		m.due[p] = true
		m.c.After(delay, func() { m.stepDue(p) })
	}
}

func (m *member) stepDue(p host.Part) {
	if !m.postpones(func() { m.stepDue(p) }) {
		m.due[p] = false
		m.step(p)
	}
}

func (m *member) put(bytes int) operation {
	return func(then func()) {
		p := &host.Proposal{Data: make([]byte, host.HeaderBytes+bytes)}
		m.c.check(m.group.Propose(p))
		m.calls = append(m.calls, call{p.Done(), func() { _, err := m.group.Outcome(p); m.c.check(err); then() }})
		m.wake()
	}
}

func (m *member) get(then func()) {
	r, err := m.group.Read(host.Level{})
	m.c.check(err)
	m.calls = append(m.calls, call{r.Done(), func() { _, err := r.Index(); m.c.check(err); then() }})
	m.wake()
}

// crash isolates the member, and closes its connections after what it has sent.
func (m *member) crash() {
	m.isolated = true
	for _, other := range m.c.members {
		if other != m {
			m.streams[other.id].main.Send(1, func() { other.host.Unreachable(m.id); other.wake() })
		}
	}
}

func (m *member) term() raft.Term { return m.group.Status().Term }

// The member is its host's state machine.

func (m *member) Features() host.Features { return host.Features{} }

func (m *member) Apply([]host.Entry) error  { return nil }
func (m *member) Restore(r io.Reader) error { _, err := io.Copy(io.Discard, r); return err }

func (m *member) Snapshot() (func(io.Writer) error, error) {
	return func(w io.Writer) error { _, err := w.Write(make([]byte, m.stateBytes)); return err }, nil
}

// And its transport.

func (m *member) SetPeer(raft.NodeID, string) {}
func (m *member) Recheck()                    {}
func (m *member) Flush(raft.NodeID, bool)     {}

func (m *member) RoundTrip(to raft.NodeID) (time.Duration, bool) {
	return 2 * m.streams[to].main.Delay, to != m.id
}

func (m *member) IsBacklogged(to raft.NodeID) bool { return m.streams[to].main.Backlog() > 10*ms }

func (m *member) Queue(to raft.NodeID, p wire.Packet) {
	m.Send(to, p)
	if urgent := control.Copy(p.Message); urgent != nil && m.IsBacklogged(to) {
		m.transmit(&m.streams[to].control, to, wire.Packet{Group: p.Group, Message: urgent})
	}
}

func (m *member) Send(to raft.NodeID, p wire.Packet) {
	if _, ok := p.Message.(raft.InstallSnapshot); ok {
		m.transmit(&m.streams[to].bulk, to, p)
	} else {
		m.transmit(&m.streams[to].main, to, p)
	}
}

func (m *member) transmit(s *Stream, id raft.NodeID, p wire.Packet) {
	to := m.c.members[id-1]
	if m.isolated || to.isolated || m.cut[id] {
		return
	}
	b := wire.AppendPacket(nil, p)
	to.received += len(b)
	s.Send(len(b), func() {
		p, err := wire.DecodePacket(b)
		m.c.check(err)
		if !to.isolated {
			to.host.Receive(m.id, []wire.Packet{p})
			to.wake()
		}
	})
}
