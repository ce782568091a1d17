package instance

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/asynclog"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/httpapi"
	"github.com/balsa-raft/balsa/internal/server/httpapi/gateway"
	"github.com/balsa-raft/balsa/internal/server/listener"
	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/rpc"
	"github.com/balsa-raft/balsa/internal/server/rpc/surveyor"
	"github.com/balsa-raft/balsa/internal/store/auth"
)

// closeGrace is how long Close waits for calls in flight. Without a quorum they would block Close for the whole request
// timeout.
const closeGrace = time.Second

// Server is one running member. It is safe for concurrent use. server.Server has the same underlying type, so an
// exported or embedded field here would become public.
type Server struct {
	run           *run
	member        *member.Member
	grpc          *grpc.Server
	proxy         *grpc.Server // for the calls that other members forward
	peerTransport *part.PeerTransport
	health        *health.Server
	gateway       *gateway.Gateway
	http          *http.Server // for clients
	probes        *http.Server // for Config.ListenHTTP
	muxes         []*listener.Mux
	inProcess     *listener.InProcess
	rejections    *listener.Rejections
	flushLog      func() // may be nil

	ready    chan struct{} // closed once the member is published
	done     chan struct{} // closed once the node has stopped, and that is in the log
	cutOff   chan struct{} // closed once the connections of clients are
	stop     context.CancelFunc
	wait     sync.WaitGroup
	timeline sync.WaitGroup // for its last write
	close    func() error   // stopAll, once
}

// newServer starts the peer services for a running node. It takes ownership of the node.
func newServer(r *run, n part.Node, st part.Store) *Server {
	if err := rpc.RemoveTempSnapshot(r.Env.Files(), r.MemberDir); err != nil {
		r.Logger.Warn("failed to remove temporary snapshot file", "error", err)
	}
	n = closedOnce{n, once(n.Close)}
	s := &Server{
		run: r, peerTransport: part.NewPeerTransport(n, r.RTT()), health: health.NewServer(),
		ready: make(chan struct{}), done: make(chan struct{}), cutOff: make(chan struct{}),
		rejections: &listener.Rejections{Logger: r.Logger, Total: r.Metrics.RejectedConns},
	}
	s.close = once(s.stopAll)
	r.HasServedState = r.hasServedState(n, st)
	r.StoreDisk = r.repair.disk
	r.Application.Stopped = s.cutOff
	s.member = member.New(r.Config, n, st, s.peerTransport, s.start)
	r.newHistory = s.member.NewHistory
	s.gateway = gateway.New(s.member.Budget, s.member.Clients, r.MaxRequestBytes)
	rpc.RegisterPeerServices(s.peerTransport, s.member)
	s.peerTransport.RegisterService(s.repairServiceDesc(), nil)
	httpapi.ServePeerPort(s.member)
	s.start(s.peerTransport.Serve)
	return s
}

// abandon stops a server that has never served clients.
func (s *Server) abandon() {
	s.member.Node.Close()
	s.peerTransport.Close()
	s.gateway.Close()
	s.run.Audit.Close()
	s.wait.Wait()
}

// serve starts the services for clients. It takes ownership of the listeners.
func (s *Server) serve(ds listener.Set) *Server {
	s.grpc = rpc.NewServer(s.member, s.health, s.start)
	s.proxy = rpc.NewProxyServer(s.member, s.health, s.start)
	s.start(func() { s.proxy.Serve(s.peerTransport.Forwarded()) })
	clients, probes := httpapi.Handlers(s.member, s.gateway, ds.ClientHTTP)
	access := listener.NewAccessPolicy(s.run.Settings)
	s.http = listener.NewHTTP(clients, access, s.rejections)
	s.probes = listener.NewHTTP(probes, access.OnlyForBrowsers(), s.rejections)
	s.start(func() { s.grpc.Serve(s.gateway.Listener) })
	s.serveInProcess()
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
	rpc.ServeKeyRequests(s.member, s.run.verifyingClientTLS())
	s.start(func() { s.watchNode(ctx) })
	s.start(func() { s.member.Forwarder.HedgeWhileDegraded(ctx) })
	if events := s.run.events; events != nil {
		s.start(func() { s.member.View.WatchLeader(ctx, events) })
		s.start(func() { s.member.Membership.CancelStuckSwitchovers(ctx, events) })
		s.timeline.Go(func() { s.member.Reports.RecordTimeline(ctx, events, s.start, s.ready) })
	}
	s.startRepair(ctx)
	return s
}

func (s *Server) serveClients(d listener.Listener) {
	sn := listener.NewMux(d, s.rejections)
	sn.StreamsMax = s.run.MaxConcurrentStreams
	s.muxes = append(s.muxes, sn)
	s.start(func() { s.grpc.Serve(sn.GRPC) })
	s.start(func() { s.http.Serve(sn.HTTP) })
	s.start(func() {
		if err := sn.Serve(); err != nil {
			s.run.Logger.Error("stopped accepting clients; restart this member",
				"address", d.Addr().String(), "error", err)
		}
	})
	s.run.Logger.Info("serving client traffic", "address", d.Addr().String(), "traffic", "grpc+http",
		"tls", d.TLS != nil)
}

func (s *Server) serveHTTP(h *http.Server, d listener.Listener) {
	s.start(func() { h.Serve(d.HTTP(s.rejections)) })
	s.run.Logger.Info("serving client traffic", "address", d.Addr().String(), "traffic", "http",
		"tls", d.TLS != nil)
}

