package process

import (
	"fmt"

	"github.com/balsa-raft/balsa/raft"
)

// A server that waits to be added runs like one with Config.Join, except that its files stay staged in memory and it
// accepts no peer. The first handshake for its member ID supplies the cluster ID, and commits the files.

// IsWaiting reports whether this server has no cluster yet.
func (p *Process) IsWaiting() bool {
	select {
	case <-p.Host.Bound():
		return false
	default:
		return true
	}
}

func (p *Process) logWaiting() {
	if p.IsWaiting() {
		p.config.Logger.Info("waiting to be added to a cluster", "member-id", p.config.ID.Hex(),
			"address", p.Transport.Addr(), "advice", "to bootstrap a new cluster instead, list it in Config.Members")
	}
}

// bindCluster implements transport.Config.Bind.
func (p *Process) bindCluster(cluster uint64, peer raft.NodeID) error {
	err := p.Host.Bind(cluster, p.config.FS, p.stage.Commit)
	if err == nil {
		p.config.Logger.Info("joined a cluster", "cluster-id", fmt.Sprintf("%x", cluster), "dialed-by", peer.Hex())
	}
	return err
}

// OnceAdded calls start as soon as the cluster ID is known: synchronously if it is known already.
func (p *Process) OnceAdded(start func()) {
	if !p.IsWaiting() {
		start()
		return
	}
	p.running.Go(func() {
		if p.awaitAdded() {
			start()
		}
	})
}

// awaitAdded returns false if the process stops first.
func (p *Process) awaitAdded() bool {
	select {
	case <-p.Host.Bound():
		return true
	case <-p.Ctx.Done():
		return false
	}
}
