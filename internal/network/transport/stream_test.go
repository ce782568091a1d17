package transport

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// dialStream opens a peer stream from one member to another, whose application accepts it.
func dialStream(t *testing.T, from, to *member) (here, there net.Conn) {
	t.Helper()
	l := to.Listener()
	here, err := from.Dial(t.Context(), to.id)
	if err != nil {
		t.Fatal(err)
	}
	if there, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	return here, there
}

// expectEnd checks that the other side or the transport has closed the stream.
func expectEnd(t *testing.T, what string, conns ...net.Conn) {
	t.Helper()
	for _, c := range conns {
		c.SetReadDeadline(time.Now().Add(waitTimeout))
		if n, err := c.Read(make([]byte, 1)); err == nil || isTimeout(err) {
			t.Errorf("%s: the stream is still open: read %d bytes, %v", what, n, err)
		}
	}
}

// expectAlive checks that bytes written at one end can be read at the other.
func expectAlive(t *testing.T, here, there net.Conn) {
	t.Helper()
	for _, c := range [][2]net.Conn{{here, there}, {there, here}} {
		said, heard := []byte("hello"), make([]byte, 5)
		go c[0].Write(said)
		c[1].SetReadDeadline(time.Now().Add(waitTimeout))
		if _, err := io.ReadFull(c[1], heard); err != nil || string(heard) != string(said) {
			t.Fatalf("heard %q, %v", heard, err)
		}
		c[1].SetReadDeadline(time.Time{})
	}
}

// Both applications can exchange arbitrary data, even after the handshake timeout and without keepalives.
func TestPeerStream(t *testing.T) {
	inMemory(t, func(t *testing.T, n *memory) {
		one, two := n.start2(t)
		here, there := dialStream(t, one, two)
		back, from := dialStream(t, two, one)
		time.Sleep(time.Hour)
		expectAlive(t, here, there)
		expectAlive(t, back, from)
		here.Close()
		expectEnd(t, "closed by the other side", there)
		expectAlive(t, back, from)
		s := one.Stats()
		if s.Rejected != 0 || one.logs.count("rejected connection") != 0 ||
			two.logs.count("rejected connection") != 0 {
			t.Errorf("%+v\n%s%s", s, one.logs, two.logs)
		}
		two.Close()
		expectEnd(t, "after Close", back, from, there)
		one.Close()
		if _, err := one.Dial(t.Context(), 2); err != ErrClosed {
			t.Errorf("dialled after Close: %v", err)
		}
		if _, err := one.Listener().Accept(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("accepted after Close: %v", err)
		}
	})
}

// Dial is rejected before the first call of Listener, and after the listener was closed.
func TestNoListener(t *testing.T) {
	inMemory(t, func(t *testing.T, n *memory) {
		one, two := n.start2(t)
		expectRejected := func(when string) {
			t.Helper()
			_, err := one.Dial(t.Context(), 2)
			if err == nil || !strings.Contains(err.Error(), errNoListener.Error()) ||
				errors.Is(err, ErrNoPeerStreams) {
				t.Errorf("%s: %v", when, err)
			}
		}
		expectRejected("before Listener")
		l := two.Listener()
		if two.Listener() != l {
			t.Error("there are two listeners at once")
		}
		waits, err := one.Dial(t.Context(), 2)
		if err != nil {
			t.Fatal(err)
		}
		l.Close()
		expectEnd(t, "not accepted before the listener was closed", waits)
		if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("accepted from a listener that is closed: %v", err)
		}
		expectRejected("after it was closed")
		dialStream(t, one, two)
		if two.logs.count("rejected connection") != 0 {
			t.Errorf("it is no fault:\n%s", two.logs)
		}
	})
}

