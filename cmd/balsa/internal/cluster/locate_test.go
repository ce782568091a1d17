package cluster

import (
	"errors"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/diagnosis"
)

// TestOutOfReach: even if no advertised URL works, a server at another host's address is reported.
func TestOutOfReach(t *testing.T) {
	for _, test := range []struct {
		address string
		failure diagnosis.Failure
		want    bool
	}{
		{"n1:2379", "", true},
		{"n1:2379", diagnosis.Refused, true},
		{"n1:2379", diagnosis.Denied, false},
		{"https://n1:2379", diagnosis.BadTLS, false},
		{"https://localhost:2379", diagnosis.BadTLS, true},
	} {
		m := &memberStatus{at: target{address: test.address}, failure: test.failure}
		if got := m.isOutOfReach(errors.New("failed"), true); got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
	if reachableMember(1, 1).isOutOfReach(errOtherCluster, true) {
		t.Error("another cluster at another host's address is not reported")
	}
}

// TestEndpointOfUnstartedMember: a member that responds before it has published its name has one row.
func TestEndpointOfUnstartedMember(t *testing.T) {
	for _, test := range []struct {
		name            string
		cluster, member uint64
		rows            int
	}{{"a member", 7, 2, 2}, {"no member", 7, 3, 3}, {"the same ID in another cluster", 8, 2, 3}} {
		all := []*memberStatus{
			{member: &pb.Member{ID: 1}, unstarted: true}, {member: &pb.Member{ID: 2}, unstarted: true},
		}
		given := reachableMember(test.member, 1)
		given.Status.Header.ClusterId = test.cluster
		all = withEndpoint(all, given, 7)
		if len(all) != test.rows || !all[0].unstarted || all[len(all)-1].Status != given.Status {
			t.Errorf("%s: got %d rows, want %d with the endpoint's last", test.name, len(all), test.rows)
		}
	}
}

// TestCountOfUnstartedMembers: neither a second address of a member nor an endpoint that is down counts as a member.
func TestCountOfUnstartedMembers(t *testing.T) {
	all := []*memberStatus{{member: &pb.Member{ID: 1}, unstarted: true}, {member: &pb.Member{ID: 2}, unstarted: true}}
	down := &memberStatus{Endpoint: "10.0.0.2:2379", Error: "connection refused"}
	for _, given := range []*memberStatus{reachableMember(1, 1), reachableMember(1, 1), down} {
		all = withEndpoint(all, given, 0)
	}
	err := checkResponses(&client.Client{Format: "text"}, all)
	if len(all) != 3 || err == nil || err.Error() != "1 of 2 members did not respond" {
		t.Errorf("got %d rows, and %v", len(all), err)
	}
}
