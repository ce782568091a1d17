package e2e

import (
	"slices"
	"strings"
	"testing"
)

// TestSoleMemberAtAWildcardAddress: the usual command for one etcd in a container starts, and the cluster can grow once
// the member has a real address.
func TestSoleMemberAtAWildcardAddress(t *testing.T) {
	t.Parallel()
	n := newTestCluster(t, 2)
	p, second := n.make(), n.make()
	wildcard := strings.Replace(p.peer, "127.0.0.1", "0.0.0.0", 1)
	p.args = append(p.args[1:], "--initial-advertise-peer-urls", wildcard, "--initial-cluster", p.name+"="+wildcard)
	n.start(p)
	restart := func(more ...string) {
		p.Kill()
		p.args = slices.Concat(p.args, more)
		p.start(t)
		p.awaitReady(t)
	}
	p.awaitReady(t)
	restart()
	if got := n.do("members"); !strings.Contains(got, wildcard) {
		t.Errorf("the member is not listed at %s:\n%s", wildcard, got)
	}
	got := try(t, "", "members", "add", second.peer, "--endpoints", p.client)
	if !strings.Contains(got.err, "first restart that member with an address") {
		t.Fatalf("%+v", got)
	}
	restart("--initial-advertise-peer-urls", p.peer)
	await(t, "the new URL", func() bool { return strings.Contains(n.do("members"), p.peer) })
	second.args = append(second.args, "--join", p.client)
	n.start(second)
	n.awaitVoters(2)
}
