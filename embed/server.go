package embed

import (
	"context"
	"net"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/server/start/starter"
)

// Server is one member. It restarts by itself after a full disk, to repair corruption and, with auto-replace, to
// replace a lost data directory. It is safe for concurrent use.
type Server struct {
	service *starter.Service
}

// Start starts a member. It fails if a setting is invalid, a port is in use, or the data directory is locked or cannot
// be opened. If etcd still runs in that directory, Start waits until it has stopped.
//
// Start does not wait for other members: it returns once this one runs, or has begun to migrate, restore or wait. So
// one goroutine can start all members of a cluster, and then wait for Ready or Err of each.
//
// ctx bounds only this call. The member runs until Close.
func Start(ctx context.Context, config Config) (*Server, error) {
	options, err := config.options()
	if err != nil {
		return nil, err
	}
	service, err := starter.StartEmbedded(ctx, options)
	if err != nil {
		return nil, err
	}
	return &Server{service}, nil
}

// Ready returns a channel that is closed once the cluster has a leader and this member serves requests. It stays
// closed. If the member stops before that, it is never closed, so select on Err too.
func (s *Server) Ready() <-chan struct{} { return s.service.Ready() }

// Err returns a channel that receives the error with which the member has stopped, if there is one, and is then
// closed. By then the ports and the data directory are free.
//
// The error says what to do. If it wraps balsa.ErrRemoved, ErrFenced, ErrDataDirLost, ErrCorrupt or ErrDiverged,
// the next start fails in the same way: see docs/operate/member-stopped.md.
func (s *Server) Err() <-chan error { return s.service.Err() }

// Close stops the member, and frees its ports and its data directory. A leader first transfers leadership, and
// requests in flight get one second to finish. Every call returns the error that Err reports, or nil.
//
// With the setting shutdown-quorum-wait, Close first waits while the quorum depends on this member.
func (s *Server) Close() error { return s.service.Close() }

// ClientURLs returns the setting listen-client-urls, with each port 0 replaced by the actual port. Call it after Ready:
// it returns nil until the member runs.
func (s *Server) ClientURLs() []string { return s.service.ClientURLs() }

// Status returns this member's view of the cluster, without a request: its ID, the leader's, the term and more. The IDs
// are those of etcd's API. Call it after Ready: all fields are zero until the member runs. While it restarts, and once
// it has stopped, only ID and Cluster are set.
func (s *Server) Status() balsa.Status { return s.service.Status() }

// Dial opens an in-process gRPC connection to the member, and ignores the address. With etcd's client:
//
//	clientv3.New(clientv3.Config{
//		Endpoints:   []string{"in-process"},
//		DialOptions: []grpc.DialOption{grpc.WithContextDialer(s.Dial)},
//	})
//
// The connection has no TLS, even if the client port has. Authentication and limits apply as on that port. Dial waits
// while the member starts or restarts. Once the member has stopped, its error wraps net.ErrClosed.
func (s *Server) Dial(ctx context.Context, address string) (net.Conn, error) {
	return s.service.Dial(ctx, address)
}
