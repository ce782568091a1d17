package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// A peer's release is checked once for each of its processes: after the handshake, and before any packet. A query ahead
// of the hello would double the time between two dials of a host that is down, and a server that has lost its data
// directory listens for only one of them (ADR 49).

// checkedRelease is the result for one process of a peer.
type checkedRelease struct {
	boot   uint64
	tooOld error
}

// dialerCheckTimeout bounds the check of a peer that has dialed. Its advertised address may drop all packets.
const dialerCheckTimeout = time.Second

func (t *Transport) askRelease(ctx context.Context, cluster uint64, id raft.NodeID, address string) error {
	if check := t.config.CheckRelease; check != nil {
		return check(ctx, cluster, id, address)
	}
	return nil
}

// knownRelease returns the result for the peer's process with this boot ID, or nil.
func (p *peer) knownRelease(boot uint64) *checkedRelease {
	if known := p.release.Load(); known != nil && known.boot == boot {
		return known
	}
	return nil
}

// checkRelease returns nil if the peer's process with this boot ID is recent enough. It records a definite result.
func (p *peer) checkRelease(ctx context.Context, boot uint64, address string) error {
	if known := p.knownRelease(boot); known != nil {
		return known.tooOld
	}
	err := p.t.askRelease(ctx, p.t.cluster.Load(), p.id, address)
	switch {
	case err == nil:
		p.release.Store(&checkedRelease{boot: boot})
	case errors.Is(err, peerquery.ErrTooOld):
		p.release.Store(&checkedRelease{boot, err})
		p.disconnectAll(err)
	}
	return err
}

// checkAcceptor fails if the peer that has accepted a connection is too old, or does not respond to the queries.
func (p *peer) checkAcceptor(ctx context.Context, boot uint64, address string) error {
	switch err := p.checkRelease(ctx, boot, address); {
	case err == nil, errors.Is(err, peerquery.ErrUndecided): // it needs packets to get a log: see awaitRelease
		return nil
	case errors.Is(err, peerquery.ErrTooOld):
		return err
	default:
		return fmt.Errorf("cannot determine its release: %v", err)
	}
}

// checkDialer fails only if the sender of h is too old. One that cannot be queried gets no packets either, because they
// travel on the connection that this member dials.
func (t *Transport) checkDialer(h wire.Hello, check func(context.Context) error) error {
	if h.Address == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(t.ctx, t.config.RTT.Timeout(dialerCheckTimeout, rtt.Query))
	defer cancel()
	if err := check(ctx); errors.Is(err, peerquery.ErrTooOld) {
		return err
	}
	return nil
}

// rejectKnownOld gives the sender of h the reason, if an earlier connection has shown that it is too old.
func (t *Transport) rejectKnownOld(h wire.Hello) error {
	if p := (*t.peers.Load())[h.From]; p != nil {
		if known := p.knownRelease(h.Boot); known != nil {
			return known.tooOld
		}
	}
	return nil
}

// awaitRelease repeats an undecided check for as long as conn is the lane's connection.
func (l *lane) awaitRelease(conn net.Conn, boot uint64, address string) {
	p := l.peer
	for retry := newBackoff(); p.knownRelease(boot) == nil && retry.wait(p.ctx.Done(), nil); {
		p.mu.Lock()
		isOpen := l.conn == conn
		p.mu.Unlock()
		if !isOpen {
			return
		}
		_ = p.checkRelease(p.ctx, boot, address) // it disconnects a peer that is too old
	}
}

// disconnectAll closes the connections with the peer, in both directions.
func (p *peer) disconnectAll(cause error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.lanes {
		l := &p.lanes[i]
		l.disconnect(cause)
		if l.in != nil {
			l.in.close()
		}
	}
	p.closeStreams(func(*Stream) bool { return true })
}
