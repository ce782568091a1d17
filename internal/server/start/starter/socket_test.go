package starter

import (
	"context"
	"net"
	"path/filepath"
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// TestUnix: members bootstrap and join a cluster over Unix sockets, despite stale socket files from killed servers.
func TestUnix(t *testing.T) {
	t.Parallel()
	for _, scheme := range []string{"unix", "unixs"} {
		t.Run(scheme, func(t *testing.T) {
			t.Parallel()
			ca, dir := testcerts.NewCA(t), t.TempDir()
			var all []Config
			var members []settings.Member
			for _, name := range []string{"a", "b", "c"} {
				c, file := loopbackConfig(t, name), filepath.Join(dir, name+":1")
				leaveSocket(t, file)
				c.ListenPeer, c.PeerURLs = "unix://"+file, []string{scheme + "://" + file}
				if scheme == "unixs" {
					p := testcerts.New(t, ca, name)
					c.PeerTLS = &node.TLS{Accept: p.Accept(), Dial: p.Dial("")}
				}
				all, members = append(all, c), append(members, settings.Member{Name: name, PeerURLs: c.PeerURLs})
			}
			all[0].InitialCluster, all[1].InitialCluster = members[:2], members[:2]
			awaitReady(t, startAll(t, all[:2]...)...)
			all[2].JoinEndpoints = all[0].ListenClients
			awaitReady(t, start(t, all[2]))
			call(t, all[2], func(ctx context.Context, cluster pb.ClusterClient) error {
				list, err := cluster.MemberList(ctx, &pb.MemberListRequest{})
				for _, want := range members {
					isThere := func(m *pb.Member) bool { return slices.Equal(m.PeerURLs, want.PeerURLs) }
					if err == nil && !slices.ContainsFunc(list.Members, isThere) {
						t.Errorf("no member is at %s: %v", want.PeerURLs, list.Members)
					}
				}
				return err
			})
		})
	}
}

func leaveSocket(t *testing.T, file string) {
	t.Helper()
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: file})
	if err != nil {
		t.Fatal(err)
	}
	l.SetUnlinkOnClose(false)
	l.Close()
}
