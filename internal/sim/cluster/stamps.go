package cluster

import "github.com/balsa-raft/balsa/internal/protocol/stamp"

// Stamps are exchanged as in internal/network/transport/stamp.go: sent with each packet, and echoed in each handshake.
// So every run checks that no fault makes a member mistake its own data directory for a reverted one.

func (m *Member) latestStamp() stamp.Stamp {
	if m.Host == nil {
		return stamp.Stamp{}
	}
	return m.Host.Stamps().Latest()
}

// verifies reports whether m's data directory contains the last batch that peer has recorded for it.
func (m *Member) verifies(peer *Member) (ok bool) {
	recorded := peer.Host.Stamps().Recorded(m.ID, m.Identity.Incarnation)
	m.Host.Stamps().Compare(peer.ID, peer.Host.Stamps().Fingerprints())
	m.Guard(func() { ok = m.Host.Stamps().Verify(peer.ID, recorded) == nil })
	return ok
}

func (m *Member) needsHandshake(peer *Member) bool {
	return m.Host.Stamps().NeedsHandshake(peer.ID)
}

// Dial performs the handshake of two running members. A transport does so even if it has nothing to send.
func (n *Network) Dial(from, to *Member) {
	n.admits(from, to, from.Identity.Incarnation)
	from.Wake()
	to.Wake()
}

// Keepalive gives a running member the latest stamp of another, as an idle connection does.
func (n *Network) Keepalive(from, to *Member) {
	to.recordStamp(n.PacketOf(from, nil))
}

func (m *Member) recordStamp(p Packet) {
	m.Host.Stamps().Record(p.From, p.Incarnation, p.stamp)
}
