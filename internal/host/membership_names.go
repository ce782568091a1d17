package host

import "github.com/balsa-raft/balsa/raft"

// namesRequest is a waiter that passes new names to the core, and completes immediately.
type namesRequest struct {
	future
	base  raft.Index
	named []raft.Member
}

func (r *namesRequest) start(g *shardGroup) { r.complete(g.raft.SetNames(r.base, r.named)) }
func (r *namesRequest) tick(*shardGroup)    {}

// SetNames calls raft.Raft.SetNames. It does not wait for the commit.
func (g *Group) SetNames(base raft.Index, named []raft.Member) error {
	r := &namesRequest{future: newFuture(), base: base, named: named}
	g.wait(r)
	<-r.done
	return r.err
}
