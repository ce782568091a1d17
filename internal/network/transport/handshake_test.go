package transport

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// Each invalid hello is rejected with a verdict and a reason, which are sent to the dialer and logged once.
func TestHelloIsRejected(t *testing.T) {
	m := start1(t, 2, func(c *Config) {
		c.Peers = map[raft.NodeID]string{1: "127.0.0.1:1", 3: "127.0.0.1:1"}
		c.Admit = func(peer raft.NodeID, incarnation uint64) error {
			if peer == 9 {
				return fmt.Errorf("%w: n9 was removed; erase its data directory and add it as a new member",
					ErrUnknownSender)
			}
			if peer == 3 && incarnation != 7 {
				return fmt.Errorf("n3 has lost its data directory, incarnation %d instead of 7; add it as a new member",
					incarnation)
			}
			return nil
		}
	})
	right := wire.Hello{ClusterID: cluster, From: 1, To: 2, Incarnation: 1, Boot: 1}
	laterVersion := wire.AppendHello(nil, right)
	laterVersion[4] = 2
	laterVersion = withChecksum(laterVersion)
	for _, c := range []struct {
		name    string
		hello   []byte
		verdict wire.Verdict
		reason  string
	}{
		{"other cluster", hello(right, func(h *wire.Hello) { h.ClusterID = 0xbad }), wire.WrongCluster,
			"cluster ID mismatch: member 2 is in cluster ba15a, member 1 in cluster bad"},
		{"other member", hello(right, func(h *wire.Hello) { h.To = 4 }), wire.WrongMember, "this is member 2, not 4"},
		{"unknown sender", hello(right, func(h *wire.Hello) { h.From = 9 }), wire.UnknownSender,
			"n9 was removed; erase"},
		{"own id", hello(right, func(h *wire.Hello) { h.From = 2 }), wire.UnknownSender, "duplicate member ID"},
		{"nobody", hello(right, func(h *wire.Hello) { h.From = 0 }), wire.UnknownSender, "IDs start at 1"},
		{"wiped", hello(right, func(h *wire.Hello) { h.From, h.Incarnation = 3, 8 }), wire.WrongIncarnation,
			"n3 has lost its data directory"},
		{"later version", laterVersion, wire.WrongVersion, "2, this member speaks 1"},
	} {
		for range 3 {
			f := dialRaw(t, m)
			f.write(c.hello)
			if a := f.readResponse(); a.Verdict != c.verdict || !strings.Contains(a.Reason, c.reason) {
				t.Errorf("%s: response %+v, want %v with %q", c.name, a, c.verdict, c.reason)
			}
			f.waitClosed()
		}
		eventually(t, "a log line for "+c.name, func() bool { return m.logs.count(c.reason) > 0 })
		if n := m.logs.count(c.reason); n != 1 {
			t.Errorf("%s: %d log lines for three rejections", c.name, n)
		}
	}
	dialAs(t, m, right).mustAccept()
	dialAs(t, m, wire.Hello{ClusterID: cluster, From: 3, To: 2, Incarnation: 7}).mustAccept()
	if s := m.Stats(); s.Rejected != 21 || len(s.Peers) != 2 {
		t.Errorf("%d rejections counted, want 21; %d peers, want 2", s.Rejected, len(s.Peers))
	}
}

func hello(h wire.Hello, change func(*wire.Hello)) []byte {
	change(&h)
	return wire.AppendHello(nil, h)
}

// withChecksum recomputes the checksum at the end of b.
func withChecksum(b []byte) []byte {
	n := len(b) - 4
	return binary.LittleEndian.AppendUint32(bytes.Clone(b[:n]), crc32.Checksum(b[:n], castagnoli))
}

