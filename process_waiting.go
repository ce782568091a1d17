package balsa

import (
	"context"
	"errors"
	"fmt"
)

// A server that waits to be added runs like one with Config.Join, except that its files stay staged in memory and it
// accepts no peer. The first handshake for its member ID supplies the cluster ID, and commits the files.

// anyCluster reports whether the cluster ID comes from the data directory, or else from the first peer.
func (c Config) anyCluster() bool { return c.Join == 0 && len(c.Members) == 0 && c.Listen != "" }

// isWaiting reports whether this server has no cluster yet.
func (p *process) isWaiting() bool {
	select {
	case <-p.host.Bound():
		return false
	default:
		return true
	}
}

func (p *process) logWaiting() {
	if p.isWaiting() {
		p.config.Logger.Info("waiting to be added to a cluster", "member-id", p.config.ID.Hex(),
			"address", p.transport.Addr(), "advice", "to bootstrap a new cluster instead, set Config.Members")
	}
}

// bindCluster implements transport.Config.Bind.
func (p *process) bindCluster(cluster uint64, peer NodeID) error {
	err := p.host.Bind(cluster, p.config.FS, p.stage.Commit)
	if err == nil {
		p.config.Logger.Info("joined a cluster", "cluster-id", fmt.Sprintf("%x", cluster), "dialed-by", peer.Hex())
	}
	return err
}

// onceAdded calls start as soon as the cluster ID is known: synchronously if it is known already.
func (p *process) onceAdded(start func()) {
	if !p.isWaiting() {
		start()
		return
	}
	p.running.Go(func() {
		if awaitDone(p.ctx, p.host.Bound()) == nil {
			start()
		}
	})
}

var errNotAdded = errors.New("balsa: this host is in no cluster yet: add it with Host.ChangeHosts on another host")

// awaitAdded keeps groups from starting on staged files, where their writes would not be durable.
func (h *Host) awaitAdded(ctx context.Context) error {
	if !h.hosts.isWaiting() {
		return nil
	}
	select {
	case <-h.hosts.host.Bound():
		return nil
	case <-h.Done():
		return h.Err()
	case <-ctx.Done():
		return errorf("%w: %w", errNotAdded, ctx.Err())
	}
}
