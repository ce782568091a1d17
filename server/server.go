package server

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/server/internal/gateway"
	"github.com/balsa-raft/balsa/server/internal/httpapi"
	"github.com/balsa-raft/balsa/server/internal/listener"
	"github.com/balsa-raft/balsa/server/internal/member"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
	"github.com/balsa-raft/balsa/server/internal/rpc"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
)

// closeGrace is how long Close waits for calls that are under way. A call that waits for a cluster without a
// majority would hold Close up for the whole request timeout.
const closeGrace = time.Second

// Server is one running member. It is safe for concurrent use.
type Server struct {
	config        Config
	member        *member.Member
	grpc          *grpc.Server
	peerTransport *raftnode.PeerTransport
	health        *health.Server
	gateway       *gateway.Gateway
	http          *http.Server // for clients
	probes        *http.Server // for Config.ListenHTTP
	muxes         []*listener.Mux
	rejections    *listener.Rejections

	ready  chan struct{} // closed once the member is published
	stop   context.CancelFunc
	wait   sync.WaitGroup
	close  sync.Once
	result error // of Close
}

// Open starts a member and answers clients at once. Until there is a leader, it answers them with errors. An error
// of Open says what to change, such as an address that is taken or a folder that cannot be used.
func Open(ctx context.Context, config Config) (*Server, error) {
	config, err := config.withDefaults()
	if err != nil {
		return nil, err
	}
	if err := listener.CheckDescriptorLimit(listener.DescriptorLimit()); err != nil {
		return nil, err
	}
	if err := config.checkDisk(); err != nil {
		return nil, err
	}
	ds, err := config.openListeners()
	if err != nil {
		return nil, err
	}
	if len(config.AdvertiseClientURLs) == 0 {
		for _, d := range ds.Clients {
			config.AdvertiseClientURLs = append(config.AdvertiseClientURLs, d.URLs()...)
		}
	}
	if err := config.checkAuditLog(); err != nil {
		ds.Close()
		return nil, err
	}
	n, st, err := openNode(ctx, config)
	if err != nil {
		ds.Close()
		return nil, err
	}
	if err := config.openAudit(); err != nil {
		ds.Close()
		return nil, errors.Join(err, n.Close())
	}
	s := newServer(config, n, st)
	if config.InitialCorruptCheck {
		if err := s.member.CompareAtStart(ctx); err != nil {
			ds.Close()
			s.member.Node.Close()
			s.peerTransport.Close()
			s.gateway.Close()
			s.config.audit.Close()
			s.wait.Wait()
			return nil, err
		}
	}
	return s.serve(ds), nil
}

// newServer starts the services for other members, over a node that runs. It owns the node from here on.
func newServer(config Config, n raftnode.Node, st raftnode.Store) *Server {
	if err := rpc.RemoveTempSnapshot(config.Dir); err != nil {
		config.Logger.Warn("what is left of a snapshot takes room in the data folder", "error", err)
	}
	n = closedOnce{n, sync.OnceValue(n.Close)}
	s := &Server{
		config: config, peerTransport: raftnode.NewPeerTransport(n), health: health.NewServer(),
		ready:      make(chan struct{}),
		rejections: &listener.Rejections{Logger: config.Logger, Total: config.metrics.RejectedConns},
	}
	s.member = member.New(config.memberConfig(), n, st, s.peerTransport, s.start)
	s.gateway = gateway.New(s.member.Budget, s.member.Clients, config.MaxRequestBytes)
	rpc.RegisterPeerServices(s.peerTransport, s.member)
	s.start(s.peerTransport.Serve)
	return s
}

// serve starts the services for clients. It owns the doors from here on.
func (s *Server) serve(ds listener.Set) *Server {
	c := s.config
	s.grpc = rpc.NewServer(s.member, rpc.Options{
		KeepAliveMinTime: c.KeepAliveMinTime, KeepAliveInterval: c.KeepAliveInterval,
		KeepAliveTimeout: c.KeepAliveTimeout, MaxConcurrentStreams: c.MaxConcurrentStreams,
	}, s.health, s.start)
	options := httpapi.Options{Page: c.Page, NoGateway: c.NoGateway, Pprof: c.Pprof, Access: c.access()}
	clients, probes := httpapi.Handlers(s.member, s.gateway, options, ds.ClientHTTP)
	s.http, s.probes = listener.NewHTTP(clients, s.rejections), listener.NewHTTP(probes, s.rejections)
	s.start(func() { s.grpc.Serve(s.gateway.Listener) })
	for _, d := range ds.Clients {
		s.serveClients(s.member.Conns.Guard(d, s.member.Clients))
	}
	for _, d := range ds.ClientHTTP {
		s.serveHTTP(s.http, s.member.Conns.Guard(d, s.member.Clients))
	}
	for _, d := range ds.Probes {
		s.serveHTTP(s.probes, s.member.Conns.Guard(d, nil))
	}
	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop
	s.member.StartLoops(ctx, s.start, s.ready)
	s.start(func() { s.watchNode(ctx) })
	return s
}

