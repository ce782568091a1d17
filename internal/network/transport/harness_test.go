package transport

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/stamp"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

const (
	cluster = 0xba15a
	// waitTimeout bounds a test's wait for an expected event. A passing test never waits that long.
	waitTimeout = 30 * time.Second
)

// member is a transport under test, with a handler that forwards the calls it receives.
type member struct {
	*Transport
	id          raft.NodeID
	got         chan delivery
	unreachable chan raft.NodeID
	refused     chan refusedCall
	logs        *logs
}

type delivery struct {
	from   raft.NodeID
	packet wire.Packet
}

// refusedCall holds the arguments of Handler.Refused.
type refusedCall struct {
	peer    raft.NodeID
	verdict wire.Verdict
	reason  string
}

type handler struct {
	ctx context.Context
	m   *member
}

func (h handler) Receive(from raft.NodeID, batch []wire.Packet) {
	for _, p := range batch {
		select {
		case h.m.got <- delivery{from, p}:
		case <-h.ctx.Done():
			return
		}
	}
}

func (handler) Stamps() stamp.Tracker { return nil }

func (h handler) Unreachable(peer raft.NodeID) {
	select {
	case h.m.unreachable <- peer:
	default: // no test counts beyond the channel's capacity
	}
}

func (h handler) Rejected(peer raft.NodeID, verdict wire.Verdict, reason string) {
	select {
	case h.m.refused <- refusedCall{peer, verdict, reason}:
	default:
	}
}

// start1 starts a member without peers, unless change adds some.
func start1(t testing.TB, id raft.NodeID, change func(*Config)) *member {
	t.Helper()
	m, err := tryStart(t, id, func(c *Config) {
		// With the defaults, a stalled host breaks connections. These outlast waitClosed, so they cannot satisfy it.
		c.HandshakeTimeout, c.IdleTimeout = 2*waitTimeout, 2*waitTimeout
		if change != nil {
			change(c)
		}
	}, tcp())
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func tryStart(t testing.TB, id raft.NodeID, change func(*Config), n network) (*member, error) {
	ctx, cancel := context.WithCancel(context.Background())
	m := &member{id: id, got: make(chan delivery, 16), unreachable: make(chan raft.NodeID, 1000),
		refused: make(chan refusedCall, 1000), logs: &logs{}}
	c := Config{ID: id, ClusterID: cluster, Listen: "127.0.0.1:0", Logger: slog.New(slog.NewTextHandler(m.logs, nil))}
	if change != nil {
		change(&c)
	}
	var err error
	if m.Transport, err = start(c, handler{ctx, m}, n); err != nil {
		cancel()
		return nil, err
	}
	t.Cleanup(func() {
		cancel()
		m.Close()
		if t.Failed() {
			t.Logf("log of n%d:\n%s", id, m.logs)
		}
	})
	return m, nil
}

// startAll starts members 1 to n that know each other.
func startAll(t testing.TB, n int, change func(*Config)) []*member {
	t.Helper()
	var ms []*member
	for i := range n {
		ms = append(ms, start1(t, raft.NodeID(i+1), change))
	}
	for _, m := range ms {
		for _, p := range ms {
			m.SetPeer(p.id, p.Addr())
		}
	}
	for _, m := range ms {
		for _, p := range ms {
			if m != p {
				m.waitConnected(t, p.id)
			}
		}
	}
	return ms
}

// next returns the next packet delivered to the member.
func (m *member) next(t testing.TB) delivery {
	t.Helper()
	select {
	case d := <-m.got:
		return d
	case <-time.After(waitTimeout):
		t.Fatalf("n%d received nothing; its log:\n%s", m.id, m.logs)
		panic("unreachable")
	}
}

func (m *member) waitUnreachable(t testing.TB, peer raft.NodeID) {
	t.Helper()
	for {
		select {
		case id := <-m.unreachable:
			if id == peer {
				return
			}
		case <-time.After(waitTimeout):
			t.Fatalf("n%d was not notified that n%d is unreachable; its log:\n%s", m.id, peer, m.logs)
		}
	}
}

func (m *member) peer(t testing.TB, id raft.NodeID) PeerStats {
	t.Helper()
	for _, p := range m.Stats().Peers {
		if p.ID == id {
			return p
		}
	}
	t.Fatalf("n%d has no peer n%d", m.id, id)
	panic("unreachable")
}

func (m *member) waitConnected(t testing.TB, id raft.NodeID) {
	t.Helper()
	eventually(t, fmt.Sprintf("n%d is connected to n%d", m.id, id), func() bool { return m.peer(t, id).Connected })
}

func eventually(t testing.TB, what string, cond func() bool) {
	t.Helper()
	poll := time.NewTicker(time.Millisecond)
	defer poll.Stop()
	for end := time.Now().Add(waitTimeout); !cond(); <-poll.C {
		if time.Now().After(end) {
			t.Fatalf("did not happen: %s", what)
		}
	}
}

// logs collects log lines.
type logs struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logs) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(b)
}

