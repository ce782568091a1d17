package transport

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/internal/network/tlserr"
)

// handshakeErrors returns the errors of both sides of one query.
func handshakeErrors(t *testing.T, dialer, acceptor *TLS) (dialErr, acceptErr error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	greeted := make(chan error, 1)
	go func() {
		conn, err := listener.Accept()
		if err == nil {
			defer conn.Close()
			conn.SetDeadline(time.Now().Add(time.Minute))
			_, err = acceptor.ServerHandshake(conn)
		}
		greeted <- err
	}()
	_, dialErr = dialer.Ask(t.Context(), listener.Addr().String(), "")
	listener.Close() // or Accept would block after a failed dial
	return dialErr, <-greeted
}

// TestRejectedCertificateIsUntrusted: the side that rejects a certificate knows that, whatever its error says.
func TestRejectedCertificateIsUntrusted(t *testing.T) {
	ca := testcerts.NewCA(t)
	wrongName := errors.New(`certs: the certificate's common name is "a", not one of ["b"]`)
	for name, reject := range map[string]func(*tls.Config){
		"unknown CA": func(c *tls.Config) { c.RootCAs = x509.NewCertPool() },
		"expired": func(c *tls.Config) {
			c.Time = func() time.Time { return time.Now().AddDate(200, 0, 0) }
		},
		"VerifyConnection": func(c *tls.Config) {
			c.VerifyConnection = func(tls.ConnectionState) error { return wrongName }
		},
		"VerifyPeerCertificate": func(c *tls.Config) {
			c.VerifyPeerCertificate = func([][]byte, [][]*x509.Certificate) error { return wrongName }
		},
	} {
		t.Run(name, func(t *testing.T) {
			strict, lenient := secured(t, ca), secured(t, ca)
			reject(strict.Accept) // also its Dial
			if err, _ := handshakeErrors(t, strict, lenient); !tlserr.IsUntrusted(err) {
				t.Errorf("the dialer got: %v", err)
			}
			if _, err := handshakeErrors(t, lenient, strict); !tlserr.IsUntrusted(err) {
				t.Errorf("the acceptor got: %v", err)
			}
		})
	}
}
