// Package rpc implements the gRPC services for clients and for other members, and the interceptors around them.
package rpc

import (
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/listener"
	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/rpc/surveyor"
	"github.com/balsa-raft/balsa/internal/server/rpc/watchcall"
)

// NewServer returns the gRPC server for clients. start runs a goroutine that the caller waits for at shutdown.
func NewServer(m *member.Member, h *health.Server, start func(func())) *grpc.Server {
	c := &m.Config
	options := []grpc.ServerOption{
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: c.KeepAliveMinTime}),
		// A new goroutine per call would have to grow its stack each time. Workers keep theirs.
		grpc.NumStreamWorkers(streamWorkers),
	}
	if c.KeepAliveInterval > 0 {
		pings := keepalive.ServerParameters{Time: c.KeepAliveInterval, Timeout: c.KeepAliveTimeout}
		options = append(options, grpc.KeepaliveParams(pings))
	}
	if c.MaxConcurrentStreams > 0 {
		options = append(options, grpc.MaxConcurrentStreams(c.MaxConcurrentStreams))
	}
	if meter := &m.Budget.Meter; c.Application.Register != nil { // grpc-go has one limit for all services
		meter.MessageBytesMax = max(meter.MessageBytesMax, c.UncappedRequestBytes+etcdapi.GRPCOverheadBytes)
	}
	s := NewInterceptor(m)
	s.application.services = c.Application
	g := newServer(m, s, options, h, start)
	m.Metrics.Calls.Register(g)
	s.application.register(g)
	return g
}

func newServer(
	m *member.Member, s *Interceptor, options []grpc.ServerOption, h *health.Server, start func(func()),
) *grpc.Server {
	options = append(options,
		grpc.UnknownServiceHandler(unimplemented),
		grpc.StreamInterceptor(s.interceptStream), grpc.InTapHandle(s.tap),
		grpc.ConnectionTimeout(listener.HandshakeTimeout), grpc.Creds(listener.NewCredentials(&m.Budget.Meter)),
	)
	g := grpc.NewServer(slices.Concat(options, m.Budget.Meter.Options(), s.application.options())...)
	registerServices(meteredRegistrar{g, s}, m, h, start)
	return g
}

func registerServices(g grpc.ServiceRegistrar, m *member.Member, h *health.Server, start func(func())) {
	g.RegisterService(&pb.KV_ServiceDesc, NewKVService(m))
	g.RegisterService(&pb.Watch_ServiceDesc, watchcall.NewService(m))
	g.RegisterService(&pb.Lease_ServiceDesc, NewLeaseService(m))
	g.RegisterService(&pb.Cluster_ServiceDesc, newClusterService(m))
	g.RegisterService(&pb.Maintenance_ServiceDesc, NewMaintenanceService(m, start))
	g.RegisterService(&pb.Auth_ServiceDesc, NewAuthService(m))
	queues := newQueues(m)
	g.RegisterService((&lockService{queues}).description(), nil)
	g.RegisterService((&electionService{queues}).description(), nil)
	g.RegisterService(NewUsage(m).description(), nil)
	g.RegisterService(newRecorderService(m).description(), nil)
	g.RegisterService(m.Revisions.Service(), nil)
	g.RegisterService(m.Backups.Service(true), nil)
	g.RegisterService(surveyor.Service(m), nil)
	g.RegisterService(clientHistoryService(m), nil)
	grpc_health_v1.RegisterHealthServer(g, h)
}

// streamWorkers is the size of the worker pool for calls. Further calls get their own goroutine. A call that waits for
// the cluster keeps its worker, so the pool is sized for the typical number of calls in flight.
const streamWorkers = 256

// unimplemented handles calls of unknown methods.
func unimplemented(_ any, stream grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(stream)
	return status.Errorf(codes.Unimplemented, "balsa: %s is not implemented in this version of Balsa",
		strings.TrimPrefix(method, "/"))
}
