package server_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testserver"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/config/loader"
	"github.com/balsa-raft/balsa/internal/server/config/settings"
	"github.com/balsa-raft/balsa/internal/server/storemachine"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// None of these starts migrates etcd's data, so each would bootstrap an empty cluster beside it.
func TestEveryOpenRejectsEtcdsDirectory(t *testing.T) {
	members := []settings.Member{{ID: 1, Name: "a", PeerURLs: []string{"http://" + loopback.Address(t)}}}
	c := testserver.Config{
		Settings: settings.Settings{Name: "a", Dir: t.TempDir()},
		Identity: settings.Identity{ID: 1, Members: members},
		Deps:     settings.Deps{Logger: slog.New(slog.DiscardHandler)},
	}
	loader.UseDiskStore(&c.Settings, &c.Deps, 1<<20, 1<<20)
	if err := os.MkdirAll(filepath.Join(c.Dir, "member", "snap"), 0o700); err != nil {
		t.Fatal(err)
	}
	_, errServer := testserver.Open(t.Context(), c)
	_, errNode := node.Open(t.Context(), c.BootstrapConfig(c.Identity), storemachine.InMemory(kv.New()))
	_, errHost := node.OpenHost(t.Context(), c.BootstrapConfig(c.Identity))
	for i, err := range []error{errServer, errNode, errHost} {
		if err == nil || !strings.Contains(err.Error(), "has etcd's data") {
			t.Errorf("call %d: %v", i, err)
		}
	}
	if entries, _ := os.ReadDir(c.Dir); len(entries) != 1 {
		t.Errorf("the directory has %v", entries)
	}
}
