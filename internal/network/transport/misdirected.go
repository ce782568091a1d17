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

// reportForeign reports a rejected hello for another cluster or member. That may be for this member's own earlier
// self: its cluster may have been restored, or it may have drawn a new ID when it lost its disk.
func (t *Transport) reportForeign(conn net.Conn, h wire.Hello) {
	report := t.config.Foreign
	isForAnother := h.To != t.config.ID || h.ClusterID != t.cluster.Load()
	//mutant:false 2 founder-with-a-new-id-bootstraps
	if report != nil && isForAnother && t.verify(conn, h.From) == nil {
		m := t.meeting(t.ctx, h.From, h.Address, true)
		m.IsOtherCluster = h.ClusterID != t.cluster.Load()
		report(m)
	}
}
