package bootstrap

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/kv/disk"
	"github.com/balsa-raft/balsa/server"
)

func TestEveryOpenRejectsEtcdsDirectory(t *testing.T) {
	c := withStore(testConfig(t, "a"), "store")
	if err := os.MkdirAll(filepath.Join(c.Server.Dir, "member", "snap"), 0o700); err != nil {
		t.Fatal(err)
	}
	expectError(t, c, Invalid, "has etcd's data")
	c.Server.Members, c.Server.ID = c.Members()
	_, errServer := server.Open(t.Context(), c.Server)
	_, errNode := balsa.Open(t.Context(), c.Server.Founder(), kv.New())
	_, errHost := balsa.OpenHost(t.Context(), c.Server.Founder())
	for i, err := range []error{errServer, errNode, errHost} {
		if err == nil || !strings.Contains(err.Error(), "has etcd's data") {
			t.Errorf("call %d: %v", i, err)
		}
	}
	if entries, _ := os.ReadDir(c.Server.Dir); len(entries) != 1 {
		t.Errorf("the directory has %v", entries)
	}
}

func TestReplacementWithoutListenPeer(t *testing.T) {
	configs := initialMembers(t, "a", "b", "c")
	c := &configs[2]
	c.Server.ListenPeer, c.Server.AutoReplace = "", true
	a, b, lost := start(t, configs[0]), start(t, configs[1]), start(t, *c)
	awaitReady(t, a, b, lost)
	if err := errors.Join(lost.Close(), os.RemoveAll(c.Server.Dir)); err != nil {
		t.Fatal(err)
	}
	awaitReady(t, start(t, *c))
}

func withStore(c Config, name string) Config {
	options := disk.Options{Dir: filepath.Join(c.Server.Dir, name), Logger: c.Server.Logger}
	c.Server.OpenStore = func() (kv.Disk, error) { return disk.Open(options) }
	return c
}
