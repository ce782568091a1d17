package survey

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// The server under test is at a:1, and its settings list the members 1, 2 and 3 at a:1, b:1 and c:1. Member N has the
// directory 10*N.
const (
	listedCluster = 7
	otherCluster  = 8
)

func addressOf(id raft.NodeID) string { return fmt.Sprintf("%c:1", 'a'+id-1) }

func listOf(size raft.NodeID) List {
	l := List{Clusters: []uint64{listedCluster}, Addresses: []string{"a:1"}}
	for id := raft.NodeID(1); id <= size; id++ {
		l.Initial = append(l.Initial, Initial{ID: id, Name: id.Hex(), Addresses: []string{addressOf(id)}})
	}
	return l
}

func recordOf(cluster uint64, self raft.NodeID, members ...raft.NodeID) lineage.Record {
	c := raft.ConfigurationAt{Index: 5, Configuration: raft.NewConfiguration(members...)}
	for i, m := range c.Members {
		c.Members[i].Address, c.Members[i].Incarnation = addressOf(m.ID), 10*uint64(m.ID)
	}
	return lineage.Record{
		Cluster: cluster, Member: self, Incarnation: 10 * uint64(self), Membership: lineage.MembershipOf(c),
		HasLeader: true,
	}
}

// running returns the reply of a member with a log and a leader.
func running(cluster uint64, self raft.NodeID, members ...raft.NodeID) Reply {
	r := Reply{Address: addressOf(self), Description: recordOf(cluster, self, members...).Description()}
	r.Process = uint64(self)
	return r
}

func (r Reply) with(edits ...func(*Reply)) Reply {
	r.Members = append([]lineage.Listed(nil), r.Members...)
	for _, edit := range edits {
		edit(&r)
	}
	return r
}

func awaitsFirst(r *Reply)   { r.Members[0].Incarnation = 0 }
func replacedFirst(r *Reply) { r.Members[0].Incarnation = 99 }
func leaderless(r *Reply)    { r.HasLeader = false }
func newer(r *Reply)         { r.Index += 100 }
func withoutLog(r *Reply)    { r.Index = 0 }
func sameList(r *Reply)      { r.MemberList = listOf(3).Hash() }

func confirming(id raft.NodeID) Reply {
	d := lineage.Description{Phase: lineage.PhaseEmpty, Cluster: listedCluster, Member: id}
	return Reply{Address: addressOf(id), Description: d}
}

func silent(id raft.NodeID) Reply { return Reply{Address: addressOf(id), Err: errors.New("timeout")} }

func expect(t *testing.T, name string, own Own, s Survey, want string) Verdict {
	t.Helper()
	v := Judge(own, s)
	if got := strings.TrimSuffix(fmt.Sprintf("%s, %s", v.Peers, v.Reason), ", "); got != want {
		t.Errorf("%s: got %q, want %q", name, got, want)
	}
	return v
}

func TestEmptyInitialMember(t *testing.T) {
	restored := running(otherCluster, 2, 1, 2, 3)
	for name, test := range map[string]struct {
		replies  []Reply
		want     string
		confirms bool
	}{
		"all confirm":   {[]Reply{confirming(2), confirming(3)}, "none", true},
		"one is silent": {[]Reply{confirming(2), silent(3)}, "unconfirmed, awaited", true},
		"one has a phase of a later release": {
			[]Reply{confirming(2), confirming(3).with(func(r *Reply) { r.Phase = "later" })},
			"unconfirmed, awaited", true,
		},
		"it has lost its disk":           {[]Reply{running(listedCluster, 2, 1, 2, 3), confirming(3)}, "known", false},
		"it has lost it after a restore": {[]Reply{restored, silent(3)}, "known", false},
		"it has missed a restore":        {[]Reply{restored.with(awaitsFirst), silent(3)}, "other cluster", true},
		"a leftover member awaits it beside the restored cluster": {
			[]Reply{restored, running(listedCluster, 3, 1, 2, 3).with(awaitsFirst, leaderless, newer)}, "known", false,
		},
		"another cluster has a higher index": {
			[]Reply{running(listedCluster, 2, 2, 3), running(otherCluster, 3, 1, 3).with(newer)}, "unlisted", false,
		},
	} {
		own := Own{Dir: datadir.Empty, List: listOf(3), IsArchiveEmpty: true}
		own.Cluster, own.Member = listedCluster, 1
		if v := expect(t, name, own, Survey{Replies: test.replies}, test.want); v.MayConfirm != test.confirms {
			t.Errorf("%s: it confirms: %t", name, v.MayConfirm)
		}
	}
}