// A peer stream is admitted like any connection, and is closed once Admit rejects it.
func TestPeerStreamsAreAdmitted(t *testing.T) {
	var rejectedID atomic.Uint64
	ms := startAll(t, 3, func(c *Config) {
		c.Incarnation = uint64(c.ID)
		c.Admit = func(id raft.NodeID, incarnation uint64) error {
			if rejectedID.Load() == uint64(id) && incarnation == uint64(id) {
				return errWiped
			}
			return nil
		}
	})
	one, two, three := ms[0], ms[1], ms[2]
	here, there := dialStream(t, one, two)
	back, from := dialStream(t, two, one)
	also, other := dialStream(t, one, three)
	rejectedID.Store(2)
	one.Recheck()
	expectEnd(t, "outbound", here, there)
	expectEnd(t, "inbound", back, from)
	expectAlive(t, also, other)
	if _, err := one.Dial(t.Context(), 2); !errors.Is(err, errWiped) {
		t.Errorf("dialing a rejected member: %v", err)
	}
	if _, err := two.Dial(t.Context(), 1); err == nil || !strings.Contains(err.Error(), errWiped.Error()) {
		t.Errorf("dialing from a rejected member: %v", err)
	}
	two.SetPeer(1, "")
	rejectedID.Store(0)
	one.SetPeer(3, "")
	expectEnd(t, "with a peer that was removed", also, other)
}

// The configuration can change during a stream's handshake, where Recheck misses it.
func TestPeerStreamIsAdmittedAgain(t *testing.T) {
	for name, asked := range map[string]int64{"at the acceptor": 1, "at the dialer": 2} {
		t.Run(name, func(t *testing.T) {
			inMemory(t, func(t *testing.T, n *memory) {
				var asks atomic.Int64
				asks.Store(-1000)
				admit := func(raft.NodeID, uint64) error {
					if asks.Add(1) == 1 {
						return errWiped
					}
					return nil
				}
				two := n.start(t, 2, "n2:1", func(c *Config) {
					if asked == 1 {
						c.Admit = admit
					}
				})
				one := n.start(t, 1, "n1:1", func(c *Config) {
					c.Peers = map[raft.NodeID]string{2: "n2:1"}
					if asked == 2 {
						c.Admit = admit
					}
				})
				one.waitConnected(t, 2)
				synctest.Wait()
				two.Listener()
				asks.Store(asked - 2) // the acceptor also calls Admit first
				if c, err := one.Dial(t.Context(), 2); err == nil || !strings.Contains(err.Error(), errWiped.Error()) {
					t.Errorf("%v, %v", c, err)
				}
			})
		})
	}
}

// When a peer restarts, streams to its previous process are closed at once, without waiting for TCP.
func TestPeerStreamWithAnEarlierProcess(t *testing.T) {
	one := start1(t, 1, nil)
	l := one.Listener()
	hello := wire.Hello{ClusterID: cluster, From: 2, To: 1, Boot: 7, Class: wire.PeerStream}
	openStream := func() (fake, net.Conn) {
		f := dialAs(t, one, hello).mustAccept()
		c, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		return f, c
	}
	f, c := openStream()
	openStream()
	expectAlive(t, f, c)
	hello.Boot++
	openStream()
	expectEnd(t, "with the earlier process", c)
}

// The inbound streams per peer and the accept backlog are bounded. A peer that exceeds a limit is notified.
func TestPeerStreamsAreBounded(t *testing.T) {
	inMemory(t, func(t *testing.T, n *memory) {
		one, two := n.start2(t)
		three := n.start1(t, 3, "n3", map[raft.NodeID]string{1: "n1"})
		l := one.Listener()
		mustReject := func(from *member, why error) {
			t.Helper()
			if _, err := from.Dial(t.Context(), 1); err == nil || !strings.Contains(err.Error(), why.Error()) {
				t.Errorf("%v, want %v", err, why)
			}
		}
		mustDial := func(from *member) net.Conn {
			t.Helper()
			c, err := from.Dial(t.Context(), 1)
			if err != nil {
				t.Fatal(err)
			}
			return c
		}
		var last net.Conn
		for range backlogMax {
			last = mustDial(two)
		}
		mustReject(three, errBacklogFull)
		for range backlogMax {
			l.Accept()
		}
		mustReject(two, errPeerStreamsFull)
		mustDial(three)
		last.Close()
		synctest.Wait()
		mustReject(two, errPeerStreamsFull) // the application has to close it as well
		one.mu.Lock()
		peer := (*one.peers.Load())[2]
		one.mu.Unlock()
		for c := range peer.peerStreams {
			c.Close()
			break
		}
		mustDial(two)
		if n := one.logs.count("rejected connection"); n != 2 {
			t.Errorf("%d rejections were logged, want one for each of the two causes", n)
		}
	})
}

