package sender

import "github.com/balsa-raft/balsa/snapshot"

// A member of 0.1.0 or 0.2.0 rejects a compressed snapshot at its header, as a newer format, and does not tell the
// sender why. So a sender whose intact compressed snapshot is rejected repeatedly takes an uncompressed outgoing
// snapshot (outgoing.go). That does not depend on its own setting: it may have received the snapshot.

// NeedsUncompressed reports whether the group's next outgoing snapshot must not be compressed. Any goroutine may
// call it.
func (g *Group) NeedsUncompressed() bool { return g.sendUncompressed.Load() }

// wouldBeRejected reports whether m must not be sent, because a member is waiting for an uncompressed snapshot.
func (g *Group) wouldBeRejected(m snapshot.Meta) bool {
	return m.Compressed && g.sendUncompressed.Load()
}

// fallBack is called when a member keeps rejecting an intact snapshot. If that is compressed, the group sends
// uncompressed ones until a transfer completes.
func (s *Sender) fallBack(st *stream) {
	g := st.group
	if !st.file.Meta().Compressed || g.sendUncompressed.Load() {
		return
	}
	if err := s.host.OpenOutgoing(); err != nil {
		s.config.Logger.Warn("failed to create the directory for outgoing snapshots; will retry", "error", err)
		return
	}
	g.sendUncompressed.Store(true)
	s.config.Logger.Warn("member rejected a compressed snapshot; sending an uncompressed one",
		"group", uint64(g.id), "member-id", st.peer.Hex(), "advice", "upgrade the member if it runs 0.2.0 or older")
}
