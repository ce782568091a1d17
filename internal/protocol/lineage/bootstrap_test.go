package lineage

import (
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

// directory is a data directory at one moment, with what no member can know about it.
type directory struct {
	Record
	isReplaced bool // by the end of its cluster's history
	isUpToDate bool
}

// history returns every state of every directory of one bootstrap of n members. The leader records the first started
// ones, and then replaces one directory, unless replaced is zero. An incarnation is 100*bootstrap + 10*disk + member.
func history(bootstrap uint64, n, started, replaced raft.NodeID) (all []directory) {
	log := []raft.ConfigurationAt{{Configuration: raft.NewConfiguration([]raft.NodeID{1, 2, 3, 4, 5}[:n]...)}}
	var disks []Record
	record := func(member raft.NodeID, disk uint64) {
		c := log[len(log)-1]
		c.Members, c.Index, c.Change = slices.Clone(c.Members), c.Index+1, disk
		c.Members[member-1].Incarnation = 100*bootstrap + 10*disk + uint64(member)
		log, disks = append(log, c), append(disks, Record{Member: member, Incarnation: c.Members[member-1].Incarnation})
	}
	for member := range started {
		record(member+1, 0)
	}
	if replaced != 0 {
		record(replaced, 1)
	}
	for i, r := range disks {
		for _, c := range log {
			r.Cluster, r.Membership = 1, MembershipOf(c)
			d := directory{r, r.Member == replaced && i < int(started), int(c.Index) == len(log)-1}
			if !d.isReplaced || !d.isUpToDate {
				all = append(all, d)
			}
		}
	}
	return all
}

func allHistories(bootstrap uint64, n raft.NodeID) (all [][]directory) {
	for started := n/2 + 1; started <= n; started++ {
		for replaced := range started + 1 {
			all = append(all, history(bootstrap, n, started, replaced))
		}
	}
	return all
}

// askedBy returns what a handshake learns of r.
func (r Record) askedBy(own Record) Record {
	m, isListed := r.Membership.Member(own.Member)
	r.Membership = Membership{ConfigurationAt: raft.ConfigurationAt{Index: r.Membership.Index}, Absent: own.Member}
	if isListed {
		r.Membership.Members, r.Membership.Absent = []raft.Member{{ID: m.ID, Incarnation: m.Incarnation}}, 0
	}
	return r
}

// TestOneBootstrap: whoever lags, a cluster never conclusively becomes two, and only a replaced directory is stopped.
func TestOneBootstrap(t *testing.T) {
	for _, all := range slices.Concat(allHistories(1, 3), allHistories(1, 5)) {
		for _, a := range all {
			for _, b := range all {
				if got := Compare(a.Record, b.Record); got.Proves(OtherBootstrap) {
					t.Fatalf("%v for the directories\n%+v\n%+v", got, a, b)
				}
				a := a
				a.FirstMeeting = true
				got := Compare(a.Record, b.askedBy(a.Record))
				isRecorded := a.Membership.find(a.Member).Incarnation == a.Incarnation
				if !a.isReplaced && isRecorded && (got.Conclusive || got.Is(Superseded)) {
					t.Fatalf("%v in a handshake of\n%+v\n%+v", got, a, b)
				}
				a.FirstMeeting = false
				got = Compare(a.Record, b.askedBy(a.Record))
				knowsPeer := a.Membership.find(b.Member).Incarnation == b.Incarnation
				if a.isReplaced && got.Is(Superseded) != (b.isUpToDate && knowsPeer) {
					t.Fatalf("%v for the replaced directory\n%+v\n%+v", got, a, b)
				}
			}
		}
	}
}

// TestTwoBootstraps: once both clusters have recorded their directories, every caller's evidence tells them apart.
func TestTwoBootstraps(t *testing.T) {
	for _, n := range []raft.NodeID{3, 5} {
		upToDate := func(bootstrap uint64) []directory {
			lags := func(d directory) bool { return !d.isUpToDate }
			return slices.DeleteFunc(slices.Concat(allHistories(bootstrap, n)...), lags)
		}
		first := upToDate(1)
		for _, a := range upToDate(2) {
			for _, b := range first {
				ours, theirs := a.Membership.directories(), b.Membership.directories()
				anonymous := Compare(OfDirectories(ours), OfDirectories(theirs))
				if got := Compare(a.Record, b.Record); !got.Proves(OtherBootstrap) || !anonymous.Is(OtherBootstrap) {
					t.Fatalf("%v, and %v without member IDs, for\n%+v\n%+v", got, anonymous, a, b)
				}
				a := a
				a.FirstMeeting = a.Membership.find(b.Member).Incarnation == 0
				if got := Compare(a.Record, b.askedBy(a.Record)); got != (Result{OtherBootstrap, a.FirstMeeting}) {
					t.Fatalf("%v in a handshake of\n%+v\n%+v", got, a, b)
				}
			}
		}
	}
}

// listed returns the record of member 1 in directory a, or of member 2 in directory b. members has the directory of
// each member from 1 on: 0 if it is unrecorded, and - if there is no such member.
func listed(member raft.NodeID, index raft.Index, members string) Record {
	c := raft.ConfigurationAt{Index: index}
	for i, letter := range members {
		if letter != '-' {
			m := raft.Member{ID: raft.NodeID(i + 1), Suffrage: raft.Voter, Incarnation: uint64(letter - '0')}
			c.Members = append(c.Members, m)
		}
	}
	return Record{Member: member, Incarnation: 'a' - '0' + uint64(member) - 1, Membership: MembershipOf(c)}
}

// TestHandshakes has the cases with added and removed members. The own configuration is at index 5.
func TestHandshakes(t *testing.T) {
	for _, test := range []struct {
		state, own, theirs string
		index              raft.Index
		want               Result
	}{
		{"alone", "a", "xb", 3, conclusive(OtherBootstrap)},
		{"alone", "a", "-b", 3, conclusive(OtherBootstrap)},
		{"alone", "a", "-b", 0, unknown},
		{"alone", "a", "0b", 0, unknown},
		{"alone", "a", "ab", 3, unknown},
		{"alone", "a", "0b", 3, conclusive(OtherBootstrap)},
		{"alone", "a0", "00", 5, unknown},
		{"alone", "a0", "00", 6, conclusive(OtherBootstrap)},
		{"", "a", "xb", 3, unknown},
		{"first", "a0c", "-bc", 9, presumed(OtherBootstrap)},
		{"first leader", "a0c", "-bc", 9, conclusive(OtherBootstrap)},
		{"first", "abc", "xby", 3, conclusive(OtherBootstrap)},
		{"first changed", "abc", "xby", 3, unknown},
		{"first learner", "a0c", "xby", 3, unknown},
		{"first", "axc", "xby", 3, presumed(OtherBootstrap)},
		{"first", "00c", "xby", 3, unknown},
		{"first", "a0c", "0by", 3, unknown},
		{"", "abc", "xbc", 5, unknown},
		{"", "axc", "abc", 9, unknown},
		{"", "axc", "-bc", 9, unknown},
	} {
		own, has := listed(1, 5, test.own), func(word string) bool { return strings.Contains(test.state, word) }
		own.Alone, own.FirstMeeting, own.HasLeader = has("alone"), has("first"), has("leader")
		if has("changed") {
			own.Membership.Change = 1
		}
		if has("learner") {
			own.Membership.Members[1].Suffrage = raft.Learner
		}
		if got := Compare(own, listed(2, test.index, test.theirs).askedBy(own)); got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}

// TestEqualLogs: equal indexes, terms and no-ops say nothing about two clusters.
func TestEqualLogs(t *testing.T) {
	recovered, log := RecoveredID(7, 1), allLogs(2)[0].member(0)
	for _, test := range []struct {
		own, other Record
		want       Relation
	}{
		{Record{Cluster: 7}, Record{Cluster: 7}, Same},
		{Record{Cluster: 7}, Record{}, Unknown},
		{Record{}, Record{Cluster: RecoveredID(0, 1)}, Unknown},
		{Record{Cluster: 7}, Record{Cluster: 8}, Unrelated},
		{Record{Cluster: 7}, Record{Cluster: RecoveredID(recovered, 2)}, Fenced},
		{Record{Cluster: recovered}, Record{Cluster: 7}, Unrelated},
		{Record{Cluster: recovered}, Record{Cluster: RecoveredID(7, 2)}, Unrelated},
		{Record{Cluster: 9, Previous: []uint64{7, 8}}, Record{Cluster: 7}, Successor},
		{Record{Migration: Migration{1, 2, 3}}, Record{Migration: Migration{1, 2, 4}}, OtherBootstrap},
		{Record{Migration: Migration{1, 2, 3}}, Record{Migration: Migration{1, 2, 3}}, Same},
		{Record{Migration: Migration{1, 2, 3}}, Record{}, Same},
		{Record{}, Record{Migration: Migration{1, 2, 3}}, Same},
		{listed(1, 5, "axy"), listed(2, 5, "abc"), OtherBootstrap},
		{listed(1, 5, "axy"), listed(2, 5, "abcde"), OtherBootstrap},
		{listed(1, 5, "axyde"), listed(2, 5, "abc"), OtherBootstrap},
		{listed(1, 5, "axy"), listed(2, 5, "a0c"), OtherBootstrap},
		{OfDirectories([]uint64{1, 2}), OfDirectories([]uint64{3, 2}), Same},
		{OfDirectories([]uint64{1, 2}), OfDirectories(nil), Same},
		{OfDirectories(nil), OfDirectories([]uint64{1, 2}), Same},
	} {
		test.own.Log, test.other.Log = log, log
		if got := Compare(test.own, test.other); !got.Is(test.want) {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}

// TestMissingEvidence: what a record leaves out is no difference.
func TestMissingEvidence(t *testing.T) {
	own, other := listed(1, 5, "a"), listed(2, 9, "xbc")
	own.Alone = true
	if got := Compare(own, other.askedBy(Record{Member: 3})); got != unknown {
		t.Errorf("after a response about another member: %v", got)
	}
	if other.Disowns(Record{Member: 1}) || other.Disowns(Record{}) {
		t.Error("it disowns a directory that is not identified")
	}
	if got := Compare(other.askedBy(own), own); got != unknown {
		t.Errorf("one member of three counts as a quorum: %v", got)
	}
}

func TestJointQuorum(t *testing.T) {
	c := raft.NewConfiguration(1, 2, 3)
	c.Members[0].Old, c.Members[1].Old = raft.Voter, raft.Voter
	for missing, want := range map[raft.NodeID]bool{2: false, 3: true} {
		if got := IsQuorum(c, func(m raft.Member) bool { return m.ID != missing }); got != want {
			t.Errorf("without member %d: %v", missing, got)
		}
	}
}

func TestWhichBootstrapIsSecond(t *testing.T) {
	for _, test := range []struct {
		own, theirs            string
		ownChange, theirChange uint64
		is, mayBe              bool
	}{
		{"a0c", "xby", 0, 0, true, true},
		{"a0c", "xby", 1, 0, false, true},
		{"azc", "xby", 0, 0, false, true},
		{"abc", "xbc", 0, 0, false, true},
		{"abcde", "abxyz", 0, 0, false, true},
		{"abc", "abc", 0, 1, false, true},
		{"abc", "abc", 1, 1, false, false},
		{"abc", "abc", 0, 0, false, false},
	} {
		own, other := listed(1, 5, test.own), listed(2, 5, test.theirs)
		own.Membership.Change, other.Membership.Change = test.ownChange, test.theirChange
		if own.IsSecondBootstrap(other) != test.is || own.MayBeSecondBootstrap(other) != test.mayBe {
			t.Errorf("want %+v", test)
		}
	}
}
