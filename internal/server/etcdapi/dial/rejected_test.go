package dial

import (
	"crypto/tls"
	"net"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// TestRejectedCertificate: a client learns after its handshake that it needs a certificate, even if the server closes
// the connection before the client's next write.
func TestRejectedCertificate(t *testing.T) {
	s := httptest.NewTLSServer(nil) // which has a certificate
	defer s.Close()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	config := s.TLS.Clone()
	config.NextProtos, config.ClientAuth = []string{"h2"}, tls.RequireAnyClientCert
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			tls.Server(c, config).Handshake()
			c.Close()
		}
	}()
	anybody := func(string) *tls.Config { return &tls.Config{InsecureSkipVerify: true} }
	d := Dialer{Timeout: 10 * time.Second, TLS: anybody}
	for range 100 {
		if _, err := d.Endpoint(t.Context(), "https://"+l.Addr().String()); err == nil ||
			!strings.HasSuffix(err.Error(), "the server requires a client certificate") {
			t.Error(err)
		}
	}
}
