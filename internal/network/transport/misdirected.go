package transport

import (
	"net"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
)

// reportMisdirected reports a rejected hello for another member or cluster. It may be for this server's earlier self:
// its cluster may have been restored, or it may have drawn a new ID when it lost its disk. Or this server may have
// bootstrapped at the address of another member.
func (t *Transport) reportMisdirected(conn net.Conn, h wire.Hello) {
	report, own := t.config.Misdirected, t.cluster.Load()
	isForAnother := h.To != t.config.ID || h.ClusterID != own
	//mutant:false 2 founder-with-a-new-id-bootstraps
	if report != nil && isForAnother && t.verify(conn, h.From) == nil {
		m := t.meeting(t.ctx, h.From, h.Address, true)
		m.IsOtherCluster = h.ClusterID != own
		isRelated := h.ClusterID == own || lineage.IsRecoveredFrom(h.ClusterID, own)
		m.IsForRelatedMember = isRelated && h.To != t.config.ID && h.Address != ""
		report(m)
	}
}
