package survey

import (
	"maps"
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// An empty initial member cannot tell a first start from a lost disk (ADR 49). It looks for three things, in order:
//
//  1. A member with a log. That says whether the cluster has had a directory in this place.
//  2. A member that has dialed this address, and is no initial one. The cluster may have outlived its initial members.
//  3. The confirmations of the other initial members, and of the archive: see startup.Evidence.
func judgeInitial(own Own, s Survey) Verdict {
	reports := own.reportsIn(s)
	evidence, missing := own.evidence(reports)
	v := judgeExisting(own, s)
	v.Reports, v.Missing = reports, missing
	witness, hasWitness := own.witnessIn(s)
	// An initial voter with a log shows what became of the cluster, and so does a later member that awaits this one.
	isAwaitedByLater := v.Peers == startup.Expected && !own.isInitial(v.By.Member)
	isOpposed := evidence.NeedsArchive() && !isAwaitedByLater && (hasWitness || own.IsListening)
	v.MayConfirm = !isOpposed && evidence.MayConfirm()
	if v.Peers == startup.Expected {
		isLate := !evidence.NeedsArchive() && evidence.MayBootstrap()
		v.HasOtherMembers = !isLate && own.hasOtherMembers(v.By)
	}
	isPeer := own.isOfList(witness.Cluster) && witness.To == own.Member
	switch {
	case v.Peers == startup.Known, v.Peers == startup.Unlisted:
		v.MayConfirm = false
	case v.Peers == startup.OtherCluster:
	//mutant:false 2 recorded-member-stays-held
	case v.Peers == startup.Expected && v.Reason == Recorded:
	case isOpposed && hasWitness && isPeer:
		v.Peers, v.Reason, v.Witness = startup.Known, Dialed, witness
		v.Listed = lineage.Lookup{Cluster: witness.Cluster, Member: own.Member}
	//mutant:false 1 bootstrap-beside-a-witness
	case isOpposed && hasWitness:
		v.Peers, v.Reason, v.Witness = startup.Unconfirmed, Witnessed, witness
	case !evidence.MayConfirm():
		v.Peers, v.Reason = startup.Unconfirmed, Archived
	case isOpposed:
		v.Peers, v.Reason = startup.Unconfirmed, Listening
	case !evidence.MayBootstrap():
		v.Peers, v.Reason = startup.Unconfirmed, Awaited
	}
	return v
}

// judgeExisting returns what an existing cluster says about this empty member, or None if no peer shows one. r is the
// peer whose configuration counts, if ok, and listed the member that it has at this server's address or with its ID.
func judgeExisting(own Own, s Survey) Verdict {
	r, ok := own.authorityIn(s)
	// An initial member with another list of members derives another cluster ID, and would bootstrap a second cluster.
	other, hasOtherList := s.Find(func(r Reply) bool {
		isAboutToBootstrap := r.Phase == lineage.PhaseEmpty || r.Phase == lineage.PhaseRunning && !r.HasLog() && !ok
		return isAboutToBootstrap && r.Cluster != 0 && r.Cluster != own.Cluster && own.isInitialAddress(r.Address)
	})
	switch listed := own.listingBy(r); {
	case ok && listed.Incarnation != 0 && listed.Incarnation == own.Incarnation && r.Cluster == own.Cluster:
		return own.verdictBy(r, startup.Expected, Recorded) // the cluster has recorded this very directory
	// The cluster's ID does not matter: a restore, a recovery and a migration each change it.
	//mutant:false restored-cluster-is-another-cluster
	case ok && listed.Incarnation != 0:
		return own.verdictBy(r, startup.Known, "") // it has recorded another, which is lost
	case ok && r.Cluster != own.Cluster:
		return own.verdictBy(r, startup.OtherCluster, "")
	case ok && listed.Member == 0:
		return own.verdictBy(r, startup.Unlisted, "")
	case ok && listed.Member != own.Member:
		return own.verdictBy(r, startup.Unlisted, Displaced) // another member has this address
	case hasOtherList:
		return own.verdictBy(other, startup.OtherCluster, OtherList)
	case ok:
		return own.verdictBy(r, startup.Expected, "") // it lists this member, which has never run
	}
	return Verdict{Peers: startup.None}
}

// authorityIn returns the member with a log whose configuration counts. The indexes of two clusters are not comparable,
// so it first chooses the cluster: one that serves with a directory in this place, or else the one in the settings.
func (own Own) authorityIn(s Survey) (Reply, bool) {
	counts := func(r Reply) bool {
		// Any other member has only dialed this address, and may mean its previous user.
		isForThisMember := len(own.Addresses) > 0 && own.listingBy(r).Member == own.Member && !own.IgnoresOtherClusters
		return r.HasLog() && (own.isRelated(r.Cluster) || own.isInitialAddress(r.Address) || isForThisMember)
	}
	isOwn := func(r Reply) bool { return r.Cluster == own.Cluster }
	isOwnWithLeader := func(r Reply) bool { return isOwn(r) && r.HasLeader }
	servesWithDirectory := func(r Reply) bool { return r.HasLeader && own.listingBy(r).Incarnation != 0 }
	for _, is := range []func(Reply) bool{isOwnWithLeader, servesWithDirectory, isOwn, anyPeer} {
		if first, ok := s.Newest(func(r Reply) bool { return counts(r) && is(r) }); ok {
			return s.Newest(func(r Reply) bool { return r.Cluster == first.Cluster })
		}
	}
	return Reply{}, false
}

// isRelated reports whether a cluster is that of the settings, or was recovered from it.
func (own Own) isRelated(cluster uint64) bool {
	return own.isOfList(cluster) || lineage.IsRecoveredFrom(cluster, own.Cluster)
}

func (own Own) isInitial(id raft.NodeID) bool {
	return slices.ContainsFunc(own.Initial, func(m Initial) bool { return m.ID == id })
}

func (own Own) hasOtherMembers(r Reply) bool {
	isRemoved := func(m Initial) bool { return r.FindID(m.ID).Member == 0 }
	return !own.isInitial(r.Member) || slices.ContainsFunc(own.Initial, isRemoved)
}

// IsWitness reports whether a caller's dial is a sign that this address has had a member with data.
func (own Own) IsWitness(c Caller) bool {
	if c.Cluster == own.Cluster {
		return !own.isInitial(c.From) // an initial member has to confirm anyway
	}
	return own.isRelated(c.Cluster) || !own.IgnoresOtherClusters
}

// IsCleared reports whether a witness has no data after all.
func (r Reply) IsCleared() bool { return r.Phase == lineage.PhaseRunning && !r.HasLog() }

// witnessIn prefers a witness that has dialed this very member.
func (own Own) witnessIn(s Survey) (witness Caller, ok bool) {
	for _, c := range s.Callers {
		if own.IsWitness(c) && !s.At(c.Address).IsCleared() && (!ok || own.isOfList(c.Cluster) && c.To == own.Member) {
			witness, ok = c, true
		}
	}
	return witness, ok
}

// reportsIn goes by the ID with which a server responds, so that a stale DNS record cannot count one twice.
func (own Own) reportsIn(s Survey) map[raft.NodeID]startup.Report {
	reports := map[raft.NodeID]startup.Report{}
	for _, r := range s.Replies {
		id, report, ok := own.reportOf(r)
		if before, isKnown := reports[id]; ok && (!isKnown || before == startup.NoLog || report == startup.HasLog) {
			reports[id] = report
		}
	}
	all := map[raft.NodeID]startup.Report{}
	maps.Copy(all, own.Reports)
	maps.Copy(all, reports)
	return all
}

func (own Own) reportOf(r Reply) (_ raft.NodeID, _ startup.Report, ok bool) {
	waitsToBeAdded := r.IsRunning() && r.Cluster == 0
	switch {
	case !r.IsRunning(): // it cannot have moved yet, so it must be at its listed address
		for _, m := range own.Initial {
			joinsLater := r.Phase == lineage.PhaseJoining && r.Name == lineage.HashOfName(m.Name)
			confirms := r.Phase == lineage.PhaseEmpty && r.Cluster == own.Cluster && r.Member == m.ID
			if slices.Contains(m.Addresses, r.Address) && (joinsLater || confirms) {
				return m.ID, startup.NoLog, true
			}
		}
	case r.Cluster != own.Cluster && !waitsToBeAdded:
	case r.HasLog():
		return r.Member, startup.HasLog, true
	//mutant:false member-in-doubt-confirms
	case r.Phase == lineage.PhaseHeld:
		return r.Member, startup.NoReport, true
	default:
		return r.Member, startup.NoLog, true
	}
	return 0, startup.NoReport, false
}

// evidence also returns the other initial members that have no report.
func (own Own) evidence(reports map[raft.NodeID]startup.Report) (e startup.Evidence, missing []Initial) {
	e.IsArchiveEmpty = own.IsArchiveEmpty
	var learners []startup.Report
	for _, m := range own.Initial {
		report := reports[m.ID]
		switch {
		case m.ID == own.Member:
			continue
		case m.IsLearner:
			learners = append(learners, min(report, startup.NoLog)) // their logs make no quorum
		default:
			e.Others = append(e.Others, report)
		}
		if report == startup.NoReport {
			missing = append(missing, m)
		}
	}
	if e.NeedsArchive() { // otherwise the first leader was elected after they had confirmed
		e.Others = append(e.Others, learners...)
	}
	return e, missing
}
