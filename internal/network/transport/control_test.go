package transport

import (
	"reflect"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// distantHosts runs test in a bubble, with members on the hosts a and b. At this round trip a connection of memnet
// carries a few megabytes per second.
func distantHosts(t *testing.T, change func(*Config), test func(t *testing.T, n *memnet.Network, a, b *member)) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New()
		n.BothWays("a", "b", memnet.Link{Delay: 50 * time.Millisecond})
		var members []*member
		for i, host := range []string{"a", "b"} {
			m := &member{id: raft.NodeID(i + 1), got: make(chan delivery, 16), logs: &logs{}}
			c := Config{
				ID: m.id, ClusterID: 1, Listen: host + ":1", Network: n.Host(host), Logger: newSilentLogger(),
				Peers: map[raft.NodeID]string{1: "a:1", 2: "b:1"},
			}
			change(&c)
			var err error
			m.Transport, err = Listen(c, tracking{handler: handler{t.Context(), m}})
			if err != nil {
				t.Fatal(err)
			}
			defer m.Close()
			members = append(members, m)
		}
		time.Sleep(time.Minute) // the control connection must outlast idle times
		test(t, n, members[0], members[1])
	})
}

func (m *member) queue(to raft.NodeID, packets ...wire.Packet) {
	s := m.Transport
	for _, p := range packets {
		s.Queue(to, p)
	}
	s.Flush(to, false)
}

func TestControlOvertakesEntries(t *testing.T) {
	distantHosts(t, func(*Config) {}, func(t *testing.T, _ *memnet.Network, a, b *member) {
		large := entries(1, 4<<20)
		heartbeat := wire.Packet{Group: large.Group, Message: raft.AppendEntries{Term: 2, LeaderID: 1}}
		rejection := wire.Packet{Group: large.Group, Message: raft.AppendEntriesReply{Term: 2}}
		a.queue(2, large, rejection, numbered(1))
		time.Sleep(51 * time.Millisecond)
		if len(b.got) != 2 {
			t.Fatalf("%d packets have arrived after the link's delay", len(b.got))
		}
		for i, want := range []wire.Packet{heartbeat, numbered(1), large, rejection, numbered(1)} {
			if got := b.next(t).packet; !reflect.DeepEqual(got, want) {
				t.Fatalf("packet %d is another %T", i, got.Message)
			}
		}
		time.Sleep(time.Second)
		a.queue(2, numbered(2))
		time.Sleep(time.Second)
		if len(b.got) != 1 {
			t.Errorf("without a backlog, a packet has arrived %d times", len(b.got))
		}
	})
}

func TestControlOvertakesSmallEntries(t *testing.T) {
	distantHosts(t, func(*Config) {}, func(t *testing.T, _ *memnet.Network, a, b *member) {
		for range 4000 {
			a.queue(2, entries(1, 256))
		}
		a.queue(2, numbered(1))
		start, heartbeats, took := time.Now(), 0, time.Hour
		for reads := 0; reads < 2; {
			switch m := b.next(t).packet.Message; {
			case hasEntries(m):
			case m == numbered(1).Message:
				reads, took = reads+1, min(took, time.Since(start))
			default:
				heartbeats++
			}
		}
		if took > 50*time.Millisecond || heartbeats != 1 {
			t.Errorf("the read took %v, with %d heartbeats", took, heartbeats)
		}
	})
}

func TestSmallEntriesOfManyGroupsAreNoBulk(t *testing.T) {
	for groups, want := range map[int]uint64{2: 198, 100: 0} {
		var p path
		for i := range 200 {
			p.queued(wire.Packet{Group: raft.GroupID(1 + i%groups), Message: entries(1, 0).Message}, 1)
		}
		if p.bulk != want {
			t.Errorf("of %d groups, %d packets count", groups, p.bulk)
		}
	}
}

func TestNoControlBesideAStalledConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := path{piggyback: true, hasControl: true, heardAt: time.Now()}
		p.queued(wire.Packet{}, backlogBytes)
		p.endWrite(nil, false)
		for i, want := range []bool{false, true, false} {
			if p.needsControl() != want {
				t.Errorf("step %d: want %v", i, want)
			}
			time.Sleep(stallTimeout / 2)
		}
		p.reset()
		p.heard(time.Now(), []byte{pongKeepalive})
		p.queued(wire.Packet{}, backlogBytes)
		for keepalives, want := range []bool{false, false, true} {
			if p.isDelivering() != want {
				t.Errorf("the next connection, after %d keepalives: want %v", keepalives, want)
			}
			p.heard(time.Now(), []byte{pongKeepalive})
		}
	})
}

func TestStreamsEndWithADeadPath(t *testing.T) {
	distantHosts(t, func(*Config) {}, func(t *testing.T, n *memnet.Network, a, b *member) {
		defer b.Listener().Close()
		stream, err := a.Dial(t.Context(), 2)
		if err != nil {
			t.Fatal(err)
		}
		n.BothWays("a", "b", memnet.Link{Down: true})
		stream.SetDeadline(time.Now().Add(idleTimeoutMin + time.Second))
		fake{t, stream}.waitClosed()
	})
}

// TestRoundTripLongerThanThePingInterval: a response belongs to the oldest ping, not to the latest.
func TestRoundTripLongerThanThePingInterval(t *testing.T) {
	var reported atomic.Int64
	measure := func(c *Config) { c.RoundTrip = func(_ raft.NodeID, d time.Duration) { reported.Store(int64(d)) } }
	distantHosts(t, measure, func(t *testing.T, n *memnet.Network, a, _ *member) {
		for _, want := range []time.Duration{3 * time.Second, 4 * time.Second, 40 * time.Millisecond} {
			n.BothWays("a", "b", memnet.Link{Delay: want / 2})
			time.Sleep(time.Minute)
			shortest, _ := a.Transport.RoundTrip(2)
			if got := time.Duration(reported.Load()); got != want || shortest != want {
				t.Errorf("reported %v, and %v as the shortest; want %v", got, shortest, want)
			}
		}
	})
}
