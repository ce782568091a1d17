package lineage

import (
	"fmt"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

// changes is the log of configurations of one bootstrap. The address of a member is the last digit of its ID.
type changes []raft.ConfigurationAt

func (c changes) last() raft.ConfigurationAt { return c[len(c)-1] }

func addressOf(id raft.NodeID) string { return fmt.Sprint(uint64(id % 10)) }

// bootstrapOf returns the initial configuration of n members, and the one that records their directories.
func bootstrapOf(bootstrap uint64, n raft.NodeID) changes {
	log := changes{{}, {Index: 1}}
	for id := range n {
		m := raft.Member{ID: id + 1, Suffrage: raft.Voter, Address: addressOf(id + 1)}
		log[0].Members = append(log[0].Members, m)
		m.Incarnation = 1000*bootstrap + uint64(m.ID)
		log[1].Members = append(log[1].Members, m)
	}
	return log
}

// successors returns the log after each possible change: a member is added at a free address, or one is removed,
// replaced in place, or replaced by a new member at its address.
func (c changes) successors() (all []changes) {
	now := c.last()
	fresh := 100 * uint64(len(c))
	add := func(members []raft.Member) {
		next := raft.ConfigurationAt{Index: now.Index + 1}
		next.Members, next.Change = members, uint64(len(c))
		all = append(all, append(slices.Clone(c), next))
	}
	id := raft.NodeID(len(c) + 2)
	add(append(slices.Clone(now.Members), raft.Member{
		ID: id, Suffrage: raft.Voter, Address: addressOf(id), Incarnation: fresh,
	}))
	for i, m := range now.Members {
		if len(now.Members) > 1 {
			add(slices.Delete(slices.Clone(now.Members), i, i+1))
		}
		for _, id := range []raft.NodeID{m.ID, m.ID%10 + 10*raft.NodeID(len(c))} {
			members := slices.Clone(now.Members)
			members[i].ID, members[i].Incarnation = id, fresh
			add(members)
		}
	}
	return all
}

// allChanges returns each log of up to four changes.
func allChanges(n raft.NodeID) []changes {
	all := []changes{bootstrapOf(1, n)}
	for i := 0; len(all[i]) < 6; i++ {
		all = append(all, all[i].successors()...)
	}
	return all
}

// directories returns each directory that the log has ever listed, at each configuration that it may have reached.
func (c changes) directories() (all []Record) {
	var known []raft.Member
	for _, at := range c[1:] {
		for _, m := range at.Members {
			if !slices.Contains(known, m) {
				known = append(known, m)
			}
		}
	}
	for _, m := range known {
		for _, at := range c {
			all = append(all, recordAt(m, at))
		}
	}
	return all
}

func recordAt(m raft.Member, c raft.ConfigurationAt) Record {
	return Record{Cluster: 7, Member: m.ID, Incarnation: m.Incarnation, Membership: MembershipOf(c)}
}

// TestNoMemberIsDisplaced: whoever lags or was removed, no directory that its cluster lists gives way to another of
// that cluster. A peer counts only once it knows of its own addition, because only then does it report a leader.
func TestNoMemberIsDisplaced(t *testing.T) {
	for _, log := range slices.Concat(allChanges(1), allChanges(3)) {
		all := log.directories()
		for _, own := range all {
			if recordAt(raft.Member{}, log.last()).listing(own) != thisDirectory || !own.IsInitialCluster() {
				continue
			}
			for _, other := range all {
				isBootstrapping := own.Membership.Index == 0 // such a directory may be a replacement
				if other.listing(other) == thisDirectory && !isBootstrapping && own.IsDisplacedBy(other) {
					t.Fatalf("%+v\nis displaced by\n%+v", own, other)
				}
			}
		}
	}
}

// TestSecondBootstrapIsDisplaced: with one initial member or three, a member of the second cluster gives way to each
// added member that has a member at its address. Nothing displaces a member of the first cluster, which has changed.
func TestSecondBootstrapIsDisplaced(t *testing.T) {
	for _, n := range []raft.NodeID{1, 3} {
		second := bootstrapOf(2, n).last()
		for _, log := range allChanges(n)[1:] {
			first := log.last()
			for _, a := range second.Members {
				for _, b := range first.Members {
					own, other := recordAt(a, second), recordAt(b, first)
					rival := other.Membership.at(a.Address)
					want := b.ID > n && rival.ID != 0
					if own.IsDisplacedBy(other) != want || other.IsDisplacedBy(own) {
						t.Fatalf("want %v for\n%+v\n%+v", want, own, other)
					}
					other.Cluster = RecoveredID(own.Cluster, 1)
					if own.IsDisplacedBy(other) != (want && rival.ID != a.ID) {
						t.Fatalf("after a recovery:\n%+v\n%+v", own, other)
					}
				}
			}
		}
	}
}

func TestWhatIsNotDisplaced(t *testing.T) {
	for name, change := range map[string]func(own, other *Record){
		"a restored cluster":      func(own, _ *Record) { own.Previous = []uint64{8} },
		"a migrated cluster":      func(own, _ *Record) { own.Migration.Index = 1 },
		"a changed cluster":       func(own, _ *Record) { own.Membership.Change = 1 },
		"a replacement":           func(own, _ *Record) { own.Incarnation++ },
		"beside an unrelated one": func(_, other *Record) { other.Cluster = 8 },
		"beside its predecessor":  func(own, _ *Record) { own.Cluster = RecoveredID(7, 1) },
		"a directory that is listed": func(own, other *Record) {
			other.Membership.Members[0].Incarnation = own.Incarnation
		},
		"with most of its members": func(own, other *Record) {
			copy(other.Membership.Members[1:], own.Membership.Members[1:])
		},
	} {
		first, second := bootstrapOf(1, 3).successors()[0].last(), bootstrapOf(2, 3).last()
		own, other := recordAt(second.Members[0], second), recordAt(first.Members[3], first)
		if !own.IsDisplacedBy(other) {
			t.Fatal("the second bootstrap is not displaced")
		}
		if change(&own, &other); own.IsDisplacedBy(other) {
			t.Errorf("%s is displaced", name)
		}
	}
}
