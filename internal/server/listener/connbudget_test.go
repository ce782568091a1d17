package listener

import (
	"log/slog"
	"math"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// fakeConn is a connection that only records that it was closed.
type fakeConn struct {
	net.Conn
	closed bool
}

func (c *fakeConn) Close() error         { c.closed = true; return nil }
func (c *fakeConn) RemoteAddr() net.Addr { return &net.TCPAddr{} }

func testConnBudget(countMax int) *ConnBudget {
	b := NewConnBudget(256<<20, slog.New(slog.DiscardHandler))
	b.countMax = countMax
	return b
}

// admitFake admits a connection a millisecond after the one before.
func admitFake(b *ConnBudget, address string, rejected error) *clientConn {
	time.Sleep(time.Millisecond)
	c := &clientConn{Conn: &fakeConn{}, budget: b, rejected: rejected}
	b.admit(c, address)
	return c
}

func isEvicted(c *clientConn) bool { return c.Conn.(*fakeConn).closed }

// TestEvictionOrder: each word is a connection, the oldest first: its address, and whether it is silent, in its TLS
// handshake, idle, just after a call or in a call. Those after the bar are new. The last one exceeds the budget.
func TestEvictionOrder(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		why, conns string
		want       int
	}{
		{"silent before idle", "a:idle a:silent a:silent a:call | b:silent", 1},
		{"silent before a handshake", "a:tls a:silent a:call | b:silent", 1},
		{"idle before in use", "a:call a:idle a:idle a:call | b:silent", 1},
		{"the newest in use", "a:call a:call a:call | b:silent", 2},
		{"between two calls is in use", "a:used a:call a:call | a:silent", 2},
		{"the largest holder pays", "b:silent a:call a:call a:call | c:silent", 3},
		{"idle of a holder nearly as large", "b:idle b:call a:call a:call a:call | c:silent", 0},
		{"in use of the largest holder", "a:call a:call a:call b:call b:call | c:silent", 2},
		{"a probe outlives the next newcomer", "a:idle a:idle a:idle a:idle a:idle a:idle | a:silent a:silent", 0},
		{"a flood evicts itself", "a:idle | a:silent a:silent a:silent a:silent", 1},
		{"silent from many addresses", "a:call a:call a:call b:silent c:silent | d:silent", 3},
		{"a flood from many addresses", "a:call | b:silent c:silent d:silent e:silent f:silent", 1},
		{"everybody is new", "| a:silent b:silent c:silent", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			words := strings.Fields(test.conns)
			b := testConnBudget(len(words) - 2)
			var conns, used []*clientConn
			for _, word := range words {
				address, state, isConn := strings.Cut(word, ":")
				if !isConn {
					time.Sleep(connSettleTime)
					for _, c := range used {
						c.Use().Unuse()
					}
					continue
				}
				c := admitFake(b, address, nil)
				switch conns = append(conns, c); state {
				case "tls":
					c.charge(tlsConnBytes)
				case "idle":
					c.Use().Unuse()
				case "used":
					used = append(used, c)
				case "call":
					c.Use()
				}
			}
			if got := slices.IndexFunc(conns, isEvicted); got != test.want || b.evictions != 1 {
				t.Errorf("%s: %d evictions, the first of connection %d, want %d", test.why, b.evictions, got, test.want)
			}
		})
	}
}

func TestConnectionsFitTheMemory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := testConnBudget(math.MaxInt)
		for range 1000 {
			c := admitFake(b, "a", nil)
			if c.charge(tlsConnBytes + GRPCConnBytes); isEvicted(c) {
				t.Fatal("a connection evicted itself")
			}
		}
		if open, _ := b.Stats(); open != (32<<20)/(SilentConnBytes+tlsConnBytes+GRPCConnBytes) {
			t.Errorf("%d connections are open", open)
		}
		b.CloseAll()
		if b.bytes != 0 || len(b.holders) != 0 {
			t.Errorf("%d bytes and %d holders are left", b.bytes, len(b.holders))
		}
	})
}

func TestRejectedConnectionsAreBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := testConnBudget(math.MaxInt)
		first := admitFake(b, "a", errNoTLS)
		for range rejectedMax {
			admitFake(b, "a", errNoTLS)
		}
		if open, _ := b.Stats(); open != rejectedMax || !isEvicted(first) {
			t.Errorf("%d are open, and the oldest is closed: %v", open, isEvicted(first))
		}
	})
}

// TestHTTP2StreamsAreBounded: one address gets half of the memory for concurrent requests, and a probe needs none.
func TestHTTP2StreamsAreBounded(t *testing.T) {
	t.Parallel()
	b := testConnBudget(math.MaxInt)
	greedy, probe, other := admitFake(b, "a", nil), admitFake(b, "a", nil), admitFake(b, "b", nil)
	n := 0
	for n < http2StreamsMax && b.startStream(greedy) {
		n++
	}
	if want := 1 + (8<<20)/HTTP2StreamBytes; n != want {
		t.Errorf("%d requests, want %d", n, want)
	}
	if !b.startStream(probe) || !b.startStream(other) || !b.startStream(other) {
		t.Error("the others are locked out")
	}
	for _, c := range append(slices.Repeat([]*clientConn{greedy}, n), probe, other, other) {
		b.endStream(c)
	}
	if b.streamBytes != 0 {
		t.Errorf("%d bytes are left", b.streamBytes)
	}
}

func TestDescriptorReserve(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ limit, others, want int }{
		{256, 0, 64}, {1024, 0, 576}, {1024, 200, 576}, {1024, 500, 300}, {1024, 1000, connsMin}, {65536, 0, 56152},
	} {
		if got := connsWithin(test.limit, test.others); got != test.want {
			t.Errorf("%+v: %d", test, got)
		}
	}
	if err := CheckDescriptorLimit(descriptorsMin - 1); err == nil || !strings.Contains(err.Error(), "ulimit -n") {
		t.Errorf("a limit that is too low: %v", err)
	}
	synctest.Test(t, func(t *testing.T) { // the WAL grows to 500 segments
		b := testConnBudget(576)
		for range 576 {
			admitFake(b, "a", nil)
		}
		b.fitDescriptors(1024, func() (int, bool) { return 576 + 500, true })
		if open, _ := b.Stats(); open != 300 {
			t.Errorf("%d connections are open", open)
		}
	})
}
