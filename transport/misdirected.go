package transport

import (
	"net"

	"github.com/balsa-raft/balsa/internal/lifecycle/lineage"
	"github.com/balsa-raft/balsa/wire"
)

// vetMisdirected reports a rejected hello that is for another member of this cluster, or of one that was recovered from
// it. This server may have bootstrapped at that member's address.
func (t *Transport) vetMisdirected(conn net.Conn, h wire.Hello) {
	vet := t.hooks().Misdirected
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
