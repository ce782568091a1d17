package resume

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// testLog has a letter for each entry: a for term 1, b for term 2. A capital is a command of another leader of that
// term.
type testLog struct {
	entries   string
	compacted int
}

func (l testLog) term(i raft.Index) raft.Term {
	if i == 0 {
		return 0
	}
	return raft.Term(l.entries[i-1] & 31)
}

func (l testLog) Group(raft.GroupID) wal.Recovered {
	first, last := raft.Index(l.compacted+1), raft.Index(len(l.entries))
	r := wal.Recovered{FirstIndex: first, LastIndex: last, BaseTerm: l.term(first - 1)}
	r.HardState.CurrentTerm = l.term(last)
	for i := first; i <= last; i++ {
		if i == first || l.term(i) != l.term(i-1) {
			r.Terms = append(r.Terms, raft.TermRun{Term: l.term(i), First: i})
		}
	}
	return r
}

func (l testLog) Entries(_ raft.GroupID, i, _ raft.Index, _ uint64) ([]raft.Entry, error) {
	e := raft.Entry{Term: l.term(i), Index: i, Type: raft.EntryCommand, Data: []byte(l.entries[:i])}
	if l.term(i-1) != e.Term {
		e.Type, e.Data = raft.EntryNoop, nil
	}
	return []raft.Entry{e}, nil
}

// report has the fingerprints of the compacted entries in its history, as a member's has.
func (l testLog) report(member raft.NodeID, c raft.Configuration) Report {
	id := datadir.Identity{ClusterID: 1, Member: member, Incarnation: 1}
	appliedLog := testLog{entries: l.entries[:min(l.compacted+1, len(l.entries))]}
	applied, _ := NewReport(id, appliedLog, c, datadir.RevertEvidence{})
	var evidence datadir.RevertEvidence
	for _, f := range applied.Fingerprints {
		if f.Sum != 0 && l.compacted > 0 {
			evidence.Fingerprints = append(evidence.Fingerprints, f)
		}
	}
	r, _ := NewReport(id, l, c, evidence)
	return r
}

func allLogs() (logs []testLog) {
	for _, a := range []string{"a", "aa", "aaa"} {
		for _, b := range []string{"", "b", "bb", "bbb", "bB", "bBB"} {
			for _, c := range []string{"", "c", "cc"} {
				for compacted := range len(a+b+c) + 1 {
					logs = append(logs, testLog{a + b + c, compacted})
				}
			}
		}
	}
	return logs
}

// TestLogs: a member resumes if and only if no entry is lost by that.
func TestLogs(t *testing.T) {
	logs, c := allLogs(), raft.NewConfiguration(1, 2)
	var peers []Report
	for _, l := range logs {
		peers = append(peers, l.report(2, c))
	}
	for _, own := range logs {
		self := own.report(1, c)
		self.Reverted = true
		for i, other := range logs {
			j := Judge(self, peers[i:i+1])
			isSafe := strings.HasPrefix(own.entries, other.entries) || strings.HasPrefix(other.entries, own.entries)
			hasFloor := int(j.Floor.Log.LastIndex) == max(len(own.entries), len(other.entries)) &&
				j.Floor.Term > max(self.Term, peers[i].Term)
			if (j.Verdict == Stranded) != isSafe || isSafe && !hasFloor {
				t.Fatalf("%v beside %v: %+v", own, other, j)
			}
		}
	}
}

// TestMembers tries every state of four peers: a member resumes if and only if all voters are present with their own
// directories, and those that are not reverted have neither a quorum nor a leader.
func TestMembers(t *testing.T) {
	const absent, otherDirectory, reverted, running, led, states = 0, 1, 2, 3, 4, 5
	for _, sets := range [][][]raft.NodeID{{{1, 2, 3}}, {{1, 2, 3, 4}}, {{1, 2, 3, 4, 5}}, {{1, 2, 3}, {3, 4, 5}}} {
		c := configurationOf(sets)
		self := testLog{entries: "a"}.report(1, c)
		self.Reverted = true
		for n := range states * states * states * states {
			state, others := map[raft.NodeID]int{1: reverted}, []Report(nil)
			for id := raft.NodeID(2); id <= 5; id, n = id+1, n/states {
				state[id] = n % states
				r := testLog{entries: "aa"}.report(id, c)
				r.Reverted, r.HasLeader = state[id] == reverted, state[id] == led
				if state[id] == otherDirectory {
					r.Incarnation++
				}
				if state[id] != absent {
					others = append(others, r)
				}
			}
			isComplete, hasQuorum := true, true
			for _, voters := range sets {
				isComplete = isComplete && !slices.ContainsFunc(voters, func(id raft.NodeID) bool {
					return state[id] < reverted
				})
				up := slices.DeleteFunc(slices.Clone(voters), func(id raft.NodeID) bool { return state[id] < running })
				hasQuorum = hasQuorum && 2*len(up) > len(voters)
			}
			hasQuorum = hasQuorum || slices.ContainsFunc(others, func(r Report) bool { return r.HasLeader })
			if got := Judge(self, others).Verdict; (got == Stranded) != (isComplete && !hasQuorum) {
				t.Fatalf("voters %v in the states %v: verdict %d", sets, state, got)
			}
		}
	}
}

