package instance

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/internal/server/listener"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

// clientCert returns a certificate that ca issues for a common name.
func clientCert(t *testing.T, ca *certs.CA, name string) tls.Certificate {
	t.Helper()
	pair, err := ca.Issue(certs.Request{CommonName: name, Hosts: []string{"127.0.0.1"}, Valid: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	cert, err := tls.X509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		t.Fatal(err)
	}
	return cert
}

// TestCertificates: with ClientCertAuth, the common name in a client's certificate is its user, unless it sends a
// token.
func TestCertificates(t *testing.T) { simulate(t, testCertificates) }

func testCertificates(t *testing.T) {
	ca, pool := testcerts.NewCA(t), x509.NewCertPool()
	pool.AppendCertsFromPEM(ca.Cert)
	own := clientCert(t, ca, "server")
	for _, certAuth := range []bool{true, false} {
		s := start(t, func(c *Config) {
			c.ClientCertAuth = certAuth
		})
		l, err := s.config.Env.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		s.serveClients(listener.Listener{Listener: l, TLS: &tls.Config{
			Certificates: []tls.Certificate{own}, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert,
			NextProtos: []string{"http/1.1", "h2"},
		}})
		_, root, _ := s.withUsers(t)
		as := func(name string) caller {
			cert := clientCert(t, ca, name)
			return caller{t, dial(t, l.Addr().String(), grpc.WithTransportCredentials(
				credentials.NewTLS(&tls.Config{Certificates: []tls.Certificate{cert}, RootCAs: pool})))}
		}
		for name, want := range map[string]string{"ann": "header", "somebody": denied, "": unknown} {
			if !certAuth {
				want = unknown
			}
			if got := as(name).call("Range", `key:"a"`); got[:min(6, len(got))] != want[:6] {
				t.Errorf("ClientCertAuth: %v, %q: %s, want %s", certAuth, name, got, want)
			}
		}
		as("ann").mustCall("Put", `key:"a"`, "token", root)
		if certAuth { // a certificate's user keeps working while other users are added and deleted
			var others sync.WaitGroup
			admin := as("root")
			others.Go(func() {
				for range 20 {
					admin.call("UserAdd", `name:"guest" options:{no_password:true}`)
					admin.call("UserDelete", `name:"guest"`)
				}
			})
			for range 100 {
				admin.mustCall("Put", `key:"a"`)
			}
			others.Wait()
		}
		cert := clientCert(t, ca, "ann")
		overHTTP := httpsClient(t, &tls.Config{Certificates: []tls.Certificate{cert}, RootCAs: pool})
		resp, err := overHTTP.Post("https://"+l.Addr().String()+"/v3/kv/range", "",
			strings.NewReader(`{"key":"YQ=="}`))
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != http.StatusBadRequest {
			t.Errorf("a certificate authenticated a call over HTTP: %s", resp.Status)
		}
	}
}

// TestLoginWithAnOldToken: clients log in again when their token has expired, and still send it with the login. It is
// not looked up at other members, which can take a second.
func TestLoginWithAnOldToken(t *testing.T) { simulate(t, testLoginWithAnOldToken) }

func testLoginWithAnOldToken(t *testing.T) {
	s := start(t, nil)
	c, _, ann := s.withUsers(t)
	asked := 0
	s.Tokens.RemainingAtPeers = func(context.Context, string) time.Duration {
		asked++
		return 0
	}
	s.Tokens.Cache[ann].Expiry.Store(1)
	c.mustCall("Authenticate", `name:"ann" password:"a"`, "token", ann)
	c.mustCall("AuthStatus", ``, "token", ann)
	if asked > 0 {
		t.Errorf("the other members were asked %d times", asked)
	}
	s.Tokens.Cache[ann].Expiry.Store(1) // within the same second, the login issued the same token
	if got := c.call("Range", `key:"a"`, "token", ann); got != old || asked == 0 {
		t.Errorf("%s; they were asked %d times", got, asked)
	}
}

// TestUserIsValidatedBeforeTheHash: bcrypt would reject this password, with another error.
func TestUserIsValidatedBeforeTheHash(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, root, _ := start(t, nil).withUsers(t)
		got := c.call("UserAdd", `password:"`+strings.Repeat("x", 100)+`"`, "token", root)
		if !strings.Contains(got, "user name is empty") {
			t.Errorf("got %s", got)
		}
	})
}
