package instance

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// withMD returns the context of a call with the given metadata.
func withMD(t *testing.T, pairs ...string) context.Context {
	return metadata.AppendToOutgoingContext(t.Context(), pairs...)
}

// TestForce: a forced change reaches the library as forced, and etcd's rules do not apply to it.
func TestForce(t *testing.T) { simulate(t, testForce) }

func testForce(t *testing.T) {
	s := start(t, nil)
	cluster := pb.NewClusterClient(s.conn)
	if _, err := cluster.MemberAdd(t.Context(), &pb.MemberAddRequest{PeerURLs: []string{"http://a:1"}}); err != nil {
		t.Fatal(err)
	}
	var seen []bool
	f := func(ctx context.Context, c node.Change) error {
		seen = append(seen, c.Force)
		return s.node.Node.ChangeMembers(ctx, c)
	}
	s.node.change.Store(&f)
	var trailer metadata.MD
	add := &pb.MemberAddRequest{PeerURLs: []string{"http://b:1"}}
	if _, err := cluster.MemberAdd(t.Context(), add, grpc.Trailer(&trailer)); err == nil ||
		!strings.HasPrefix(trailer.Get(etcdapi.MetadataReason)[0],
			"too few of the voters would have started; not started yet: ") {
		t.Errorf("%v, because %v", err, trailer)
	}
	if _, err := cluster.MemberAdd(withMD(t, etcdapi.MetadataForce, "true"), add); err != nil || len(seen) != 1 ||
		!seen[0] {
		t.Errorf("%v; forced: %v", err, seen)
	}
}

// TestRejectionIsExplained: the error names the member that does not respond.
func TestRejectionIsExplained(t *testing.T) { simulate(t, testRejectionIsExplained) }

func testRejectionIsExplained(t *testing.T) {
	s := start(t, nil)
	f := func(context.Context, node.Change) error {
		return &balsa.ChangeError{Reason: balsa.ChangeUnreachable,
			Detail: fmt.Sprintf("without member %x, member 9, which é", s.config.ID)}
	}
	s.node.change.Store(&f)
	var trailer metadata.MD
	_, err := pb.NewClusterClient(s.conn).MemberAdd(t.Context(),
		&pb.MemberAddRequest{PeerURLs: []string{"http://a:1"}}, grpc.Trailer(&trailer))
	want := fmt.Sprintf("without default (%x), member 9, which ?", s.config.ID)
	if err == nil || len(trailer.Get(etcdapi.MetadataReason)) != 1 || trailer.Get(etcdapi.MetadataReason)[0] != want {
		t.Errorf("%v: %v, want %s", err, trailer, want)
	}
}

// TestReplace: one call replaces an old member with a new one, also at the same URL. The headers say that
// the new one is catching up, until it has.
func TestReplace(t *testing.T) { simulate(t, testReplace) }

func testReplace(t *testing.T) {
	one := startInitialMember(t, nil)
	two := one.join(t, false)
	three := one.join(t, false)
	eventually(t, "three voters", func() bool { return one.voters() == 3 })
	url := "http://" + three.config.ListenPeer
	if err := three.Server.Close(); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Millisecond) // an ID is derived from the URL and the time, which stands still in a simulation
	cluster := pb.NewClusterClient(two.conn)
	request := &pb.MemberAddRequest{PeerURLs: []string{url}}
	for _, wrong := range []string{"7", "x", ""} {
		if _, err := cluster.MemberAdd(withMD(t, etcdapi.MetadataReplaces, wrong), request); err == nil {
			t.Errorf("%q is replaced", wrong)
		}
	}
	r, err := cluster.MemberAdd(withMD(t, etcdapi.MetadataReplaces, etcdapi.HexID(three.config.ID)), request)
	if err != nil {
		t.Fatal(err)
	}
	if len(r.Members) != 3 || r.Member.ID == three.config.ID || len(two.Store.Members()) != 2 {
		t.Errorf("%v; %v is known", r, two.Store.Members())
	}
	var header metadata.MD
	if _, err := cluster.MemberList(t.Context(), &pb.MemberListRequest{}, grpc.Header(&header)); err != nil {
		t.Fatal(err)
	}
	got := header.Get(etcdapi.MetadataCatchingUp)
	if len(got) != 1 || got[0] != etcdapi.HexID(r.Member.ID) || len(header.Get(etcdapi.MetadataPending)) != 1 {
		t.Errorf("%v", header)
	}
	c := testConfig(t)
	c.ListenPeer, c.AdvertiseClientURLs = three.config.ListenPeer, nil
	c.Name, c.ID, c.Members, c.ClusterID, c.Join = "new", r.Member.ID, nil, 0, r.Header.ClusterId
	c.ElectionTimeout, c.HeartbeatInterval = one.config.ElectionTimeout, one.config.HeartbeatInterval
	<-open(t, c).Ready()
	eventually(t, "the follower to report three voters, and none catching up", func() bool {
		header = nil
		if _, err := pb.NewMaintenanceClient(two.conn).Status(t.Context(), &pb.StatusRequest{},
			grpc.Header(&header)); err != nil {
			t.Fatal(err)
		}
		return two.voters() == 3 && len(header.Get(etcdapi.MetadataCatchingUp)) == 0
	})
}
