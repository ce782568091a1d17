package transport

import (
	"context"
	"errors"
	"net"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
)

// isUnbound reports whether this member still waits for a cluster: see Config.Bind.
func (t *Transport) isUnbound() bool { return t.config.Bind != nil && t.cluster.Load() == 0 }

// bind adopts the cluster of h if this member has none. The caller must still compare the two, because another cluster
// may have been first.
func (t *Transport) bind(conn net.Conn, h wire.Hello) (wire.Verdict, error) {
	if !t.isUnbound() {
		return wire.Accepted, nil
	}
	if h.ClusterID == 0 {
		return wire.WrongCluster, errors.New("neither server belongs to a cluster yet")
	}
	if verdict, err := t.config.checkIDs(h); err != nil {
		return verdict, err
	}
	if err := t.verify(conn, h.From); err != nil {
		return wire.UnknownSender, err
	}
	ask := func(ctx context.Context) error { return t.askRelease(ctx, h.ClusterID, h.From, h.Address) }
	if err := t.checkDialer(h, ask); err != nil { // a rejected peer must not bind this member
		return wire.WrongVersion, err
	}
	t.binding <- struct{}{}
	defer func() { <-t.binding }()
	if t.isUnbound() {
		if err := t.config.Bind(h.ClusterID, h.From); err != nil {
			return wire.UnknownSender, err
		}
		t.cluster.Store(h.ClusterID)
	}
	return wire.Accepted, nil
}
