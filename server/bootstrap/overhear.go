package bootstrap

import (
	"context"
	"net"
	"time"

	"github.com/balsa-raft/balsa/transport"
	"github.com/balsa-raft/balsa/wire"
)

// A cluster that began with one member and has grown since has a weak spot: the settings of its first member name
// no other. If that member loses its data folder, it would begin a cluster of one again, under the same id. It
// would answer clients with nothing, or take writes that no other member has. It does not know whom to ask. But
// the other members try to reach it all the time. So before it begins a cluster, it listens whether one of them
// does.

const (
	// overhearTime is longer than the other members' pause between two attempts, also after a machine has been
	// down.
	overhearTime     = 2200 * time.Millisecond
	overhearConnsMax = 16
)

// overhear returns an error if a member of the cluster that this server is about to begin tries to reach it.
func (s *starter) overhear(ctx context.Context) error {
	l, err := transport.ListenAt(transport.SplitAddress(s.Server.ListenPeer))
	if err != nil {
		return nil // server.Open will report this
	}
	s.log.Info("about to bootstrap a new cluster; first listening for an existing cluster that has this member",
		"for", overhearTime.String())
	ctx, cancel := context.WithTimeout(ctx, overhearTime)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { l.Close() })
	defer func() { stop(); l.Close() }()
	heard := make(chan wire.Hello)
	accepted := make(chan struct{})
	go func() {
		defer close(accepted)
		for range overhearConnsMax {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go s.greet(ctx, conn, heard)
		}
	}()
	for {
		select {
		case h := <-heard:
			if h.ClusterID == s.Server.Cluster() && uint64(h.To) == s.Server.ID && uint64(h.From) != s.Server.ID {
				return s.lostFolder(s.Server.ID)
			}
		case <-ctx.Done():
			<-accepted
			return nil
		}
	}
}

// greet reads the first message of a connection.
func (s *starter) greet(ctx context.Context, conn net.Conn, heard chan<- wire.Hello) {
	defer conn.Close()
	end, _ := ctx.Deadline()
	conn.SetDeadline(end)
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