// A guest does not expire while it has a peer stream.
func TestPeerStreamWithAGuest(t *testing.T) {
	inMemory(t, func(t *testing.T, n *memory) {
		one := n.start1(t, 1, "n1:1", nil)
		two := n.start1(t, 2, "n2:1", map[raft.NodeID]string{1: "n1:1"})
		two.waitConnected(t, 1)
		two.SetPeer(1, "")
		here, there := dialStream(t, one, two)
		time.Sleep(time.Hour)
		expectAlive(t, here, there)
		if _, ok := one.guest(2); !ok {
			t.Error("the guest is gone")
		}
		here.Close()
		there.Close()
		time.Sleep(time.Minute)
		one.expectNoPeers(t)
		two.expectNoPeers(t)
	})
}

// Dial tries the peer's addresses in turn, honors its context, and returns descriptive errors.
func TestDialInVain(t *testing.T) {
	inMemory(t, func(t *testing.T, n *memory) {
		silent, _ := n.listen("silent:1")
		go func() {
			for {
				if _, err := silent.Accept(); err != nil {
					return
				}
			}
		}()
		defer silent.Close()
		foreign := n.start(t, 2, "stranger:1", func(c *Config) { c.ClusterID++ })
		foreign.Listener()
		three := n.start(t, 3, "three:1", func(*Config) {})
		three.Listener()
		one := n.start(t, 1, "n1:1", func(c *Config) {
			c.Peers = map[raft.NodeID]string{
				3: "silent:1", 4: "nowhere:1", 5: "silent:1", 6: "stranger:1", 7: "three:1",
			}
			c.KnownAddresses = map[raft.NodeID][]string{3: {"stranger:1", "three:1"}}
		})
		if c, err := one.Dial(t.Context(), 3); err != nil {
			t.Errorf("dialing the peer at its third address: %v", err)
		} else if c.Close() != nil {
			t.Error("it is closed already")
		}
		for to, want := range map[raft.NodeID]string{
			1: "is the local member", 2: "no address of member 2 is known", 4: "connection refused",
			5: "no response within 2s",
			6: "wrong cluster", 7: "wrong member",
		} {
			if _, err := one.Dial(t.Context(), to); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("member %d: %v, want %q", to, err, want)
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		started := time.Now()
		if _, err := one.Dial(ctx, 5); !errors.Is(err, context.DeadlineExceeded) || time.Since(started) != time.Second {
			t.Errorf("%v after %v", err, time.Since(started))
		}
		ended := make(chan error)
		go func() {
			_, err := one.Dial(context.Background(), 5)
			ended <- err
		}()
		synctest.Wait()
		one.Close()
		if err := <-ended; err == nil {
			t.Error("dialled by a member that is closed")
		}
	})
}

// An unidentified client that queries for peer streams and then sends nothing, or garbage, is handled like any other.
func TestHostilePeerStreams(t *testing.T) {
	inMemory(t, func(t *testing.T, n *memory) {
		one := n.start1(t, 1, "n1:1", nil)
		one.Listener()
		for name, next := range map[string][]byte{
			"nothing":            nil,
			"no hello":           []byte("GET / HTTP/1.1\r\n\r\n"),
			"no group":           wire.AppendHello(nil, wire.Hello{Address: "+group:x"}),
			"the question again": wire.AppendHello(nil, wire.Hello{Address: wire.AboutPeerStreams}),
		} {
			f := n.dialAs(t, one, wire.Hello{Address: wire.AboutPeerStreams})
			if a := f.readResponse(); a.Verdict != wire.QueryResult || a.Member != 1 || a.ClusterID != cluster {
				t.Errorf("%s: response %+v", name, a)
			}
			f.SetDeadline(time.Now().Add(waitTimeout))
			f.Write(next) // the other side may disconnect before it has read everything
			f.waitClosed()
		}
		f := n.dialAs(t, one, wire.Hello{Address: wire.AboutPeerStreams})
		f.readResponse()
		time.Sleep(time.Millisecond) // or the last rejection may not be counted yet
		before := one.Stats().Rejected
		f.Close() // it only wanted the response
		eventually(t, "the unidentified connection is gone", func() bool {
			one.mu.Lock()
			defer one.mu.Unlock()
			return len(one.unidentified) == 0
		})
		if s := one.Stats(); s.Rejected != before || len(s.Peers) != 0 {
			t.Errorf("%+v, %d rejected before", s, before)
		}
	})
}
