package host

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/host/queue"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

const (
	testGroup = raft.GroupID(1)
	testTick  = 10 * time.Millisecond
)

// cluster is a set of members that the test steps by hand, with in-memory disks and a network that the test controls.
// Nothing happens by itself.
type cluster struct {
	walDisk bool // the members' WALs are on their own disks

	t          *testing.T
	members    []*member
	compaction CompactionOptions
	network    []message // sent and not delivered, oldest first

	durable  bool // the state machines are diskMachines
	soleCopy bool // and they use metadata-only snapshots
	// versioned selects the members whose state machines support command version 2; nil: none.
	versioned func(raft.NodeID) bool
	raft      raft.Config // for every member that starts from now on
	pending   int         // Config.PendingBytesMax
	promise   time.Duration
	lease     time.Duration
}

// message is a packet in flight.
type message struct {
	from, to raft.NodeID
	bytes    []byte
}

func (l message) packet(t *testing.T) wire.Packet {
	p, err := wire.DecodePacket(slices.Clone(l.bytes))
	if err != nil {
		t.Fatalf("a packet from n%d to n%d: %v", l.from, l.to, err)
	}
	return p
}

func (l message) message(t *testing.T) raft.Message { return l.packet(t).Message }

// member is one member of a cluster, over all its restarts.
type member struct {
	c       *cluster
	id      raft.NodeID
	cluster uint64 // the cluster ID that its directory is opened with
	fs      *memfs.FS
	starts  uint64
	clock   int64 // clock skew
	now     time.Duration
	stalled [PartCount]bool // parts that are not stepped
	log     bytes.Buffer

	host     *Host
	group    *Group
	machine  *recorder
	durable  *diskMachine  // wraps machine, if the cluster is durable
	files    *filesMachine // if set, it wraps durable at each start
	stopErrs []error       // the errors passed to OnStop
	notices  []Notice
}

// recorder is a state machine that records the commands that it applies.
type recorder struct {
	commands []string
	calls    int
	fail     error  // returned by the next call only
	during   func() // called once, in the next call
}

func (*recorder) Features() Features { return Features{} }

func (r *recorder) Apply(batch []Entry) error {
	r.calls++
	if f := r.during; f != nil {
		r.during = nil
		f()
	}
	if err := r.fail; err != nil {
		r.fail = nil
		return err
	}
	for i := range batch {
		r.commands = append(r.commands, string(batch[i].Command))
		if a := batch[i].Response; a != nil && batch[i].Command[0] != '-' { // "-" commands have no response
			a.Keep(fmt.Appendf(nil, "%s was number %d", batch[i].Command, len(r.commands)))
		}
	}
	return nil
}

func (r *recorder) Snapshot() (func(io.Writer) error, error) {
	commands := strings.Join(r.commands, "\n")
	return func(w io.Writer) error {
		_, err := io.WriteString(w, commands)
		return err
	}, nil
}

func (r *recorder) Restore(from io.Reader) error {
	b, err := io.ReadAll(from)
	r.commands = strings.Split(string(b), "\n")
	return err
}

func newCluster(t *testing.T, n int) *cluster {
	c := &cluster{t: t, raft: raft.Config{ElectionTicks: 20, HeartbeatTicks: 2}}
	for i := range n {
		id := raft.NodeID(i + 1)
		// The initial configuration has each member's incarnation, which is the first random number that a new member
		// draws. So no entry is needed to record it.
		incarnation := rand.New(rand.NewPCG(uint64(id), 1)).Uint64()
		c.raft.Configuration.Members = append(c.raft.Configuration.Members,
			raft.Member{ID: id, Suffrage: raft.Voter, Target: raft.Voter, Incarnation: incarnation})
		c.members = append(c.members, &member{c: c, id: id, cluster: 7, fs: memfs.New()})
	}
	t.Cleanup(func() {
		for _, m := range c.members {
			m.close()
		}
	})
	return c
}

