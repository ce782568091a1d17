package operator

import (
	"errors"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/record"
)

// Stops records that a member has stopped by itself. It returns true if the reason is what the others say of its
// data directory, or that it was removed, and then it has dealt with the member.
func Stops(m *cluster.Member, err error) bool {
	if m.Host == nil {
		return false // it cannot start
	}
	switch {
	case errors.Is(err, host.ErrReplaced) && returns(m):
		return true
	case errors.Is(err, host.ErrReplaced):
		if !m.Wiped {
			m.W.Fail("Identity", "n%d is told that its folder is another one, and it was not lost: %v", m.ID, err)
		}
		m.Standing = cluster.IsRefused
		m.W.Report.Refusals++
	case errors.Is(err, host.ErrRemoved):
		wasRemoved(m)
	default:
		return false
	}
	m.Tell("stops: %v", err)
	m.Die(cluster.Death{})
	return true
}

// wasRemoved records that a member stops because it was removed, and checks that it was.
func wasRemoved(m *cluster.Member) {
	w, c := m.W, check.CheckerOf(m.W)
	at, cfg := c.CommittedConfiguration(m.Commit)
	if c.IsMember(cfg, m.ID) { // a member that knows more has told it
		at, cfg = c.LastWithout(m.ID)
	}
	if c.IsMember(cfg, m.ID) {
		w.Fail("Identity", "n%d says that it was removed, and entry %d has it in %v", m.ID, m.Commit, cfg)
	}
	if at > 0 && at < m.Commit && c.IsMemberAt(m.Commit, m.ID) {
		w.Fail("Identity",
			"n%d stops because it was removed by entry %d, and knows that it was added again: %d is committed",
			m.ID, at, m.Commit)
	}
	m.Standing = cluster.IsSpare
	if !w.Chaos {
		w.After(w.Knobs.ElectionTimeout(), func() { startMember(m) })
	}
	w.Report.Removals++
	w.ReachIf(record.OldRefused, m.Shelf != nil)
}

// startMember starts a server again that was told that it is no member, if it is one. The member that told it did
// not know yet that the server had been added again.
func startMember(m *cluster.Member) {
	if c := check.CheckerOf(m.W); c.IsMemberAt(c.CommittedTo(), m.ID) {
		Install(m)
	}
}

// returns records that a member is told that the cluster knows it with another data directory. That is right for an
// old directory. A member that has come back with a new one may be told so too, by others that have not heard of the
// new directory yet, and its operator tries again. returns reports whether it was one of the two.
func returns(m *cluster.Member) bool {
	if m.Shelf == nil && !m.Recycled {
		return false
	}
	m.W.ReachIf(record.OldRefused, m.Shelf != nil)
	m.Die(cluster.Death{})
	if m.Shelf == nil && !m.W.Chaos {
		m.W.After(m.W.Knobs.ElectionTimeout(), m.Restart)
	}
	return true
}
