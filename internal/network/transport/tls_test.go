package transport

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// secured returns the TLS settings of a member with a certificate from ca for these names.
func secured(t testing.TB, ca *certs.CA, names ...string) *TLS {
	p := testcerts.New(t, ca, names...)
	own, err := p.Dial("").GetClientCertificate(nil)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(ca.Cert)
	c := &tls.Config{Certificates: []tls.Certificate{*own}, RootCAs: pool, ServerName: testcerts.Name}
	return &TLS{Accept: c, Dial: c}
}

// secure2 starts members 1 and 2 that know each other, each with its own TLS.
func secure2(t *testing.T, one, two *TLS) (a, b *member) {
	t.Helper()
	a = start1(t, 1, func(c *Config) { c.TLS = one })
	b = start1(t, 2, func(c *Config) { c.TLS, c.Peers = two, map[raft.NodeID]string{1: a.Addr()} })
	a.SetPeer(2, b.Addr())
	return a, b
}

// waitRejected waits until b cannot reach a, and a has counted and logged that.
func waitRejected(t *testing.T, a, b *member, cause string) {
	t.Helper()
	b.waitUnreachable(t, a.id)
	eventually(t, "the connection is counted", func() bool { return a.RejectedCount() > 0 })
	eventually(t, "the log says why: "+cause, func() bool {
		return strings.Contains(a.logs.String(), "from=127.0.0.1 cause=\""+cause)
	})
	if b.peer(t, a.id).Connected {
		t.Errorf("n%d is connected to n%d", b.id, a.id)
	}
}

func TestTLS(t *testing.T) {
	ca := testcerts.NewCA(t)
	for name, set := range map[string]func(*TLS){
		"only":          func(*TLS) {},
		"or clear":      func(c *TLS) { c.OrClear = true },
		"by functions":  useCallbacks,
		"TLS 1.2":       func(c *TLS) { c.Accept.MaxVersion = tls.VersionTLS12 },
		"by an address": func(c *TLS) { c.Dial.ServerName = "" },
	} {
		t.Run(name, func(t *testing.T) {
			both := secured(t, ca, "127.0.0.1")
			set(both)
			a, b := secure2(t, both, both)
			a.waitConnected(t, 2)
			b.waitConnected(t, 1)
			a.Send(2, entries(3, 1<<20))
			a.Send(2, chunk(1))
			a.Send(2, numbered(1))
			for range 3 {
				b.next(t)
			}
			if _, err := both.Ask(t.Context(), a.Addr(), ""); err != nil {
				t.Error(err)
			}
			if n := a.logs.count("falling back to plaintext"); n > 0 {
				t.Errorf("there was a connection without TLS")
			}
			if n := a.RejectedCount() + b.RejectedCount(); n > 0 {
				t.Errorf("%d connections were rejected", n)
			}
		})
	}
}

// useCallbacks makes c provide its certificates and settings through callbacks.
func useCallbacks(c *TLS) {
	fixed := c.Accept
	c.Accept = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return fixed, nil }}
	c.Dial = &tls.Config{
		InsecureSkipVerify: true,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &fixed.Certificates[0], nil
		},
		VerifyConnection: func(s tls.ConnectionState) error {
			_, err := s.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: fixed.RootCAs, DNSName: s.ServerName})
			return err
		},
	}
}

func TestTLSRejects(t *testing.T) {
	ca := testcerts.NewCA(t)
	good := func() *TLS { return secured(t, ca) }
	for _, c := range []struct {
		name     string
		one, two *TLS
		logged   string // in the log of member 1, which member 2 dials
		reported string // reported to member 2
	}{
		{"another cluster's certificate", good(), trusting(secured(t, testcerts.NewCA(t)), good()),
			"TLS handshake failed: tls: failed to verify certificate: x509: certificate signed by unknown authority",
			"it rejected this member: remote error: tls: "},
		{"no certificate", good(), noCert(good()), "TLS handshake failed: tls: client didn't provide a certificate",
			"it rejected this member: remote error: tls: certificate required"},
		{"no TLS", good(), nil, "it does not use TLS, but this member requires it",
			"rejected, wrong version: it uses TLS, but this member does not"},
		{"no TLS here", nil, good(), "it uses TLS, but this member does not",
			"TLS handshake failed: it aborted the TLS handshake; it may not have TLS enabled"},
		{"another member's certificate", requireMemberName(secured(t, ca, "n1")), secured(t, ca, "n3"),
			"member 2 of cluster ba15a: unknown sender: its certificate is not valid for member 2: x509: ",
			"unknown sender: its certificate is not valid for member 2"},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, b := secure2(t, c.one, c.two)
			waitRejected(t, a, b, c.logged)
			if cause := b.peer(t, 1).LastErr; !strings.Contains(cause.Error(), c.reported) {
				t.Errorf("member 2 got %q, want %q", cause, c.reported)
			}
		})
	}
}

// trusting returns c changed to trust the CAs that other trusts.
func trusting(c, other *TLS) *TLS {
	c.Dial = c.Dial.Clone()
	c.Dial.RootCAs = other.Dial.RootCAs
	return c
}

