package server

import (
	"context"
	"net"
	"net/http"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/abspath"
	"github.com/balsa-raft/balsa/internal/server/config/settings"
	"github.com/balsa-raft/balsa/internal/server/instance"
	"github.com/balsa-raft/balsa/internal/server/member/resources"
	"github.com/balsa-raft/balsa/internal/server/start/starter"
)

// ErrDiskFull is wrapped by Server.Err if the member stopped because its disk is full and the other members have a
// quorum without it. Open wraps it if the disk is too full to start. Free some space before opening the member again.
var ErrDiskFull = resources.ErrDiskFull

// Server is one running member. It is safe for concurrent use.
type Server instance.Server

func (s *Server) instance() *instance.Server { return (*instance.Server)(s) }

// Open starts a member and serves clients at once. Calls that need a leader fail until there is one: see Server.Ready.
// An error from Open says what to fix, such as an address in use or an unusable data directory.
func Open(ctx context.Context, config Config) (*Server, error) {
	config.Dir = abspath.Of(config.Dir)
	s, id, deps := settings.FromFields(config)
	if err := s.CheckProtection(deps.ClientTLS); err != nil {
		return nil, err
	}
	if err := s.ValidateFor(id); err != nil {
		return nil, err
	}
	m, err := starter.Open(ctx, starter.Options{Settings: s, Deps: deps, Identity: &id})
	if err != nil {
		return nil, err
	}
	return (*Server)(m.Server), nil
}

// Addrs returns the addresses of the client listeners, in the order of Config.ListenClients.
func (s *Server) Addrs() []net.Addr { return s.instance().Addrs() }

// Ready returns a channel that is closed once the cluster has a leader and has recorded this member's name and client
// URLs.
func (s *Server) Ready() <-chan struct{} { return s.instance().Ready() }

// Status returns this member's view of the cluster.
func (s *Server) Status() balsa.Status { return s.instance().Status() }

// Others returns the client URLs of the other members, from this member's local state.
func (s *Server) Others() (urls []string) { return s.instance().Others() }

// Done returns a channel that is closed when the member has stopped, by Close or by itself. Err returns the reason.
// A member that stops by itself first logs it, unless Config.Logger is blocked for two seconds.
func (s *Server) Done() <-chan struct{} { return s.instance().Done() }

// Err returns why the member stopped: balsa.ErrClosed, or an error that wraps balsa.ErrFailed or ErrDiskFull. It
// returns nil while the member runs. If it wraps balsa.ErrCorrupt, Close and Open start the repair.
func (s *Server) Err() error { return s.instance().Err() }

// Close shuts the member down gracefully. A leader first transfers leadership, and serves clients meanwhile. Then Close
// rejects new calls, gives calls in flight one second to finish, and stops the member. Acknowledged writes are durable
// whether or not Close is called.
func (s *Server) Close() error { return s.instance().Close() }

// Calls returns the handler of the JSON gateway (/v3/), for a web UI that the application serves on another port.
// As on the client ports, Config.CORS and Config.HostWhitelist say which browsers may call it.
func (s *Server) Calls() http.Handler { return s.instance().Calls() }