// startAll starts every member.
func (c *cluster) startAll() *cluster {
	c.t.Helper()
	for _, m := range c.members {
		m.start()
	}
	return c
}

func (c *cluster) member(id raft.NodeID) *member { return c.members[id-1] }

func (m *member) config() Config {
	return Config{
		FS: m.fs, Dir: "data", ID: m.id, ClusterID: m.cluster, Epoch: uint64(max(0, int64(m.starts)<<32+m.clock)),
		Rand: rand.New(rand.NewPCG(uint64(m.id), m.starts)), Tick: testTick, PendingBytesMax: m.c.pending,
		Promise: m.c.promise, Lease: m.c.lease,
		Compaction: m.c.compaction,
		Log:        wal.Options{SegmentBytes: 64 << 10, OwnDisk: m.c.walDisk},
		Logger:     slog.New(slog.NewTextHandler(&m.log, nil)),
		Notify:     m.notice,
	}
}

// start starts or restarts the member.
func (m *member) start() {
	m.c.t.Helper()
	m.starts++
	m.now, m.stopErrs, m.machine = 0, nil, &recorder{}
	h, err := Open(m.config())
	if err != nil {
		m.c.t.Fatalf("n%d does not start: %v", m.id, err)
	}
	var machine Machine = m.machine
	if m.c.durable {
		if m.durable, err = openDiskMachine(m.fs); err != nil {
			m.c.t.Fatalf("n%d: %v", m.id, err)
		}
		machine, m.machine = m.durable, &m.durable.recorder
		if m.c.soleCopy {
			machine = soleMachine{m.durable}
		}
		if m.files != nil {
			m.files.soleMachine, machine = soleMachine{m.durable}, m.files
		}
	}
	if m.c.versioned != nil && m.c.versioned(m.id) {
		machine = versionedRecorder{m.machine}
	}
	if m.group, err = h.Join(testGroup, m.c.raft, machine); err != nil {
		m.c.t.Fatalf("n%d does not join: %v", m.id, err)
	}
	m.group.OnStop(func(err error) { m.stopErrs = append(m.stopErrs, err) })
	m.host = h
	h.Connect(testTransport{m})
}

// kill kills the process. The disk keeps all writes, and the network keeps the packets in flight.
func (m *member) kill() {
	m.host, m.group, m.fs = nil, nil, m.fs.KillClone()
}

// cutPower kills the process by a power failure. The disk keeps only what is durable.
func (m *member) cutPower() {
	m.host, m.group, m.fs = nil, nil, m.fs.CrashClone(memfs.CrashConfig{})
}

func (m *member) close() {
	if m.host != nil {
		if err := m.host.Close(); err != nil && m.host.Err() == nil {
			m.c.t.Errorf("n%d: close: %v", m.id, err)
		}
		m.host = nil
	}
}

// testTransport is a member's transport.
type testTransport struct{ m *member }

// These do nothing: all members are connected, and packets are not queued.
func (testTransport) SetPeer(raft.NodeID, string)                 {}
func (testTransport) Recheck()                                    {}
func (testTransport) Flush(raft.NodeID, bool)                     {}
func (testTransport) RoundTrip(raft.NodeID) (time.Duration, bool) { return 0, false }
func (testTransport) IsBacklogged(raft.NodeID) bool               { return false }

func (p testTransport) Queue(to raft.NodeID, packet wire.Packet) { p.Send(to, packet) }

func (p testTransport) Send(to raft.NodeID, packet wire.Packet) {
	c := p.m.c
	c.network = append(c.network, message{from: p.m.id, to: to, bytes: wire.AppendPacket(nil, packet)})
}

// died is the value that a hook panics with to kill the process in the middle of a step.
type died struct{}

// step has one part of a member process its inbox.
func (m *member) step(p Part) {
	defer func() {
		if r := recover(); r == (died{}) {
			m.host, m.group = nil, nil
		} else if r != nil {
			panic(r)
		}
	}()
	if m.host != nil {
		m.host.Step(p, m.now)
	}
}

