package server

import (
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// registerPeerServices registers the services that other members call. They are served in any state, also by a learner.
func registerPeerServices(g grpc.ServiceRegistrar, m *member) {
	g.RegisterService(levelsService(m), nil)
	g.RegisterService(tokensService(m), nil)
	g.RegisterService(stateService(m), nil)
	g.RegisterService(only(pb.Lease_ServiceDesc, "LeaseKeepAlive", "LeaseTimeToLive"), &keeperService{member: m})
	g.RegisterService(only(pb.Maintenance_ServiceDesc, "HashKV"), &peerHashes{member: m})
}

// only returns the service with the named methods and no others.
func only(desc grpc.ServiceDesc, methods ...string) *grpc.ServiceDesc {
	desc.Methods = slices.DeleteFunc(slices.Clone(desc.Methods), func(m grpc.MethodDesc) bool {
		return !slices.Contains(methods, m.MethodName)
	})
	desc.Streams = slices.DeleteFunc(slices.Clone(desc.Streams), func(s grpc.StreamDesc) bool {
		return !slices.Contains(methods, s.StreamName)
	})
	return &desc
}
