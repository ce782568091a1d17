package instance

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/gorilla/websocket"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
)

func offeringBoth(c *tls.Config) *tls.Config {
	c = c.Clone()
	c.NextProtos = []string{"h2", "http/1.1"}
	return c
}

// TestGRPCOfferingBothProtocols: calls, errors and streams pass through the relay, and keep the client's identity.
func TestGRPCOfferingBothProtocols(t *testing.T) { simulate(t, testGRPCOfferingBothProtocols) }

func testGRPCOfferingBothProtocols(t *testing.T) {
	files, client := testcerts.ServerAndClient(t)
	s := start(t, func(c *Config) {
		c.ListenClients = []string{"127.0.0.1:0", "https://127.0.0.1:0"}
		c.ClientTLS, c.ClientCertAuth, c.MaxClientStreams = files.Accept(), true, 2
	})
	conn := dial(t, s.Addrs()[1].String(),
		grpc.WithTransportCredentials(credentials.NewTLS(offeringBoth(client.Dial("127.0.0.1")))))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	w, err := pb.NewWatchClient(conn).Watch(ctx)
	if err != nil {
		t.Fatal(err)
	}
	create(t, w, "k")
	kv, value := pb.NewKVClient(conn), bytes.Repeat([]byte("v"), 1<<20)
	if _, err := kv.Put(ctx, &pb.PutRequest{Key: []byte("k"), Value: value}); err != nil {
		t.Fatal(err)
	}
	if r, err := w.Recv(); err != nil || !bytes.Equal(r.Events[0].Kv.Value, value) {
		t.Errorf("the watch: %v", err)
	}
	if _, err := kv.Put(ctx, &pb.PutRequest{}); status.Code(err) != codes.InvalidArgument {
		t.Errorf("a put without a key: %v", err)
	}
	second, err := pb.NewWatchClient(conn).Watch(ctx)
	if err != nil {
		t.Fatal(err)
	}
	create(t, second, "k")
	_, err = kv.Range(ctx, &pb.RangeRequest{Key: []byte("a")})
	expectRejected(t, s, admit.Streams, err) // which names the client's address
	cancel()
	eventually(t, "the cancelled watches to end", func() bool {
		return s.Clients.Get(admit.ClientName{Address: "127.0.0.1"},
			admit.ResponseBytes).Held[admit.Streams].Load() == 0
	})
	s.withUsers(t)
	if got := (caller{t, conn}).call("Range", `key:"a"`); got != denied { // without the certificate: unknown
		t.Errorf("as the certificate's user: %s", got)
	}
	conn.Close()
	s.conn.Close()
	eventually(t, "the budget to be empty", func() bool {
		conns, streams, _ := s.Conns.Usage()
		return conns == 0 && streams == 0
	})
}

// TestHTTPAndGRPCOnOneConnection: a proxy sends both on one connection. A browser cannot make a gRPC call, but can open
// websockets.
func TestHTTPAndGRPCOnOneConnection(t *testing.T) { simulate(t, testHTTPAndGRPCOnOneConnection) }

func testHTTPAndGRPCOnOneConnection(t *testing.T) {
	s, client := startTLS(t)
	transport := httpTransport(t, client.Dial("127.0.0.1"))
	transport.ForceAttemptHTTP2 = true
	conn, err := transport.NewClientConn(t.Context(), "https", s.address())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	const rangeOfK = "\x00\x00\x00\x00\x03\x0a\x01k"
	for _, test := range []struct{ method, path, kind, origin, body, want string }{
		{"GET", "/health", "", "", "", "200 "},
		{"POST", "/etcdserverpb.KV/Range", "application/grpc", "", rangeOfK, "200 0"},
		{"POST", "/v3/kv/range", "application/json", "", `{"key":"aw=="}`, "200 "},
		{"POST", "/etcdserverpb.KV/Range", "application/grpc", "https://example.com", rangeOfK, "403 "},
	} {
		r, _ := http.NewRequest(test.method, "https://"+s.address()+test.path, strings.NewReader(test.body))
		r.Header.Set("Content-Type", test.kind)
		r.Header.Set("Origin", test.origin)
		response, err := conn.RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		io.Copy(io.Discard, response.Body)
		response.Body.Close()
		if got := response.Status[:4] + response.Trailer.Get("Grpc-Status"); got != test.want {
			t.Errorf("%+v: %s", test, got)
		}
	}
	dialer := websocket.Dialer{NetDialTLSContext: func(_ context.Context, _, address string) (net.Conn, error) {
		return tls.Client(dialTCP(t, address), offeringBoth(client.Dial("127.0.0.1"))), nil
	}}
	socket, _, err := dialer.Dial("wss://"+s.address()+"/v3/watch", nil)
	if err != nil {
		t.Fatal(err)
	}
	socket.Close()
}
