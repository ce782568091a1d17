package testcerts

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/certs"
)

// PKI is a directory with a CA and certificates, as NAME.crt and NAME.key.
type PKI struct {
	T   *testing.T
	Dir string
	CA  *certs.CA
}

func NewPKI(t *testing.T, names ...string) *PKI {
	t.Helper()
	ca, err := certs.NewCA("test", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	p := &PKI{t, t.TempDir(), ca}
	p.Write("ca.crt", ca.Cert)
	for _, name := range names {
		p.Issue(name)
	}
	return p
}

func (p *PKI) Path(name string) string { return filepath.Join(p.Dir, name) }

func (p *PKI) Write(name string, content []byte) {
	p.T.Helper()
	if err := os.WriteFile(p.Path(name), content, 0o600); err != nil {
		p.T.Fatal(err)
	}
}

func (p *PKI) Issue(name string, hosts ...string) {
	p.T.Helper()
	pair, err := p.CA.Issue(certs.Request{
		CommonName: name, Hosts: append([]string{"localhost", "127.0.0.1"}, hosts...), Valid: time.Hour,
	})
	if err != nil {
		p.T.Fatal(err)
	}
	p.Write(name+".crt", pair.Cert)
	p.Write(name+".key", pair.Key)
}

// Files loads c with alice's certificate and key.
func (p *PKI) Files(c certs.Config) *certs.Files {
	p.T.Helper()
	return p.load("alice", c)
}

func (p *PKI) load(name string, c certs.Config) *certs.Files {
	p.T.Helper()
	c.Cert, c.Key = p.Path(name+".crt"), p.Path(name+".key")
	files, err := certs.Load(c)
	if err != nil {
		p.T.Fatal(err)
	}
	return files
}

// ServerAndClient returns the certificates of a server and a client from one CA, which both trust.
func ServerAndClient(t *testing.T) (server, client *certs.Files) {
	t.Helper()
	p := NewPKI(t, "server", "client")
	trust := certs.Config{CA: p.Path("ca.crt")}
	return p.load("server", trust), p.load("client", trust)
}
