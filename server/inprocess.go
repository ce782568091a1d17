package server

import (
	"github.com/balsa-raft/balsa/internal/capability"
	"github.com/balsa-raft/balsa/internal/capability/private"
	"github.com/balsa-raft/balsa/server/internal/listener"
)

type offersDialer = private.Capability[capability.InProcessDialer]

// serveInProcess serves gRPC to the application that embeds the member. The gRPC server closes the listener.
func (s *Server) serveInProcess() {
	l := listener.NewInProcess(s.member.Conns, s.member.Clients)
	s.offersDialer = private.Offer[capability.InProcessDialer](s, l.Dial)
	s.start(func() { s.grpc.Serve(l) })
}
