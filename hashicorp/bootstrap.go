package hashicorp

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa"
)

// bootstrap is a request from BootstrapCluster.
type bootstrap struct {
	members []balsa.Member
	result  chan error
}

// BootstrapCluster sets the initial configuration. Call it on one of its voters, or on several with the same
// configuration. It fails with raft.ErrCantBootstrap if the server has state.
//
// If this server is the only voter, the call first waits for 1.5 times HeartbeatTimeout. If a cluster that lists the
// server connects in that time, the server rejoins it instead.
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
	if r.status().LastIndex > 0 { // run may be waiting for free space, or for an FSM that is the caller
		return completed(r.translate(raft.ErrCantBootstrap))
	}
	if b.isOnlyVoter(r.conf.LocalID) && r.status().Cluster == 0 && r.awaitCluster() {
		return completed(nil)
	}
	select {
	case r.bootstraps <- b:
		return completed(<-b.result)
	case <-r.ctx.Done():
		return completed(raft.ErrRaftShutdown)
	}
}

func (b bootstrap) isOnlyVoter(id raft.ServerID) bool {
	return !slices.ContainsFunc(b.members, func(m balsa.Member) bool { return !m.Learner && m.ID != ID(id) })
}

// awaitCluster reports whether a cluster connects within the mean time to hashicorp/raft's first election. Balsa elects
// a single voter at once, so a first server that restarts without its data would accept writes as a second leader.
func (r *Raft) awaitCluster() bool {
	ctx, cancel := context.WithTimeout(r.ctx, r.conf.HeartbeatTimeout*3/2)
	defer cancel()
	for sleep(ctx, pollInterval) {
		if r.status().Cluster != 0 {
			return true
		}
	}
	return false
}

// canBootstrap reports whether the server may bootstrap. An empty server still may after a peer with the same initial
// configuration has contacted it.
func (r *Raft) canBootstrap(n *node, b bootstrap) bool {
	s, c := n.Status(), r.config
	c.Members = b.members
	return s.LastIndex == 0 && len(s.Members) == 0 && c.Join == 0 && !r.options.wasRemoved() &&
		(s.Cluster == 0 || s.Cluster == c.Cluster() && !b.isOnlyVoter(r.conf.LocalID))
}

// bootstrap opens the node with initial members. If they are rejected, the server keeps waiting.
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
	reopenErr := r.open(r.config)
	b.result <- r.translateLocal(err)
	return r.reopenWhileFull(reopenErr)
}