// Two members that reject each other log the cause once, keep retrying, and connect when it is fixed.
func TestRejectedDialerTriesOn(t *testing.T) {
	var known atomic.Bool
	a := start1(t, 1, func(c *Config) {
		c.Admit = func(raft.NodeID, uint64) error {
			if known.Load() {
				return nil
			}
			return fmt.Errorf("%w: n2 is not known here", ErrUnknownSender)
		}
	})
	b := start1(t, 2, func(c *Config) { c.Peers = map[raft.NodeID]string{1: a.Addr()} })
	eventually(t, "the rejection is reported", func() bool {
		err := b.peer(t, 1).LastErr
		return err != nil && strings.Contains(err.Error(),
			"rejected, unknown sender: connections from this member are rejected: n2 is not known here")
	})
	eventually(t, "three attempts", func() bool { return b.peer(t, 1).Breaks >= 3 })
	b.waitUnreachable(t, 1)
	if n := b.logs.count("unknown sender"); n != 1 {
		t.Errorf("%d log lines for the rejections:\n%s", n, b.logs)
	}
	known.Store(true)
	a.SetPeer(2, b.Addr())
	b.waitConnected(t, 1)
	a.waitConnected(t, 2)
}

// A member rejects a peer whose data directory is not the one it knows, whichever of them dials.
func TestAdmitIsAskedWhenDialling(t *testing.T) {
	l := newFakePeer(t)
	m := start1(t, 1, func(c *Config) {
		c.Peers = map[raft.NodeID]string{2: l.address()}
		c.Incarnation = 77
		c.Admit = func(raft.NodeID, uint64) error { return errors.New("wiped") }
	})
	f, h := l.acceptHello()
	if h.ClusterID != cluster || h.From != 1 || h.To != 2 || h.Incarnation != 77 || h.Boot == 0 {
		t.Errorf("hello %+v", h)
	}
	f.accept()
	f.waitClosed()
	m.waitUnreachable(t, 2)
	if p := m.peer(t, 2); p.Connected || p.LastErr == nil || p.LastErr.Error() != "wiped" {
		t.Errorf("peer %+v", p)
	}
}

// A peer that accepts and then stays silent or disconnects is unreachable. The cause distinguishes the two.
func TestNoResponse(t *testing.T) {
	inMemory(t, func(t *testing.T, n *memory) {
		l := n.newFakePeer(t, "n2:1")
		m := n.start(t, 1, "n1:1", func(c *Config) {
			c.Peers = map[raft.NodeID]string{2: l.address()}
			c.HandshakeTimeout = 100 * time.Millisecond
		})
		f, _ := l.acceptHello()
		m.waitUnreachable(t, 2)
		f.waitClosed()
		if err := m.peer(t, 2).LastErr; fmt.Sprint(err) != "no handshake response within 100ms" {
			t.Errorf("cause %v", err)
		}
		for m.logs.count("it closed the connection during the handshake") == 0 { // one may have timed out before
			f, _ = l.acceptHello()
			f.Close()
			m.waitUnreachable(t, 2)
		}
	})
}

// Unidentified clients that send garbage or nothing lose their connection, and affect no other.
func TestHostileUnidentifiedConnections(t *testing.T) {
	t.Parallel()
	ms := startAll(t, 2, func(c *Config) { c.HandshakeTimeout = 200 * time.Millisecond })
	m := ms[0]
	before := ms[1].peer(t, 1).Breaks
	right := wire.AppendHello(nil, wire.Hello{ClusterID: cluster, From: 2, To: 1})
	for name, b := range map[string][]byte{
		"web browser":    []byte("GET / HTTP/1.1\r\nHost: n1\r\n\r\n"),
		"zeros":          make([]byte, 10_000),
		"long hello":     append([]byte("BLSh\x01\x00\xff\xff"), make([]byte, 70_000)...),
		"wrong checksum": append(bytes.Clone(right[:len(right)-1]), right[len(right)-1]+1),
		"slow":           right[:7],
		"silent":         nil,
	} {
		t.Run(name, func(t *testing.T) {
			f := dialRaw(t, m)
			f.Write(b) // the other side may have disconnected already
			f.waitClosed()
		})
	}
	ms[1].Send(1, numbered(1))
	m.next(t)
	if p := ms[1].peer(t, 1); p.Breaks != before {
		t.Errorf("unidentified clients broke the members' connection: %+v", p)
	}
}