// noCert returns c changed to present no certificate when it dials.
func noCert(c *TLS) *TLS {
	c.Dial = c.Dial.Clone()
	c.Dial.Certificates = nil
	c.Dial.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return &tls.Certificate{}, nil
	}
	return c
}

// requireMemberName returns c changed to require each member's name in its certificate.
func requireMemberName(c *TLS) *TLS {
	c.VerifyMember = func(id raft.NodeID, certificate *x509.Certificate) error {
		return certificate.VerifyHostname(fmt.Sprintf("n%d", id))
	}
	return c
}

// TestTLSOfAnotherMember: a server that has taken over a member's address is rejected, even with a certificate of the
// cluster.
func TestTLSOfAnotherMember(t *testing.T) {
	ca := testcerts.NewCA(t)
	a, b := secure2(t, secured(t, ca, "n3"), requireMemberName(secured(t, ca, "n2")))
	b.waitUnreachable(t, 1)
	if cause := b.peer(t, 1).LastErr; cause == nil || !strings.Contains(cause.Error(), "not valid for member 1") {
		t.Errorf("the cause is %v", cause)
	}
	if _, err := b.Dial(t.Context(), 1); err == nil || !strings.Contains(err.Error(), "not valid for member 1") {
		t.Errorf("opening a peer stream returned %v", err)
	}
	if b.peer(t, 1).Connected || len(a.Stats().Peers) != 1 {
		t.Error("it received a hello")
	}
}

