package instance

import (
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/metadata"

	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

// TestOpenCalls: each name opens its own call to anonymous clients and to stale tokens, and nothing else.
func TestOpenCalls(t *testing.T) {
	for _, name := range etcdapi.OpenCalls {
		t.Run(name, func(t *testing.T) { simulate(t, func(t *testing.T) { testOpenCall(t, name) }) })
	}
}

func testOpenCall(t *testing.T, open string) {
	s := start(t, func(c *Config) { c.AuthOpenCalls = []string{open} })
	c, root, expired := s.withUsers(t)
	s.expire(t, expired)
	c.mustCall("LeaseGrant", "ID:7 TTL:600", "token", root)
	c.mustCall("Put", `key:"z" lease:7`, "token", root)
	for _, md := range [][]string{nil, {"token", "ofEtcd.12"}, {"token", expired}} {
		for _, call := range []struct{ name, method, request string }{
			{"AlarmList", "Alarm", ""}, {"Compact", "Compact", "revision:2"}, {"LeaseGrant", "LeaseGrant", "TTL:60"},
			{"LeaseLeases", "LeaseLeases", ""}, {"LeaseTimeToLive", "LeaseTimeToLive", "ID:7"},
			{"MemberList", "MemberList", ""}, {"Status", "Status", ""},
			{"", "Alarm", "action:ACTIVATE alarm:NOSPACE"}, {"", "LeaseTimeToLive", "ID:7 keys:true"},
			{"", "LeaseRevoke", "ID:7"}, {"", "Range", `key:"z"`}, {"", "Put", `key:"z"`},
		} {
			got := c.call(call.method, call.request, md...)
			isServed := strings.HasPrefix(got, "header:") || strings.Contains(got, "has been compacted")
			if isServed != (call.name == open) {
				t.Errorf("%s %s with %q: %s", call.method, call.request, md, got)
			}
		}
		if err := renewOn(s.keepAliveWith(t, md...), 7); (err == nil) != (open == "LeaseKeepAlive") {
			t.Errorf("LeaseKeepAlive with %q: %v", md, err)
		}
	}
	stream := s.keepAliveWith(t, "token", root)
	if err := renewOn(stream, 7); err != nil {
		t.Fatal(err)
	}
	s.expire(t, root)
	if err := renewOn(stream, 7); (err == nil) != (open == "LeaseKeepAlive") {
		t.Errorf("LeaseKeepAlive after the token of its stream has expired: %v", err)
	}
}

func (s *testServer) keepAliveWith(t *testing.T, md ...string) pb.Lease_LeaseKeepAliveClient {
	stream, err := pb.NewLeaseClient(s.conn).LeaseKeepAlive(metadata.AppendToOutgoingContext(t.Context(), md...))
	if err != nil {
		t.Fatal(err)
	}
	return stream
}

func renewOn(stream pb.Lease_LeaseKeepAliveClient, id int64) error {
	stream.Send(&pb.LeaseKeepAliveRequest{ID: id}) // Recv returns its error
	_, err := stream.Recv()
	return err
}

// TestOpenMemberListConfirmsNoClient: a stalled member, which has missed that authentication is on, asks its proxy.
func TestOpenMemberListConfirmsNoClient(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newProxyCluster(t, func(c *Config) { c.AuthOpenCalls = etcdapi.OpenCalls })
		c.origin.stallWALSyncs(t)
		c.proxy.withUsers(t) // it takes a second, in which the member would replace a route that the test has set
		c.origin.forwardTo(t, c.proxy)
		c.mustCall("MemberList", "")
		c.mustCall("LeaseGrant", "TTL:60")
		c.origin.rejectsUnauthenticated(t, "Members")
	})
}
