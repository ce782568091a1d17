package server_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/dev/testkit/teststore"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/server/storemachine"
)

// The library does not migrate etcd's data, so it would bootstrap an empty cluster beside it.
func TestEveryOpenRejectsEtcdsDirectory(t *testing.T) {
	members := []settings.Member{{ID: 1, Name: "a", PeerURLs: []string{"http://" + loopback.Address(t)}}}
	c, id := settings.Settings{Name: "a", Dir: t.TempDir()}, settings.Identity{ID: 1, Members: members}
	if err := os.MkdirAll(filepath.Join(c.Dir, "member", "snap"), 0o700); err != nil {
		t.Fatal(err)
	}
	_, errNode := node.Open(t.Context(), c.BootstrapConfig(id), storemachine.New(teststore.New(t)))
	_, errHost := node.OpenHost(t.Context(), c.BootstrapConfig(id))
	for i, err := range []error{errNode, errHost} {
		if err == nil || !strings.Contains(err.Error(), "has etcd's data") {
			t.Errorf("call %d: %v", i, err)
		}
	}
	if entries, _ := os.ReadDir(c.Dir); len(entries) != 1 {
		t.Errorf("the directory has %v", entries)
	}
}
