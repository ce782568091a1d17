package server

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/http"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/server/start/embedded"
	"github.com/balsa-raft/balsa/internal/server/start/supervisor"
)

// Server is one member. Like an embed.Server, it restarts by itself after a full disk and to repair corruption. It is
// safe for concurrent use.
type Server struct {
	service *supervisor.Service
}

// Open starts a member. It does not wait for a leader, or for the other members: see Server.Ready. An error from Open
// says what to fix, such as an address in use or an unusable data directory. ctx bounds only this call.
func Open(ctx context.Context, config Config) (*Server, error) {
	if err := config.check(); err != nil {
		return nil, err
	}
	start := embedded.Start
	if config.InMemory {
		start = embedded.StartTemporary
	}
	service, err := start(ctx, embedded.Options{
		Flags: config.flags(), Complete: config.setMembers, Logger: cmp.Or(config.Logger, slog.Default()),
	})
	if err != nil {
		return nil, err
	}
	return &Server{service}, nil
}

// Addrs returns the addresses of the client listeners, in the order of Config.ListenClients.
func (s *Server) Addrs() []net.Addr { return s.service.Addrs() }

// Ready returns a channel that is closed once the cluster has a leader and has recorded this member's name and client
// URLs.
func (s *Server) Ready() <-chan struct{} { return s.service.Ready() }

// Status returns this member's view of the cluster. All fields are zero until the member runs.
func (s *Server) Status() balsa.Status { return s.service.Status() }

// Others returns the client URLs of the other members, from this member's local state. It returns nil while the member
// is not running.
func (s *Server) Others() (urls []string) {
	running := s.service.Running()
	if running == nil {
		return nil
	}
	return running.Others()
}

// Done returns a channel that is closed when the member has stopped, by Close or by itself. Err returns the reason.
func (s *Server) Done() <-chan struct{} { return s.service.Done() }

// Err returns why the member has stopped: balsa.ErrClosed, or an error that says what to do. It returns nil until then.
func (s *Server) Err() error {
	select {
	case <-s.Done():
		return cmp.Or(s.service.Close(), balsa.ErrClosed) // only Close keeps the error for every caller
	default:
		return nil
	}
}

// Close stops the member, and frees its ports and its data directory. A leader first transfers leadership, and
// requests in flight get one second to finish. With InMemory, it deletes the data.
func (s *Server) Close() error { return s.service.Close() }

// Calls returns the handler of the JSON gateway (/v3/). It responds with status 503 while the member is not running.
func (s *Server) Calls() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		running := s.service.Running()
		if running == nil {
			http.Error(w, "this member is not running", http.StatusServiceUnavailable)
			return
		}
		running.Calls().ServeHTTP(w, r)
	})
}
