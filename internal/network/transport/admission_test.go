package transport

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// The advertised address is the configured one, or else one that can be dialed.
func TestAdvertise(t *testing.T) {
	for _, c := range []struct{ advertise, own, listen, want string }{
		{"a:1", "b:1", "c:1", "a:1"},
		{"", "b:1", "c:1", "b:1"},
		{"", "", "c:1", "c:1"},
		{"", "", "10.0.0.1:7", "10.0.0.1:7"},
		{"", "0.0.0.0:1", "c:1", "c:1"},
		{"", strings.Repeat("b", 300) + ":1", "c:1", "c:1"},
		{"", "", ":7", ""},
		{"", "", "0.0.0.0:7", ""},
		{"", "", "[::]:7", ""},
		{"", "", "[::1]:7", "[::1]:7"},
	} {
		inMemory(t, func(t *testing.T, n *memory) {
			l, _ := n.listen("n2:1")
			m, err := tryStart(t, 1, func(config *Config) {
				config.Advertise, config.Listen = c.advertise, c.listen
				config.Peers = map[raft.NodeID]string{2: "n2:1"}
				if c.own != "" {
					config.Peers[1] = c.own
				}
			}, network{listen: n.listen, dial: n.dial})
			if err != nil {
				t.Fatalf("%+v: %v", c, err)
			}
			conn, err := l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			h, err := wire.ReadHello(conn)
			if err != nil || h.Address != c.want {
				t.Errorf("%+v: hello with %q, %v", c, h.Address, err)
			}
			conn.Close()
			m.Close()
		})
	}
	tooLong := strings.Repeat("n", 254) + ":7"
	for _, wrong := range []string{"n1", ":7", "0.0.0.0:7", "[::]:7", "n1:0", "n1:", "n 1:7", tooLong} {
		_, err := tryStart(t, 1, func(c *Config) { c.Advertise = wrong }, tcp())
		if err == nil || !strings.Contains(err.Error(), "Config.Advertise") {
			t.Errorf("%q: %v", wrong, err)
		}
	}
}

var errWiped = errors.New("its data directory was wiped; add it under a new id")

// wipedSet provides an Admit that rejects incarnation 1 of each member added to it.
type wipedSet struct {
	mu  sync.Mutex
	ids map[raft.NodeID]bool
}

func (w *wipedSet) add(id raft.NodeID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ids == nil {
		w.ids = map[raft.NodeID]bool{}
	}
	w.ids[id] = true
}

func (w *wipedSet) admit(id raft.NodeID, incarnation uint64) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ids[id] && incarnation == 1 {
		return errWiped
	}
	return nil
}

