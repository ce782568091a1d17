package host

import (
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// The requests and responses of a repair (shard_fetch.go) need the disk, so the sender's goroutine handles them.

// respondToFetch completes a response with the entries that this member can read, and sends it.
func (g *Group) respondToFetch(peer raft.NodeID, r raft.Repair) {
	h := g.host
	if h.Err() != nil || g.Err() != nil {
		return
	}
	r.Entries = h.repairSource.Entries(g.id, r, g.repairsWithoutLeader())
	switch {
	case len(r.Entries) == 0 && r.LedTerm == 0:
	case peer == h.config.ID:
		g.filterFetched(peer, r)
	default:
		h.sendUnlessFailed(peer, wire.Packet{Group: g.id, Message: r})
	}
}

// filterFetched passes a response to the shard, without entries that the lost log had superseded.
func (g *Group) filterFetched(peer raft.NodeID, r raft.Repair) {
	if g.repairsWithoutLeader() {
		r.Entries = g.host.repairSource.WithoutSuperseded(g.id, r)
	}
	g.host.shard.inbox.Put(input{kind: inputMessage, group: g, from: peer, message: r}, messageBytes(r), inboxBytesMax)
}

// repairsWithoutLeader reports whether the old WALs are the best evidence of the group's lost log.
func (g *Group) repairsWithoutLeader() bool { return g.repairErr.Load() != nil && g.leader.Load() == 0 }
