package transport

import (
	"net"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
)

// vetMisdirected reports a rejected hello that is for another member of this cluster, or of one that was recovered from
// it. This server may have bootstrapped at that member's address.
func (t *Transport) vetMisdirected(conn net.Conn, h wire.Hello) {
	vet := t.config.Misdirected
	if vet == nil || h.To == t.config.ID || h.Address == "" {
		return
	}
	own := t.cluster.Load()
	isRelated := h.ClusterID == own || lineage.IsRecoveredFrom(h.ClusterID, own)
	if !isRelated || t.verify(conn, h.From) != nil {
		return
	}
	vet(t.meeting(t.ctx, h.From, h.Address, true))
}

// reportOtherCluster reports a rejected hello for this member's ID from another cluster. That may be a restore of this
// member's cluster, in which it has lost its disk.
func (t *Transport) reportOtherCluster(conn net.Conn, h wire.Hello) {
	report := t.config.OtherCluster
	isForThisMember := h.To == t.config.ID && h.ClusterID != t.cluster.Load()
	if report != nil && isForThisMember && t.verify(conn, h.From) == nil {
		report(t.meeting(t.ctx, h.From, h.Address, true))
	}
}
