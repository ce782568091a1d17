package instance

import (
	"crypto/tls"
	"io"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/internal/server/listener"
)

// TestUntrustedLater: each kind of listener closes the connections of a client whose CA is no longer trusted, whatever
// their protocol, and keeps those of other clients.
func TestUntrustedLater(t *testing.T) { simulate(t, testUntrustedLater) }

func testUntrustedLater(t *testing.T) {
	kept, dropped := testcerts.NewCA(t), testcerts.NewCA(t)
	own, alice, bob := testcerts.New(t, kept), testcerts.New(t, kept), testcerts.New(t, dropped)
	own.Trust(kept, dropped)
	bob.Trust(kept)
	time.Sleep(2 * time.Second)
	config := testConfig(t)
	prepared := newTestRun(t, config)
	const address = "https://127.0.0.1:0"
	all, err := listener.Listen(config.Env.Listen, []string{address, address, address}, own.Accept())
	if err != nil {
		t.Fatal(err)
	}
	n, st := openTestNode(t, prepared)
	s := newServer(prepared, n, st).serve(listener.Set{Clients: all[:1], ClientHTTP: all[1:2], Probes: all[2:]})
	defer s.Close()
	<-s.Ready()

	const (
		http2     = listener.Preface + "\x00\x00\x00\x04\x00\x00\x00\x00\x00" // with empty settings
		http1     = "GET /health HTTP/1.1\r\nHost: a\r\n\r\n"
		websocket = "GET /v3/watch HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" +
			"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"
	)
	open := func(client testcerts.Papers) (ended []chan struct{}) {
		for _, c := range []struct {
			at    int
			start string
		}{{0, http2}, {0, http1}, {0, websocket}, {1, http2}, {1, websocket}, {2, http1}} {
			raw, err := httpTransport(t, nil).DialContext(t.Context(), "tcp", all[c.at].Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { raw.Close() })
			conn, done := tls.Client(raw, client.Dial(testcerts.Name)), make(chan struct{})
			if _, err := io.WriteString(conn, c.start); err != nil {
				t.Fatal(err)
			}
			go func() {
				io.Copy(io.Discard, conn)
				close(done)
			}()
			ended = append(ended, done)
		}
		return ended
	}
	expect := func(who string, conns []chan struct{}, wantOpen bool) {
		t.Helper()
		for i, ended := range conns {
			isOpen := true
			select {
			case <-ended:
				isOpen = false
			default:
			}
			if isOpen != wantOpen {
				t.Errorf("connection %d of %s is open: %t", i, who, isOpen)
			}
		}
	}
	ofAlice, ofBob := open(alice), open(bob)
	time.Sleep(2 * time.Second)
	expect("bob", ofBob, true)
	own.Trust(kept)
	time.Sleep(2 * time.Second)
	expect("alice", ofAlice, true)
	expect("bob", ofBob, false)
}