// TestDialedFounder: a sole initial member bootstraps unless somebody with data has dialed its address.
func TestDialedFounder(t *testing.T) {
	const waits = "unconfirmed, witnessed"
	withNewID := running(otherCluster, 2, 1, 2).with(func(r *Reply) { r.Members[0].ID = 5 })
	for name, test := range map[string]struct {
		cluster       uint64
		to            raft.NodeID
		reply         Reply
		want, ifForce string // the latter with IgnoresOtherClusters
	}{
		"its cluster":                {listedCluster, 1, running(listedCluster, 2, 1, 2), "known", "known"},
		"its cluster, unreachable":   {listedCluster, 1, silent(2), "known, dialed", "known, dialed"},
		"its cluster, for another":   {listedCluster, 5, silent(2), waits, waits},
		"a restore of its cluster":   {otherCluster, 1, running(otherCluster, 2, 1, 2), "known", "none"},
		"a cluster with another ID":  {otherCluster, 5, withNewID, waits, "none"},
		"such a cluster, not heard":  {otherCluster, 5, silent(2), waits, "none"},
		"a server that has no data":  {otherCluster, 5, withNewID.with(withoutLog), "none", "none"},
		"a server that may have any": {otherCluster, 5, confirming(2), waits, "none"},
	} {
		own := Own{Dir: datadir.Empty, List: listOf(1), IsArchiveEmpty: true}
		own.Cluster, own.Member = listedCluster, 1
		s := Survey{[]Reply{test.reply}, []Caller{{Address: "b:1", Cluster: test.cluster, From: 2, To: test.to}}}
		expect(t, name, own, s, test.want)
		own.IgnoresOtherClusters = true
		expect(t, name+", overridden", own, s, test.ifForce)
	}
}

func TestRivals(t *testing.T) {
	const yields, runs = "other cluster", "silent"
	const ownCluster = 9
	sole, pair := recordOf(ownCluster, 1, 1), recordOf(ownCluster, 1, 1, 3)
	alone, forced, ofList := sole, sole, recordOf(listedCluster, 1, 1)
	alone.Alone, forced.Previous = true, []uint64{otherCluster}
	foreign, large := running(otherCluster, 2, 2), running(otherCluster, 2, 2, 4, 5)
	for name, test := range map[string]struct {
		own                   lineage.Record
		peer                  Reply
		atStart, whileRunning string
	}{
		"both have run on their own":      {alone, foreign.with(sameList), yields, runs},
		"the other has only its own list": {alone, foreign, yields, runs},
		"the other has yet to join":       {alone, silent(2), runs, runs},
		"the other waits to join":         {alone, foreign.with(withoutLog), runs, runs},
		"both have the default settings":  {alone, running(ownCluster, 2, 2).with(sameList), yields, yields},
		"both were restored on their own": {sole, foreign.with(sameList), yields, runs},
		"a removed host has another use":  {sole, large, runs, runs},
		"the other has more voters":       {pair, large.with(sameList), yields, yields},
		"the other has fewer voters":      {pair, foreign.with(sameList), runs, runs},
		"the list has created the other":  {pair, running(listedCluster, 2, 2).with(sameList), yields, yields},
		"a member of that is left over": {
			sole, running(listedCluster, 2, 1, 2, 3).with(sameList, leaderless), runs, runs,
		},
		"the list has created this one":     {ofList, large.with(sameList), runs, runs},
		"it was forced out of the other":    {forced, large.with(sameList), runs, runs},
		"the other is a drill":              {alone, running(lineage.Drill(1), 2, 2).with(sameList), runs, runs},
		"a member has missed a restore":     {pair, running(otherCluster, 3, 1, 2, 3).with(sameList), runs, runs},
		"a removed member runs":             {sole, running(ownCluster, 2, 1, 2).with(sameList), "known", "known"},
		"a member has a replaced directory": {sole, running(ownCluster, 2, 1, 2).with(replacedFirst), runs, runs},
	} {
		own, s := Own{Dir: datadir.Usable, Record: test.own, List: listOf(3)}, Survey{Replies: []Reply{test.peer}}
		expect(t, name+", at the start", own, s, test.atStart)
		own.Process = 1
		expect(t, name+", later", own, s, test.whileRunning)
	}
}

