package certs

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/base/certwatch"
)

// TestRevocationWithEachSetting: it closes the connection, also one that is opened after all others were closed.
func TestRevocationWithEachSetting(t *testing.T) {
	for name, test := range map[string]struct {
		config Config
		hosts  []string
	}{
		"a client's certificate": {},
		"any issuer":             {config: Config{TrustAnybody: true}},
		"a member's":             {config: Config{Members: true}, hosts: []string{"127.0.0.1"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			d, ca := newCertDir(t), newTestCA(t)
			d.writePair("a", issue(t, ca, "one"))
			d.write("ca.crt", ca.Cert)
			d.write("crl", crlOf(t, ca))
			test.config.CRL = d.path("crl")
			f := d.load(test.config)
			f.now, f.lastCheck = time.Now, time.Now()
			var revoked []PEM
			for range 2 {
				peer, err := ca.Issue(Request{CommonName: "peer", Hosts: test.hosts, Valid: time.Hour})
				if err != nil {
					t.Fatal(err)
				}
				first := connect(t, f, peer, false, certwatch.CloseExpired)
				second := connect(t, f, peer, false, certwatch.KeepExpired)
				if !first.isOpen() || !second.isOpen() {
					t.Errorf("%s: a valid connection was closed\n%s", name, &d.log)
				}
				revoked = append(revoked, peer)
				if d.write("crl", crlOf(t, ca, revoked...)); first.isOpen() || second.isOpen() {
					t.Errorf("%s: a revoked connection is open", name)
				}
			}
		})
	}
}

// TestExpiryWithoutAReload: no file changes when a certificate expires.
func TestExpiryWithoutAReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, ca := newCertDir(t), newTestCA(t)
		d.writePair("a", issue(t, ca, "one"))
		d.write("ca.crt", ca.Cert)
		f := d.load(Config{})
		f.now, f.lastCheck = time.Now, time.Now()
		peer, err := ca.Issue(Request{CommonName: "peer", Valid: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		client := connect(t, f, peer, false, certwatch.CloseExpired)
		wasOpen := client.isOpen()
		if time.Sleep(time.Minute); !wasOpen || client.isOpen() {
			t.Errorf("open before it has expired: %t, and after: %t", wasOpen, client.isOpen())
		}
	})
}

// TestCARestrictedToClients: after the reload, the certificates that it has issued are no longer those of members.
func TestCARestrictedToClients(t *testing.T) {
	for _, needsMembers := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			d, ca := newCertDir(t), newTestCA(t)
			d.writePair("a", issue(t, ca, "one"))
			d.write("ca.crt", ca.Cert)
			f := d.load(Config{Members: needsMembers})
			f.now, f.lastCheck = time.Now, time.Now()
			peer := connect(t, f, issue(t, ca, "peer"), false, certwatch.KeepExpired)
			wasOpen := peer.isOpen()
			restricted := *ca.cert
			restricted.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
			der, err := x509.CreateCertificate(rand.Reader, &restricted, &restricted, ca.cert.PublicKey, ca.key)
			if err != nil {
				t.Fatal(err)
			}
			d.write("ca.crt", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
			if isOpen := peer.isOpen(); !wasOpen || isOpen == needsMembers {
				t.Errorf("Members is %t; open before: %t, and after: %t\n%s", needsMembers, wasOpen, isOpen, &d.log)
			}
		})
	}
}

// TestSweepKeepsAnyIssuer: with TrustAnybody, the sweep must not reject what the handshake has accepted.
func TestSweepKeepsAnyIssuer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, ca := newCertDir(t), newTestCA(t)
		d.writePair("a", issue(t, ca, "one"))
		d.write("ca.crt", ca.Cert)
		f := d.load(Config{TrustAnybody: true})
		f.now, f.lastCheck = time.Now, time.Now()
		if !connect(t, f, issue(t, newTestCA(t), "peer"), true, certwatch.KeepExpired).isOpen() {
			t.Errorf("the connection was closed\n%s", &d.log)
		}
	})
}
