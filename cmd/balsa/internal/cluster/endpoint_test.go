package cluster

import (
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// TestMemberTargets: commands follow the user's choice of TLS if members advertise both schemes, and then skip the
// plaintext URL, which gets no login.
func TestMemberTargets(t *testing.T) {
	for _, test := range []struct {
		chosen, user string
		urls, want   string
	}{
		{"https://a:1", "", "http://b:1 https://b:1", "https://b:1 b:1"},
		{"https://a:1", "root", "http://b:1 https://b:1", "https://b:1"},
		{"https://a:1", "root", "http://b:1", "!b:1"},
		{"https://a:1", "", "http://b:1", "b:1"},
		{"a:1", "root", "https://b:1 http://b:1", "!b:1 https://b:1"},
		{"a:1", "root", "https://b:1", "https://b:1"},
	} {
		c := &client.Client{Endpoints: []string{test.chosen}, Login: &dial.Login{User: test.user}}
		var got []string
		for _, e := range memberTargets(c, &pb.Member{ClientURLs: strings.Fields(test.urls)}) {
			if e.lacksLogin(c) {
				got = append(got, "!"+e.address)
				continue
			}
			got = append(got, e.address)
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}

func TestRateLimitIsNoOutage(t *testing.T) {
	err := status.Error(codes.ResourceExhausted, "etcdserver: too many requests")
	if got := callFailure(err); got != diagnosis.Throttled {
		t.Errorf("the failure is %q", got)
	}
}
