package instance

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/base/ratelog"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/server/listener"
)

// TestAllListenersShareTheBudget: whichever listener a client floods, and with any protocol, the number of connections
// stays bounded, a watch continues, and probes and new clients from the same address are served.
func TestAllListenersShareTheBudget(t *testing.T) {
	t.Parallel()
	const countMax = 20
	log := &proctest.Buffer{}
	config := testConfig(t)
	config.Logger = slog.New(slog.NewTextHandler(log, nil))
	config.ListenClients = append(config.ListenClients, "unix://"+t.TempDir()+"/s")
	config.ListenClientHTTP, config.ListenHTTP = []string{loopback.Address(t)}, []string{loopback.Address(t)}
	prepared := newTestRun(t, config)
	ds, err := newPorts(t, config).Lend()
	if err != nil {
		t.Fatal(err)
	}
	n, st := openTestNode(t, prepared)
	s := newServer(prepared, n, st)
	// the count follows the process's limit
	s.member.Conns.BytesMax = countMax * (listener.SilentConnBytes + listener.GRPCConnBytes)
	defer s.serve(ds).Close()
	<-s.Ready()
	address := s.Addrs()[0].String()
	w, err := pb.NewWatchClient(dial(t, address)).Watch(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	create(t, w, "k")

	flood := func(what string, open func() (net.Conn, error), flooded net.Addr) {
		_, before := s.member.Conns.Stats()
		const conns = countMax * (listener.SilentConnBytes + listener.GRPCConnBytes) / listener.SilentConnBytes
		for range conns {
			c, err := open()
			if err != nil {
				t.Fatalf("%s: %v", what, err)
			}
			t.Cleanup(func() { c.Close() })
		}
		for _, at := range []net.Addr{flooded, s.Addrs()[0], ds.Probes[0].Addr()} {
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
		if _, now := s.member.Conns.Stats(); now == before {
			t.Errorf("%s: nothing was evicted", what)
		}
		if _, err := pb.NewKVClient(dial(t, address)).Put(t.Context(), &pb.PutRequest{Key: []byte("k")}); err != nil {
			t.Errorf("a new client beside %s: %v", what, err)
		}
		if _, err := w.Recv(); err != nil {
			t.Fatalf("the watch beside %s: %v", what, err)
		}
	}
	for _, d := range slices.Concat(ds.Clients, ds.ClientHTTP, ds.Probes) {
		flood(fmt.Sprint("silent connections to ", d.Addr()), func() (net.Conn, error) {
			return net.Dial(d.Addr().Network(), d.Addr().String())
		}, d.Addr())
	}
	flood("websockets", func() (net.Conn, error) {
		c, _, err := websocketDialer(t).Dial("ws://"+address+"/v3/watch", nil)
		if err != nil {
			return nil, err
		}
		return c.NetConn(), nil
	}, s.Addrs()[0])
	if lines := strings.Count(log.String(), "connection limit reached"); lines == 0 || lines > 10*ratelog.Burst {
		t.Errorf("%d lines in the log", lines)
	}
}

// TestUnfinishedHeadersAreCharged: many short header lines use over ten times their length before any handler runs.
func TestUnfinishedHeadersAreCharged(t *testing.T) { simulate(t, testUnfinishedHeadersAreCharged) }

func testUnfinishedHeadersAreCharged(t *testing.T) {
	s := start(t, nil)
	conn := dialTCP(t, s.address())
	fmt.Fprint(conn, "GET /version HTTP/1.1\r\n")
	time.Sleep(100 * time.Millisecond)
	idle, _, _ := s.Conns.Usage()
	const lines = 480 // the net/http of Go 1.27 rejects more than 500
	fmt.Fprint(conn, strings.Repeat("name:value\r\n", lines))
	for started := time.Now(); ; time.Sleep(time.Millisecond) {
		charged, _, _ := s.Conns.Usage()
		if charged-idle >= lines*listener.HeaderLineBytes {
			break
		}
		if time.Since(started) > testTimeout {
			t.Fatalf("%d bytes are charged for %d lines", charged-idle, lines)
		}
	}
}