func TestTLSCheck(t *testing.T) {
	good := secured(t, testcerts.NewCA(t)).Accept
	change := func(set func(*tls.Config)) *tls.Config {
		c := good.Clone()
		set(c)
		return c
	}
	for want, c := range map[string]*TLS{
		"needs both Accept and Dial":    {Accept: good},
		"TLS.Accept has no certificate": {Accept: change(func(c *tls.Config) { c.Certificates = nil }), Dial: good},
		"TLS.Dial has no certificate":   {Accept: good, Dial: change(func(c *tls.Config) { c.Certificates = nil })},
		"TLS.Accept has neither":        {Accept: change(func(c *tls.Config) { c.RootCAs = nil }), Dial: good},
		"TLS.Dial has no RootCAs":       {Accept: good, Dial: change(func(c *tls.Config) { c.RootCAs = nil })},
		"would trust any peer": {
			Accept: good, Dial: change(func(c *tls.Config) { c.InsecureSkipVerify = true }),
		},
	} {
		_, err := Listen(Config{ID: 1, Listen: "127.0.0.1:0", TLS: c}, handler{})
		if err == nil || !strings.Contains(err.Error(), "Config.") || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

// TestHandshakesThatNeverEnd: clients that start TLS and then stall do not hold a slot for long, and do not keep others
// from completing their handshakes.
func TestHandshakesThatNeverEnd(t *testing.T) {
	onMemnet(t, func(t *testing.T, h *memnet.Host) {
		both := secured(t, testcerts.NewCA(t))
		m := startOn(t, h, func(c *Config) { c.TLS, c.HandshakeTimeout = both, time.Second })
		var silent []fake
		for range 2 * unidentifiedMax {
			f := dialOn(t, h, m)
			f.write([]byte{tlsHandshakeByte, 3, 1})
			silent = append(silent, f)
		}
		eventually(t, "only so many are kept", func() bool {
			m.mu.Lock()
			defer m.mu.Unlock()
			return len(m.unidentified) == unidentifiedMax
		})
		if _, err := (Config{TLS: both, Network: h}).Ask(t.Context(), m.Addr(), ""); err != nil {
			t.Error(err)
		}
		for _, f := range silent {
			f.waitClosed()
		}
		eventually(t, "all are counted", func() bool { return m.RejectedCount() == 2*unidentifiedMax })
		if n := m.logs.count("\n"); n > 3 {
			t.Errorf("%d lines in the log", n)
		}
	})
}

// TestHealthChecks: port probes that send nothing are neither counted nor logged as rejections.
func TestHealthChecks(t *testing.T) {
	for name, secure := range map[string]*TLS{"clear": nil, "TLS": secured(t, testcerts.NewCA(t))} {
		t.Run(name, func(t *testing.T) {
			m := start1(t, 1, func(c *Config) { c.TLS = secure })
			for _, reset := range []bool{false, true} {
				f := dialRaw(t, m)
				if reset {
					f.Conn.(*net.TCPConn).SetLinger(0)
				}
				f.Close()
			}
			f := dialRaw(t, m)
			f.write([]byte("GET / HTTP/1.1\r\n\r\n"))
			f.waitClosed()
			eventually(t, "all have left", func() bool {
				m.mu.Lock()
				defer m.mu.Unlock()
				return len(m.unidentified) == 0
			})
			eventually(t, "the intruder is counted", func() bool { return m.RejectedCount() > 0 })
			if n := m.RejectedCount(); n != 1 || m.logs.count("\n") != 1 {
				t.Errorf("%d were rejected, and the log says:\n%s", n, m.logs.String())
			}
		})
	}
}

// TestTLSOrClear: if TLS fails, members fall back to plaintext and log it.
func TestTLSOrClear(t *testing.T) {
	orClear := func(c *TLS) *TLS {
		c.OrClear = true
		return c
	}
	ca := testcerts.NewCA(t)
	for name, two := range map[string]*TLS{
		"no TLS there":                   nil,
		"another cluster's certificates": orClear(secured(t, testcerts.NewCA(t))),
		"a certificate that is rejected": orClear(trusting(secured(t, testcerts.NewCA(t)), secured(t, ca))),
	} {
		t.Run(name, func(t *testing.T) {
			a, b := secure2(t, orClear(secured(t, ca)), two)
			a.waitConnected(t, 2)
			b.waitConnected(t, 1)
			if a.peer(t, 2).TLS || b.peer(t, 1).TLS {
				t.Error("there is a connection with TLS")
			}
			if a.logs.count("falling back to plaintext")+b.logs.count("falling back to plaintext") == 0 {
				t.Error("the fallback was not logged")
			}
			b.Listener()
			if _, err := a.Dial(t.Context(), 2); err != nil {
				t.Error(err)
			}
			if _, err := a.config.TLS.Ask(t.Context(), b.Addr(), ""); err != nil {
				t.Error(err)
			}
		})
	}
}

// TestRemovedPeerHearsTheLastByTLS: packets queued for a removed peer are written before the connection closes.
func TestRemovedPeerHearsTheLastByTLS(t *testing.T) {
	onMemnet(t, func(t *testing.T, h *memnet.Host) { // in real time, a busy machine can exceed flushTimeout
		both := secured(t, testcerts.NewCA(t))
		a := startOn(t, h, func(c *Config) { c.TLS = both })
		b := startOn(t, h, func(c *Config) { c.ID, c.TLS, c.Peers = 2, both, map[raft.NodeID]string{1: a.Addr()} })
		a.SetPeer(2, b.Addr())
		a.waitConnected(t, 2)
		const large = 16
		for range large {
			a.Send(2, entries(1, 512<<10)) // more than the socket buffers hold, so some of it stays queued
		}
		a.Send(2, numbered(1))
		a.SetPeer(2, "")
		for range large {
			b.next(t)
		}
		if d := b.next(t); d.packet != numbered(1) {
			t.Errorf("the last is %+v", d)
		}
	})
}

// TestPeerStreamOverTLS: data written before a peer stream is closed still arrives.
func TestPeerStreamOverTLS(t *testing.T) {
	both := secured(t, testcerts.NewCA(t))
	a, b := secure2(t, both, both)
	l := b.Listener()
	here, err := a.Dial(t.Context(), 2)
	if err != nil {
		t.Fatal(err)
	}
	there, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprint(here, "ahoy")
	here.Close()
	if said, err := io.ReadAll(there); string(said) != "ahoy" || err != nil {
		t.Errorf("heard %q, %v", said, err)
	}
}

// TestSlowHandshakeOutlastsAFlood: silent connections from the peer's own host do not evict its handshake.
func TestSlowHandshakeOutlastsAFlood(t *testing.T) {
	both := secured(t, testcerts.NewCA(t))
	m := start1(t, 1, func(c *Config) { c.TLS, c.HandshakeTimeout = both, time.Hour })
	dialRaw(t, m).write([]byte{tlsHandshakeByte, 3, 1})
	handshakeIsOldest := func() bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		return len(m.unidentified) > 0 && m.unidentified[0].sentData.Load()
	}
	eventually(t, "the handshake has started", handshakeIsOldest)
	for range 2 * unidentifiedMax {
		dialRaw(t, m)
	}
	eventually(t, "the flood is accepted", func() bool { return m.RejectedCount() > unidentifiedMax })
	if !handshakeIsOldest() {
		t.Error("the handshake was evicted")
	}
}

// TestAbandonedHandshakeIsNoRejection: a peer gives up a dial, during the TLS handshake or after it.
func TestAbandonedHandshakeIsNoRejection(t *testing.T) {
	both := secured(t, testcerts.NewCA(t))
	m := start1(t, 1, func(c *Config) { c.TLS = both })
	for name, begin := range map[string]func(net.Conn) error{
		"during": func(c net.Conn) error { _, err := c.Write([]byte{tlsHandshakeByte, 3, 1}); return err },
		"after":  func(c net.Conn) error { return tls.Client(c, baseConfig(both.Dial)).Handshake() },
	} {
		conn, err := net.Dial("tcp", m.Addr())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if err := errors.Join(begin(conn), conn.(*net.TCPConn).CloseWrite()); err != nil {
			t.Fatal(err)
		}
		io.Copy(io.Discard, conn) // the member counts a rejection before it closes the connection
		if m.RejectedCount() > 0 {
			t.Errorf("%s the handshake: %s", name, m.logs.String())
		}
	}
}
