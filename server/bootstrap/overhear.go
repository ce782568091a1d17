package bootstrap

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/serverenv"
	"github.com/balsa-raft/balsa/transport"
	"github.com/balsa-raft/balsa/wire"
)

// If a cluster was bootstrapped with one member and has grown since, the settings of that member name no peer. With an
// empty data directory it would bootstrap a second cluster with the same ID, and acknowledge writes that no other
// member has. But its former peers keep dialing it. So before it bootstraps, it listens for them (ADR 20).

const (
	// overhearTime is longer than the peers' backoff between two dials, also after a host has been down.
	overhearTime = 2200 * time.Millisecond
	// overhearTimeLocal covers two dials of a peer on the same host: see redialInterval in package transport.
	overhearTimeLocal = 100 * time.Millisecond
	// overhearStep is the unit in which the wait is counted. A stall of the host or the cgroup counts as one step:
	// otherwise it could use up the wait while no peer runs either.
	overhearStep     = 10 * time.Millisecond
	overhearConnsMax = 16
)

// overhearWait returns how long this server listens for former peers. It depends on the peer URLs, because those are
// what peers dial: a server that listens on 0.0.0.0 or behind a proxy may be reached from anywhere.
func (c Config) overhearWait() (wait time.Duration) {
	if c.Server.UnsafeNoFsync || transport.AnyPort(c.Server.ListenPeer) {
		return 0
	}
	for _, address := range addressesOf(c.PeerURLs) {
		host, _, _ := net.SplitHostPort(address)
		switch {
		case transport.AnyPort(address) || net.ParseIP(host).IsUnspecified(): // no peer was given this address
		case endpoint.IsLocal(address):
			wait = overhearTimeLocal
		default:
			return overhearTime
		}
	}
	return wait
}

// overhear returns an error if a member of the cluster that this server is about to bootstrap dials it.
func (s *starter) overhear(ctx context.Context) error {
	wait := s.overhearWait()
	if wait == 0 {
		return nil
	}
	l, err := serverenv.From(ctx).Listen(transport.SplitAddress(s.Server.ListenPeer))
	if err != nil {
		return nil // server.Open will report this
	}
	s.log.Info("about to bootstrap a new cluster; first listening for an existing cluster that has this member",
		"for", wait.String())
	// A handshake may outlast a short wait, or a slow TLS handshake would hide a peer that has dialed in time.
	ctx, cancel := context.WithTimeout(ctx, overhearTime)
	hellos := make(chan wire.Hello)
	var greeting sync.WaitGroup
	greeting.Go(func() { s.greetAll(ctx, l, hellos) })
	defer func() { cancel(); l.Close(); greeting.Wait() }()
	step := time.NewTicker(overhearStep)
	defer step.Stop()
	for heard := hellos; heard != nil || wait > 0; {
		select {
		case h, open := <-heard:
			if !open {
				heard = nil
				continue
			}
			if s.isOwnCluster(h.ClusterID) && uint64(h.To) == s.Server.ID && uint64(h.From) != s.Server.ID {
				return s.lostIn(h.ClusterID, s.Server.ID)
			}
		case <-step.C:
			if wait -= overhearStep; wait == 0 {
				l.Close()
			}
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}

// greetAll accepts connections until l is closed. It closes heard when their handshakes have ended.
func (s *starter) greetAll(ctx context.Context, l net.Listener, heard chan<- wire.Hello) {
	var handshakes sync.WaitGroup
	for range overhearConnsMax {
		conn, err := l.Accept()
		if err != nil {
			break
		}
		handshakes.Go(func() { s.greet(ctx, conn, heard) })
	}
	handshakes.Wait()
	close(heard)
}

// greet reads the first message of a connection.
func (s *starter) greet(ctx context.Context, conn net.Conn, heard chan<- wire.Hello) {
	defer conn.Close()
	raw := conn
	defer context.AfterFunc(ctx, func() { raw.Close() })()
	if s.Server.PeerTLS != nil {
		both := transport.TLS(*s.Server.PeerTLS)
		both.OrClear = true // a member that has no TLS yet is a member, too
		var err error
		if conn, err = both.Greet(conn); err != nil {
			return
		}
	}
	h, err := wire.ReadHello(conn)
	if err != nil {
		return
	}
	select {
	case heard <- h:
	case <-ctx.Done():
	}
}
