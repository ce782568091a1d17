package certs

import (
	"bytes"
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/base/bounded"
	"github.com/balsa-raft/balsa/internal/dev/testkit/unixonly"
)

// certDir is a directory of certificates, with a fake clock.
type certDir struct {
	t   *testing.T
	dir string
	log bytes.Buffer
	now time.Time

	accept, dial *tls.Config // cached by expect
}

func newCertDir(t *testing.T) *certDir { return &certDir{t: t, dir: t.TempDir(), now: time.Now()} }

func (d *certDir) path(name string) string { return filepath.Join(d.dir, name) }

func (d *certDir) write(name string, content ...[]byte) {
	d.t.Helper()
	if err := os.WriteFile(d.path(name), bytes.Join(content, nil), 0o600); err != nil {
		d.t.Fatal(err)
	}
}

func (d *certDir) writePair(name string, p PEM) {
	d.write(name+".crt", p.Cert)
	d.write(name+".key", p.Key)
}

// load loads a member's files: a.crt, a.key and ca.crt.
func (d *certDir) load(c Config) *Files {
	d.t.Helper()
	c.Cert, c.Key, c.CA = d.path("a.crt"), d.path("a.key"), d.path("ca.crt")
	c.Logger = slog.New(slog.NewTextHandler(&d.log, nil))
	f, err := Load(c)
	if err != nil {
		d.t.Fatal(err)
	}
	f.now = func() time.Time { return d.now }
	return f
}

// advance advances the clock far enough that changed files are reloaded.
func (d *certDir) advance() { d.now = d.now.Add(time.Hour) }

