package server_test

import (
	"crypto/tls"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/internal/store/disk"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/server"
)

// soleMember returns the configuration of a cluster of one, whose store is on disk.
func soleMember(t *testing.T, dir string) server.Config {
	logger := slog.New(slog.DiscardHandler)
	options := disk.Options{Dir: filepath.Join(dir, "store"), Logger: logger}
	return server.Config{
		Name: "a", ID: 1, Dir: dir, Logger: logger,
		Members:   []server.Member{{ID: 1, Name: "a", PeerURLs: []string{"http://" + loopback.Address(t)}}},
		OpenStore: func() (kv.Disk, error) { return disk.Open(options) },
	}
}

func TestEveryOpenRejectsEtcdsDirectory(t *testing.T) {
	c := soleMember(t, t.TempDir())
	if err := os.MkdirAll(filepath.Join(c.Dir, "member", "snap"), 0o700); err != nil {
		t.Fatal(err)
	}
	_, errServer := server.Open(t.Context(), c)
	_, errNode := balsa.Open(t.Context(), c.Founder(), kv.New())
	_, errHost := balsa.OpenHost(t.Context(), c.Founder())
	for i, err := range []error{errServer, errNode, errHost} {
		if err == nil || !strings.Contains(err.Error(), "has etcd's data") {
			t.Errorf("call %d: %v", i, err)
		}
	}
	if entries, _ := os.ReadDir(c.Dir); len(entries) != 1 {
		t.Errorf("the directory has %v", entries)
	}
}

func TestWorkingDirectoryMayChange(t *testing.T) {
	t.Chdir(t.TempDir())
	c := soleMember(t, "data")
	c.UnsafeNoFsync = true // the library takes that file system for a custom one
	s, err := server.Open(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	select {
	case <-s.Ready():
	case <-s.Done():
		t.Error(s.Err())
	}
	// Close writes to the data directory and to the store.
	if err := errors.Join(os.MkdirAll("data/store", 0o700), s.Close()); err != nil {
		t.Error(err)
	}
	if files, _ := filepath.Glob("data/*"); len(files) != 1 {
		t.Errorf("the new working directory has %v", files)
	}
}

func TestProtectionIsInForce(t *testing.T) {
	pki := testcerts.NewPKI(t, "a")
	load := func(c certs.Config) *tls.Config {
		c.Cert, c.Key = pki.Path("a.crt"), pki.Path("a.key")
		files, err := certs.Load(c)
		if err != nil {
			t.Fatal(err)
		}
		return files.Accept()
	}
	mutual, secure := load(certs.Config{CA: pki.Path("ca.crt")}), []string{"https://127.0.0.1:0"}
	for want, change := range map[string]func(*server.Config){
		"no listen address has TLS": func(c *server.Config) { c.ClientTLS = mutual },
		"127.0.0.1:0 has no TLS":    func(c *server.Config) { c.ClientCertAuth = true },
		"there is no audit log":     func(c *server.Config) { c.AuditCalls = []string{"all"} },
		"localhost:0 has no TLS": func(c *server.Config) {
			c.ClientTLS, c.ListenClients, c.ListenClientHTTP = mutual, secure, []string{"localhost:0"}
		},
		"any public CA": func(c *server.Config) {
			c.ClientTLS, c.ListenClients = load(certs.Config{DemandCert: true}), secure
		},
	} {
		c := soleMember(t, t.TempDir())
		c.ListenClients = []string{"127.0.0.1:0"}
		change(&c)
		s, err := server.Open(t.Context(), c)
		if err == nil {
			s.Close()
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
