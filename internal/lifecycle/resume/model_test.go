package resume

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// modelMember is a report, and the whole log that it describes.
type modelMember struct {
	Report
	log string // as in testLog
}

// model decides as Judge does, but from the logs themselves. The first member is the reverted one that asks.
type model struct {
	members []modelMember
	config  raft.Configuration // that of the newest log
}

// TestJudgeAgainstModel draws each field of each report on its own, so that no two inputs are always equal.
func TestJudgeAgainstModel(t *testing.T) {
	long.Sweep(t)
	r, seen := rand.New(rand.NewPCG(1, 2)), map[Verdict]int{}
	for range 6000 {
		m := randomModel(r)
		var reports []Report
		for _, member := range m.members {
			reports = append(reports, member.Report)
		}
		before := slices.Clone(reports)
		got, want := Judge(reports[0], reports[1:]), m.judge()
		if !reflect.DeepEqual(got, want) || !reflect.DeepEqual(reports, before) {
			t.Fatalf("got %+v\nwant %+v\nfor %+v", got, want, m)
		}
		seen[got.Verdict]++
	}
	for _, v := range []Verdict{Serving, LostWrite, Electing, Incomplete, Forked, Stranded} {
		if seen[v] < 20 {
			t.Errorf("only %d cases have the verdict %d", seen[v], v)
		}
	}
}

func pick[V any](r *rand.Rand, values ...V) V { return values[r.IntN(len(values))] }

func directoryOf(id raft.NodeID) uint64 { return 100 + uint64(id) }

func randomModel(r *rand.Rand) (m model) {
	m.config = configurationOf(pick(r, [][]raft.NodeID{{1, 2, 3}}, [][]raft.NodeID{{2, 3, 4}},
		[][]raft.NodeID{{1, 2, 3}, {2, 3, 4}}, [][]raft.NodeID{{1, 2, 3, 4, 5}}))
	for i := range m.config.Members {
		m.config.Members[i].Incarnation = pick(r, 0, directoryOf(m.config.Members[i].ID))
	}
	trunk := pick(r, "aaabbbcc", "aabbcccc", "abbbdddd")
	ids := []raft.NodeID{1, 2, 3, 4, 5}
	r.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	for i, id := range ids[:pick(r, 3, 4, 5, 5, 5, 5)] {
		m.members = append(m.members, randomMember(r, id, trunk, i == 0))
	}
	self := slices.IndexFunc(m.config.Members, func(c raft.Member) bool { return c.ID == ids[0] })
	switch r.IntN(12) {
	case 0:
		m.config.Members[self].Incarnation = 7
	case 1:
		m.config.Members = slices.Delete(m.config.Members, self, self+1)
	case 2:
		m.members[1].Incarnation, m.members[1].HasLeader = 8, false
	}
	for i := range m.members {
		if m.members[i].Last == m.newest().Last {
			m.members[i].Configuration = raft.AppendConfiguration(nil, m.config)
		}
	}
	return m
}

func randomMember(r *rand.Rand, id raft.NodeID, trunk string, isSelf bool) modelMember {
	log := trunk[:r.IntN(len(trunk)+1)]
	if r.IntN(10) == 0 {
		log = pick(r, "aaaaa", "aaabB", "aacc", "aaaaaee")
	}
	m := modelMember{testLog{entries: log}.report(id, raft.NewConfiguration(1, 2, 3, 4, 5)), log}
	m.Incarnation, m.Nonce = directoryOf(id), r.Uint64()
	m.Term += pick[raft.Term](r, 0, 0, 1, 3)
	m.Committed = positionIn(log, r.IntN(len(log)+1))
	switch r.IntN(16) {
	case 0: // corruption hides committed entries
		m.Committed = positionIn(trunk, r.IntN(len(trunk)+1))
	case 1, 2, 3:
		m.Lost = positionIn(trunk, r.IntN(len(trunk)+1))
	case 4:
		m.Lost = lineage.Position{Term: m.Term, Index: raft.UnknownIndex}
	}
	state := r.IntN(12)
	m.Reverted = isSelf || state < 4
	m.Starting = !m.Reverted && state < 9
	m.HasLeader = !m.Reverted && state == 11
	for range r.IntN(6) {
		s := datadir.PeerStamp{Peer: raft.NodeID(1 + r.IntN(5))}
		s.Incarnation = pick(r, directoryOf(s.Peer), directoryOf(s.Peer), directoryOf(raft.NodeID(1+r.IntN(5))))
		s.Position, s.Start = r.Uint64N(1000), r.Uint64()
		m.Stamps = append(m.Stamps, s)
	}
	if isSelf && m.Committed.Term > m.Term {
		m.Term = m.Committed.Term
	}
	return m
}

func positionIn(log string, i int) lineage.Position {
	return lineage.Position{Term: testLog{entries: log}.term(raft.Index(i)), Index: raft.Index(i)}
}

func newestOf(members []modelMember) modelMember {
	return slices.MaxFunc(members, func(a, b modelMember) int { return a.Last.Compare(b.Last) })
}

func (m model) newest() modelMember { return newestOf(m.members) }

func (m model) where(keep func(modelMember) bool) []modelMember {
	return slices.DeleteFunc(slices.Clone(m.members), func(o modelMember) bool { return !keep(o) })
}