func newTestCA(t *testing.T) *CA {
	t.Helper()
	ca, err := NewCA("test", 24*time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

func issue(t *testing.T, ca *CA, name string) PEM {
	t.Helper()
	p, err := ca.Issue(Request{CommonName: name, Hosts: []string{name + ".example", "127.0.0.1"}, Valid: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// handshake connects a client to a server, and returns the common name that each presented.
func handshake(accept, dial *tls.Config) (client, server string, err error) {
	a, b := net.Pipe()
	defer a.Close()
	defer b.Close()
	accepted := make(chan error, 1)
	s, c := tls.Server(a, accept), tls.Client(b, dial)
	go func() {
		err := s.Handshake()
		if err == nil {
			_, err = s.Write([]byte("x"))
		}
		if err != nil {
			a.Close()
		}
		accepted <- err
	}()
	err = c.Handshake()
	if err == nil {
		_, err = io.ReadFull(c, make([]byte, 1)) // in TLS 1.3 a client learns only now that it is rejected
	}
	b.Close()
	if err := errors.Join(err, <-accepted); err != nil {
		return "", "", err
	}
	if shown := s.ConnectionState().PeerCertificates; len(shown) > 0 {
		client = shown[0].Subject.CommonName
	}
	return client, c.ConnectionState().PeerCertificates[0].Subject.CommonName, nil
}

// expect checks the common name on both sides of a handshake that uses f. It reuses the configurations of its first
// call.
func (d *certDir) expect(f *Files, want string) {
	d.t.Helper()
	if d.accept == nil {
		d.accept, d.dial = f.Accept("h2"), f.Dial("127.0.0.1")
	}
	client, server, err := handshake(d.accept, d.dial)
	if err != nil || client != want || server != want {
		d.t.Errorf("client %q, server %q, error %v: want %q", client, server, err, want)
	}
}

func TestMutual(t *testing.T) {
	d, ca := newCertDir(t), newTestCA(t)
	d.write("ca.crt", ca.Cert)
	d.writePair("a", issue(t, ca, "one"))
	f := d.load(Config{})
	d.expect(f, "one")

	for what, dial := range map[string]*tls.Config{
		"another name":   f.Dial("other.example"),
		"no name":        f.Dial(""),
		"no certificate": {InsecureSkipVerify: true},
	} {
		if _, _, err := handshake(f.Accept(), dial); err == nil {
			t.Errorf("%s: the connection was accepted", what)
		}
	}
	untrusted := newCertDir(t)
	other := newTestCA(t)
	untrusted.write("ca.crt", other.Cert, ca.Cert)
	untrusted.writePair("a", issue(t, other, "stranger"))
	if _, _, err := handshake(f.Accept(), untrusted.load(Config{}).Dial("127.0.0.1")); err == nil {
		t.Error("a certificate of another CA was accepted")
	}
}

// TestExchange rotates a key pair file by file, in both orders. No handshake in between fails.
func TestExchange(t *testing.T) {
	d, ca := newCertDir(t), newTestCA(t)
	d.write("ca.crt", ca.Cert)
	d.writePair("a", issue(t, ca, "one"))
	f := d.load(Config{})
	two, three := issue(t, ca, "two"), issue(t, ca, "three")
	ended, err := ca.Issue(Request{CommonName: "ended", Hosts: []string{"127.0.0.1"}, Valid: -time.Second})
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		file    string
		content []byte
		want    string
	}{
		{"a.key", two.Key, "one"}, {"a.crt", two.Cert, "two"},
		{"a.crt", three.Cert, "two"}, {"a.key", three.Key[:50], "two"}, {"a.key", three.Key, "three"},
		{"a.crt", nil, "three"}, {"a.key", ended.Key, "three"}, {"a.crt", ended.Cert, "three"},
	} {
		d.write(step.file, step.content)
		for range 3 {
			d.advance()
			d.expect(f, step.want)
		}
	}
	if err := os.Remove(d.path("a.key")); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		d.advance()
		d.expect(f, "three")
	}
	if n := strings.Count(d.log.String(), "failed to reload"); n != 6 {
		t.Errorf("%d warnings, want one for each of the 6 kinds of invalid files:\n%s", n, &d.log)
	}
}

// TestNewCA rotates the CA: first both are trusted, then only the new one.
func TestNewCA(t *testing.T) {
	d, old, next := newCertDir(t), newTestCA(t), newTestCA(t)
	d.write("ca.crt", old.Cert)
	d.writePair("a", issue(t, old, "old"))
	f := d.load(Config{})
	accept := f.Accept() // listeners keep their configuration
	d.write("ca.crt", old.Cert, next.Cert)
	d.advance()
	d.expect(f, "old")
	before := newCertDir(t)
	before.write("ca.crt", old.Cert, next.Cert)
	before.writePair("a", issue(t, old, "before"))
	dial := before.load(Config{}).Dial("127.0.0.1")
	d.writePair("a", issue(t, next, "next"))
	d.advance()
	d.expect(f, "next")
	if _, _, err := handshake(accept, dial); err != nil {
		t.Errorf("while both CAs are trusted: %v", err)
	}
	d.write("ca.crt", next.Cert)
	d.advance()
	d.expect(f, "next")
	if _, _, err := handshake(accept, dial); err == nil {
		t.Error("the old CA is still trusted")
	}
	d.write("ca.crt", next.Cert, old.Cert[:len(old.Cert)/2])
	d.advance()
	d.expect(f, "next")
	if !strings.Contains(d.log.String(), "is truncated") {
		t.Errorf("the truncated CA file was not logged:\n%s", &d.log)
	}
}

// TestFilesBeingWritten: a CA bundle that is being written looks complete after each certificate.
func TestFilesBeingWritten(t *testing.T) {
	d, ca := newCertDir(t), newTestCA(t)
	d.write("ca.crt", ca.Cert)
	d.writePair("a", issue(t, ca, "one"))
	f := d.load(Config{})
	d.write("ca.crt", newTestCA(t).Cert)
	info, err := os.Stat(d.path("ca.crt"))
	if err != nil {
		t.Fatal(err)
	}
	f.lastCheck = time.Time{}
	d.now = info.ModTime().Add(settleTime / 2)
	d.expect(f, "one")
	d.write("ca.crt", newTestCA(t).Cert, ca.Cert)
	if err := os.Chtimes(d.path("ca.crt"), d.now, d.now); err != nil { // however long the test has taken
		t.Fatal(err)
	}
	d.now = d.now.Add(settleTime * 2)
	d.expect(f, "one")
	if !strings.Contains(d.log.String(), "reloaded ") {
		t.Error("the whole list was not read at the next handshake")
	}
}

// TestMovedLink changes files as Kubernetes does, by repointing a symbolic link to a new directory.
func TestMovedLink(t *testing.T) {
	unixonly.Require(t, "symbolic links")
	d, ca := newCertDir(t), newTestCA(t)
	for _, name := range []string{"one", "two"} {
		if err := os.Mkdir(d.path(name), 0o700); err != nil {
			t.Fatal(err)
		}
		pair := issue(t, ca, name)
		for file, content := range map[string][]byte{"ca.crt": ca.Cert, "a.crt": pair.Cert, "a.key": pair.Key} {
			// Neither size nor time distinguishes the new files from the old ones.
			d.write(name+"/"+file, content, bytes.Repeat([]byte("\n"), 2000-len(content)))
			if err := os.Chtimes(d.path(name+"/"+file), d.now, d.now); err != nil {
				t.Fatal(err)
			}
		}
	}
	link := func(to string) {
		if err := errors.Join(os.Symlink(to, d.path("new")), os.Rename(d.path("new"), d.path("..data"))); err != nil {
			t.Fatal(err)
		}
	}
	link("one")
	for _, name := range []string{"ca.crt", "a.crt", "a.key"} {
		if err := os.Symlink("..data/"+name, d.path(name)); err != nil {
			t.Fatal(err)
		}
	}
	f := d.load(Config{})
	d.expect(f, "one")
	link("two")
	d.advance()
	d.expect(f, "two")
}

func TestNames(t *testing.T) {
	d, ca := newCertDir(t), newTestCA(t)
	d.write("ca.crt", ca.Cert)
	d.writePair("a", issue(t, ca, "one"))
	for _, c := range []struct {
		config Config
		ok     bool
	}{
		{Config{CommonNames: []string{"two", "one"}}, true},
		{Config{CommonNames: []string{"two"}}, false},
		{Config{HostNames: []string{"one.example"}}, true},
		{Config{HostNames: []string{"127.0.0.1"}}, true},
		{Config{HostNames: []string{"one"}}, false},
	} {
		f := d.load(c.config)
		if _, _, err := handshake(f.Accept(), d.load(Config{}).Dial("127.0.0.1")); (err == nil) != c.ok {
			t.Errorf("accepting, %+v: %v", c.config, err)
		}
		if _, _, err := handshake(d.load(Config{}).Accept(), f.Dial("127.0.0.1")); (err == nil) != c.ok {
			t.Errorf("dialling, %+v: %v", c.config, err)
		}
	}
}

// TestMembers: a client-only certificate from the members' CA is not accepted for a member. Certificates from other
// tools are, if they have no extended key usage or have both.
func TestMembers(t *testing.T) {
	d, ca := newCertDir(t), newTestCA(t)
	d.write("ca.crt", ca.Cert)
	d.writePair("a", issue(t, ca, "one"))
	members, clients := d.load(Config{Members: true}), d.load(Config{})
	for name, uses := range map[string][]x509.ExtKeyUsage{
		"client": {x509.ExtKeyUsageClientAuth},
		"both":   {x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
		"any":    {x509.ExtKeyUsageAny},
		"unsaid": nil,
	} {
		template := newTemplate(Request{CommonName: name, Valid: time.Hour}, time.Now())
		template.ExtKeyUsage = uses
		pair, _, err := sign(template, ca.cert, ca.key)
		if err != nil {
			t.Fatal(err)
		}
		d.writePair(name, pair)
	}
	pair, err := ca.Issue(Request{CommonName: "alice", Valid: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	d.writePair("alice", pair)
	for name, ok := range map[string]bool{
		"client": false, "alice": false, "both": true, "any": true, "unsaid": true, "a": true,
	} {
		dial := d.load(Config{DialCert: d.path(name + ".crt"), DialKey: d.path(name + ".key")}).Dial("127.0.0.1")
		_, _, err := handshake(members.Accept(), dial)
		if (err == nil) != ok || !ok && !strings.Contains(err.Error(), "only for client authentication") {
			t.Errorf("%s as a member: %v", name, err)
		}
		if _, _, err := handshake(clients.Accept(), dial); err != nil {
			t.Errorf("%s as a client: %v", name, err)
		}
	}
}

func TestRevoked(t *testing.T) {
	d, ca := newCertDir(t), newTestCA(t)
	d.write("ca.crt", ca.Cert)
	d.writePair("a", issue(t, ca, "one"))
	revoke := func(serials ...*big.Int) []byte {
		now := time.Now()
		list := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: now, NextUpdate: now.Add(time.Hour)}
		for _, n := range serials {
			list.RevokedCertificateEntries = append(list.RevokedCertificateEntries,
				x509.RevocationListEntry{SerialNumber: n, RevocationTime: time.Now()})
		}
		der, err := x509.CreateRevocationList(rand.Reader, list, ca.cert, ca.key.(crypto.Signer))
		if err != nil {
			t.Fatal(err)
		}
		return der
	}
	d.write("crl", revoke())
	f := d.load(Config{CRL: d.path("crl")})
	d.expect(f, "one")
	d.write("crl", revoke(f.Certificate().SerialNumber))
	d.advance()
	_, _, err := handshake(f.Accept(), d.load(Config{}).Dial("127.0.0.1"))
	if err == nil || !strings.Contains(err.Error(), "revoked") {
		t.Errorf("a revoked certificate: %v", err)
	}
}

// TestSelfSigned: a certificate that was generated at startup is renewed before it expires.
func TestSelfSigned(t *testing.T) {
	auto := &Request{CommonName: "auto", Valid: time.Hour}
	f, err := Load(Config{SelfSigned: auto, TrustAnybody: true, DemandCert: true})
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	f.now = func() time.Time { return now }
	first := f.Certificate()
	now = now.Add(50 * time.Minute)
	if !f.Certificate().Equal(first) {
		t.Error("the certificate was renewed too early")
	}
	now = now.Add(5 * time.Minute)
	if next := f.Certificate(); next.Equal(first) || !next.NotAfter.After(now.Add(55*time.Minute)) {
		t.Errorf("the certificate expires at %v, and the time is %v", next.NotAfter, now)
	}
	client, server, err := handshake(f.Accept(), f.Dial(""))
	if err != nil || client != "auto" || server != "auto" {
		t.Errorf("%q %q %v", client, server, err)
	}
}

// TestSelfSignedDir: the certificate survives a restart, and is replaced if it is corrupt or about to expire.
func TestSelfSignedDir(t *testing.T) {
	d := newCertDir(t)
	load := func(dir string, valid time.Duration) *Files {
		f, err := Load(Config{SelfSigned: &Request{CommonName: "auto", Valid: valid}, SelfSignedDir: dir,
			Logger: slog.New(slog.NewTextHandler(&d.log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	first := load(d.dir, time.Hour).Certificate()
	if !load(d.dir, 1000*time.Hour).Certificate().Equal(first) {
		t.Error("a restart changes the certificate")
	}
	if info, err := os.Stat(d.path("key.pem")); err != nil || !unixonly.HasPerm(info, 0o600) {
		t.Errorf("key.pem: %v, %v", info, err)
	}
	d.write("key.pem", nil)
	f := load(d.dir, time.Hour)
	second := f.Certificate()
	f.now = func() time.Time { return time.Now().Add(55 * time.Minute) }
	third := f.Certificate()
	if second.Equal(first) || third.Equal(second) || !load(d.dir, time.Hour).Certificate().Equal(third) {
		t.Error("a corrupt or expiring certificate is not replaced on disk")
	}
	if load(d.path("none"), time.Hour).Certificate() == nil || !strings.Contains(d.log.String(), "failed to save") {
		t.Errorf("without a directory to write to: %s", &d.log)
	}
}

func TestLoadRejects(t *testing.T) {
	d, ca := newCertDir(t), newTestCA(t)
	d.write("ca.crt", ca.Cert)
	d.write("empty", nil)
	d.writePair("a", issue(t, ca, "one"))
	d.writePair("b", issue(t, ca, "two"))
	d.write("endless", nil)
	if err := os.Truncate(d.path("endless"), bounded.CertificateBytesMax+1); err != nil {
		t.Fatal(err)
	}
	for want, c := range map[string]Config{
		syscall.ENOENT.Error(): {Cert: d.path("a.crt"), Key: d.path("none")},
		"does not match":       {Cert: d.path("a.crt"), Key: d.path("b.key")},
		"set both or neither":  {Cert: d.path("a.crt")},
		"no PEM certificate":   {CA: d.path("a.key")},
		"mutually exclusive":   {CA: d.path("ca.crt"), CommonNames: []string{"x"}, HostNames: []string{"x"}},
		"set the trusted CA":   {CommonNames: []string{"x"}},
		"check the path":       {CA: d.path("endless")},
		"malformed":            {CRL: d.path("empty")},
		"below the minimum":    {MaxVersion: tls.VersionTLS12, MinVersion: tls.VersionTLS13},
	} {
		if _, err := Load(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: error %v, want %q", c, err, want)
		}
	}
}

func TestWorkingDirectoryMayChange(t *testing.T) {
	d, ca := newCertDir(t), newTestCA(t)
	d.write("ca.crt", ca.Cert)
	d.writePair("a", issue(t, ca, "one"))
	t.Chdir(d.dir)
	f, err := Load(Config{Cert: "a.crt", Key: "a.key", CA: "ca.crt"})
	auto, errAuto := Load(Config{SelfSigned: &Request{CommonName: "auto", Valid: time.Minute}, SelfSignedDir: "."})
	if err := errors.Join(err, errAuto); err != nil {
		t.Fatal(err)
	}
	f.now = func() time.Time { return d.now }
	auto.now = f.now

	later := t.TempDir()
	t.Chdir(later)
	d.writePair("a", issue(t, ca, "second"))
	d.advance()
	d.expect(f, "second")
	auto.Certificate()
	if entries, _ := os.ReadDir(later); len(entries) > 0 {
		t.Errorf("the new working directory has %v", entries)
	}
}
