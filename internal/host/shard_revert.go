package host

import (
	"errors"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
)

// warnOfLostLog handles raft.EventLostLog. On a multi-group host, a peer that checks its own directory has removed the
// group and joined it again, which is routine.
func (g *shardGroup) warnOfLostLog(e raft.Event) {
	h := g.host
	m, _ := g.raft.Configuration().Member(e.Node)
	if h.config.KeepInitialMembers && h.reverts.Recorded(m.ID, m.Incarnation).Position > 0 {
		return
	}
	h.logger.Warn("peer has lost entries that it acknowledged; unless it is repairing its WAL or has rejoined the "+
		"group, its data directory was reverted: see its log",
		"group", uint64(g.id), "member-id", e.Node.Hex(), "acknowledged-index", uint64(e.Index))
}

func isIncompleteLeader(err error) bool {
	var violation *raft.SafetyError
	return errors.As(err, &violation) && violation.Property == "Leader Completeness"
}

// stopOnLostWrite stops the group, now and at all later starts, because leader is missing committed entries.
func (g *shardGroup) stopOnLostWrite(leader raft.NodeID) {
	committed := max(g.reverts.Committed(), g.raft.Status().CommitIndex)
	g.fail(g.host.reverts.MarkLostWrite(datadir.LostWrite{Group: g.id, Leader: leader, Committed: committed}))
}

// markForksStale skips a single group, whose members can return only with a new handshake.
func (g *shardGroup) markForksStale() {
	if isMultiGroup := g.host.config.KeepInitialMembers || len(g.shard.groups) > 1; isMultiGroup {
		g.reverts.MarkForksStale()
	}
}

func (s *Shard) recordCommits() {
	for _, g := range s.groups {
		g.reverts.RecordCommit()
	}
}

// checkDuplicateBootstrap stops the group if m reveals a duplicate bootstrap, and reports whether it does. A group that
// has never had another member cannot have another leader. Called by the shard, before the core sees m.
func (g *shardGroup) checkDuplicateBootstrap(from raft.NodeID, m raft.Message) bool {
	c := g.shared.configuration.Load()
	wasAlwaysAlone := len(c.Members) == 1 && c.Change == 0 && !g.shared.rejoined
	if !wasAlwaysAlone || !isReplication(m) {
		return false
	}
	if !g.shared.isSelf(c.Members[0]) {
		return false // this member is catching up with a log that another incarnation started
	}
	g.fail(errorf("%w: this member bootstrapped the group alone, but member %x leads it from another bootstrap. "+
		"The writes that were acknowledged here are not in that group. Remove the group here, and join it without "+
		"its initial members",
		ErrDuplicateBootstrap, uint64(from)))
	return true
}
