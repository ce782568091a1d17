package loader

import (
	"crypto/tls"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
)

// TestTLSSettings: all of etcd's spellings are equivalent, and invalid combinations are rejected before the start.
func TestTLSSettings(t *testing.T) {
	t.Chdir(t.TempDir()) // --auto-tls writes to the data directory
	p := testcerts.NewPKI(t, "a", "b")
	files := strings.NewReplacer("DIR", p.Dir)
	const on = "--listen-client-urls https://localhost:1 --cert-file DIR/a.crt --key-file DIR/a.key"
	const peers = "--peer-cert-file DIR/a.crt --peer-key-file DIR/a.key --listen-peer-urls https://localhost:1"
	member := "--data-dir " + memberDir(t) + " "
	for _, test := range []struct {
		name, args, env, file string
		warn, fail            string
		check                 func(c *Server) bool
	}{
		{name: "flags", args: on + " --trusted-ca-file DIR/ca.crt --client-cert-allowed-hostname a,b",
			check: func(c *Server) bool {
				return c.ClientTLS != nil && len(c.client.files.HostNames) == 2 &&
					c.ListenClients[0] == "https://localhost:1"
			}},
		{name: "environment", env: "ETCD_LISTEN_CLIENT_URLS=https://localhost:1 ETCD_CERT_FILE=DIR/a.crt " +
			"BALSA_KEY_FILE=DIR/a.key ETCD_CLIENT_CERT_AUTH=true ETCD_TLS_MIN_VERSION=TLS1.3 " +
			"ETCD_TRUSTED_CA_FILE=DIR/ca.crt",
			check: func(c *Server) bool {
				return c.ClientTLS != nil && c.client.files.DemandCert && c.ClientTLS.MinVersion == 0x0304
			}},
		{name: "etcd's file", file: "listen-client-urls: https://localhost:1\nclient-transport-security:\n" +
			"  cert-file: DIR/a.crt\n  key-file: DIR/a.key\n  client-cert-auth: true\n  trusted-ca-file: DIR/ca.crt\n" +
			"  allowed-cn: [x, y]\n  auto-tls: false\npeer-transport-security:\n  allowed-hostname: [z]\n" +
			"  client-cert-auth: false\ntls-max-version: TLS1.3\n", args: peers + " --peer-trusted-ca-file DIR/ca.crt",
			check: func(c *Server) bool {
				return c.client.files.DemandCert && len(c.client.files.CommonNames) == 2 &&
					c.peer.files.HostNames[0] == "z" && c.tlsMax == 0x0304
			}},
		{name: "self-signed", args: "--listen-client-urls https://localhost:1,unixs://localhost:2 --auto-tls",
			check: func(c *Server) bool { return c.ClientTLS != nil && c.selfSigned == 365*24*time.Hour }},
		{name: "named, and by itself", args: on + " --auto-tls", warn: "--auto-tls has no effect",
			check: func(c *Server) bool { return c.client.files.SelfSigned == nil }},
		{name: "in the clear", args: "--cert-file DIR/a.crt --key-file DIR/a.key",
			fail: "http://localhost:2379 has no TLS"},
		{name: "another's key", args: on + " --key-file DIR/b.key", fail: "does not match"},
		{name: "no key", args: "--listen-client-urls https://localhost:1 --cert-file DIR/a.crt",
			fail: "set both or neither"},
		{name: "no file", args: on + " --trusted-ca-file DIR/none", fail: "DIR/none: no such file"},
		{name: "probes", args: "--listen-metrics-urls https://localhost:1",
			fail: "https://localhost:1 needs a certificate: client TLS key/cert (--cert-file, --key-file) must be"},
		{name: "peers", args: "--listen-peer-urls https://localhost:1",
			fail: "https://localhost:1 needs a certificate: set --peer-cert-file"},
		{name: "peers without a CA", args: peers,
			fail: "https://localhost:1 needs --peer-trusted-ca-file"},
		{name: "no clients among the members", args: peers + " --peer-trusted-ca-file DIR/ca.crt",
			check: func(c *Server) bool { return c.peer.files.Members }},
		{name: "members that dial with another certificate", args: peers + " --peer-trusted-ca-file DIR/ca.crt " +
			"--peer-client-cert-file DIR/b.crt --peer-client-key-file DIR/b.key",
			check: func(c *Server) bool { return !c.peer.files.Members }},
		{name: "self-signed peers", args: "--listen-peer-urls https://localhost:1 --peer-auto-tls",
			warn:  "does not authenticate peers",
			check: func(c *Server) bool { return c.peer.files.TrustAnybody && c.PeerTLS.Unverified }},
		{name: "members by themselves, and a CA",
			args: "--listen-peer-urls https://localhost:1 --peer-auto-tls --peer-trusted-ca-file DIR/ca.crt",
			fail: "--peer-auto-tls generates a self-signed certificate"},
		{name: "members with and without TLS",
			args:  peers + ",http://localhost:1 --peer-trusted-ca-file DIR/ca.crt",
			warn:  "http:// in --listen-peer-urls accepts peers without a certificate",
			check: func(c *Server) bool { return c.PeerTLS.OrClear && !c.PeerTLS.Unverified }},
		{name: "a peer certificate, and http://",
			args:  member + "--peer-cert-file DIR/a.crt --peer-key-file DIR/a.key --peer-trusted-ca-file DIR/ca.crt",
			warn:  "accepts peers without a certificate, despite",
			check: func(c *Server) bool { return c.PeerTLS.OrClear && c.PlainPeerURLs }},
		{name: "a missing peer certificate, and http://",
			args: member + "--peer-cert-file DIR/none --peer-key-file DIR/a.key --peer-trusted-ca-file DIR/ca.crt",
			fail: "DIR/none: no such file"},
		{name: "one address without TLS",
			args: peers + ",http://localhost:2 --peer-trusted-ca-file DIR/ca.crt",
			fail: "http://localhost:1,https://localhost:1"},
		{name: "a misspelt key", file: "client-transport-security: {cert-fiel: x}", fail: "did you mean cert-file?"},
	} {
		t.Run(test.name, func(t *testing.T) {
			args, env := strings.Fields(files.Replace(test.args)), strings.Fields(files.Replace(test.env))
			c, warnings, err := read(t, args, env, files.Replace(test.file))
			if err == nil {
				err = c.ConfigureTLS()
			}
			if test.fail != "" {
				if err == nil || !strings.Contains(err.Error(), files.Replace(test.fail)) {
					t.Errorf("got %v, want %s", err, test.fail)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			if got := strings.Join(warnings, "; "); !strings.Contains(got, test.warn) || test.warn == "" && got != "" {
				t.Errorf("warnings: %s, want %s", got, test.warn)
			}
			if test.check != nil && !test.check(c) {
				t.Errorf("%+v", c)
			}
		})
	}
}

// TestAutoTLSWithCA: a server with a self-signed certificate still requires client certificates from the configured CA.
func TestAutoTLSWithCA(t *testing.T) {
	t.Chdir(t.TempDir())
	p := testcerts.NewPKI(t, "alice")
	for _, args := range []string{
		"--trusted-ca-file " + p.Path("ca.crt"), "--client-cert-auth --trusted-ca-file " + p.Path("ca.crt"),
	} {
		c, _, err := read(t, strings.Fields("--listen-client-urls https://localhost:1 --auto-tls "+args), nil, "")
		if err == nil {
			err = c.ConfigureTLS()
		}
		if err != nil {
			t.Fatal(err)
		}
		untrusted := testcerts.NewPKI(t, "alice")
		for _, who := range []*testcerts.PKI{p, untrusted} {
			err := handshake(t, c.ClientTLS, who.Files(certs.Config{TrustAnybody: true}).Dial("localhost"))
			if (err == nil) != (who == p) {
				t.Errorf("%s: untrusted CA: %v, error: %v", args, who == untrusted, err)
			}
		}
	}
}

// TestJoinByTLS: a joining server verifies the other servers' certificates, even if clients need no certificates.
func TestJoinByTLS(t *testing.T) {
	p := testcerts.NewPKI(t, "alice")
	args := strings.Fields(strings.ReplaceAll("--listen-client-urls https://localhost:1 --cert-file DIR/alice.crt "+
		"--key-file DIR/alice.key --listen-peer-urls https://localhost:3 --peer-cert-file DIR/alice.crt "+
		"--peer-key-file DIR/alice.key --peer-trusted-ca-file DIR/ca.crt --join https://localhost:2", "DIR", p.Dir))
	c, _, err := read(t, args, nil, "")
	if err == nil {
		err = c.ConfigureTLS()
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, who := range []*testcerts.PKI{p, testcerts.NewPKI(t, "alice")} {
		if err := handshake(t, who.Files(certs.Config{}).Accept(), c.JoinTLS("localhost")); (err == nil) != (who == p) {
			t.Errorf("trusted CA: %v, error: %v", who == p, err)
		}
	}
}

// handshake runs a TLS handshake between the two sides, and returns the error of either.
func handshake(t *testing.T, accept, dial *tls.Config) error {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	accepted := make(chan error, 1)
	go func() {
		c, err := l.Accept()
		if err == nil {
			defer c.Close()
			c.SetDeadline(time.Now().Add(30 * time.Second))
			err = tls.Server(c, accept).Handshake()
		}
		accepted <- err
	}()
	c, err := tls.Dial("tcp", l.Addr().String(), dial)
	if err == nil {
		defer c.Close()
	}
	return errors.Join(err, <-accepted)
}