// work steps a member's parts, except the stalled ones, until all are idle.
func (m *member) work() {
	for again := true; again; {
		again = false
		for p := PartShard; p < PartCount; p++ {
			if m.host != nil && !m.stalled[p] && !m.host.Idle(p) {
				m.step(p)
				again = true
			}
		}
	}
}

// settle steps all members and delivers their messages, until the cluster is idle.
func (c *cluster) settle() {
	c.t.Helper()
	for range 10_000 {
		for _, m := range c.members {
			if m.host != nil {
				m.work()
			}
		}
		if len(c.network) == 0 {
			return
		}
		c.deliver(c.network[0])
		c.network = c.network[1:]
	}
	c.t.Fatal("the members do not settle")
}

// settleOnce delivers the messages in flight and those that result, except snapshot chunks, which tests deliver
// themselves.
func (c *cluster) settleOnce() {
	c.t.Helper()
	for len(c.network) > 0 {
		l := c.network[0]
		c.network = c.network[1:]
		c.deliver(l)
		for _, m := range c.members {
			m.work()
		}
		chunks := take[raft.InstallSnapshot](c, 3)
		defer func() { c.network = append(c.network, chunks...) }()
	}
}

// deliver delivers a message, unless its receiver is down.
func (c *cluster) deliver(l message) {
	if m := c.member(l.to); m.host != nil {
		m.host.Receive(l.from, []wire.Packet{l.packet(c.t)})
	}
}

// take removes from the network the messages of type M to a member.
func take[M raft.Message](c *cluster, to raft.NodeID) (taken []message) {
	c.network = slices.DeleteFunc(c.network, func(l message) bool {
		_, ok := l.message(c.t).(M)
		if ok = ok && l.to == to; ok {
			taken = append(taken, l)
		}
		return ok
	})
	return taken
}

// tick ticks one member only.
func (m *member) tick() {
	m.now += testTick
	m.step(PartShard)
	m.step(PartSender)
	m.work()
}

// tickIsolated ticks a member while dropping its messages. It returns how many it has sent.
func (m *member) tickIsolated(ticks int) (sent int) {
	for range ticks {
		m.c.network = nil
		m.tick()
		sent += len(m.c.network)
	}
	return sent
}

// receive delivers a message from another member.
func (m *member) receive(from raft.NodeID, message raft.Message) {
	m.host.Receive(from, []wire.Packet{{Group: testGroup, Message: message}})
}

// pass ticks all members the given number of times.
func (c *cluster) pass(ticks int) {
	c.t.Helper()
	for range ticks {
		for _, m := range c.members {
			if m.host != nil {
				m.tick()
			}
		}
		c.settle()
	}
}

// elect makes a member leader. Only that member is ticked, so that the others do not campaign.
func (c *cluster) elect(id raft.NodeID) *member {
	c.t.Helper()
	m := c.member(id)
	for range 200 {
		if m.role() == raft.Leader {
			c.settle()
			return m
		}
		m.tick()
		c.settle()
	}
	c.t.Fatalf("n%d is not elected: %v", id, m.group.Status())
	return nil
}

// without runs do while a member is cut off from the others.
func (c *cluster) without(m *member, do func()) {
	host := m.host
	m.host = nil
	do()
	m.host = host
}

// depose makes the others elect a member while the old leader is partitioned from them.
func (c *cluster) depose(from, to raft.NodeID) {
	c.t.Helper()
	c.without(c.member(from), func() {
		for _, m := range c.members {
			if m.host != nil {
				m.host.Unreachable(from)
			}
		}
		c.elect(to)
	})
}

