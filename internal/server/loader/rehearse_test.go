package loader

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"log/slog"
	"math/big"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/server/platform"
	"github.com/balsa-raft/balsa/internal/server/settings/rehearsal"
)

// issued is a certificate that is in NAME.crt and NAME.key.
type issued struct {
	*x509.Certificate
	key ed25519.PrivateKey
}

// issue creates a CA if parent is nil. The key depends only on the name.
func issue(name string, parent *issued, edits ...func(*x509.Certificate)) *issued {
	key := ed25519.NewKeyFromSeed(fmt.Appendf(nil, "%32s", name))
	c := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IPAddresses: []net.IP{{127, 0, 0, 1}},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), BasicConstraintsValid: true,
	}
	if parent == nil {
		c.IsCA, c.KeyUsage, parent = true, x509.KeyUsageCertSign|x509.KeyUsageCRLSign, &issued{c, key}
	}
	for _, edit := range edits {
		edit(c)
	}
	der, _ := x509.CreateCertificate(rand.Reader, c, parent.Certificate, key.Public(), parent.key)
	private, _ := x509.MarshalPKCS8PrivateKey(key)
	os.WriteFile(name+".crt", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600)
	os.WriteFile(name+".key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600)
	c, _ = x509.ParseCertificate(der)
	return &issued{c, key}
}

func (ca *issued) revoke(serial *big.Int) {
	der, _ := x509.CreateRevocationList(rand.Reader, &x509.RevocationList{
		Number:                    big.NewInt(1),
		RevokedCertificateEntries: []x509.RevocationListEntry{{SerialNumber: serial, RevocationTime: time.Now()}},
	}, ca.Certificate, ca.key)
	os.WriteFile("crl", der, 0o600)
}

func concatenate(to string, from ...string) {
	var all []byte
	for _, name := range from {
		b, _ := os.ReadFile(name)
		all = append(all, b...)
	}
	os.WriteFile(to, all, 0o600)
}

const rehearsedFile = `
listen-client-urls: https://127.0.0.1:1
listen-peer-urls: https://127.0.0.1:2
initial-advertise-peer-urls: https://127.0.0.1:2
client-transport-security: {cert-file: server.crt, key-file: server.key, trusted-ca-file: ca.crt}
peer-transport-security: {cert-file: a.crt, key-file: a.key, trusted-ca-file: ca.crt}
auth-token: jwt,sign-method=HS256,priv-key=jwt
`

// TestRehearsal changes the files of member a, or of its peer b, after a has started.
func TestRehearsal(t *testing.T) {
	expired := func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }
	moved := func(c *x509.Certificate) { c.IPAddresses = []net.IP{{127, 0, 0, 2}} }
	renamed := func(c *x509.Certificate) { c.Subject.CommonName = "c" }
	serverOnly := func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} }
	const rejected = "the peer rejects this member"
	for _, c := range []struct {
		name, want string
		change     func(ca *issued)
	}{
		{"renewal", "", func(ca *issued) { issue("a", ca) }},
		{"CA rotation", "", func(*issued) {
			issue("a", issue("new", nil))
			issue("old", nil, expired)
			concatenate("ca.crt", "old.crt", "ca.crt", "new.crt")
			concatenate("b-ca.crt", "ca.crt")
		}},
		{"the peer lacks the new CA", rejected, func(*issued) {
			issue("a", issue("new", nil))
			concatenate("ca.crt", "ca.crt", "new.crt")
		}},
		{"untrusted peer", "unknown authority", func(*issued) { issue("b", issue("new", nil)) }},
		{"expired CA", "CN=ca has expired", func(*issued) { issue("ca", nil, expired) }},
		{"expired intermediate", "CN=mid has expired", func(ca *issued) {
			issue("server", issue("mid", ca, expired, func(c *x509.Certificate) { c.IsCA = true }))
			concatenate("server.crt", "server.crt", "mid.crt")
		}},
		{"expired leaf", "CN=a has expired", func(ca *issued) { issue("a", ca, expired) }},
		{"SAN", "not 127.0.0.1", func(ca *issued) { issue("b", ca, moved) }},
		{"EKU", rejected, func(ca *issued) { issue("a", ca, serverOnly) }},
		{"CN", rejected, func(ca *issued) { issue("a", ca, renamed) }},
		{"CRL", rejected, func(ca *issued) { ca.revoke(issue("a", ca).SerialNumber) }},
		{"wrong key", "does not match", func(*issued) { concatenate("a.key", "b.key") }},
		{"missing file", "server.key", func(*issued) { os.Remove("server.key") }},
		{"half a file", "truncated", func(*issued) { os.Truncate("ca.crt", 100) }},
		{"SAN for clients", "no longer valid for", func(ca *issued) { issue("server", ca, moved) }},
		{"CA for clients", "", func(*issued) { issue("server", issue("new", nil)) }},
		{"token key", "priv-key", func(*issued) { os.Remove("jwt") }},
		{"configuration file", "conf.yml", func(*issued) { os.Truncate("conf.yml", 10) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			ca := issue("ca", nil)
			for _, name := range []string{"a", "b", "server"} {
				issue(name, ca)
			}
			ca.revoke(big.NewInt(1))
			concatenate("b-ca.crt", "ca.crt")
			concatenate("jwt", "a.key")
			os.WriteFile("conf.yml", []byte(rehearsedFile), 0o600)
			s, _, err := read(t, []string{"--config-file", "conf.yml"}, nil, "")
			if err != nil {
				t.Fatal(err)
			}
			c.change(ca)
			result, log := rehearse(t, s, listenAsPeer(t))
			if !strings.Contains(fmt.Sprint(result), c.want) || !strings.Contains(log, c.want) {
				t.Errorf("got %+v and the log %q, want %q", result, log, c.want)
			}
			if c.want == "" && (log != "" || result.Handshakes[0].Error != "") {
				t.Errorf("got %+v and the log %q, want no problem", result, log)
			}
		})
	}
}