// start runs f in a goroutine that Close waits for.
func (s *Server) start(f func()) {
	s.wait.Add(1)
	go func() {
		defer s.wait.Done()
		f()
	}()
}

// watchNode fails health checks and streams, and logs the cause, if the node stops by itself. Close cancels ctx before
// it stops the node.
func (s *Server) watchNode(ctx context.Context) {
	defer close(s.done)
	if <-s.member.Node.Done(); ctx.Err() != nil {
		return
	}
	s.health.Shutdown()
	s.member.Streams.End(rpctypes.ErrGRPCStopped, false)
	if err := s.Err(); errors.Is(err, balsa.ErrRemoved) {
		s.run.Logger.Info("this member has stopped", "cause", err)
	} else {
		s.run.Logger.Error("this member has stopped", "error", err)
	}
	asynclog.Flush(s.run.Logger) // the program may exit as soon as done is closed
}

// Addrs returns the addresses of the client listeners, in the order of Config.ListenClients.
func (s *Server) Addrs() []net.Addr {
	var out []net.Addr
	for _, sn := range s.muxes {
		out = append(out, sn.Listener.Addr())
	}
	return out
}

// Ready returns a channel that is closed once the cluster has a leader and has recorded this member's name and client
// URLs.
func (s *Server) Ready() <-chan struct{} { return s.ready }

// Status returns this member's view of the cluster.
func (s *Server) Status() node.Status { return s.member.Node.Status() }

// Connections returns the state of the connections to the other members.
func (s *Server) Connections() []node.Connection { return s.member.Node.Connections() }

// Auth returns the users and roles, from this member's local state.
func (s *Server) Auth() *auth.State { return s.member.Store.Auth() }

// ClientURLs returns those that this member advertises.
func (s *Server) ClientURLs() []string { return s.run.ClientURLs }

// ReportAutoReplace adds the result of a function to all later reports.
func (s *Server) ReportAutoReplace(result func(context.Context) *diagnosis.AutoReplace) {
	s.member.Reports.SetAutoReplace(result)
}

// Others returns the client URLs of the other members, from this member's local state.
func (s *Server) Others() (urls []string) {
	for _, m := range s.member.Store.Members() {
		if m.ID != s.run.ID {
			urls = append(urls, m.ClientURLs...)
		}
	}
	slices.Sort(urls)
	return urls
}

// Done returns a channel that is closed when the member has stopped, by Close or by itself. Err returns the reason.
// A member that stops by itself first logs it, unless Config.Logger is blocked for two seconds.
func (s *Server) Done() <-chan struct{} { return s.done }

// Err returns why the member stopped: balsa.ErrClosed, or an error that wraps balsa.ErrFailed or ErrDiskFull. It
// returns nil while the member runs. If it wraps balsa.ErrCorrupt, Close and Open start the repair.
func (s *Server) Err() error { return s.member.Quota.StopReason() }

// AwaitSafeStop waits while the quorum depends on the member. The caller must then close it.
func (s *Server) AwaitSafeStop(ctx context.Context) { surveyor.AwaitSafeStop(ctx, s.member) }

// Close shuts the member down gracefully. A leader first transfers leadership, and serves clients meanwhile. Then Close
// rejects new calls, gives calls in flight one second to finish, and stops the member. Acknowledged writes are durable
// whether or not Close is called.
func (s *Server) Close() error { return s.close() }

func (s *Server) stopAll() error {
	if s.flushLog != nil {
		defer s.flushLog()
	}
	//mutant:later healthy-during-the-leadership-transfer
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
		var proxy sync.WaitGroup
		proxy.Go(s.proxy.GracefulStop) // at once, or other members would keep sending writes until they are cut off
		s.grpc.GracefulStop()
		proxy.Wait()
		// HTTP calls end with their gRPC calls. This flushes their responses.
		if s.http.Shutdown(grace) == nil {
			s.gateway.Websockets.Wait()
		}
		close(ended)
	})
	select {
	case <-ended:
		s.recordServed()
	case <-grace.Done():
	}
	s.stampAtStop()
	s.timeline.Wait() // while the node still locks the data directory
	// The node is closed before Stop. Calls that wait for the node then end, and Stop waits for the calls.
	err := s.member.Node.Close()
	s.member.Conns.CloseAll()
	close(s.cutOff)
	s.grpc.Stop()
	s.proxy.Stop()
	s.peerTransport.Close()
	s.gateway.Close()
	s.http.Close()
	s.probes.Close()
	s.wait.Wait()
	s.run.Audit.Close()
	if err != nil && !errors.Is(err, balsa.ErrClosed) {
		return err
	}
	return nil
}

// transferLeadership runs before this member stops serving. Otherwise calls to all members would wait for an
// unreachable leader. Raft chooses the successor, and tries another if the first fails.
func (s *Server) transferLeadership() {
	if st := s.member.Node.Status(); s.member.Node.Err() != nil || st.Leader != st.ID {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*s.run.ElectionTimeout)
	defer cancel()
	if err := s.member.Node.TransferLeadership(ctx, 0); err != nil {
		s.run.Logger.Info("failed to transfer leadership", "error", err)
	}
}

// Calls returns the handler of the JSON gateway (/v3/), for a web UI that the application serves on another port.
// As on the client ports, Config.CORS and Config.HostWhitelist say which browsers may call it.
func (s *Server) Calls() http.Handler {
	access := listener.NewAccessPolicy(s.run.Settings).OnlyForBrowsers()
	return access.Guard(listener.TimeBodies(s.gateway.Handler, listener.BodyTimeout))
}
