package host

import "github.com/balsa-raft/balsa/raft"

// joinWarnTimeouts is how many election timeouts a new member waits for its first leader before it logs a warning.
const joinWarnTimeouts = 10

// checkRemoval stops the group if this member was removed. There are two signs of that:
//
//   - This member was in a configuration that was applied, and is neither in the last applied one nor in the one in
//     force. The two differ if the leader has started another change before it stopped replicating to this member.
//   - Another member has reported that this server is not a member.
//
// Either counts only after two election timeouts without contact from a leader. A member that was removed and added
// again replays its own removal as it catches up, and must not stop there. And a leader that was removed transfers
// leadership first.
func (g *shardGroup) checkRemoval() {
	g.silentTicks++
	if g.raft.HearsLeader() {
		g.silentTicks, g.removalReporter = 0, 0
		return
	}
	id := g.host.config.ID
	inForce := g.raft.Configuration()
	_, in := inForce.Member(id)
	_, wasIn := g.committed.Member(id) // a removal that is not committed could still be undone
	if len(inForce.Members) == 0 && g.silentTicks == joinWarnTimeouts*g.raft.ElectionTicks() {
		g.host.logger.Warn("no leader has contacted this member yet: add it to the cluster; if it was a member and "+
			"has lost its disk, remove it first", "group", uint64(g.id))
	}
	switch {
	case g.silentTicks <= 2*g.raft.ElectionTicks():
	case g.wasMember && !in && !wasIn:
		g.fail(ErrRemoved)
	case g.removalReporter != 0 && !g.awaitsResults():
		g.fail(g.reportedRemovalError())
	}
}

// awaitsResults reports whether pending proposals may be among the committed entries that are not applied yet. A stop
// would make their outcome unknown.
func (g *shardGroup) awaitsResults() bool {
	s := g.raft.Status()
	if s.AppliedIndex >= min(s.CommitIndex, s.DurableIndex) || g.shared.recovery.stateLost.Load() {
		return false
	}
	g.shared.mu.Lock()
	defer g.shared.mu.Unlock()
	return g.shared.pendingBytes > 0
}

// reportedRemoved is called when another member reports that this server is not in the cluster.
//
// The server may have been added again without the other member's knowledge, or after the report was sent. So it stops
// only if no leader contacts it for two election timeouts. Meanwhile it asks the voters again: one with a newer
// configuration says so, and confirms the leader's incarnation.
func (g *shardGroup) reportedRemoved(member raft.NodeID) {
	if g.removalReporter == 0 {
		g.silentTicks = 0
	}
	g.removalReporter = member
}

// reportedRemovalError returns the error with which the server stops after a report of its removal.
func (g *shardGroup) reportedRemovalError() error {
	reporter := uint64(g.removalReporter)
	if g.raft.Status().LastIndex > 0 {
		return errorf("%w, according to member %x", ErrRemoved, reporter)
	}
	return RemovedWhileEmpty(g.removalReporter)
}

// RemovedWhileEmpty returns the error of a member without a log that a peer does not list.
func RemovedWhileEmpty(reporter raft.NodeID) error {
	return errorf("%w: its log is empty, and member %x reports that it is no longer in the cluster; to make "+
		"it a member again, empty its data directory, add it, and let it join", ErrRemoved, uint64(reporter))
}
