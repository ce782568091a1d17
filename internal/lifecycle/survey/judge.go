package survey

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// Own is what a member knows without its peers.
type Own struct {
	Dir datadir.Kind
	// Record is that of the directory. For an empty one, it has the cluster and the member that the settings would
	// bootstrap. A member that does not run has a Membership only where a field below says so.
	lineage.Record
	List

	// These concern an empty directory.
	Joins          bool // it is no initial member
	IsArchiveEmpty bool // there is no archive, or it has been read, and has no backup
	IsListening    bool // a former peer may not have had the time to dial
	// IgnoresOtherClusters disregards the dials of unrelated clusters, which may be for the port's previous user.
	IgnoresOtherClusters bool
	// Reports are those of an earlier verdict, for a directory that existed by then. What a peer knew then stays true.
	Reports map[raft.NodeID]startup.Report

	// Process is that of its description once a usable directory's member runs. That needs a Membership.
	Process uint64
	// KnowsLogEnd means that a directory without its WAL knows where that ended. That needs a Membership too.
	KnowsLogEnd bool
}

// List is the initial cluster in the settings, which may be outdated.
type List struct {
	Initial  []Initial // including this member
	Clusters []uint64  // the IDs that a bootstrap of it gets: in Balsa, and in etcd
	// Addresses are those that a server advertises. The peers' member at one of them counts as this server's. The
	// library has none, and goes by its ID.
	Addresses []string
}

// Hash returns lineage.Description.MemberList. It is zero for a server that is not in its own list, such as a copy that
// runs with its original's settings.
func (l List) Hash() uint64 {
	if len(l.Addresses) > 0 && !slices.ContainsFunc(l.Addresses, l.isInitialAddress) {
		return 0
	}
	return l.hashOfAddresses()
}

func (l List) hashOfAddresses() uint64 {
	var all []string
	for _, m := range l.Initial {
		all = append(all, m.Addresses...)
	}
	return lineage.HashOfAddresses(all)
}

func (l List) isInitialAddress(address string) bool {
	return slices.ContainsFunc(l.Initial, func(m Initial) bool { return slices.Contains(m.Addresses, address) })
}

// Initial is a member of the initial cluster.
type Initial struct {
	ID        raft.NodeID
	Name      string
	Addresses []string
	IsLearner bool
}

// Verdict is the result of Judge.
type Verdict struct {
	Peers  startup.Peers
	Reason Reason
	By     Reply          // the peer that has decided it, if one has
	Listed lineage.Lookup // how By lists this member

	// These concern an empty initial member.
	Reports map[raft.NodeID]startup.Report
	Missing []Initial // the members that have yet to confirm
	Witness Caller    // with the reasons Dialed and Witnessed
	// MayConfirm means that it may report to its peers that it knows of no data.
	MayConfirm bool
	// HasOtherMembers means that the cluster awaits it, but has changed its members, so that the initial ones may never
	// confirm it.
	HasOtherMembers bool
}

// Reason tells the causes of one value of Verdict.Peers apart, so that an error can say what to do.
type Reason string

// The reasons, by that value.
const (
	// Expected.
	Recorded Reason = "recorded" // the cluster has this very directory, which was stopped during its first start

	// Known.
	Dialed Reason = "dialed" // a member that was added later has dialed this one, and does not respond

	// Unlisted.
	Displaced Reason = "displaced" // the cluster has another member at this server's address

	// OtherCluster.
	OtherList   Reason = "other list"   // the peer is about to bootstrap with other settings
	TwoClusters Reason = "two clusters" // the peers are not in one cluster

	// Unconfirmed.
	Witnessed Reason = "witnessed" // a member that may have data has dialed this address
	Archived  Reason = "archived"  // the archive may have backups
	Listening Reason = "listening"
	Awaited   Reason = "awaited" // see Verdict.Missing

	// Silent: no member of the directory's cluster can help, but another server responds.
	Predecessor     Reason = "predecessor"      // it is in the cluster that this one has replaced
	Unrelated       Reason = "unrelated"        // it is in any other cluster
	NotListed       Reason = "not listed"       // it may have missed this member's addition
	SecondBootstrap Reason = "second bootstrap" // it may have bootstrapped the cluster again
)

// Judge returns what the peers report about a member. A reverted directory also needs resume.Judge, which compares the
// logs.
func Judge(own Own, s Survey) Verdict {
	switch {
	case own.Dir == datadir.Empty && own.Joins:
		return judgeJoiner(own, s)
	case own.Dir == datadir.Empty:
		return judgeInitial(own, s)
	case own.Dir == datadir.Usable:
		return judgeUsable(own, s)
	case own.Dir == datadir.Pending:
		return judgePending(own, s)
	case own.Dir == datadir.BootstrappedTwice:
		return judgeSecondBootstrap(own, s)
	case own.Dir == datadir.NoWAL:
		return judgeRepair(own, s)
	}
	return judgeReplacement(own, s)
}

// verdictBy returns a verdict that one peer has decided.
func (own Own) verdictBy(r Reply, peers startup.Peers, reason Reason) Verdict {
	return Verdict{Peers: peers, Reason: reason, By: r, Listed: own.listingBy(r)}
}

// listingBy returns the member that a peer has in this server's place.
func (own Own) listingBy(r Reply) lineage.Lookup {
	if len(own.Addresses) == 0 {
		return r.FindID(own.Member)
	}
	return r.FindAddress(own.Addresses...)
}

// relationTo compares only the cluster IDs.
func (own Own) relationTo(r Reply) lineage.Result {
	ours := lineage.Record{Cluster: own.Cluster, Previous: own.Previous}
	return lineage.Compare(ours, lineage.Record{Cluster: r.Cluster})
}

// isOfList reports whether a cluster was bootstrapped from the list in the settings.
func (own Own) isOfList(cluster uint64) bool { return slices.Contains(own.Clusters, cluster) }

func anyPeer(Reply) bool { return true }

// judgeJoiner finds the member that an operator has added for an empty server.
func judgeJoiner(own Own, s Survey) Verdict {
	newest, ok := s.Newest(anyPeer)
	_, hasOther := s.Newest(func(r Reply) bool { return r.Cluster != newest.Cluster })
	switch listed := own.listingBy(newest); {
	case len(s.Replies) == 0:
		return Verdict{Peers: startup.None}
	case !ok:
		return Verdict{Peers: startup.Silent}
	case hasOther:
		return own.verdictBy(newest, startup.OtherCluster, TwoClusters)
	case listed.Member == 0:
		return own.verdictBy(newest, startup.Unlisted, "")
	case listed.Incarnation == 0:
		return own.verdictBy(newest, startup.Expected, "")
	}
	return own.verdictBy(newest, startup.Known, "")
}