func (l *logs) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

func (l *logs) count(s string) int { return strings.Count(l.String(), s) }

// numbered is a packet that can be distinguished from others.
func numbered(n int) wire.Packet {
	return wire.Packet{Group: 5, Message: raft.ReadIndex{Term: 1, Seq: uint64(n)}}
}

// entries is an AppendEntries of n entries of dataBytes each.
func entries(n, dataBytes int) wire.Packet {
	m := raft.AppendEntries{Term: 2, LeaderID: 1, PrevLogIndex: 10, PrevLogTerm: 1}
	for i := range n {
		var data []byte
		if dataBytes > 0 {
			data = bytes.Repeat([]byte{byte(i)}, dataBytes)
		}
		m.Entries = append(m.Entries, raft.Entry{Term: 2, Index: raft.Index(11 + i), Data: data})
	}
	return wire.Packet{Group: 5, Message: m}
}

// fake is the other end of a connection, driven by the test.
type fake struct {
	t *testing.T
	net.Conn
}

// dialAs connects to m as a peer would, up to the hello.
func dialAs(t *testing.T, m *member, h wire.Hello) fake {
	t.Helper()
	f := dialRaw(t, m)
	f.write(wire.AppendHello(nil, h))
	return f
}

func dialRaw(t *testing.T, m *member) fake {
	t.Helper()
	conn, err := net.Dial("tcp", m.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(waitTimeout))
	return fake{t, conn}
}

func (f fake) write(b []byte) {
	f.t.Helper()
	if _, err := f.Write(b); err != nil {
		f.t.Fatal(err)
	}
}

func (f fake) readResponse() wire.HelloReply {
	f.t.Helper()
	a, err := wire.ReadHelloReply(f)
	if err != nil {
		f.t.Fatal(err)
	}
	return a
}

func (f fake) mustAccept() fake {
	f.t.Helper()
	if a := f.readResponse(); a.Verdict != wire.Accepted {
		f.t.Fatalf("response %+v", a)
	}
	return f
}

// waitClosed reads until the other side closes the connection.
func (f fake) waitClosed() {
	f.t.Helper()
	var b [512]byte
	for {
		if _, err := f.Read(b[:]); err != nil {
			if ne, ok := err.(net.Error); ok && ne.Timeout() {
				f.t.Fatal("the connection was not closed")
			}
			return
		}
	}
}

// fakePeer listens as a peer would. The test accepts connections explicitly.
type fakePeer struct {
	t *testing.T
	net.Listener
}

func newFakePeer(t *testing.T) fakePeer {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return fakePeer{t, l}
}

func (l fakePeer) address() string { return l.Addr().String() }

// acceptHello accepts a connection and reads the hello.
func (l fakePeer) acceptHello() (fake, wire.Hello) {
	l.t.Helper()
	defer time.AfterFunc(waitTimeout, func() { l.Close() }).Stop() // a memoryListener has no deadline
	conn, err := l.Accept()
	if err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(waitTimeout))
	h, err := wire.ReadHello(conn)
	if err != nil {
		l.t.Fatal(err)
	}
	return fake{l.t, conn}, h
}

func (f fake) accept() {
	f.t.Helper()
	f.write(wire.AppendHelloReply(nil, wire.HelloReply{Verdict: wire.Accepted, Boot: 1, FrameBytesMax: 1 << 20}))
}

// frameOf returns the packets as an outbox frames them.
func frameOf(packets ...wire.Packet) []byte {
	var o outbox
	o.init(1<<30, 1<<30)
	for _, p := range packets {
		o.put(p)
	}
	o.ping = len(packets) == 0
	b, _ := o.take(nil)
	seal(b)
	return b
}

func newSilentLogger() *slog.Logger { return slog.New(slog.DiscardHandler) }
