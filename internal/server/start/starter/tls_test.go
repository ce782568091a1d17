package starter

import (
	"context"
	"os"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// TestMembersWithTLS: a server looks up its membership at members that use TLS. An initial member that has lost its
// data directory detects their connections.
func TestMembersWithTLS(t *testing.T) {
	long.Test(t)
	t.Parallel()
	p := testcerts.New(t, testcerts.NewCA(t))
	secure := func(c Config) Config {
		c.PeerTLS = &node.TLS{Accept: p.Accept(), Dial: p.Dial(testcerts.Name)}
		c.PeerURLs = []string{strings.Replace(c.PeerURLs[0], "http:", "https:", 1)}
		return c
	}
	one, two := secure(loopbackConfig(t, "a")), secure(loopbackConfig(t, "b"))
	one.InitialCluster = []settings.Member{{Name: "a", PeerURLs: one.PeerURLs}}
	a := start(t, one)
	awaitReady(t, a)
	call(t, one, func(ctx context.Context, cluster pb.ClusterClient) error {
		_, err := cluster.MemberAdd(ctx, &pb.MemberAddRequest{PeerURLs: two.PeerURLs}, grpc.WaitForReady(true))
		return err
	})
	two.Existing = true
	two.InitialCluster = append(one.InitialCluster, settings.Member{Name: "b", PeerURLs: two.PeerURLs})
	b := start(t, two)
	awaitReady(t, b)

	a.Close()
	if err := os.RemoveAll(one.Dir); err != nil {
		t.Fatal(err)
	}
	expectError(t, one, exitDirectoryLost, "is empty, but the cluster knows the member at https://")
}

// TestServerChangesToTLS: a server whose URLs change to https remains the same member.
func TestServerChangesToTLS(t *testing.T) {
	long.Test(t)
	t.Parallel()
	c := loopbackConfig(t, "a")
	before := start(t, c)
	awaitReady(t, before)
	before.Close()
	p := testcerts.New(t, testcerts.NewCA(t))
	c.PeerTLS = &node.TLS{Accept: p.Accept(), Dial: p.Dial(testcerts.Name), OrClear: true}
	c.PeerURLs = []string{strings.Replace(c.PeerURLs[0], "http:", "https:", 1)}
	after := start(t, c)
	awaitReady(t, after)
	if was, is := before.Status().ID, after.Status().ID; was != is {
		t.Errorf("the member ID changed from %x to %x", was, is)
	}
	call(t, c, func(ctx context.Context, cluster pb.ClusterClient) error {
		all, err := cluster.MemberList(ctx, &pb.MemberListRequest{})
		if err == nil && all.Members[0].PeerURLs[0] != c.PeerURLs[0] {
			t.Errorf("the cluster has it at %s", all.Members[0].PeerURLs)
		}
		return err
	})
}