func TestRehearsalComparesWithRunningSettings(t *testing.T) {
	t.Chdir(t.TempDir())
	const peerTLS = "\npeer-auto-tls: true\nlisten-peer-urls: https://127.0.0.1:2380\n" +
		"initial-advertise-peer-urls: https://127.0.0.1:2380"
	write := func(text string) {
		if err := os.WriteFile("conf.yml", []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for next, want := range map[string]string{
		"data-dir: ./a" + peerTLS: "",
		"data-dir: b" + peerTLS:   "data directory",
		"":                        "data directory",
		"data-dir: a":             "peer TLS",
	} {
		write("data-dir: a" + peerTLS)
		s, _, err := read(t, []string{"--config-file", "conf.yml"}, nil, "")
		if err != nil {
			t.Fatal(err)
		}
		write(next)
		got := (s.LoadRestart)().Error
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("with the file %q, got the error %q, want %q", next, got, want)
		}
	}
}

func TestRehearsalSkipsPipes(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	w.Close()
	drained := fmt.Sprint("/dev/fd/", r.Fd())
	if _, err := os.Stat(drained); err != nil {
		t.Skip(err)
	}
	for _, key := range []string{
		"backup-recipients: r\nbackup-identity-file: ", "backup-recipients: ",
		"auth-token: jwt,sign-method=RS256,priv-key=",
	} {
		s, _, err := read(t, nil, nil, "backup-url: /b\n"+key+drained)
		if err != nil {
			t.Fatal(err)
		}
		if l := (s.LoadRestart)(); l.Error != "" {
			t.Error(l.Error)
		}
	}
}

// listenAsPeer accepts connections with the transport's own handshake.
func listenAsPeer(t *testing.T) (address string) {
	files, err := certs.Load(certs.Config{
		Cert: "b.crt", Key: "b.key", CA: "b-ca.crt", CRL: "crl", Members: true, CommonNames: []string{"a"},
	})
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			(&transport.TLS{Accept: files.Accept()}).ServerHandshake(conn)
			conn.Close()
		}
	}()
	return l.Addr().String()
}

func rehearse(t *testing.T, s *Server, peer string) (result *diagnosis.Restart, log string) {
	var out bytes.Buffer
	peers := func() map[diagnosis.ID]string { return map[diagnosis.ID]string{2: peer} }
	load := s.LoadRestart
	m := rehearsal.NewMonitor(load, peers, 0, slog.New(slog.NewTextHandler(&out, nil)))
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		for result == nil || result.Unfinished {
			result = m.Result(ctx)
		}
	}()
	m.Run(ctx, platform.Env{})
	return result, out.String()
}

// TestRehearsalDialsWithoutTLS: the port accepts connections, as a proxy does, but no member responds.
func TestRehearsalDialsWithoutTLS(t *testing.T) {
	t.Chdir(t.TempDir())
	ca := issue("b-ca", nil)
	issue("b", ca)
	ca.revoke(big.NewInt(1))
	s, _, err := read(t, nil, nil, "")
	if err != nil {
		t.Fatal(err)
	}
	if result, _ := rehearse(t, s, listenAsPeer(t)); len(result.Dials) != 1 || result.Dials[0].Error == "" {
		t.Errorf("got %+v, want a failed dial", result.Dials)
	}
}
