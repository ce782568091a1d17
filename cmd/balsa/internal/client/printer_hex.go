package client

import (
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// With --hex, JSON has member and cluster IDs in hexadecimal, like all other formats. As in etcdctl, this applies only
// to membership responses.

type hexHeader struct {
	ClusterID string `json:"cluster_id"`
	MemberID  string `json:"member_id"`
	Revision  int64  `json:"revision,omitempty"`
	RaftTerm  uint64 `json:"raft_term,omitempty"`
}

type hexMember struct {
	ID         string   `json:"ID"`
	Name       string   `json:"name,omitempty"`
	PeerURLs   []string `json:"peerURLs,omitempty"`
	ClientURLs []string `json:"clientURLs,omitempty"`
	IsLearner  bool     `json:"isLearner,omitempty"`
}

type hexMembers struct {
	Header     hexHeader   `json:"header"`
	Member     *hexMember  `json:"member,omitempty"` // the member that was added
	Members    []hexMember `json:"members"`
	Leader     string      `json:"leader,omitempty"`
	CatchingUp []string    `json:"catching_up,omitempty"`
	Pending    string      `json:"pending,omitempty"`
	ReplicaReport
}

// withHexIDs returns a membership response with its IDs in hexadecimal. It returns other values unchanged.
func withHexIDs(resp any) any {
	switch r := resp.(type) {
	case MemberList:
		all := newHexMembers(r.Header, r.Members)
		all.CatchingUp, all.Pending, all.ReplicaReport = r.CatchingUp, r.Pending, r.ReplicaReport
		if r.Leader != 0 {
			all.Leader = fmt.Sprintf("%x", r.Leader)
		}
		return all
	case *pb.MemberAddResponse:
		all, added := newHexMembers(r.Header, r.Members), newHexMember(r.Member)
		all.Member = &added
		return all
	case *pb.MemberRemoveResponse:
		return newHexMembers(r.Header, r.Members)
	case *pb.MemberUpdateResponse:
		return newHexMembers(r.Header, r.Members)
	case *pb.MemberPromoteResponse:
		return newHexMembers(r.Header, r.Members)
	}
	return resp
}

func newHexMembers(h *pb.ResponseHeader, members []*pb.Member) hexMembers {
	all := hexMembers{Header: hexHeader{
		fmt.Sprintf("%x", h.GetClusterId()), fmt.Sprintf("%x", h.GetMemberId()), h.GetRevision(), h.GetRaftTerm(),
	}, Members: []hexMember{}}
	for _, m := range members {
		all.Members = append(all.Members, newHexMember(m))
	}
	return all
}

func newHexMember(m *pb.Member) hexMember {
	return hexMember{fmt.Sprintf("%x", m.GetID()), m.GetName(), m.GetPeerURLs(), m.GetClientURLs(), m.GetIsLearner()}
}
