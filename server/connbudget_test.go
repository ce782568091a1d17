package server

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/loopback"
	"github.com/balsa-raft/balsa/internal/ratelog"
	"github.com/gorilla/websocket"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// fakeConn is a connection that only notes its end.
type fakeConn struct {
	net.Conn
	closed bool
}

func (c *fakeConn) Close() error         { c.closed = true; return nil }
func (c *fakeConn) RemoteAddr() net.Addr { return &net.TCPAddr{} }

func testConnBudget(countMax int) *connBudget {
	b := newConnBudget(256<<20, slog.New(slog.DiscardHandler))
	b.countMax = countMax
	return b
}

// admitFake admits a connection a millisecond after the one before.
func admitFake(b *connBudget, address string, rejected error) *clientConn {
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
						c.use().unuse()
					}
					continue
				}
				c := admitFake(b, address, nil)
				switch conns = append(conns, c); state {
				case "tls":
					c.charge(tlsConnBytes)
				case "idle":
					c.use().unuse()
				case "used":
					used = append(used, c)
				case "call":
					c.use()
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
			if c.charge(tlsConnBytes + grpcConnBytes); isEvicted(c) {
				t.Fatal("a connection evicted itself")
			}
		}
		if open, _ := b.stats(); open != (32<<20)/(silentConnBytes+tlsConnBytes+grpcConnBytes) {
			t.Errorf("%d connections are open", open)
		}
		b.closeAll()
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
		if open, _ := b.stats(); open != rejectedMax || !isEvicted(first) {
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
	for n < http2StreamsMax && b.beginStream(greedy) {
		n++
	}
	if want := 1 + (8<<20)/http2StreamBytes; n != want {
		t.Errorf("%d requests, want %d", n, want)
	}
	if !b.beginStream(probe) || !b.beginStream(other) || !b.beginStream(other) {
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
		{256, 0, 64}, {1024, 0, 576}, {1024, 200, 576}, {1024, 500, 300}, {1024, 1000, connsMin}, {65536, 0, 63344},
	} {
		if got := connsWithin(test.limit, test.others); got != test.want {
			t.Errorf("%+v: %d", test, got)
		}
	}
	if err := checkDescriptorLimit(descriptorsMin - 1); err == nil || !strings.Contains(err.Error(), "ulimit -n") {
		t.Errorf("a limit that is too low: %v", err)
	}
	synctest.Test(t, func(t *testing.T) { // the WAL grows to 500 segments
		b := testConnBudget(576)
		for range 576 {
			admitFake(b, "a", nil)
		}
		b.fitDescriptors(1024, func() (int, bool) { return 576 + 500, true })
		if open, _ := b.stats(); open != 300 {
			t.Errorf("%d connections are open", open)
		}
	})
}

// TestAllListenersShareTheBudget: whichever listener a client floods, and with whatever, the number of connections
// stays bounded, a watch goes on, and probes and new clients from the same address are served.
func TestAllListenersShareTheBudget(t *testing.T) {
	t.Parallel()
	const countMax = 20
	log := &logBuffer{}
	config := testConfig(t)
	config.Logger = slog.New(slog.NewTextHandler(log, nil))
	config.ListenClients = append(config.ListenClients, "unix://"+t.TempDir()+"/s")
	config.ListenClientHTTP, config.ListenHTTP = []string{loopback.Address(t)}, []string{loopback.Address(t)}
	config, err := config.withDefaults()
	if err != nil {
		t.Fatal(err)
	}
	ds, err := config.openDoors()
	if err != nil {
		t.Fatal(err)
	}
	n, st, err := openNode(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	s := newServer(config, n, st)
	s.member.conns.bytesMax = countMax * (silentConnBytes + grpcConnBytes) // the count follows the process's limit
	defer s.serve(ds).Close()
	<-s.Ready()
	address := s.Addrs()[0].String()
	w, err := pb.NewWatchClient(dial(t, address)).Watch(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	create(t, w, "k")

	flood := func(what string, open func() (net.Conn, error), flooded net.Addr) {
		_, before := s.member.conns.stats()
		const conns = countMax * (silentConnBytes + grpcConnBytes) / silentConnBytes
		for range conns {
			c, err := open()
			if err != nil {
				t.Fatalf("%s: %v", what, err)
			}
			t.Cleanup(func() { c.Close() })
		}
		for _, at := range []net.Addr{flooded, s.Addrs()[0], ds.probes[0].Addr()} {
			connect := func(context.Context, string, string) (net.Conn, error) {
				return net.Dial(at.Network(), at.String())
			}
			web := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: connect}}
			r, err := web.Get("http://localhost/livez")
			if err != nil {
				t.Fatalf("a probe at %v beside %s: %v", at, what, err)
			}
			r.Body.Close()
		}
		if _, now := s.member.conns.stats(); now == before {
			t.Errorf("%s: nothing was evicted", what)
		}
		if _, err := pb.NewKVClient(dial(t, address)).Put(t.Context(), &pb.PutRequest{Key: []byte("k")}); err != nil {
			t.Errorf("a new client beside %s: %v", what, err)
		}
		if _, err := w.Recv(); err != nil {
			t.Fatalf("the watch beside %s: %v", what, err)
		}
	}
	for _, d := range slices.Concat(ds.clients, ds.clientHTTP, ds.probes) {
		flood(fmt.Sprint("silent connections to ", d.Addr()), func() (net.Conn, error) {
			return net.Dial(d.Addr().Network(), d.Addr().String())
		}, d.Addr())
	}
	flood("websockets", func() (net.Conn, error) {
		c, _, err := websocket.DefaultDialer.Dial("ws://"+address+"/v3/watch", nil)
		if err != nil {
			return nil, err
		}
		return c.NetConn(), nil
	}, s.Addrs()[0])
	if lines := strings.Count(log.String(), "connection limit reached"); lines == 0 || lines > 10*ratelog.Burst {
		t.Errorf("%d lines in the log", lines)
	}
}

// TestUnfinishedHeadersAreCharged: many short lines take twenty times their length before any handler runs.
func TestUnfinishedHeadersAreCharged(t *testing.T) {
	t.Parallel()
	s := start(t, nil)
	conn, err := net.Dial("tcp", s.address())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	const lines = 8000
	fmt.Fprintf(conn, "GET /version HTTP/1.1\r\n%s", strings.Repeat("a:b\r\n", lines))
	for began := time.Now(); ; time.Sleep(time.Millisecond) {
		s.conns.mu.Lock()
		charged := s.conns.bytes
		s.conns.mu.Unlock()
		if charged >= lines*headerLineBytes {
			break
		}
		if time.Since(began) > patience {
			t.Fatalf("%d bytes are charged for %d lines", charged, lines)
		}
	}
}
