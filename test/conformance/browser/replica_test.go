package browser

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// TestReplicaConsole: a replica's console says that its keys may be stale, and reports its own writes. A client without
// a user is listed by its address.
func TestReplicaConsole(t *testing.T) {
	voters := startMember(t)
	servers := proctest.NewCluster(t, t.TempDir(), proctest.Balsa(t), "server", "--replica",
		"--join=http://"+voters.addresses[0])
	replica := servers.Add(t, "r1")
	replica.Start(t)
	replica.AwaitReady(t)
	b := (&cluster{t: t, addresses: servers.Endpoints()}).openConsole("key=a")
	b.await(says("freshness", "r1 is a replica, so these keys may be stale"))
	b.press("Edit")
	b.fill("draft-value", "through the replica")
	b.press("Save")
	b.await(says("outcome", "Saved") + " && " + hasTexts("#key pre", "through the replica"))
	b.press("Clients")
	b.await(says("usage-note", "all members (m1, r1)") + " && " + says("client-rows", "127."))

	voters.members[0].Kill()
	b.press("Keys")
	b.await(`/has no leader|cannot reach its leader/.test(document.getElementById("freshness").innerText)`)
}