func TestRepairsAndLostWrites(t *testing.T) {
	for name, test := range map[string]struct {
		logs   string
		change func(r []Report)
		want   Verdict
	}{
		"a hole in the longest log": {"aa aaa a", func(r []Report) {
			r[1].Reverted, r[2].Lost = true, lineage.Position{Term: 1, Index: 4}
		}, Forked},
		"a hole before a commit": {"a a aa", func(r []Report) {
			r[1].Reverted, r[2].Committed = true, lineage.Position{Term: 1, Index: 4}
		}, Forked},
		"a torn copy": {"a a aa", func(r []Report) {
			r[1].Reverted, r[2].Lost = true, lineage.Position{Term: 1, Index: 3}
		}, Stranded},
		"a peer waits for this log": {"aaa a aa", func(r []Report) {
			r[1].Lost = lineage.Position{Term: 1, Index: 3}
		}, Stranded},
		"all are starting": {"a aa aaa", func(r []Report) {
			r[1].Starting, r[2].Starting = true, true
		}, Stranded},
		"one has had a leader": {"a aa aaa", func(r []Report) { r[1].Starting = true }, Electing},
		"a starting quorum with another tail": {"aaa aab aab", func(r []Report) {
			r[1].Starting, r[2].Starting = true, true
		}, Electing},
		"an uncommitted tail": {"aaa aab aab", func(r []Report) {
			r[0].Committed, r[1].HasLeader = lineage.Position{Term: 1, Index: 2}, true
		}, Serving},
		"a committed tail": {"aaa aab aab", func(r []Report) {
			r[0].Committed, r[1].HasLeader = lineage.Position{Term: 1, Index: 3}, true
		}, LostWrite},
	} {
		var r []Report
		for i, entries := range strings.Fields(test.logs) {
			r = append(r, testLog{entries: entries}.report(raft.NodeID(i+1), raft.NewConfiguration(1, 2, 3)))
		}
		r[0].Reverted = true
		test.change(r)
		if got := Judge(r[0], r[1:]).Verdict; got != test.want {
			t.Errorf("%s: verdict %d, want %d", name, got, test.want)
		}
	}
}

// TestOtherDirectories: both other members have new directories, after a second bootstrap or after replacements.
func TestOtherDirectories(t *testing.T) {
	before, now := configurationOf([][]raft.NodeID{{1, 2, 3}}), configurationOf([][]raft.NodeID{{1, 2, 3}})
	now.Members[1].Incarnation, now.Members[2].Incarnation = 2, 2
	for name, test := range map[string]struct {
		own, leaders string
		committed    raft.Index
		hasJoined    bool // the leader has started from a checkpoint, and knows only its last term
		want         Verdict
	}{
		"a second cluster without commands": {own: "aaa", leaders: "a", committed: 3, want: OtherBootstrap},
		"a shorter log":                     {own: "aaabb", leaders: "aA", committed: 5, want: OtherBootstrap},
		"a longer log":                      {own: "aaa", leaders: "aAAAbb", committed: 3, want: OtherBootstrap},
		"no recorded commit":                {own: "aaa", leaders: "aAAAbb", want: OtherBootstrap},
		"the same log":                      {own: "aaa", leaders: "aaa", committed: 3, want: Serving},
		"a continued log":                   {own: "aaa", leaders: "aaabb", committed: 3, want: Serving},
		"an overwritten tail":               {own: "aaaa", leaders: "aaabb", committed: 3, want: Serving},
		"no common terms":                   {own: "aaa", leaders: "aaabbccc", hasJoined: true, want: Serving},
	} {
		self, leader := testLog{entries: test.own}.report(1, before), testLog{entries: test.leaders}.report(2, now)
		self.Reverted, leader.HasLeader, leader.Incarnation = true, true, 2
		self.Committed = lineage.Position{Term: testLog{entries: test.own}.term(test.committed), Index: test.committed}
		if test.hasJoined {
			leader.Fingerprints = slices.DeleteFunc(leader.Fingerprints, func(f lineage.Fingerprint) bool {
				return f.Term < leader.Last.Term
			})
		}
		if got := Judge(self, []Report{leader}).Verdict; got != test.want {
			t.Errorf("%s: verdict %d, want %d", name, got, test.want)
		}
	}
}

// configurationOf has five members, given the voters and, for a joint configuration, the old voters.
func configurationOf(sets [][]raft.NodeID) (c raft.Configuration) {
	for id := raft.NodeID(1); id <= 5; id++ {
		m := raft.Member{ID: id, Incarnation: 1}
		for i, role := range []*raft.Suffrage{&m.Suffrage, &m.Old}[:len(sets)] {
			*role = raft.Learner
			if slices.Contains(sets[i], id) {
				*role = raft.Voter
			}
		}
		m.Target = m.Suffrage
		c.Members = append(c.Members, m)
	}
	return c
}

func TestOtherResponseIsNoReport(t *testing.T) {
	for _, response := range []string{
		string(wire.AppendHelloReply(nil, wire.HelloReply{Verdict: wire.QueryResult})), "", `{"Term":`,
		"HTTP/1.1 503 Unavailable",
	} {
		if _, err := ReadReport(strings.NewReader(response)); err == nil {
			t.Errorf("%q is read as a report", response)
		}
	}
}

func FuzzReport(f *testing.F) {
	c := raft.NewConfiguration(1, 2)
	self := testLog{entries: "aa"}.report(1, c)
	self.Reverted = true
	f.Add(testLog{entries: "aab"}.report(2, c).Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := ReadReport(bytes.NewReader(b))
		if err != nil {
			return
		}
		j := Judge(self, []Report{r})
		if j.Verdict == Stranded && j.Floor.Term <= max(self.Term, j.Floor.Log.LastTerm) {
			t.Errorf("floor %+v", j.Floor)
		}
	})
}
