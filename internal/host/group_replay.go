package host

import "github.com/balsa-raft/balsa/raft"

// Raft does not store the commit index, so a restarted member would apply nothing until it hears from a leader. Join
// tells the core what the data directory shows to be committed, and the usual path then applies those entries.

// Recovered returns the last entry that the group applies without hearing from another member: wait for it with
// AtLeast. It is constant after Join.
func (g *Group) Recovered() raft.Index { return g.catchUp.recovered }

// recoverCommit raises state.Committed.
func (j *joining) recoverCommit(state *raft.LogState) {
	needsSnapshot := j.group.recovery.stateLost.Load()
	if needsSnapshot || j.host.config.DefersReplay {
		return
	}
	//mutant:skip stored-commit-not-replayed
	state.Committed = max(state.Committed, j.shard.reverts.Recovered())
	//mutant:true any-member-commits-its-log
	if j.isSoleVoter(*state) {
		state.Committed = state.Last
	}
	j.group.catchUp.recovered = state.Committed
}

// isSoleVoter reports whether this member's log alone is a quorum, and no other member can still lead. It could then
// elect itself, and commit the whole log without a message.
//
// A leader that removes itself leads until it has committed that. It would serve reads that lack the entries which this
// member has applied, so every configuration that may be in force counts.
func (j *joining) isSoleVoter(state raft.LogState) bool {
	base := state.Base
	if len(base.Members) == 0 {
		base.Configuration = j.config.Configuration
	}
	isSole := j.isOnlyVoterOf(base.Configuration)
	for _, c := range state.Configurations {
		isForced := c.Change == j.host.Identity().ClusterID // the earlier members are in another cluster
		isSettled := c.Index <= max(state.Committed, state.Applied) || isForced
		isSole = j.isOnlyVoterOf(c.Configuration) && (isSole || isSettled)
	}
	hasCampaigned := state.HardState.VotedFor == j.host.config.ID
	// A log that has lost its end may have had a later configuration.
	hasWholeLog := state.IsOutgrown() && !j.host.Replacing()
	return isSole && hasCampaigned && hasWholeLog
}

func (j *joining) isOnlyVoterOf(c raft.Configuration) bool {
	voters := c.Voters()
	if c.Joint() || len(voters) != 1 {
		return false
	}
	voter, _ := c.Member(voters[0])
	return j.group.isSelf(voter)
}
