package lineage

import (
	"slices"

	"github.com/balsa-raft/balsa/raft"
)

// Two bootstraps record different data directories for the same members. So does one cluster before and after a
// replacement. Each rule below says what tells the two apart.
//
// A shared directory does not prove a shared bootstrap: the leader of a second cluster records a survivor of the first
// as soon as that dials.

func compareBootstraps(own, other Record) Result {
	switch {
	case areFromTwoMigrations(own.Migration, other.Migration):
		return conclusive(OtherBootstrap)
	case own.Alone && hasForeignConfiguration(own, other):
		return conclusive(OtherBootstrap)
	case own.HasBootstrappedWithout(other) && other.Disowns(own):
		// A member without a leader that is not listed at all may just have been removed.
		return Result{OtherBootstrap, other.listing(own) == otherDirectory || own.HasLeader}
	case differInQuorum(own, other):
		return conclusive(OtherBootstrap)
	case rejectEachOther(own, other) || shareNoDirectory(own.Membership, other.Membership):
		return presumed(OtherBootstrap) // or those members were replaced, and one side has missed it
	case isSuperseded(own, other):
		return presumed(Superseded) // the other configuration may not be committed
	}
	return unknown
}

// areFromTwoMigrations finds, for example, a member that has missed a rollback to etcd.
func areFromTwoMigrations(a, b Migration) bool { return a.Index != 0 && b.Index != 0 && a != b }

// hasForeignConfiguration reports whether the other log has a configuration that own, the only leader so far, cannot
// have written.
func hasForeignConfiguration(own, other Record) bool {
	if other.Membership.Index == 0 || other.listing(own) != unrecorded {
		return other.Disowns(own)
	}
	// Either the other cluster has added this member again, or it is this cluster before it recorded the incarnation.
	return own.listing(other) == absent || other.Membership.Index > own.Membership.Index
}

// HasBootstrappedWithout reports whether r's cluster has started, and meets one of its initial voters for the first
// time. A log that such a voter brings along must not disown r.
func (r Record) HasBootstrappedWithout(other Record) bool {
	isVoter := r.Membership.find(other.Member).Suffrage == raft.Voter
	// After a membership change, r may be a replacement that an outdated peer has not heard of.
	isJustRecorded := r.listing(other) == thisDirectory && r.Membership.Change == 0
	isInitialVoter := isVoter && (r.listing(other) == unrecorded || isJustRecorded)
	return r.FirstMeeting && r.listing(r) == thisDirectory && isInitialVoter
}

// Disowns reports whether r's log has a configuration without the other's member, or with another directory for it.
func (r Record) Disowns(other Record) bool {
	l := r.listing(other)
	return r.Membership.Index > 0 && (l == absent || l == otherDirectory)
}

// differInQuorum reports whether two records have different directories for a whole quorum, as it takes for a second
// bootstrap. A directory that has missed the replacement of a quorum counts as from another bootstrap too.
func differInQuorum(a, b Record) bool {
	differs := func(m raft.Member) bool { return a.Contradicts(b, m.ID) }
	isQuorumOf := func(r Record) bool { return IsQuorum(r.Membership.Configuration, differs) }
	areComplete := a.Membership.Complete && b.Membership.Complete
	return areComplete && (isQuorumOf(a) || isQuorumOf(b))
}

// Contradicts reports whether two records have different data directories for a member.
func (r Record) Contradicts(other Record, member raft.NodeID) bool {
	a, b := r.directoryOf(member), other.directoryOf(member)
	return a != 0 && b != 0 && a != b
}

// rejectEachOther reports whether two members list each other, but not with the directories that they have.
func rejectEachOther(own, other Record) bool {
	theirs := other.listing(own)
	return own.listing(other) == otherDirectory && (theirs == otherDirectory || theirs == unrecorded)
}

func shareNoDirectory(a, b Membership) bool {
	ours, theirs := a.directories(), b.directories()
	isShared := func(incarnation uint64) bool { return slices.Contains(theirs, incarnation) }
	return len(ours) > 0 && len(theirs) > 0 && !slices.ContainsFunc(ours, isShared)
}

// isSuperseded reports whether a member that own knows has a later configuration, with another directory in own's
// place.
func isSuperseded(own, other Record) bool {
	isLater := other.Membership.Index > own.Membership.Index
	return own.listing(other) == thisDirectory && other.listing(own) == otherDirectory && isLater
}

// HasStartedTooLate reports whether r was restored or migrated, and has never had a leader, while the cluster that
// began with the same data has recorded another directory for r's member. Such an r knows no peer's directory, so
// Compare cannot find that it is Superseded.
func (r Record) HasStartedTooLate(other Record) bool {
	//mutant:true 2 restored-member-yields-to-a-second-restore
	isUnstarted := r.hasInheritedData() && r.listing(r) == unrecorded
	isLater := other.Membership.Index > r.Membership.Index
	return isUnstarted && other.Cluster == r.Cluster && other.listing(r) == otherDirectory && isLater
}

// IsSecondBootstrap reports whether r was created empty, and has bootstrapped the cluster of first again. That then has
// another directory for r's member, while r has no other for first's.
func (r Record) IsSecondBootstrap(first Record) bool {
	isLater := r.Contradicts(first, r.Member) && !r.Contradicts(first, first.Member)
	return r.Membership.Change == 0 && isLater && Compare(r, first).Proves(OtherBootstrap)
}

// MayBeSecondBootstrap reports the weakest signs, which a lagging member shows too. A recovery then does not prefer r
// to the other for its term, and asks the operator.
func (r Record) MayBeSecondBootstrap(other Record) bool {
	lacksChange := r.Membership.Change == 0 && other.Membership.Change != 0
	differs := func(m raft.Member) bool { return r.Contradicts(other, m.ID) }
	return lacksChange || slices.ContainsFunc(other.Membership.Members, differs)
}
