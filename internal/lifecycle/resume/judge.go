package resume

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// Verdict says what a reverted member may do.
type Verdict int

const (
	// Serving: the others have a leader, and can replace this member.
	Serving Verdict = iota + 1
	// LostWrite: the others have a leader, but lack an entry that this member has committed.
	LostWrite
	// OtherBootstrap: the others have bootstrapped the cluster again, and their leader lacks this member's entries.
	OtherBootstrap
	// Electing: the others can have a quorum without the reverted members.
	Electing
	// Incomplete: a voter has not reported, and may have a newer log or a higher term.
	Incomplete
	// Forked: a log has entries that the newest one is not known to have. An operator has to choose.
	Forked
	// Stranded: the reverted members may resume. The others have no quorum without them, or are all starting.
	Stranded
)

// Judgment is the result of Judge.
type Judgment struct {
	Verdict Verdict
	Missing []raft.Member // if Incomplete
	Floor   Floor         // if Stranded
}

// Floor bounds everything that a reverted member may have promised.
type Floor struct {
	Own      lineage.Position // the end of the log that was judged
	Term     raft.Term        // higher than any term that a member has seen
	Log      raft.Former
	Position uint64 // the highest position of its WAL that a member has seen
}

// Newest returns the report with the most up-to-date log.
func Newest(reports []Report) Report {
	return slices.MaxFunc(reports, func(a, b Report) int { return a.Last.Compare(b.Last) })
}

// Judge decides for the reverted member self. others are the reports of its cluster's other members, each from the
// address that the cluster lists: a copy that runs elsewhere says nothing about its original.
func Judge(self Report, others []Report) Judgment {
	all := append([]Report{self}, others...)
	newest := Newest(all)
	members := newest.Members()
	find := func(m raft.Member) int {
		return slices.IndexFunc(all, func(r Report) bool {
			//mutant:true 3 resume-counts-another-directory
			return r.Member == m.ID && (m.Incarnation == 0 || r.Incarnation == m.Incarnation)
		})
	}
	mayElect := lineage.IsQuorum(members, func(m raft.Member) bool {
		return find(m) < 0 || canVote(all[find(m)], all)
	})
	led := slices.DeleteFunc(slices.Clone(others), func(r Report) bool { return !r.HasLeader })
	missing := slices.DeleteFunc(slices.Clone(members.Members), func(m raft.Member) bool {
		return find(m) >= 0 || m.Suffrage != raft.Voter && m.Old != raft.Voter
	})
	losesEntries := func(r Report) bool { return r.Last.Index > 0 && !r.IsPrefixOf(newest) || hadMore(r, newest) }
	own, isMember := members.Member(self.Member)
	switch {
	//mutant:false reverted-directory-with-a-lost-write-replaced
	case len(led) > 0 && contradictsCommit(Newest(led), self):
		return Judgment{Verdict: LostWrite}
	//mutant:false reverted-directory-replaced-by-a-second-bootstrap
	case len(led) > 0 && isOfOtherBootstrap(Newest(led), self):
		return Judgment{Verdict: OtherBootstrap}
	case len(led) > 0 && mayElect:
		return Judgment{Verdict: Serving}
	//mutant:false resume-without-all-voters
	case len(missing) > 0:
		return Judgment{Verdict: Incomplete, Missing: missing}
	//mutant:false resume-beside-a-leader
	case len(led) > 0: // a leader without a quorum steps down soon, and one that stays has the original
		return Judgment{Verdict: Electing}
	case mayElect && (slices.ContainsFunc(others, hadLeader) || slices.ContainsFunc(all, losesEntries)):
		return Judgment{Verdict: Electing}
	case !isMember || find(own) != 0:
		return Judgment{Verdict: Electing}
	//mutant:false resume-of-forked-logs
	case slices.ContainsFunc(all, losesEntries):
		return Judgment{Verdict: Forked}
	}
	return Judgment{Verdict: Stranded, Floor: floorOf(self, all)}
}

func hadLeader(r Report) bool { return !r.Reverted && !r.Starting }

// canVote reports whether a member is running, and finds a log that it may vote for among those that are.
func canVote(r Report, all []Report) bool {
	satisfies := func(o Report) bool { return !o.Reverted && o.Last.Compare(r.Lost) >= 0 }
	return !r.Reverted && (r.HasLeader || slices.ContainsFunc(all, satisfies))
}

// contradictsCommit reports whether the log of r has continued in a later term without the last entry that self has
// committed.
func contradictsCommit(r, self Report) bool {
	commit := lineage.Fingerprint{Group: Group, Term: self.Committed.Term, Index: self.Committed.Index}
	lacksCommit := lineage.Compare(lineage.OfFingerprints(commit), r.record()).Is(lineage.Forked)
	return commit.Index > 0 && r.Last.Term > self.Term && lacksCommit
}

// isOfOtherBootstrap also needs evidence in the logs. The members alone look the same to a copy that has missed the
// replacement of a quorum, and the same cluster may have overwritten the copy's uncommitted entries.
func isOfOtherBootstrap(r, self Report) bool {
	haveOtherDirectories := lineage.Compare(self.membership(), r.membership()).Is(lineage.OtherBootstrap)
	committed := slices.DeleteFunc(slices.Clone(self.Fingerprints), func(f lineage.Fingerprint) bool {
		return self.Committed.Index > 0 && f.Index > self.Committed.Index
	})
	isForked := lineage.Compare(lineage.OfFingerprints(committed...), r.record()).Is(lineage.Forked)
	return haveOtherDirectories && (isForked || r.Last.Compare(self.Last) < 0)
}

// hadMore reports whether corruption hides entries of r beyond the newest log. A salvage may still find them. That
// the newest log itself has lost its last, uncommitted entries is usual for a copy of a running member.
func hadMore(r, newest Report) bool {
	isLostKnown := r.Member != newest.Member && r.Lost.Index != raft.UnknownIndex
	return r.Committed.Compare(newest.Last) > 0 || isLostKnown && r.Lost.Compare(newest.Last) > 0
}

func floorOf(self Report, all []Report) Floor {
	newest := Newest(all)
	f := Floor{
		Own: self.Last,
		Log: raft.Former{LastIndex: newest.Last.Index, LastTerm: newest.Last.Term, Members: newest.Members()},
	}
	for _, r := range all {
		f.Term = max(f.Term, r.Term+1)
		for _, s := range r.Stamps {
			if s.Peer == self.Member && s.Incarnation == self.Incarnation {
				f.Position = max(f.Position, s.Position)
			}
		}
	}
	return f
}