// A member can connect however many unidentified clients connect and send nothing.
func TestManyUnidentifiedConnections(t *testing.T) {
	m := start1(t, 1, func(c *Config) {
		c.HandshakeTimeout = time.Hour
		c.Peers = map[raft.NodeID]string{2: "127.0.0.1:1"}
	})
	var unidentified []fake
	for range unidentifiedMax + 10 {
		unidentified = append(unidentified, dialRaw(t, m))
	}
	for _, f := range unidentified[:10] {
		f.waitClosed()
	}
	dialAs(t, m, wire.Hello{ClusterID: cluster, From: 2, To: 1}).mustAccept()
	m.mu.Lock()
	defer m.mu.Unlock()
	if n := len(m.unidentified); n > unidentifiedMax {
		t.Errorf("%d unidentified connections are open; the limit is %d", n, unidentifiedMax)
	}
}

// A port that is in use gives a one-line error.
func TestTakenPort(t *testing.T) {
	a := start1(t, 1, nil)
	_, err := tryStart(t, 2, func(c *Config) { c.Listen = a.Addr() }, tcp())
	want := "transport: cannot listen on " + a.Addr() + " for peers: bind: "
	var cause syscall.Errno // its text depends on the system
	if !errors.As(err, &cause) || !oserr.Is(cause, syscall.EADDRINUSE) || err.Error() != want+cause.Error() {
		t.Errorf("error %v, want %s", err, want)
	}
}

func TestConfigIsChecked(t *testing.T) {
	for want, change := range map[string]func(*Config){
		"Config.ID is zero":                func(c *Config) { c.ID = 0 },
		"Config.Listen is empty":           func(c *Config) { c.Listen = "" },
		"Config.OutboxBytesMax is -1":      func(c *Config) { c.OutboxBytesMax = -1 },
		"Config.FrameBytesMax is -1":       func(c *Config) { c.FrameBytesMax = -1 },
		"IdleTimeout -1s":                  func(c *Config) { c.IdleTimeout = -time.Second },
		`Config.Peers has member 0 at "x"`: func(c *Config) { c.Peers = map[raft.NodeID]string{0: "x"} },
		"cannot listen on nonsense":        func(c *Config) { c.Listen = "nonsense" },
	} {
		if m, err := tryStart(t, 1, change, tcp()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, %v; want %q", m, err, want)
		}
	}
}

// The listener keeps accepting after errors such as running out of file descriptors.
func TestAcceptSurvivesErrors(t *testing.T) {
	t.Parallel()
	n := tcp()
	var l *failingListener
	n.listen = func(address string) (net.Listener, error) {
		inner, err := net.Listen("tcp", address)
		l = &failingListener{inner, 3}
		return l, err
	}
	m, err := tryStart(t, 1, func(c *Config) { c.Peers = map[raft.NodeID]string{2: "127.0.0.1:1"} }, n)
	if err != nil {
		t.Fatal(err)
	}
	dialAs(t, m, wire.Hello{ClusterID: cluster, From: 2, To: 1}).mustAccept()
	if n := m.logs.count("too many open files"); n != 1 {
		t.Errorf("%d log lines of three errors", n)
	}
}

type failingListener struct {
	net.Listener
	failures int
}

func (l *failingListener) Accept() (net.Conn, error) {
	if l.failures > 0 {
		l.failures--
		return nil, &net.OpError{Op: "accept", Err: errors.New("too many open files")}
	}
	return l.Listener.Accept()
}

// TestClusterMismatchLog: entrypoint scripts written for etcd wait for this attribute.
func TestClusterMismatchLog(t *testing.T) {
	other := start1(t, 1, func(c *Config) { c.ClusterID++ })
	m := start1(t, 2, func(c *Config) { c.Peers = map[raft.NodeID]string{1: other.Addr()} })
	eventually(t, "the mismatch is logged", func() bool { return m.logs.count(`error="cluster ID mismatch"`) > 0 })
}

// A member that stops while it opens a peer stream closes the connection with unread data, which resets it.
func TestResetBeforeStreamIsNoRejection(t *testing.T) {
	m := start1(t, 2, func(*Config) {})
	f := dialRaw(t, m)
	f.write(wire.AppendHello(nil, wire.Hello{Address: wire.AboutPeerStreams}))
	f.readResponse()
	f.Conn.(*net.TCPConn).SetLinger(0)
	f.Close()
	eventually(t, "the handshake has ended", func() bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		return len(m.unidentified) == 0
	})
	m.Close() // waits for the connection's goroutine
	if n := m.RejectedCount(); n != 0 {
		t.Errorf("%d connections were rejected", n)
	}
}
