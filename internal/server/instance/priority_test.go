package instance

import (
	"fmt"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

func TestLeaderPriority(t *testing.T) { simulate(t, testLeaderPriority) }

func testLeaderPriority(t *testing.T) {
	one := startInitialMember(t, nil)
	one.join(t, false)
	c, config := caller{t, one.conn}, one.add(t, true)
	id := fmt.Sprint("ID: ", config.ID)
	expect := func(after string, want uint8) {
		t.Helper()
		time.Sleep(3 * time.Second)
		for _, m := range one.node.Status().Members {
			if m.Address == config.ListenPeer && m.Priority == want {
				return
			}
		}
		t.Fatalf("after %s, the priority is not %d: %+v", after, want, one.node.Status().Members)
	}
	config.LeaderPriority = 5
	three := open(t, config)
	expect("the first start", 5)
	c.mustCall("MemberPromote", id)
	eventually(t, "the preferred member to lead", three.isLeading)
	c.mustCall("MemberUpdate", id, etcdapi.MetadataPriority, "0")
	expect("a change", 0)

	for _, config.LeaderPriority = range []uint8{5, 0} {
		three.Close()
		three = open(t, config)
		expect(fmt.Sprint("a restart with ", config.LeaderPriority), 5)
	}

	three.Close()
	config.ListenPeer = freeAddress(t)
	urls := fmt.Sprintf(` peerURLs: "http://%s"`, config.ListenPeer)
	c.mustCall("MemberUpdate", id+urls)
	expect("an update", 5)
	c.mustCall("MemberAdd", urls, etcdapi.MetadataReplaces, fmt.Sprintf("%x", config.ID))
	expect("a replacement", 5)
}

func TestPriorityRejected(t *testing.T) { simulate(t, testPriorityRejected) }

func testPriorityRejected(t *testing.T) {
	s := start(t, nil)
	c, root, ann := s.withUsers(t)
	id := fmt.Sprint("ID: ", s.config.ID)
	for _, test := range []struct{ request, priority, token, want string }{
		{id, "1", ann, "PermissionDenied"},
		{id, "256", root, "InvalidArgument"},
		{id + ` peerURLs: "http://localhost:2380"`, "1", root, "InvalidArgument"},
		{"ID: 1", "0", root, "NotFound"},
		{id, "255", root, "header"},
	} {
		got := c.call("MemberUpdate", test.request, etcdapi.MetadataPriority, test.priority, "token", test.token)
		if !strings.HasPrefix(got, test.want) {
			t.Errorf("%+v: %s", test, got)
		}
	}
}

func TestPriorityAtDegradedMember(t *testing.T) { simulate(t, testPriorityAtDegradedMember) }

func testPriorityAtDegradedMember(t *testing.T) {
	one := startInitialMember(t, nil)
	one.join(t, false)
	three := one.join(t, false)
	time.Sleep(5 * time.Second)
	three.stallWALSyncs(t)
	caller{t, one.conn}.mustCall("Put", `key: "k"`)
	eventually(t, "forwarding", func() bool { return three.Routing.Route() != nil })

	caller{t, three.conn}.mustCall("MemberUpdate", fmt.Sprint("ID: ", one.config.ID), etcdapi.MetadataPriority, "7")
	var header metadata.MD
	_, err := pb.NewClusterClient(three.conn).MemberList(t.Context(), &pb.MemberListRequest{}, grpc.Header(&header))
	if strings.Join(header[etcdapi.MetadataPriority], " ") != etcdapi.PriorityEntry(one.config.ID, 7) {
		t.Errorf("the header is %v: %v", header, err)
	}
}
