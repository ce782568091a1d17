package certs

import (
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"math/big"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/base/certwatch"
)

// watched is one end of a connection, which its Files watch.
type watched struct {
	net.Conn
	stop func()
}

// isOpen waits for the next sweep.
func (w watched) isOpen() bool {
	time.Sleep(2 * checkInterval)
	synctest.Wait() // without it, reading the log races with the sweep that has written it
	return w.SetDeadline(time.Time{}) == nil
}

// connect connects f to a peer that has this certificate, and trusts anybody.
func connect(t *testing.T, f *Files, peer PEM, dials bool, e certwatch.Expiry) watched {
	t.Helper()
	pair, err := tls.X509KeyPair(peer.Cert, peer.Key)
	if err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{
		Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true, ClientAuth: tls.RequireAnyClientCert,
		SessionTicketsDisabled: true,
	}
	near, far := net.Pipe()
	own, other := tls.Server(near, f.Accept()), tls.Client(far, config)
	if dials {
		own, other = tls.Client(near, f.Dial("127.0.0.1")), tls.Server(far, config)
	}
	go other.Handshake()
	stop, err := certwatch.Handshake(t.Context(), own, e)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	return watched{near, stop}
}

func crlOf(t *testing.T, ca *CA, revoked ...PEM) []byte {
	t.Helper()
	list := &x509.RevocationList{Number: big.NewInt(1), NextUpdate: time.Now().Add(time.Hour)}
	for _, p := range revoked {
		all, _ := parseCertificates(p.Cert)
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries,
			x509.RevocationListEntry{SerialNumber: all[0].SerialNumber, RevocationTime: time.Now()})
	}
	der, err := x509.CreateRevocationList(rand.Reader, list, ca.cert, ca.key.(crypto.Signer))
	if err != nil {
		t.Fatal(err)
	}
	return der
}

// TestOpenConnections: a reload or expiry closes the connections that it concerns, and no others.
func TestOpenConnections(t *testing.T) {
	for name, dials := range map[string]bool{"accepted": false, "dialed": true} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { testOpenConnections(t, dials) }) })
	}
}

func testOpenConnections(t *testing.T, dials bool) {
	d, ca, other := newCertDir(t), newTestCA(t), newTestCA(t)
	alice, bob := issue(t, ca, "alice"), issue(t, ca, "bob")
	d.writePair("a", issue(t, ca, "one"))
	d.write("ca.crt", ca.Cert, other.Cert)
	d.write("crl", crlOf(t, ca))
	f := d.load(Config{CRL: d.path("crl"), Members: true})
	f.now, f.lastCheck = time.Now, time.Now()
	client, member := connect(t, f, alice, dials, certwatch.CloseExpired), connect(t, f, alice, dials,
		certwatch.KeepExpired)
	revoked, released := connect(t, f, bob, dials, certwatch.KeepExpired), connect(t, f, bob, dials,
		certwatch.KeepExpired)
	untrusted := connect(t, f, issue(t, other, "carol"), dials, certwatch.KeepExpired)
	released.stop()
	expect := func(after string, want ...bool) {
		t.Helper()
		for i, w := range []watched{client, member, released, untrusted, revoked} {
			if got := w.isOpen(); got != want[i] {
				t.Errorf("after %s, connection %d is open: %t\n%s", after, i, got, &d.log)
			}
		}
	}

	d.writePair("a", issue(t, ca, "two"))
	d.write("crl", []byte("half a file"))
	expect("a renewal and an invalid CRL", true, true, true, true, true)
	d.write("crl", crlOf(t, ca, bob))
	expect("a revocation", true, true, true, true, false)
	d.write("ca.crt", ca.Cert)
	expect("the removal of a CA", true, true, true, false, false)
	time.Sleep(time.Hour)
	d.write("crl", crlOf(t, ca))
	expect("expiry", false, true, true, false, false)
	d.write("crl", crlOf(t, ca, alice))
	expect("the revocation of an expired certificate", false, false, true, false, false)
	if n := strings.Count(d.log.String(), "no longer accepted"); n != 4 || f.open.timer != nil {
		t.Errorf("the timer is %v, and the log has:\n%s", f.open.timer, &d.log)
	}
}
