package raft

import (
	"fmt"
	"slices"
)

// Replacing a member's data directory in place (docs/adr/0025).
//
// One configuration entry makes the member a learner with the new incarnation, and keeps its target. So any later
// leader promotes it, and no crash can leave it removed. The entry removes at most one voter, which needs no joint
// configuration: every quorum without it overlaps every quorum with it (§4.1).
//
// If voter 3 has lost the directory with incarnation A, and starts with the empty directory B:
//
//	configuration                     incarnation of 3   appended by
//	(1 2 3)                           A
//	(1 2) learners 3, to be (1 2 3)   B                  Replace
//	(1 2)->(1 2 3)                    B                  tendMembers, once 3 has caught up
//	(1 2 3)                           B                  tendMembers
//
// Invariant: nothing that A has acknowledged counts for B, which has none of those entries. So the leader discards its
// progress for the member, and ignores responses that A may have sent.

// lostTimeouts is how many election timeouts a member must be silent before another data directory replaces it.
const lostTimeouts = 3

// Replace makes the member id a learner with a new, empty data directory. If it was a voter, it is promoted once it has
// caught up. Call it on the leader. lost says that the old directory is known to be out of use. Otherwise the member
// must have been silent for three election timeouts.
//
// Without an error the configuration in force has the incarnation, but may not be committed. An error is a
// *ChangeError.
func (r *Raft) Replace(id NodeID, incarnation uint64, lost bool) error {
	r.ensureAwake()
	reject := func(reason ChangeReason, format string, args ...any) error {
		return &ChangeError{Reason: reason, Detail: fmt.Sprintf(format, args...)}
	}
	healthy := func(o NodeID) bool { return o != id && !r.isSilent(o) && !r.isReportedStalled(o) }
	c := r.members.inForce()
	i, member := slices.BinarySearchFunc(c.Members, Member{ID: id}, byID)
	switch {
	//mutant:false replace-on-a-follower
	case r.role != Leader:
		return reject(ChangeNotLeader, "the server that was asked is not the leader")
	//mutant:false 1 replace-a-non-member
	//mutant:false 2 replace-the-leader
	//mutant:false 3 replace-without-an-incarnation
	case !member || id == r.config.ID || incarnation == 0:
		return reject(ChangeInvalid, "member %x cannot be replaced", id)
	case c.Members[i].Incarnation == incarnation:
		return nil
	//mutant:false 2 replace-during-a-transfer
	case r.mayBeChanging() || r.transfer.to != 0:
		return reject(ChangeBusy, "an election or another change is in progress")
	//mutant:false replace-a-running-member
	case !lost && r.peer(id).heardWithin(r.ticks, lostTimeouts*r.config.ElectionTicks):
		return reject(ChangeBusy, "member %x may still be running", id)
	//mutant:false replace-without-a-quorum
	case !r.members.quorum.has(healthy):
		return reject(ChangeUnreachable, "the other voters have no quorum")
	}
	if c.AtRest() {
		c.Apart, c.Forced = true, false // one replacement that never starts must not block another
	}
	//mutant:skip replace-alters-the-previous-configuration
	c.Members = slices.Clone(c.Members)
	c.Members[i].Suffrage, c.Members[i].Incarnation = Learner, incarnation
	// Responses from the old incarnation may still be queued. Only those that echo the new round count.
	//mutant:skip replace-starts-no-round
	r.startRoundForAll()
	p := r.peer(id)
	//mutant:skip replacement-inherits-progress
	*p = *newPeer(id, r.log.last+1, r.ticks)
	//mutant:skip replaced-directory-counted
	p.since = r.reads.round
	r.appendConfiguration(c.Configuration)
	return nil
}

// mayBeChanging reports whether another change of the voters, of this term or an earlier one, may be incomplete. Two
// such changes could have disjoint quorums.
func (r *Raft) mayBeChanging() bool {
	c := r.members.inForce()
	//mutant:false 1 replace-while-joint
	//mutant:false 2 replace-during-a-change
	//mutant:false 3 replace-before-first-commit
	//mutant:replace r.commitIndex r.disk.index replacement-follows-a-durable-change
	return c.Joint() || c.Index > r.commitIndex || !r.hasCommittedInTerm()
}

// AwaitReplacement reports that the cluster knows this server with another data directory, so it is not the initial
// member with its ID. From now on it neither votes nor campaigns until a configuration records its incarnation. A
// leader ignores the call.
func (r *Raft) AwaitReplacement() {
	r.ensureAwake()
	if r.role == Leader {
		return
	}
	//mutant:skip replacement-acts-as-initial-member
	r.config.Configuration = Configuration{} // see isSelf
	if r.role != Follower {
		//mutant:skip replacement-stays-a-candidate
		r.becomeFollower(0)
	}
}
