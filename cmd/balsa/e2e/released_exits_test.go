package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

// exits are commands whose exit codes scripts rely on. LIVE is a reachable endpoint, DEAD an unreachable one.
var exits = []struct{ stdin, command string }{
	{"", "put --endpoints=LIVE k v"},
	{"", "get --endpoints=LIVE k"},
	{"", "get --endpoints=LIVE missing"},
	{"", "get --endpoints=LIVE k --rev=1000000"},
	{"", "put --endpoints=LIVE missing --ignore-value"},
	{"", "del --endpoints=LIVE missing"},
	{"value(\"k\") = \"v\"\n\nget k\n\n\n", "txn --endpoints=LIVE"},
	{"no compare\n\n\n\n", "txn --endpoints=LIVE"},
	{"", "members --endpoints=LIVE"},
	{"", "members remove --endpoints=LIVE nobody"},
	{"", "move-leader --endpoints=LIVE nobody"},
	{"", "status --endpoints=LIVE"},
	{"", "status --endpoints=DEAD"},
	{"", "bench --endpoints=LIVE --total=10 --clients=1 --connections=1 --keys=10"},
	{"", "bench --endpoints=DEAD --total=10"},
	{"", "get --endpoints=DEAD k"},
	{"", "get --endpoints=nowhere k"},
	{"", "put"},
	{"", "put --no-such-flag k v"},
	{"", "no-such-command"},
	{"", "version"},
	{"", "--version"},
	{"", "help put"},
	{"", "sim --seeds=1 --duration=1s"},
	{"", "sim --faults=no-such-fault"},
	{"", "dev --nodes=0"},
	{"", "server --heartbeat-interval=soon"},
	{"", "server --config-file=no-such-file"},
	{"", "server extra"},
}

// TestReleasedExits: commands keep the exit codes of the latest release. So do servers that were removed or have lost
// their data directory.
func TestReleasedExits(t *testing.T) {
	long.Test(t)
	t.Parallel()
	n := newTestCluster(t)
	endpoints := strings.NewReplacer("LIVE", n.bootstrap().Client, "DEAD", deadAddress(t))
	var lines []string
	ended := func(code int, what string) { lines = append(lines, fmt.Sprintf("%d %s", code, what)) }
	for _, e := range exits {
		got := try(t, e.stdin, strings.Fields(endpoints.Replace(e.command))...)
		ended(got.code, fmt.Sprintf("%s <%q", e.command, e.stdin))
		t.Logf("%s: %d %s", e.command, got.code, got.err)
	}

	join := func(voters int) *process {
		t.Helper()
		p := n.make("--join", n.endpoints())
		n.start(p)
		p.awaitReady(t)
		n.awaitVoters(voters)
		return p
	}
	removed, lost := join(2), join(3)
	lost.Kill()
	if err := os.RemoveAll(lost.Dir); err != nil {
		t.Fatal(err)
	}
	ended(lost.end(t), "server, after its folder was lost")
	n.do("members", "remove", lost.Name)
	n.do("members", "remove", removed.Name)
	ended(removed.ExitCode(), "server, when it is removed")
	ended(removed.end(t), "server, after it was removed")
	released.Hold(t, released.Exits, lines)
}
