package peerquery

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/balsa-raft/balsa/internal/base/buildinfo"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// A member has no fallbacks for old releases, so it must not exchange messages with them (ADR 46). The handshake names
// no release, so a member asks for it.

// ErrTooOld is wrapped by the error of Release.Check for a peer that must be rejected.
var ErrTooOld = errors.New("too old for a cluster with this release")

// ErrUndecided is the error of Release.Check for a peer that may be too old. That can be decided once the peer runs.
var ErrUndecided = errors.New("the peer's release is not known yet")

// Dialer is a transport.Config.
type Dialer interface {
	Transport
	Connect(ctx context.Context, address string) (net.Conn, error)
}

// ReleaseQuery finds out whether peers are too old.
type ReleaseQuery struct {
	Dialer  Transport
	Timeout time.Duration // of each exchange
}

// Release is what a running member has revealed about its release.
type Release struct {
	Cluster uint64
	Member  raft.NodeID // zero for 0.1.0, and for a peer that waits for its replacement

	address string
	verdict error // nil, ErrTooOld or ErrUndecided
}

// Check returns nil if the peer can be in a cluster with this release.
func (r Release) Check() error {
	if r.verdict != ErrTooOld {
		return r.verdict
	}
	peer := "the member"
	if r.Member != 0 {
		peer = "member " + r.Member.Hex()
	}
	return fmt.Errorf("%s at %s runs Balsa 0.7.0 or earlier, which is %w, %s: upgrade through 0.8.1, or stop all "+
		"members and upgrade them together", peer, r.address, ErrTooOld, buildinfo.Release())
}

// Run queries the member at an address. An error is no evidence of age: a server that is down, is waiting, or is etcd
// does not respond.
func (q ReleaseQuery) Run(ctx context.Context, address string) (Release, error) {
	peer := Peer(func(form string) (wire.HelloReply, error) {
		ctx, cancel := context.WithTimeout(ctx, q.Timeout)
		defer cancel()
		return At(ctx, q.Dialer, address)(form)
	})
	d, err := peer.describeRunning()
	if err == errRelease08 {
		l, verdict, err := release08(peer).release()
		return Release{l.Cluster, l.Member, address, verdict}, err
	}
	return Release{d.Cluster, d.Member, address, nil}, err
}
