package transport

import (
	"context"
	"fmt"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// start starts a member with a Config that change adjusts.
func (n *memory) start(t *testing.T, id raft.NodeID, address string, change func(*Config)) *member {
	t.Helper()
	m, err := tryStart(t, id, func(c *Config) {
		c.Listen = address
		c.Serve = describes(id)
		change(c)
	}, network{listen: n.listen, dial: n.dial})
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// A peer that restarts at another address advertises it in its hello, and is dialed there. A later SetPeer with that
// address keeps the connection.
func TestPeerMoves(t *testing.T) {
	inMemory(t, func(t *testing.T, n *memory) {
		one := n.start(t, 1, "n1:1", func(c *Config) { c.Peers = map[raft.NodeID]string{2: "old:1"} })
		two := n.start(t, 2, "old:1", func(c *Config) { c.Peers = map[raft.NodeID]string{1: "n1:1"} })
		one.waitConnected(t, 2)
		two.waitConnected(t, 1)
		synctest.Wait()
		if one.ConnectedAt()[2] != "old:1" {
			t.Errorf("reached at %v before it moved", one.ConnectedAt())
		}
		two.Close()
		synctest.Wait() // or waitConnected could still see the old connection
		two = n.start(t, 2, "new:1", func(c *Config) { c.Peers = map[raft.NodeID]string{1: "n1:1"} })
		one.waitConnected(t, 2)
		synctest.Wait()
		if one.ConnectedAt()[2] != "new:1" {
			t.Errorf("reached at %v", one.ConnectedAt())
		}
		before := one.peer(t, 2).Breaks
		one.SetPeer(2, "new:1")
		one.Send(2, numbered(1))
		if d := two.next(t); d.packet != numbered(1) {
			t.Errorf("got %+v", d)
		}
		if p := one.peer(t, 2); !p.Connected || p.Breaks != before || p.Address != "new:1" {
			t.Errorf("the connection did not stay: %+v, %d breaks before", p, before)
		}
	})
}

// SetPeer's address is dialed before all others. If it is not reachable yet, the peer is only briefly disconnected.
func TestConfiguredAddressIsFirst(t *testing.T) {
	inMemory(t, func(t *testing.T, n *memory) {
		n.start(t, 2, "n2:1", func(c *Config) { c.ListenAlso, c.Advertise = []string{"n2:2"}, "n2:2" })
		one := n.start(t, 1, "n1:1", func(c *Config) {
			c.KnownAddresses = map[raft.NodeID][]string{2: {"n2:2"}}
			c.Peers = map[raft.NodeID]string{2: "n2:1"}
		})
		one.waitConnected(t, 2)
		synctest.Wait()
		if one.logs.count("address=n2:1") != 1 || one.logs.count("address=n2:2") != 0 {
			t.Error("not connected at SetPeer's address alone")
		}
		one.SetPeer(2, "nowhere:1")
		synctest.Wait()
		one.waitConnected(t, 2)
		if one.ConnectedAt()[2] != "n2:1" {
			t.Errorf("after SetPeer with an unreachable address, it is connected at %v", one.ConnectedAt())
		}
	})
}

// An address that now belongs to another member, of this cluster or another, costs only one attempt.
func TestAddressOfAnotherMember(t *testing.T) {
	inMemory(t, func(t *testing.T, n *memory) {
		n.start(t, 3, "three:1", func(c *Config) {})
		n.start(t, 2, "stranger:1", func(c *Config) { c.ClusterID = cluster + 1 })
		n.start(t, 2, "two:1", func(c *Config) {})
		one := n.start(t, 1, "n1:1", func(c *Config) {
			c.Peers = map[raft.NodeID]string{2: "three:1"}
			c.KnownAddresses = map[raft.NodeID][]string{2: {"stranger:1", "two:1"}}
		})
		one.waitConnected(t, 2)
		if one.logs.count("address=two:1") != 1 || len(one.refused) != 0 {
			t.Errorf("%d rejections were reported that did not come from the peer", len(one.refused))
		}
	})
}

// Members that have all moved find each other from a list of addresses without member IDs.
func TestSeek(t *testing.T) {
	inMemory(t, func(t *testing.T, n *memory) {
		current := []string{"new1:1", "new2:1", "new3:1", "nobody:1"}
		var ms []*member
		for id := range raft.NodeID(3) {
			ms = append(ms, n.start(t, id+1, current[id], func(c *Config) {
				c.Peers = map[raft.NodeID]string{1: "old1:1", 2: "old2:1", 3: "old3:1"}
				c.Seek = func(context.Context) []string { return current }
			}))
		}
		started := time.Now()
		for _, m := range ms {
			for id := range raft.NodeID(3) {
				if id+1 != m.id {
					m.waitConnected(t, id+1)
				}
			}
		}
		if took := time.Since(started); took > 2*time.Second {
			t.Errorf("it took %v", took)
		}
	})
}

// A member without peers that is not at its configured address handshakes with the members that it discovers.
func TestSeekBeforeItKnowsAnybody(t *testing.T) {
	inMemory(t, func(t *testing.T, n *memory) {
		leader := n.start(t, 1, "n1:1", func(c *Config) { c.Peers = map[raft.NodeID]string{2: "old:1"} })
		joins := n.start(t, 2, "new:1", func(c *Config) {
			c.Seek = func(context.Context) []string { return []string{"new:1", "n1:1"} }
		})
		leader.waitConnected(t, 2)
		leader.Send(2, numbered(1))
		if d := joins.next(t); d.from != 1 {
			t.Errorf("got %+v", d)
		}
	})
}

// Close does not wait for a discovered member that has identified itself, but does not respond to the handshake.
func TestCloseInterruptsSeek(t *testing.T) {
	inMemory(t, func(t *testing.T, n *memory) {
		silent, _ := n.listen("silent:1")
		defer silent.Close()
		one := n.start(t, 1, "n1:1", func(c *Config) {
			c.Seek = func(context.Context) []string { return []string{"silent:1"} }
		})
		acceptHello := func() (net.Conn, wire.Hello) {
			conn, err := silent.Accept()
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { conn.Close() })
			hello, err := wire.ReadHello(conn)
			if err != nil {
				t.Fatal(err)
			}
			return conn, hello
		}
		query, h := acceptHello()
		description, _ := describes(2)(h.Address)
		query.Write(wire.AppendHelloReply(nil, description))
		if _, hello := acceptHello(); hello.To != 2 {
			t.Fatalf("got %+v, want a hello for member 2", hello)
		}
		started := time.Now()
		one.Close()
		if took := time.Since(started); took > 0 {
			t.Errorf("Close took %v", took)
		}
	})
}

// Hellos cannot make a peer's address list grow without bound.
func TestAddressesAreBounded(t *testing.T) {
	inMemory(t, func(t *testing.T, n *memory) {
		one := n.start1(t, 1, "n1:1", map[raft.NodeID]string{2: "nowhere:1"})
		for i := range 3 * otherAddressesMax {
			n.dialAs(t, one,
				wire.Hello{ClusterID: cluster, From: 2, To: 1, Address: string(rune('a'+i)) + ":1"}).mustAccept()
		}
		addresses, _ := (*one.peers.Load())[2].dialAddresses()
		if len(addresses) != otherAddressesMax+1 || addresses[0] != "nowhere:1" ||
			addresses[1] != string(rune('a'+3*otherAddressesMax-1))+":1" {
			t.Errorf("addresses %q", addresses)
		}
	})
}

// The number of queries is bounded, however long the address list is.
func TestSeekAsksSoMany(t *testing.T) {
	inMemory(t, func(t *testing.T, n *memory) {
		var list []string
		for i := range 3 * seekMax {
			list = append(list, fmt.Sprintf("n%d:1", i+100))
		}
		n.start(t, 1, "n1:1", func(c *Config) {
			c.Peers = map[raft.NodeID]string{2: "old:1"}
			c.Seek = func(context.Context) []string { return list }
		})
		time.Sleep(2 * seekPauseMin)
		n.mu.Lock()
		defer n.mu.Unlock()
		if asked := len(n.tried); asked != seekMax+1 {
			t.Errorf("%d addresses were dialled, want %d and the peer's", asked, seekMax)
		}
	})
}
