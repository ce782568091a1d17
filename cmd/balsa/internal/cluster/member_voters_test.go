package cluster

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

func TestVoterLists(t *testing.T) {
	var r roster
	r.Members = []*pb.Member{{ID: 1, Name: "n1"}, {ID: 2, Name: "n2"}}
	for _, args := range [][]string{{"n1,n2"}, {"n1", "n2"}, {"n1, n2"}, {"n1,", "n2"}} {
		if found, err := r.findAll(args); err != nil || len(found) != 2 {
			t.Errorf("%q: %v, %v", args, found, err)
		}
	}
	// An unset shell variable must not shrink the quorum.
	for _, args := range [][]string{{"n1,"}, {"n1,,n2"}, {"", "n2"}, {"n1, "}} {
		if found, err := r.findAll(args); err == nil {
			t.Errorf("%q: accepted %v", args, found)
		}
	}
}