// Recheck closes only the connections that are now rejected, in both directions, and drops rejected guests.
func TestRecheck(t *testing.T) {
	var w wipedSet
	peer, other := newFakePeer(t), newFakePeer(t)
	m := start1(t, 1, func(c *Config) {
		c.Admit = w.admit
		c.Peers = map[raft.NodeID]string{2: peer.address(), 3: other.address()}
	})
	accept := func(l fakePeer, incarnation uint64) fake {
		f, _ := l.acceptHello()
		f.write(wire.AppendHelloReply(nil,
			wire.HelloReply{Verdict: wire.Accepted, Boot: 1, Incarnation: incarnation, FrameBytesMax: 1 << 20}))
		return f
	}
	handshake := func(id raft.NodeID, incarnation uint64, class wire.Class) fake {
		return dialAs(t, m, wire.Hello{
			ClusterID: cluster, From: id, To: 1, Boot: 1, Incarnation: incarnation, Class: class,
		}).mustAccept()
	}
	outs := []fake{accept(peer, 1), accept(other, 1)}
	m.waitConnected(t, 2)
	m.waitConnected(t, 3)
	m.Send(2, chunk(1))
	outs = append(outs, accept(peer, 1))
	eventually(t, "the bulk connection is there", func() bool { return m.peer(t, 2).Bulk.Connected })
	ins := []fake{
		handshake(2, 1, wire.Main), handshake(2, 2, wire.Bulk), handshake(3, 1, wire.Main), handshake(4, 1, wire.Main),
		handshake(5, 1, wire.Bulk),
	}

	m.Recheck()
	for i := range ins {
		ins[i].write(frameOf())
	}
	w.add(2)
	w.add(4)
	m.Recheck()
	for _, f := range []fake{outs[0], outs[2], ins[0], ins[3]} {
		f.waitClosed()
	}
	if p := m.peer(t, 2); p.Guest {
		t.Errorf("peer %+v", p)
	}
	eventually(t, "the cause is known", func() bool { return m.peer(t, 2).LastErr == errWiped })
	if _, ok := m.guest(4); ok {
		t.Error("a rejected guest was not dropped")
	}
	for i, id := range []raft.NodeID{2, 3, 5} { // other incarnations and members stay connected
		f := []fake{ins[1], ins[2], ins[4]}[i]
		if p := []wire.Packet{chunk(1), numbered(1), chunk(2)}[i]; true {
			f.write(frameOf(p))
			if d := m.next(t); d.from != id || !reflect.DeepEqual(d.packet, p) {
				t.Errorf("got a %T of n%d", d.packet.Message, d.from)
			}
		}
	}
	if p := m.peer(t, 3); !p.Connected || p.Breaks != 0 {
		t.Errorf("peer %+v", p)
	}
	f := dialAs(t, m, wire.Hello{ClusterID: cluster, From: 4, To: 1, Incarnation: 1})
	if a := f.readResponse(); a.Verdict != wire.WrongIncarnation || a.Reason != errWiped.Error() {
		t.Errorf("response %+v", a)
	}
	if _, ok := m.guest(4); ok {
		t.Error("a rejected hello created a guest")
	}
}

// A rejected guest is dropped even if it currently has no connection.
func TestRecheckEndsAbsentGuests(t *testing.T) {
	inMemory(t, func(t *testing.T, n *memory) {
		var rejecting atomic.Bool
		m, err := tryStart(t, 1, func(c *Config) {
			c.Listen = "n1:1"
			c.Admit = func(raft.NodeID, uint64) error {
				if rejecting.Load() {
					return errWiped
				}
				return nil
			}
		}, network{listen: n.listen, dial: n.dial})
		if err != nil {
			t.Fatal(err)
		}
		n.handshake(t, m, 2, "n2:1").Close()
		synctest.Wait()
		m.Recheck()
		if _, ok := m.guest(2); !ok {
			t.Fatal("no guest")
		}
		rejecting.Store(true)
		m.Recheck()
		m.expectNoPeers(t)
	})
}

// A connection is rejected even if the configuration changes during its handshake, where Recheck misses it.
func TestAdmitIsAskedAgain(t *testing.T) {
	var asked atomic.Int64
	l := newFakePeer(t)
	m := start1(t, 1, func(c *Config) {
		c.Admit = func(peer raft.NodeID, _ uint64) error {
			if asked.Add(1)%2 == 0 {
				return errWiped
			}
			return nil
		}
	})
	f := dialAs(t, m, wire.Hello{ClusterID: cluster, From: 3, To: 1})
	if a := f.readResponse(); a.Verdict != wire.WrongIncarnation || a.Reason != errWiped.Error() || asked.Load() != 2 {
		t.Errorf("response %+v, Admit called %d times", a, asked.Load())
	}
	f.waitClosed()
	m.SetPeer(2, l.address())
	out, _ := l.acceptHello()
	out.accept()
	out.waitClosed()
	m.waitUnreachable(t, 2)
	if p := m.peer(t, 2); p.LastErr != errWiped {
		t.Errorf("peer %+v", p)
	}
}

