package autorestore

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/server"
	"github.com/balsa-raft/balsa/transport"
	"github.com/balsa-raft/balsa/wire"
)

const (
	connsMax         = 16 // per address; more wait in the kernel's backlog
	handshakeTimeout = 2 * time.Second
	// callerTTL is how long a member that has dialed prevents a restore, even if it cannot be queried.
	callerTTL = time.Minute
)

// listener serves restoreQuery on the peer addresses, and records the members that dial. It closes the connection on
// any other query, because the sender would take a response for that of a cluster.
type listener struct {
	id       balsa.NodeID
	tls      *transport.TLS
	prepared atomic.Uint64 // the cluster ID to report

	sockets []net.Listener
	stop    context.CancelFunc
	workers sync.WaitGroup

	mu      sync.Mutex
	callers map[string]time.Time // by address; at most raft.MembersMax
}

func listen(c server.Config, id balsa.NodeID) (*listener, error) {
	ctx, stop := context.WithCancel(context.Background())
	l := &listener{id: id, tls: (*transport.TLS)(c.PeerTLS), stop: stop, callers: map[string]time.Time{}}
	for _, address := range append([]string{c.ListenPeer}, c.ListenPeerAlso...) {
		socket, err := transport.ListenAt(transport.SplitAddress(address))
		if err != nil {
			l.close()
			return nil, fmt.Errorf("cannot listen on %s: %w", address, err)
		}
		l.sockets = append(l.sockets, socket)
		for range connsMax {
			l.workers.Go(func() { l.accept(ctx, socket) })
		}
	}
	return l, nil
}

func (l *listener) close() {
	l.stop()
	for _, socket := range l.sockets {
		socket.Close()
	}
	l.workers.Wait()
}

func (l *listener) accept(ctx context.Context, socket net.Listener) {
	for {
		if conn, err := socket.Accept(); err == nil {
			l.serve(conn)
		} else if sleep(ctx, pollInterval) != nil {
			return
		}
	}
}

func (l *listener) serve(conn net.Conn) {
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(handshakeTimeout))
	if l.tls != nil {
		var err error
		if conn, err = l.tls.Greet(conn); err != nil {
			return
		}
	}
	switch h, err := wire.ReadHello(conn); {
	case err != nil:
	case h.From != 0:
		l.noteCaller(h.Address)
	case h.Address == restoreQuery:
		conn.Write(wire.AppendAnswer(nil, wire.Answer{Verdict: wire.Told, Member: l.id, ClusterID: l.prepared.Load()}))
	}
}

func (l *listener) noteCaller(address string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.callers) < raft.MembersMax {
		l.callers[address] = time.Now()
	}
}

func (l *listener) recentCallers() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.callers, func(_ string, at time.Time) bool { return time.Since(at) > callerTTL })
	return slices.Sorted(maps.Keys(l.callers))
}