// isolate makes a member believe that there is no leader.
func (c *cluster) isolate(id raft.NodeID) *member {
	c.t.Helper()
	m := c.member(id)
	for range 100 {
		if m.group.Status().Leader == 0 {
			c.network = nil
			return m
		}
		m.tick()
		c.network = nil
	}
	c.t.Fatalf("n%d still has a leader: %v", id, m.group.Status())
	return nil
}

// join reconnects an isolated member, and waits until it knows the leader.
func (c *cluster) join(m *member) {
	c.t.Helper()
	for range 100 {
		if m.group.Status().Leader != 0 {
			return
		}
		c.pass(1)
	}
	c.t.Fatalf("n%d finds no leader: %v", m.id, m.group.Status())
}

func packetBytes(m raft.Message) []byte {
	return wire.AppendPacket(nil, wire.Packet{Group: testGroup, Message: m})
}

func (m *member) role() raft.Role { return m.group.Status().Role }
func (m *member) term() raft.Term { return m.group.Status().Term }

// propose submits a command.
func (m *member) propose(command string) *Proposal {
	m.c.t.Helper()
	p := newProposal(command)
	if err := m.group.Propose(p); err != nil {
		m.c.t.Fatalf("n%d: propose %q: %v", m.id, command, err)
	}
	return p
}

func newProposal(command string) *Proposal {
	return &Proposal{Data: append(make([]byte, HeaderBytes), command...)}
}

// outcome describes a proposal's outcome so far.
func (m *member) outcome(p *Proposal) string {
	if !isClosed(p.Done()) {
		return "waits"
	}
	i, err := m.group.Outcome(p)
	return describe(i, err)
}

// describe formats an outcome for the test tables, by what a caller can distinguish.
func describe(i raft.Index, err error) string {
	if err == nil {
		return fmt.Sprintf("applied at %d", i)
	}
	var is []string
	for _, known := range []struct {
		err  error
		name string
	}{
		{ErrNotCommitted, "not committed"}, {ErrUnknownOutcome, "unknown"}, {ErrNoLeader, "no leader"},
		{ErrOverloaded, "overloaded"}, {ErrTooLarge, "too large"}, {ErrClosed, "closed"}, {ErrFailed, "failed"},
		{ErrSessionExpired, "session expired"},
	} {
		if errors.Is(err, known.err) {
			is = append(is, known.name)
		}
	}
	if len(is) == 0 {
		return err.Error()
	}
	return strings.Join(is, ", ")
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func (m *member) read() *Read { return m.readAt(Linearizable) }

func (m *member) readAt(level Level) *Read {
	m.c.t.Helper()
	r, err := m.group.Read(level)
	if err != nil {
		m.c.t.Fatalf("n%d: read: %v", m.id, err)
	}
	return r
}

// result describes a read's result so far.
func result(r *Read) string {
	if !isClosed(r.Done()) {
		return "waits"
	}
	i, err := r.Index()
	if err != nil {
		return describe(i, err)
	}
	return fmt.Sprintf("as of %d", i)
}

func expect[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: %v, want %v", what, got, want)
	}
}

// expectApplied checks the commands that the running members have applied.
func (c *cluster) expectApplied(want ...string) {
	c.t.Helper()
	for _, m := range c.members {
		if m.host != nil && !slices.Equal(m.machine.commands, want) {
			c.t.Errorf("n%d has applied %q, want %q", m.id, m.machine.commands, want)
		}
	}
}

// queued returns the items in an inbox.
func queued[T any](q *queue.Inbox[T]) []T {
	items, _, _ := q.Peek()
	return items
}

// Tests step all parts in one goroutine, so they may look behind the interfaces.
func (h *Host) shardState() *Shard                { return h.shard.shardDriver.(*Shard) }
func (g *Group) onShard() *shardGroup             { return g.host.shardState().byHandle[g] }
func (g *Group) onApplier() *applierGroup         { return g.applier.(*applierGroup) }
func (g *Group) onSnapshotter() *snapshotterGroup { return g.snapshotter.(*snapshotterGroup) }
