package hashicorp

import (
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa"
)

// bootstrap is a call of BootstrapCluster.
type bootstrap struct {
	members []balsa.Member
	result  chan error
}

// BootstrapCluster sets the initial configuration. Call it on one of its voters, or on several with the same
// configuration. It fails with raft.ErrCantBootstrap if the server has state.
func (r *Raft) BootstrapCluster(configuration raft.Configuration) raft.Future {
	b := bootstrap{result: make(chan error, 1)}
	voter := false
	for _, s := range configuration.Servers {
		if s.ID == "" {
			return completed(fmt.Errorf("balsa: the server at %q needs an ID", s.Address))
		}
		m := memberOf(s)
		if s.ID == r.conf.LocalID {
			m.Address, voter = r.network.withPort(m.Address), !m.Learner
		}
		b.members = append(b.members, m)
	}
	if !voter {
		return completed(raft.ErrNotVoter)
	}
	select {
	case r.bootstraps <- b:
		return completed(<-b.result)
	case <-r.ctx.Done():
		return completed(raft.ErrRaftShutdown)
	}
}

// canBootstrap is also true for an empty server that a peer with the same initial configuration has contacted first.
func (r *Raft) canBootstrap(n *node, b bootstrap) bool {
	s, c := n.Status(), r.config
	c.Members = b.members
	return s.LastIndex == 0 && len(s.Members) == 0 && c.Join == 0 && !r.options.wasRemoved() &&
		(s.Cluster == 0 || s.Cluster == c.Cluster())
}

// bootstrap opens the node with initial members. If they are rejected, the server goes on waiting.
func (r *Raft) bootstrap(b bootstrap) error {
	c := r.config
	c.Members = b.members
	if r.options.Advertise == "" {
		c.Advertise = "" // otherwise the listener's address would replace a DNS name in the configuration
	}
	err := r.open(c)
	if err == nil {
		b.result <- nil
		return nil
	}
	defer func() { b.result <- r.translate(err) }()
	return r.open(r.config)
}
