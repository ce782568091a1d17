package restore

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testserver"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/disk"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestStoreWithAnotherName: with 0.7.0, an application could open the store under another name than the binary's.
func TestStoreWithAnotherName(t *testing.T) {
	t.Parallel()
	packed, err := os.ReadFile("../backup/testdata/3.7.3-folder.tar.gz")
	check(t, err)
	c := testserver.Config{
		Settings: settings.Settings{
			Name: "a", Dir: filepath.Join(t.TempDir(), "data"), ListenClients: []string{"127.0.0.1:0"},
		},
		Identity: settings.Identity{
			ID: 1, Members: []settings.Member{{ID: 1, PeerURLs: []string{"http://" + loopback.Address(t)}}},
		},
		Deps: settings.Deps{Logger: slog.New(slog.DiscardHandler)},
	}
	first, err := FromSnapshot(t.Context(), c.BootstrapConfig(c.Identity), Snapshot{Path: released.Unpack(t, packed)},
		Options{soleCopy: true})
	check(t, err)
	expectAdvice := func(store, advice string) {
		t.Helper()
		c.OpenStore = func() (kv.Disk, error) { return disk.Open(disk.Options{Dir: store, Logger: c.Logger}) }
		_, err := testserver.Open(t.Context(), c)
		if err == nil || !strings.Contains(err.Error(), advice) || strings.Contains(err.Error(), "replace") {
			t.Fatalf("with %s: got %v, want %q", store, err, advice)
		}
	}
	standard, other := filepath.Join(c.Dir, "member", "store"), filepath.Join(c.Dir, "keys")
	check(t, os.Rename(standard, other))
	expectAdvice(standard, "rename it to "+standard)
	second, err := FromSnapshot(t.Context(), member(t, 1), Snapshot{Path: c.Dir}, Options{})
	if err != nil || second.Keys == 0 || second.Keys != first.Keys {
		t.Errorf("restored %d of %d keys: %v", second.Keys, first.Keys, err)
	}
}
