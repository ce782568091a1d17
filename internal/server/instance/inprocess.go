package instance

import (
	"context"
	"net"

	"github.com/balsa-raft/balsa/internal/server/listener"
)

// serveInProcess serves gRPC to the application that embeds the member. The gRPC server closes the listener.
func (s *Server) serveInProcess() {
	s.inProcess = listener.NewInProcess(s.member.Conns, s.member.Clients)
	s.start(func() { s.grpc.Serve(s.inProcess) })
}

// Dial opens an in-process gRPC connection: see listener.InProcess.Dial.
func (s *Server) Dial(ctx context.Context, address string) (net.Conn, error) {
	return s.inProcess.Dial(ctx, address)
}