// TestOneOfTwoRivalsYields: whatever their sizes and IDs, exactly one of two running members with one list goes on.
func TestOneOfTwoRivalsYields(t *testing.T) {
	var ours, theirs []lineage.Record
	for _, cluster := range []uint64{listedCluster, otherCluster, 9} {
		ours = append(ours, recordOf(cluster, 1, 1), recordOf(cluster, 1, 1, 4))
		theirs = append(theirs, recordOf(cluster, 2, 2), recordOf(cluster, 2, 2, 5))
	}
	yields := func(own, other lineage.Record) bool {
		list := listOf(3)
		list.Addresses = []string{addressOf(own.Member)}
		peer := Reply{Address: addressOf(other.Member), Description: other.Description()}.with(sameList)
		peer.Process = uint64(other.Member)
		self := Own{Dir: datadir.Usable, Record: own, List: list, Process: uint64(own.Member)}
		return Judge(self, Survey{Replies: []Reply{peer}}).Peers == startup.OtherCluster
	}
	for _, a := range ours {
		for _, b := range theirs {
			// One list bootstraps a second cluster only at the addresses of the first, where a handshake finds it.
			isBootstrappedTwice := a.Cluster == listedCluster && b.Cluster == listedCluster
			if !isBootstrappedTwice && yields(a, b) == yields(b, a) {
				t.Errorf("%+v and %+v: both yield: %t", a, b, yields(a, b))
			}
		}
	}
}

func TestUnusableDirectory(t *testing.T) {
	peer := running(listedCluster, 2, 1, 2, 3)
	successor := running(lineage.RecoveredID(listedCluster, 1), 2, 2)
	moved := func(r *Reply) { r.Members[0].Address = "z:1" }
	second := func(r *Reply) { r.Incarnation = 98; replacedFirst(r) }
	for _, test := range []struct {
		dir  datadir.Kind
		peer Reply
		want string
	}{
		{datadir.Unusable, peer, "known"},
		{datadir.Unusable, silent(2), "silent"},
		{datadir.Unusable, peer.with(withoutLog), "silent"},
		{datadir.Unusable, peer.with(moved), "unlisted"},
		{datadir.Unusable, running(listedCluster, 2, 2, 3), "silent, not listed"},
		{datadir.Unusable, running(otherCluster, 2, 1, 2), "silent, unrelated"},
		{datadir.Unusable, running(6, 2, 1, 2), "silent, predecessor"},
		{datadir.Unusable, successor, "successor"},

		{datadir.NoWAL, peer, "known"},
		{datadir.NoWAL, peer.with(leaderless), "silent"},
		{datadir.NoWAL, peer.with(second), "silent, second bootstrap"},
		{datadir.NoWAL, peer.with(second, awaitsFirst, withoutLog), "silent, second bootstrap"},
		{datadir.NoWAL, running(listedCluster, 2, 2, 3).with(leaderless), "known"},
		{datadir.NoWAL, successor, "successor"},

		{datadir.BootstrappedTwice, peer.with(replacedFirst), "known"},
		{datadir.BootstrappedTwice, peer.with(replacedFirst, leaderless), "silent"},
		{datadir.BootstrappedTwice, peer.with(awaitsFirst), "silent"},
		{datadir.BootstrappedTwice, peer, "other cluster"},
		{datadir.BootstrappedTwice, running(otherCluster, 2, 1, 2).with(replacedFirst), "silent"},

		{datadir.Pending, peer, "expected"},
		{datadir.Pending, peer.with(withoutLog), "silent"},
		{datadir.Pending, running(otherCluster, 2, 1, 2), "silent"},
	} {
		own := Own{Dir: test.dir, Record: recordOf(listedCluster, 1, 1, 2, 3), List: listOf(3)}
		own.Previous = []uint64{6}
		name := fmt.Sprintf("%s beside %+v", test.dir, test.peer)
		expect(t, name, own, Survey{Replies: []Reply{test.peer}}, test.want)
	}
}