func (s *Server) serveClients(d listener.Listener) {
	sn := listener.NewMux(d, s.rejections)
	s.muxes = append(s.muxes, sn)
	s.start(func() { s.grpc.Serve(sn.GRPC) })
	s.start(func() { s.http.Serve(sn.HTTP) })
	s.start(func() {
		if err := sn.Serve(); err != nil {
			s.config.Logger.Error("stopped accepting clients; restart this member",
				"address", d.Addr().String(), "error", err)
		}
	})
	s.config.Logger.Info("serving client traffic", "address", d.Addr().String(), "traffic", "grpc+http",
		"tls", d.TLS != nil)
}

func (s *Server) serveHTTP(h *http.Server, d listener.Listener) {
	s.start(func() { h.Serve(d.HTTP(s.rejections)) })
	s.config.Logger.Info("serving client traffic", "address", d.Addr().String(), "traffic", "http",
		"tls", d.TLS != nil)
}

// start runs f for the server; Close waits for it.
func (s *Server) start(f func()) {
	s.wait.Add(1)
	go func() {
		defer s.wait.Done()
		f()
	}()
}

// watchNode tells clients and operators if the member stops by itself.
func (s *Server) watchNode(ctx context.Context) {
	select {
	case <-s.member.Node.Done():
		s.health.Shutdown()
		s.member.Streams.End(rpctypes.ErrGRPCStopped, false)
		s.config.Logger.Error("this member has stopped", "error", s.Err())
	case <-ctx.Done():
	}
}

// Addrs returns the addresses on which clients are answered, in the order of Config.ListenClients.
func (s *Server) Addrs() []net.Addr {
	var out []net.Addr
	for _, sn := range s.muxes {
		out = append(out, sn.Listener.Addr())
	}
	return out
}

// Ready is closed once the cluster has a leader and knows this member's name and client URLs.
func (s *Server) Ready() <-chan struct{} { return s.ready }

// Status is this member's view of the cluster.
func (s *Server) Status() balsa.Status { return s.member.Node.Status() }

// Others returns the client URLs of the other members, as far as this member knows them.
func (s *Server) Others() (urls []string) {
	for _, m := range s.member.Store.Members() {
		if m.ID != s.config.ID {
			urls = append(urls, m.ClientURLs...)
		}
	}
	slices.Sort(urls)
	return urls
}

// Done is closed when the member has stopped, by Close or by itself; Err says why.
func (s *Server) Done() <-chan struct{} { return s.member.Node.Done() }

// Err says why the member stopped: balsa.ErrClosed, or an error that wraps balsa.ErrFailed or ErrDiskFull. It is nil
// while it runs.
func (s *Server) Err() error {
	err := s.member.Node.Err()
	if left := s.member.Quota.Disk.Stopped.Load(); left != nil && err != nil {
		return left
	}
	return err
}

// Close hands the lead over if this member has it, and serves clients until another member leads. Then it refuses
// new calls, gives those under way a second to end, and stops the member. What was acknowledged is durable, closed
// or not.
func (s *Server) Close() error {
	s.close.Do(func() {
		s.health.Shutdown() // first, so that load balancers send no more clients here
		s.transferLeadership()
		s.member.Streams.End(rpctypes.ErrGRPCStopped, false)
		s.stop()
		for _, sn := range s.muxes {
			sn.Close()
		}
		grace, cancel := context.WithTimeout(context.Background(), closeGrace)
		defer cancel()
		ended := make(chan struct{})
		s.start(func() {
			s.grpc.GracefulStop()
			// Calls over HTTP end with those over gRPC. This lets their answers out.
			if s.http.Shutdown(grace) == nil {
				s.gateway.Websockets.Wait()
			}
			close(ended)
		})
		select {
		case <-ended:
		case <-grace.Done():
		}
		// The node is closed before Stop. Calls that wait for the node then end, and Stop waits for the calls.
		err := s.member.Node.Close()
		s.member.Conns.CloseAll()
		s.grpc.Stop()
		s.peerTransport.Close()
		s.gateway.Close()
		s.http.Close()
		s.probes.Close()
		s.wait.Wait()
		s.config.audit.Close()
		if err != nil && !errors.Is(err, balsa.ErrClosed) {
			s.result = err
		}
	})
	return s.result
}

// transferLeadership lets another member lead before this one stops answering. Otherwise every call to any member would
// wait for a leader that nobody can reach. Raft chooses the successor, and tries another if the first fails.
func (s *Server) transferLeadership() {
	if st := s.member.Node.Status(); s.member.Node.Err() != nil || st.Leader != st.ID {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*s.config.ElectionTimeout)
	defer cancel()
	if err := s.member.Node.Transfer(ctx, 0); err != nil {
		s.config.Logger.Info("failed to transfer leadership", "error", err)
	}
}

// Calls answers the calls below /v3/ as the clients' port does, for pages that a program serves elsewhere.
func (s *Server) Calls() http.Handler {
	return listener.TimeBodies(s.gateway.Handler, listener.BodyTimeout)
}
