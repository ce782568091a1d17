package survey

import (
	"cmp"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// A data directory outranks the member list in the settings. So servers that have each run on their own, or were each
// restored on their own, stay separate clusters when they get one list. Clients that take them for one cluster would
// get the same lock from each. Neither cluster dials the other, so no handshake finds this.
//
// A rival is a member of another cluster, at a listed address at which this cluster has no member. That alone proves
// nothing: a list outlives the members that were removed, and their hosts get other uses. So a member yields only if
//
//   - both have the same list, and the rival's cluster has a leader, and ranks higher; or
//   - it is about to start, and has been its cluster's only voter ever since it bootstrapped that. Its list cannot be
//     outdated then.
//
// It stays stopped only until its list changes, so a process at a listed address can stop nothing permanently.
func judgeUsable(own Own, s Survey) Verdict {
	if r, ok := s.Find(func(r Reply) bool { return own.isRival(r) && own.yieldsTo(r) }); ok {
		return own.verdictBy(r, startup.OtherCluster, "")
	}
	if r, ok := s.Find(own.IsAcceptedBy); ok {
		return own.verdictBy(r, startup.Known, "")
	}
	return Verdict{Peers: startup.Silent}
}

// IsAcceptedBy reports whether a peer is another member that lists this very directory.
func (own Own) IsAcceptedBy(r Reply) bool {
	isOtherMember := r.HasLog() && r.Cluster == own.Cluster && r.Member != own.Member
	return isOtherMember && r.FindID(own.Member).Incarnation == own.Incarnation
}

// MayHaveRival reports whether a member with a usable directory may have to yield, regardless of its peers. A cluster
// that this list has bootstrapped ranks highest, and a drill runs beside its original on purpose.
func (own Own) MayHaveRival() bool {
	return len(own.Initial) > 1 && !own.isOfList(own.Cluster) && !lineage.IsDrill(own.Cluster)
}

// RivalAddresses returns where it may find a rival.
func (own Own) RivalAddresses() (addresses []string) {
	if !own.MayHaveRival() {
		return nil
	}
	for _, m := range own.Initial {
		if m.ID != own.Member && !slices.ContainsFunc(m.Addresses, own.isMemberAddress) {
			addresses = append(addresses, m.Addresses...)
		}
	}
	return addresses
}

func (own Own) isMemberAddress(address string) bool {
	isOtherMember := func(m raft.Member) bool { return m.ID != own.Member && strings.EqualFold(m.Address, address) }
	return slices.Contains(own.Addresses, address) || slices.ContainsFunc(own.Membership.Members, isOtherMember)
}

func (own Own) isRival(r Reply) bool {
	switch {
	case !r.HasLog() || !slices.Contains(own.RivalAddresses(), r.Address) || lineage.IsDrill(r.Cluster):
		return false
	case r.Cluster != own.Cluster:
		// The members of the cluster that was forced, recovered or restored into this one may return.
		return !own.relationTo(r).Is(lineage.Successor)
	}
	// Servers with the default settings, and clones of one image, have the same IDs. If either side lists the other's
	// address, they meet in a handshake.
	lacksThisServer := !r.IsPartial && (len(r.Members) == 1 || own.listingBy(r).Member == 0)
	isPeer := r.Member != own.Member && own.Lists(r.Member) || own.IsAcceptedBy(r)
	return lacksThisServer && !isPeer && r.Process != own.Process
}

// yieldsTo is true for at least one side of two running members with the same list.
func (own Own) yieldsTo(r Reply) bool {
	isStarting := own.Process == 0
	//mutant:false sole-member-ignores-its-list
	if isStarting && own.Alone {
		return true
	}
	//mutant:false outdated-list-stops-a-cluster
	if r.MemberList == 0 || r.MemberList != own.Hash() {
		return false
	}
	//mutant:false leftover-member-stops-a-cluster
	if !r.HasLeader {
		return false
	}
	ours, theirs := len(own.Membership.Voters()), 0
	for _, m := range r.Members {
		if m.IsVoter {
			theirs++
		}
	}
	if own.isOfList(r.Cluster) || isStarting && ours == 1 {
		return true
	}
	// All members of a cluster must agree, so its directories rank it before the process does.
	return cmp.Or(cmp.Compare(ours, theirs), cmp.Compare(own.Cluster, r.Cluster),
		cmp.Compare(directoriesOf(own.Description()), directoriesOf(r.Description)),
		cmp.Compare(own.Process, r.Process)) < 0
}

func directoriesOf(d lineage.Description) (sum uint64) {
	for _, m := range d.Members {
		sum += m.Incarnation
	}
	return sum
}

// Yielded returns the fact that a member stores when it yields.
func (v Verdict) Yielded(own Own) datadir.Yielded {
	return datadir.Yielded{List: own.hashOfAddresses(), Cluster: v.By.Cluster, Address: v.By.Address}
}

// CheckYielded fails if the member in dir has yielded, and still has the same list.
func (l List) CheckYielded(y datadir.Yielded, dir string) error {
	//mutant:true 1 yielded-member-returns
	if y.List == 0 || y.List != l.hashOfAddresses() {
		return nil
	}
	setting, join := "--initial-cluster", "--join URL"
	if len(l.Addresses) == 0 {
		setting, join = "Config.Members", "Config.Join"
	}
	return condition.Invalidf("there are two clusters in %s: the server at %s has run in cluster %x, and %s has other "+
		"data. This member stays stopped until that list changes. Choose which data to keep. For this member's, stop "+
		"the other cluster, and remove its members from %[1]s. For the other cluster's, move this data directory "+
		"aside, keep it, and start with %[5]s in place of %[1]s", setting, y.Address, y.Cluster, dir, join)
}
