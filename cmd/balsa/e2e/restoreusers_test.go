package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/dev/testkit/teststore"
)

// TestRestoreGivesNoAccessBack: an earlier point with an open server or a deleted user needs the operator's choice.
func TestRestoreGivesNoAccessBack(t *testing.T) {
	proctest.Require(t)
	t.Parallel()
	url, c := filepath.Join(t.TempDir(), "archive"), newTestCluster(t)
	p := c.make("--backup-url", url, "--bcrypt-cost", "4")
	p.Args = append(p.Args, "--initial-advertise-peer-urls", p.Peer)
	c.start(p)
	p.awaitReady(t)
	awaitListed(t, url, 1)
	for _, command := range []string{
		"put revision 2", "user add root:r", "user add ann:a", "auth enable", "put revision 3", "user delete ann",
		"put revision 4", "user add bob:b", "put revision 5",
	} {
		p.at(t, append(strings.Fields(command), "--user", "root:r")...)
	}
	awaitListed(t, url, 5)
	for _, want := range []struct {
		flags, says string
		users       string // empty if the restore fails
	}{
		{"--revision 2", "requires a login", ""},
		{"--revision 3", `"ann" exists`, ""},
		{"--revision 3 --users-from old", "newest or point", ""},
		{"--revision 3 --users-from newest --without-users", "only one", ""},
		{"--revision 2 --users-from newest", "", "login bob root"},
		{"--revision 3 --users-from newest", "", "login bob root"},
		{"--revision 3 --users-from point", "", "login ann root"},
		{"--revision 2 --users-from point", "needs no login", "open"},
		{"--revision 3 --without-users", "needs no login", "open"},
		{"--revision 4", "", "login root"},
	} {
		dir, store := filepath.Join(t.TempDir(), "new"), memdisk.NewStore()
		args := append([]string{"restore", url, "--data-dir", dir}, strings.Fields(want.flags)...)
		if want.users == "" {
			backupCommand(t, cli.ExitInput, want.says, args...)
			if _, err := os.Stat(dir); err == nil {
				t.Errorf("%s left a directory", want.flags)
			}
			continue
		}
		backupCommand(t, cli.ExitOK, want.says, args...)
		_, err := balsa.LoadDataDir(balsa.Config{Dir: dir}, teststore.Volatile(store))
		noError(t, err)
		got := map[bool]string{true: "login", false: "open"}[store.Auth().Enabled()]
		for _, u := range store.Auth().Users() {
			got += " " + u.Name
		}
		if got != want.users {
			t.Errorf("%s: got %q, want %q", want.flags, got, want.users)
		}
	}
}
