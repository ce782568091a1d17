package server

import "github.com/balsa-raft/balsa/internal/server/api/etcdapi"

// MemberID derives a member ID from the member's peer URLs and the cluster token, as etcd does. Every member computes
// the same IDs from the same flags.
func MemberID(peerURLs []string, token string) uint64 { return etcdapi.MemberID(peerURLs, token) }

// ClusterID derives the cluster ID from the IDs of the initial members, as etcd does.
func ClusterID(memberIDs []uint64) uint64 { return etcdapi.ClusterID(memberIDs) }
