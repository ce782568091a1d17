package operator

import (
	"errors"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/record"
)

// Stops handles a member that has stopped by itself because its peers reject its data directory, or because it was
// removed. It returns false, and does nothing, for any other cause.
func Stops(m *cluster.Member, err error) bool {
	if m.Host == nil {
		return false // it cannot start
	}
	switch {
	case errors.Is(err, host.ErrDataDirLost) && handleRejoinRejected(m):
		return true
	case errors.Is(err, host.ErrDataDirLost):
		if !m.Wiped {
			m.W.Fail("Identity", "n%d is reported as replaced, but its data directory was not lost: %v", m.ID, err)
		}
		m.Standing = cluster.IsRejected
		m.W.Report.Rejections++
	case errors.Is(err, host.ErrRemoved):
		handleRemoved(m)
	default:
		return false
	}
	m.Logf("stops: %v", err)
	m.Die(cluster.Death{})
	return true
}

// handleRemoved records that a member stops because it was removed, and checks that it was.
func handleRemoved(m *cluster.Member) {
	w, c := m.W, check.CheckerOf(m.W)
	at, cfg := c.CommittedConfiguration(m.Commit)
	if c.IsMember(cfg, m.ID) { // it learned of its removal from a more up-to-date member
		at, cfg = c.LastWithout(m.ID)
	}
	if c.IsMember(cfg, m.ID) {
		w.Fail("Identity", "n%d reports that it was removed, but at entry %d it is in %v", m.ID, m.Commit, cfg)
	}
	if at > 0 && at < m.Commit && c.IsMemberAt(m.Commit, m.ID) {
		w.Fail("Identity",
			"n%d stops because it was removed by entry %d, but knows that it was added again: %d is committed",
			m.ID, at, m.Commit)
	}
	m.Standing = cluster.IsSpare
	if !w.Chaos {
		w.After(w.Knobs.ElectionTimeout(), func() { startMember(m) })
	}
	w.Report.Removals++
	w.ReachIf(record.OldRejected, m.Shelf != nil)
}

// startMember restarts a server that was notified that it is not a member, if it is one. The peer that said so did not
// know yet that the server had been added again.
func startMember(m *cluster.Member) {
	if c := check.CheckerOf(m.W); c.IsMemberAt(c.CommittedTo(), m.ID) {
		Install(m)
	}
}

// handleRejoinRejected handles host.ErrDataDirLost on a server that has rejoined. The error is correct for its old data
// directory. With the new directory it may come from peers that have not learned of it yet, and the operator retries.
// It reports whether either case applies.
func handleRejoinRejected(m *cluster.Member) bool {
	if m.Shelf == nil && !m.Recycled {
		return false
	}
	m.W.ReachIf(record.OldRejected, m.Shelf != nil)
	m.Die(cluster.Death{})
	if m.Shelf == nil && !m.W.Chaos {
		m.W.After(m.W.Knobs.ElectionTimeout(), m.Restart)
	}
	return true
}
