package rpc

import (
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/rpc/surveyor"
)

// RegisterPeerServices registers the services that other members call. They are served in any state, also by a learner.
func RegisterPeerServices(g grpc.ServiceRegistrar, m *member.Member) {
	g.RegisterService(m.Levels.PeerService(), nil)
	g.RegisterService(m.NewHistory.PeerService(), nil)
	g.RegisterService(m.Leases.PeerService(), nil)
	g.RegisterService(m.Access.PeerService(), nil)
	g.RegisterService(m.TokenKeys.PeerService(), nil)
	g.RegisterService(m.Quota.PeerService(), nil)
	g.RegisterService(m.MemoryLimiter.PeerService(), nil)
	g.RegisterService(m.Reports.PeerService(), nil)
	g.RegisterService(m.Backups.Service(false), nil)
	g.RegisterService(m.Backups.PolicyService(), nil)
	g.RegisterService(surveyor.PeerService(m), nil)
	g.RegisterService(peerHistoryService(m), nil)
	g.RegisterService(withMethods(pb.Cluster_ServiceDesc, "MemberList", "MemberAdd"), newJoinService(m))
	g.RegisterService(withMethods(*surveyor.Service(m), "Survey"), nil)
	g.RegisterService(withMethods(pb.Lease_ServiceDesc, "LeaseKeepAlive", "LeaseTimeToLive"),
		newPeerLeaseService(m))
	g.RegisterService(withMethods(pb.Maintenance_ServiceDesc, "HashKV"), newPeerHashService(m))
}

// withMethods returns the service with only the named methods.
func withMethods(desc grpc.ServiceDesc, methods ...string) *grpc.ServiceDesc {
	desc.Methods = slices.DeleteFunc(slices.Clone(desc.Methods), func(m grpc.MethodDesc) bool {
		return !slices.Contains(methods, m.MethodName)
	})
	desc.Streams = slices.DeleteFunc(slices.Clone(desc.Streams), func(s grpc.StreamDesc) bool {
		return !slices.Contains(methods, s.StreamName)
	})
	return &desc
}