// The handler is notified of each rejection of the main connection, with its reason, and of nothing else.
func TestHandlerIsNotifiedOfRejections(t *testing.T) {
	inMemory(t, func(t *testing.T, n *memory) {
		l, _ := n.listen("n2:1")
		m := n.start1(t, 1, "n1:1", map[raft.NodeID]string{2: "n2:1"})
		m.Send(2, chunk(1))
		said := 0
		verdict := func(i int) wire.Verdict { // cycles through the rejecting verdicts
			if i >= int(wire.QueryResult) {
				i++
			}
			if i >= int(wire.Result) {
				i++
			}
			return wire.Verdict(i)
		}
		for range 10 {
			conn, err := l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			h, err := wire.ReadHello(conn)
			if err != nil {
				t.Fatal(err)
			}
			if h.Class == wire.Main {
				said++
				conn.Write(wire.AppendHelloReply(nil,
					wire.HelloReply{Verdict: verdict(said), Reason: fmt.Sprint("reason ", said)}))
			} else {
				conn.Write(wire.AppendHelloReply(nil, wire.HelloReply{Verdict: wire.WrongMember, Reason: "bulk"}))
				m.Send(2, chunk(1))
			}
			conn.Close()
			synctest.Wait()
			if len(m.refused) != said || len(m.unreachable) != said {
				t.Fatalf("notified of %d rejections and %d failures, want %d", len(m.refused), len(m.unreachable), said)
			}
		}
		for i := 1; i <= said; i++ {
			if got, want := <-m.refused, (refusedCall{2, verdict(i), fmt.Sprint("reason ", i)}); got != want {
				t.Errorf("got %+v, want %+v", got, want)
			}
		}
		conn, _ := l.Accept()
		conn.Close() // a missing response is not a rejection
		l.Close()
		time.Sleep(time.Minute)
		if len(m.refused) != 0 || said == 0 || said == 10 {
			t.Errorf("notified of %d more rejections, after %d of 10 responses", len(m.refused), said)
		}
	})
}

// Members of different clusters learn both cluster IDs, and what to do about it.
func TestClustersThatMeet(t *testing.T) {
	a := start1(t, 1, nil)
	b := start1(t, 2, func(c *Config) {
		c.ClusterID = 0xbad
		c.Peers = map[raft.NodeID]string{1: a.Addr()}
	})
	want := "cluster ID mismatch: member 1 is in cluster ba15a, member 2 in cluster bad; " +
		"correct the address that member 2 dialed, " +
		"or restart the misconfigured member with its own cluster's ID and members"
	select {
	case r := <-b.refused:
		if r != (refusedCall{1, wire.WrongCluster, want}) {
			t.Errorf("got %+v", r)
		}
	case <-time.After(waitTimeout):
		t.Fatal("no rejection was reported")
	}
	eventually(t, "both logs say it", func() bool { return a.logs.count(want) == 1 && b.logs.count(want) == 1 })
	if s := a.Stats(); len(s.Peers) != 0 {
		t.Errorf("a member of another cluster became a guest: %+v", s.Peers)
	}
}

// TestPreviousClusterID: members of the cluster that this member's directory belonged to before are rejected with a
// reason.
func TestPreviousClusterID(t *testing.T) {
	tr := &Transport{config: Config{
		ID: 0xfedcba9876543210, ClusterID: 9 << 60, PreviousIDs: []uint64{7 << 60, 8 << 60},
	}}
	tr.cluster.Store(tr.config.ClusterID)
	for cluster, want := range map[uint64]string{
		7 << 60: "was forced into a new cluster, 9000000000000000",
		8 << 60: "was forced into a new cluster",
		5 << 60: "cluster ID mismatch",
	} {
		verdict, err := tr.checkHello(nil, wire.Hello{ClusterID: cluster, From: 0xfedcba9876543211, To: tr.config.ID})
		if verdict != wire.WrongCluster || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("cluster %x: %v, %v; want %q", cluster, verdict, err, want)
		} else if strings.Contains(err.Error(), "rejoin") { // the rejected member may have the quorum
			t.Errorf("cluster %x: one member's view gives destructive advice: %v", cluster, err)
		} else if n := len(err.Error()); n > 512 { // the limit of a response's reason
			t.Errorf("cluster %x: the reason has %d bytes, and would be cut", cluster, n)
		}
	}
}
