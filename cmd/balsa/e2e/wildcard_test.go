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
	n := newTestCluster(t)
	p, second := n.make(), n.make()
	wildcard := strings.Replace(p.Peer, "127.0.0.1", "0.0.0.0", 1)
	p.Args = append(p.Args[1:], "--initial-advertise-peer-urls", wildcard, "--initial-cluster", p.Name+"="+wildcard)
	n.start(p)
	restart := func(more ...string) {
		p.Kill()
		p.Args = slices.Concat(p.Args, more)
		p.start(t)
		p.awaitReady(t)
	}
	p.awaitReady(t)
	restart()
	if got := n.do("members"); !strings.Contains(got, wildcard) {
		t.Errorf("the member is not listed at %s:\n%s", wildcard, got)
	}
	got := try(t, "", "members", "add", second.Peer, "--endpoints", p.Client)
	if !strings.Contains(got.err, "first restart that member with an address") {
		t.Fatalf("%+v", got)
	}
	restart("--initial-advertise-peer-urls", p.Peer)
	await(t, "the new URL", func() bool { return strings.Contains(n.do("members"), p.Peer) })
	second.Args = append(second.Args, "--join", p.Client)
	n.start(second)
	n.awaitVoters(2)
}
