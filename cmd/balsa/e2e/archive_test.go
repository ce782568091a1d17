package e2e

import (
	"os"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
)

// TestArchive: only the data directory of a member that its own cluster has removed is moved away.
func TestArchive(t *testing.T) {
	if testing.Short() {
		t.Skip("starts processes")
	}
	t.Parallel()
	n, other := newTestCluster(t, 3), newTestCluster(t, 1)
	first, foreign := n.bootstrap(), other.bootstrap()
	second, absent := n.make("--join", first.client), n.make()
	n.start(second)
	n.do("endpoint", "health", "--wait=1m")
	n.awaitVoters(2)
	dir := n.dataDir(second)
	archive := func(endpoint, timeout, want string) {
		t.Helper()
		got := try(t, "", "members", "archive", dir+"/", "--endpoints", endpoint, "--command-timeout", timeout)
		if got.code != cli.ExitOK || !strings.Contains(got.out, want) {
			t.Fatalf("got %+v, want %q", got, want)
		}
		if _, err := os.Stat(dir); (err == nil) != strings.HasPrefix(got.out, "Kept") {
			t.Fatalf("after %q: %v", got.out, err)
		}
	}
	archive(first.client, "1m", "is a member")
	archive(foreign.client, "1m", "belongs to cluster")
	archive(absent.client, "10ms", "failed to list the members")

	n.do("members", "remove", "--if-exists", absent.peer, second.peer, second.name)
	n.drop(second)
	archive(first.client, "1m", "was removed")
	archive(first.client, "1m", "Nothing to archive")
	if _, err := os.Stat(dir + ".removed"); err != nil {
		t.Error(err)
	}
	n.start(second)
	n.awaitVoters(2)
}