// reportsOf returns the report from the directory that the configuration lists, or none.
func (m model) reportsOf(c raft.Member) []modelMember {
	return m.where(func(o modelMember) bool {
		return o.Member == c.ID && slices.Contains([]uint64{0, o.Incarnation}, c.Incarnation)
	})
}

// mayElect counts on each silent voter.
func (m model) mayElect() bool {
	return lineage.IsQuorum(m.config, func(c raft.Member) bool {
		for _, voter := range m.reportsOf(c) {
			candidates := m.where(func(o modelMember) bool { return !o.Reverted && o.Last.Compare(voter.Lost) >= 0 })
			return voter.HasLeader || !voter.Reverted && len(candidates) > 0
		}
		return true
	})
}

func (m model) losesEntries() bool {
	newest := m.newest()
	return slices.ContainsFunc(m.members, func(o modelMember) bool {
		hadMore := o.Lost.Compare(newest.Last) > 0 && o.Lost.Index != raft.UnknownIndex && o.Member != newest.Member
		return !strings.HasPrefix(newest.log, o.log) || o.Committed.Compare(newest.Last) > 0 || hadMore
	})
}

func (m model) hasLostWrite(leader modelMember) bool {
	self := m.members[0]
	i := int(self.Committed.Index)
	hasCommit := i <= len(leader.log) && positionIn(leader.log, i) == self.Committed
	return leader.Last.Term > self.Term && !hasCommit
}

func (m model) judge() Judgment {
	var missing []raft.Member
	isListed := false
	for _, c := range m.config.Members {
		reports := m.reportsOf(c)
		if len(reports) == 0 && (c.Suffrage == raft.Voter || c.Old == raft.Voter) {
			missing = append(missing, c)
		}
		isListed = isListed || len(reports) > 0 && c.ID == m.members[0].Member
	}
	led := m.where(func(o modelMember) bool { return o.HasLeader })
	hadLeader := m.where(func(o modelMember) bool { return !o.Reverted && !o.Starting })
	switch {
	case len(led) > 0 && m.hasLostWrite(newestOf(led)):
		return Judgment{Verdict: LostWrite}
	case len(led) > 0 && m.mayElect():
		return Judgment{Verdict: Serving}
	case len(missing) > 0:
		return Judgment{Verdict: Incomplete, Missing: missing}
	case len(led) > 0, !isListed, m.mayElect() && (len(hadLeader) > 0 || m.losesEntries()):
		return Judgment{Verdict: Electing}
	case m.losesEntries():
		return Judgment{Verdict: Forked}
	}
	return Judgment{Verdict: Stranded, Floor: m.floor()}
}

func (m model) floor() Floor {
	self, last := m.members[0], m.newest().Last
	terms, positions := []raft.Term{}, []uint64{0}
	for _, o := range m.members {
		terms = append(terms, o.Term)
		for _, s := range o.Stamps {
			if s.Peer == self.Member && s.Incarnation == self.Incarnation {
				positions = append(positions, s.Position)
			}
		}
	}
	return Floor{
		Own: self.Last, Term: slices.Max(terms) + 1, Position: slices.Max(positions),
		Log: raft.Former{LastIndex: last.Index, LastTerm: last.Term, Members: m.config},
	}
}

// TestOtherBootstrap needs both signs: other directories, and a log that lacks this member's entries.
func TestOtherBootstrap(t *testing.T) {
	for _, test := range []struct {
		own, leaders string
		committed    int
		lacksEntries bool
	}{
		{"aaa", "aAAA", 1, false}, // the logs differ only after the commit
		{"aaa", "aAAA", 2, true},
		{"aaa", "aa", 1, true},
		{"aaa", "aaa", 1, false},
	} {
		for _, directories := range []uint64{1, 2} {
			before, now := configurationOf([][]raft.NodeID{{1, 2, 3}}), configurationOf([][]raft.NodeID{{1, 2, 3}})
			now.Members[1].Incarnation, now.Members[2].Incarnation = directories, directories
			self, leader := testLog{entries: test.own}.report(1, before), testLog{entries: test.leaders}.report(2, now)
			self.Reverted, self.Committed = true, positionIn(test.own, test.committed)
			leader.HasLeader, leader.Incarnation = true, directories
			got := Judge(self, []Report{leader}).Verdict
			if want := test.lacksEntries && directories == 2; (got == OtherBootstrap) != want {
				t.Errorf("%+v in the directories %d: verdict %d", test, directories, got)
			}
		}
	}
}

// TestOtherBootstrapOfTwo: the configurations agree on a quorum, but each has another directory for the other member.
func TestOtherBootstrapOfTwo(t *testing.T) {
	for _, isSameCluster := range []bool{false, true} {
		voters := [][]raft.NodeID{{1, 2, 3, 4, 5}}
		before, now := configurationOf(voters), configurationOf(voters)
		if !isSameCluster {
			now.Members[0].Incarnation, now.Members[1].Incarnation = 2, 2
		}
		self, leader := testLog{entries: "aaa"}.report(1, before), testLog{entries: "a"}.report(2, now)
		self.Reverted, self.Nonce = true, 77
		leader.HasLeader, leader.Incarnation, leader.Nonce = true, now.Members[1].Incarnation, 78
		if got := Judge(self, []Report{leader}).Verdict; (got == OtherBootstrap) == isSameCluster {
			t.Errorf("the same cluster: %v; verdict %d", isSameCluster, got)
		}
	}
}
