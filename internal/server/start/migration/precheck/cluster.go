package precheck

import (
	"cmp"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// Cluster is what the running cluster has reported.
type Cluster struct {
	Members []Member
	Auth    bool
	Leases  int
	V2Keys  bool
	// HasEmptyPassword is set if the check itself logs in with one.
	HasEmptyPassword bool
	OpenCalls        OpenCalls
	Err              error // set if Auth, Leases or OpenCalls could not be read
}

// id returns the cluster ID, or zero if no member has responded.
func (s Cluster) id() (id uint64) {
	for _, m := range s.Members {
		id = cmp.Or(id, m.Status.GetHeader().GetClusterId())
	}
	return id
}

// Member is the state of one member, as "balsa status" sees it.
type Member struct {
	Name       string
	Endpoint   string // for a member that is reached through a relay, that of the relay
	ClientURLs []string
	Learner    bool
	Unstarted  bool               // it was added, and has never connected
	Balsa      bool               // it runs Balsa, not etcd
	Status     *pb.StatusResponse // nil if it has not responded
	Error      string             // why it has not responded
	Lag        uint64             // number of entries that were committed some time ago and are not applied yet
}

// IsLeader reports whether the member says that it is the leader.
func (m Member) IsLeader() bool {
	return m.Status.GetLeader() != 0 && m.Status.GetLeader() == m.Status.GetHeader().GetMemberId()
}
