package instance

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/internal/server/listener"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

// startTLS starts a member that requires client certificates.
func startTLS(t *testing.T) (s *testServer, client *certs.Files) {
	t.Helper()
	files, client := testcerts.ServerAndClient(t)
	return start(t, func(c *Config) {
		c.ListenClients, c.ClientTLS = []string{"https://127.0.0.1:0"}, files.Accept()
		c.HostWhitelist = []string{"elsewhere"} // applies only without TLS, as in etcd
	}), client
}

// TestTLS: gRPC and HTTP share a port with TLS too, even for HTTP clients that support HTTP/2.
func TestTLS(t *testing.T) { simulate(t, testTLS) }

func testTLS(t *testing.T) {
	s, client := startTLS(t)
	conn := dial(t, s.address(),
		grpc.WithTransportCredentials(credentials.NewTLS(client.Dial("127.0.0.1"))))
	if got := (caller{t, conn}).call("Put", `key:"a"`); !strings.HasPrefix(got, "header:") {
		t.Errorf("gRPC: %s", got)
	}
	for _, http2 := range []bool{false, true} {
		transport := httpTransport(t, client.Dial("127.0.0.1"))
		transport.ForceAttemptHTTP2 = http2
		web := http.Client{Transport: transport}
		r, err := web.Post("https://"+s.address()+"/v3/kv/range", "", strings.NewReader(`{"key":"YQ=="}`))
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(r.Body)
		if r.Body.Close(); !strings.Contains(string(body), `"count":"1"`) {
			t.Errorf("HTTP: %s %s", r.Status, body)
		}
		web.CloseIdleConnections()
	}
}

// TestRejectedClients: a client that is rejected loses only its own connection, and gets the reason.
func TestRejectedClients(t *testing.T) { simulate(t, testRejectedClients) }

func testRejectedClients(t *testing.T) {
	s, client := startTLS(t)
	r, err := httpClient(t).Get("http://" + s.address() + "/health")
	if err != nil {
		t.Fatal(err)
	}
	if text, _ := io.ReadAll(r.Body); r.StatusCode != 400 || !strings.Contains(string(text), "write https://") {
		t.Errorf("without TLS: %s %s", r.Status, text)
	}
	r.Body.Close()
	c := tls.Client(dialTCP(t, s.address()), &tls.Config{InsecureSkipVerify: true})
	if err = c.Handshake(); err == nil {
		fmt.Fprint(c, listener.Preface)
		_, err = c.Read(make([]byte, 1))
		c.Close()
	}
	if err == nil || !strings.Contains(err.Error(), "certificate required") {
		t.Errorf("without a certificate: %v", err)
	}
	dialTCP(t, s.address()) // it stays silent, and the others do not wait for it
	web := httpsClient(t, client.Dial("127.0.0.1"))
	if r, err := web.Get("https://" + s.address() + "/health"); err != nil || r.StatusCode != 200 {
		t.Errorf("a client of the cluster: %v", err)
	} else {
		r.Body.Close()
	}
	eventually(t, "both to be counted", func() bool {
		r, err := web.Get("https://" + s.address() + "/metrics")
		if err != nil {
			t.Fatal(err)
		}
		defer r.Body.Close()
		text, _ := io.ReadAll(r.Body)
		return strings.Contains(string(text), "balsa_client_strangers_total 2\n")
	})
}
