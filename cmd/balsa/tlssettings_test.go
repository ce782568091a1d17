package main

import (
	"crypto/tls"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/certs"
)

// pki is a folder with a CA and certificates, as NAME.crt and NAME.key.
type pki struct {
	t   *testing.T
	dir string
	ca  *certs.CA
}

func newPKI(t *testing.T, names ...string) *pki {
	t.Helper()
	ca, err := certs.NewCA("test", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	p := &pki{t, t.TempDir(), ca}
	p.write("ca.crt", ca.Cert)
	for _, name := range names {
		p.issue(name)
	}
	return p
}

func (p *pki) path(name string) string { return filepath.Join(p.dir, name) }

func (p *pki) write(name string, content []byte) {
	p.t.Helper()
	if err := os.WriteFile(p.path(name), content, 0o600); err != nil {
		p.t.Fatal(err)
	}
}

func (p *pki) issue(name string) {
	p.t.Helper()
	pair, err := p.ca.Issue(certs.Request{
		CommonName: name, Hosts: []string{"localhost", "127.0.0.1"}, Valid: time.Hour,
	})
	if err != nil {
		p.t.Fatal(err)
	}
	p.write(name+".crt", pair.Cert)
	p.write(name+".key", pair.Key)
}

// TestTLSSettings: all of etcd's spellings lead to the same, and what cannot work is refused before the start.
func TestTLSSettings(t *testing.T) {
	p := newPKI(t, "a", "b")
	files := strings.NewReplacer("DIR", p.dir)
	const on = "--listen-client-urls https://localhost:1 --cert-file DIR/a.crt --key-file DIR/a.key"
	const peers = "--peer-cert-file DIR/a.crt --peer-key-file DIR/a.key --listen-peer-urls https://localhost:1"
	for _, test := range []struct {
		name, args, env, file string
		warn, fail            string
		check                 func(c *serverSettings) bool
	}{
		{name: "flags", args: on + " --trusted-ca-file DIR/ca.crt --client-cert-allowed-hostname a,b",
			check: func(c *serverSettings) bool {
				return c.config.ClientTLS != nil && len(c.client.files.HostNames) == 2 &&
					c.config.ListenClients[0] == "https://localhost:1"
			}},
		{name: "environment", env: "ETCD_LISTEN_CLIENT_URLS=https://localhost:1 ETCD_CERT_FILE=DIR/a.crt " +
			"BALSA_KEY_FILE=DIR/a.key ETCD_CLIENT_CERT_AUTH=true ETCD_TLS_MIN_VERSION=TLS1.3",
			check: func(c *serverSettings) bool {
				return c.config.ClientTLS != nil && c.client.files.DemandCert && c.config.ClientTLS.MinVersion == 0x0304
			}},
		{name: "etcd's file", file: "listen-client-urls: https://localhost:1\nclient-transport-security:\n" +
			"  cert-file: DIR/a.crt\n  key-file: DIR/a.key\n  client-cert-auth: true\n  trusted-ca-file: DIR/ca.crt\n" +
			"  allowed-cn: [x, y]\n  auto-tls: false\npeer-transport-security:\n  allowed-hostname: [z]\n" +
			"  client-cert-auth: false\ntls-max-version: TLS1.3\n",
			check: func(c *serverSettings) bool {
				return c.client.files.DemandCert && len(c.client.files.CommonNames) == 2 &&
					c.peer.files.HostNames[0] == "z" && c.tlsMax == 0x0304
			}},
		{name: "made by itself", args: "--listen-client-urls https://localhost:1,unixs://localhost:2 --auto-tls",
			check: func(c *serverSettings) bool { return c.config.ClientTLS != nil && c.selfSigned == 365*day }},
		{name: "named, and by itself", args: on + " --auto-tls", warn: "--auto-tls does nothing",
			check: func(c *serverSettings) bool { return c.client.files.SelfSigned == nil }},
		{name: "in the clear", args: "--cert-file DIR/a.crt --key-file DIR/a.key",
			warn: "http://localhost:2379 is answered without TLS"},
		{name: "another's key", args: on + " --key-file DIR/b.key", fail: "does not match"},
		{name: "no key", args: "--listen-client-urls https://localhost:1 --cert-file DIR/a.crt",
			fail: "set both or neither"},
		{name: "no file", args: on + " --trusted-ca-file DIR/none", fail: "DIR/none: no such file"},
		{name: "probes", args: "--listen-metrics-urls https://localhost:1",
			fail: "https://localhost:1 needs a certificate: name it with --cert-file"},
		{name: "peers", args: "--listen-peer-urls https://localhost:1",
			fail: "https://localhost:1 needs a certificate: name it with --peer-cert-file"},
		{name: "peers without a CA", args: peers,
			fail: "https://localhost:1 needs --peer-trusted-ca-file"},
		{name: "no clients among the members", args: peers + " --peer-trusted-ca-file DIR/ca.crt",
			check: func(c *serverSettings) bool { return c.peer.files.Members }},
		{name: "members that dial with another certificate", args: peers + " --peer-trusted-ca-file DIR/ca.crt " +
			"--peer-client-cert-file DIR/b.crt --peer-client-key-file DIR/b.key",
			check: func(c *serverSettings) bool { return !c.peer.files.Members }},
		{name: "members by themselves", args: "--listen-peer-urls https://localhost:1 --peer-auto-tls",
			warn:  "lets everybody be a member",
			check: func(c *serverSettings) bool { return c.peer.files.TrustAnybody && c.config.PeerTLS.Unverified }},
		{name: "members by themselves, and a CA",
			args: "--listen-peer-urls https://localhost:1 --peer-auto-tls --peer-trusted-ca-file DIR/ca.crt",
			fail: "--peer-auto-tls makes a certificate that no CA has signed"},
		{name: "members with and without TLS",
			args:  peers + ",http://localhost:1 --peer-trusted-ca-file DIR/ca.crt",
			warn:  "members may speak without TLS",
			check: func(c *serverSettings) bool { return c.config.PeerTLS.OrClear && !c.config.PeerTLS.Unverified }},
		{name: "one address without TLS",
			args: peers + ",http://localhost:2 --peer-trusted-ca-file DIR/ca.crt",
			fail: "http://localhost:1,https://localhost:1"},
		{name: "a password for whoever answers", env: "BALSA_USER=root:x",
			args: "--listen-client-urls https://localhost:1 --auto-tls --join https://localhost:2 " +
				"--initial-advertise-peer-urls http://localhost:3",
			fail: "name the servers' CA with --trusted-ca-file"},
		{name: "a misspelt key", file: "client-transport-security: {cert-fiel: x}", fail: "did you mean cert-file?"},
	} {
		t.Run(test.name, func(t *testing.T) {
			args, env := strings.Fields(files.Replace(test.args)), strings.Fields(files.Replace(test.env))
			c, warnings, err := read(t, args, env, files.Replace(test.file))
			if err == nil {
				err = c.secure()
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

// TestAutoTLSWithCA: a server that makes its own certificate still wants those of the CA that is named.
func TestAutoTLSWithCA(t *testing.T) {
	p := newPKI(t, "alice")
	for _, args := range []string{
		"--trusted-ca-file " + p.path("ca.crt"), "--client-cert-auth --trusted-ca-file " + p.path("ca.crt"),
	} {
		c, _, err := read(t, strings.Fields("--listen-client-urls https://localhost:1 --auto-tls "+args), nil, "")
		if err == nil {
			err = c.secure()
		}
		if err != nil {
			t.Fatal(err)
		}
		stranger := newPKI(t, "alice")
		for _, who := range []*pki{p, stranger} {
			err := meet(t, c.config.ClientTLS, who.files(certs.Config{TrustAnybody: true}).Dial("localhost"))
			if (err == nil) != (who == p) {
				t.Errorf("%s: is a stranger: %v, error: %v", args, who == stranger, err)
			}
		}
	}
}

// TestJoinByTLS: a server that joins finds out whether the others are of its cluster, also where clients need no
// certificates.
func TestJoinByTLS(t *testing.T) {
	p := newPKI(t, "alice")
	args := strings.Fields(strings.ReplaceAll("--listen-client-urls https://localhost:1 --cert-file DIR/alice.crt "+
		"--key-file DIR/alice.key --listen-peer-urls https://localhost:3 --peer-cert-file DIR/alice.crt "+
		"--peer-key-file DIR/alice.key --peer-trusted-ca-file DIR/ca.crt --join https://localhost:2", "DIR", p.dir))
	c, _, err := read(t, args, nil, "")
	if err == nil {
		err = c.secure()
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, who := range []*pki{p, newPKI(t, "alice")} {
		if err := meet(t, who.files(certs.Config{}).Accept(), c.joinTLS("localhost")); (err == nil) != (who == p) {
			t.Errorf("is of the cluster: %v, error: %v", who == p, err)
		}
	}
}

// files are those of alice.
func (p *pki) files(c certs.Config) *certs.Files {
	p.t.Helper()
	c.Cert, c.Key = p.path("alice.crt"), p.path("alice.key")
	files, err := certs.Load(c)
	if err != nil {
		p.t.Fatal(err)
	}
	return files
}

// meet connects the two sides, and returns why one of them does not want the other.
func meet(t *testing.T, accept, dial *tls.Config) error {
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
			c.SetDeadline(time.Now().Add(patience))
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
