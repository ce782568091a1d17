package sim

import (
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/fault"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/internal/sim/whole"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// stage is a fake cluster of three, whose members do only what a test scripts.
type stage struct{ *cluster.World }

func newStage() stage {
	s := stage{whole.New(Options{Seed: 1, Members: 3}, plan.Attempt{}, nil)}
	s.Knobs.Keeps = false
	for _, m := range s.Members {
		m.Clocks = []cluster.ClockSegment{{Rate: 1000}}
	}
	return s
}

func entry(i raft.Index, t raft.Term, data string) raft.Entry {
	return raft.Entry{Index: i, Term: t, Data: []byte(data)}
}

// saves makes a vote and entries durable on a member.
func (s stage) saves(id raft.NodeID, term raft.Term, vote raft.NodeID, es ...raft.Entry) {
	state := raft.HardState{CurrentTerm: term, VotedFor: vote}
	check.CheckerOf(s).Saved(s.Member(id), []wal.Save{{Group: cluster.Group, HardState: state, Entries: es}})
}

func (s stage) sends(from, to raft.NodeID, m raft.Message) {
	check.Sent(s.Member(from), to, m)
}

// elects makes a candidate win with the vote of another member; before is the candidate's log.
func (s stage) elects(id raft.NodeID, term raft.Term, voter raft.NodeID, before ...raft.Entry) {
	s.saves(id, term, id, before...)
	s.sends(id, voter, raft.RequestVote{Term: term, CandidateID: id})
	s.saves(voter, term, id)
	s.sends(voter, id, raft.RequestVoteReply{Term: term, VoteGranted: true})
	check.Event(s.Member(id), raft.Event{Kind: raft.EventLeader, Term: term, Node: id})
}

// appends makes the leader of a term send the entries after prev, which is of the same term or 0.
func (s stage) appends(from, to raft.NodeID, term raft.Term, prev raft.Index, es ...raft.Entry) {
	m := raft.AppendEntries{Term: term, LeaderID: from, PrevLogIndex: prev, Entries: es}
	if prev > 0 {
		m.PrevLogTerm = term
	}
	s.sends(from, to, m)
}

func (s stage) acknowledges(from, to raft.NodeID, term raft.Term, match raft.Index) {
	s.sends(from, to, raft.AppendEntriesReply{Term: term, Success: true, MatchIndex: match})
}

func (s stage) commits(id raft.NodeID, term raft.Term, to raft.Index) {
	check.CheckerOf(s).Says(s.Member(id), raft.Status{ID: id, Role: raft.Leader, Term: term, CommitIndex: to})
}

func (s stage) applies(id raft.NodeID, i, previous raft.Index, t raft.Term, state, value uint64) {
	r := &cluster.Register{M: s.Member(id), Applied: i, State: state}
	check.Applied(r, previous, &host.Entry{Index: i, Term: t}, value)
}

// replicates makes n1, elected with n2's vote, commit an entry of term 1.
func (s stage) replicates() {
	s.elects(1, 1, 2)
	s.saves(1, 1, 1, entry(1, 1, "x"))
	s.appends(1, 2, 1, 0, entry(1, 1, "x"))
	s.saves(2, 1, 1, entry(1, 1, "x"))
	s.acknowledges(2, 1, 1, 1)
	s.commits(1, 1, 1)
	s.applies(1, 1, 0, 1, 7, 100)
}

// leads makes n1 report itself as leader for some ticks. If beats is set, it sends heartbeats in each.
func (s stage) leads(ticks int, status raft.Status, beats bool) {
	status.ID, status.Role, status.Configuration.Configuration = 1, raft.Leader, raft.NewConfiguration(1, 2, 3)
	status.Peers = []raft.PeerStatus{{ID: 2, Active: true}, {ID: 3, Active: true}}
	for range ticks {
		m := s.Member(1)
		m.Ticks++
		if beats {
			fault.Beat(m, 2, raft.AppendEntries{})
			fault.Beat(m, 3, raft.AppendEntries{})
		}
		fault.FollowStall(m, status)
	}
}

// accepts makes n1, the leader of term 1, start saving commands of these sizes in order. Its quota is 150 bytes, and
// each entry has some overhead.
func (s stage) accepts(sizes ...int) {
	s.Knobs.Raft.UncommittedBytesMax = 150
	m := s.Member(1)
	if check.CheckerOf(s).Leaders[1].Member == 0 {
		s.elects(1, 1, 2)
	}
	var batch []wal.Save
	for k, size := range sizes {
		e := entry(m.Disk.Durable.Last()+raft.Index(k+1), 1, string(make([]byte, size)))
		batch = append(batch, wal.Save{
			Group: cluster.Group, HardState: raft.HardState{CurrentTerm: 1, VotedFor: 1}, Entries: []raft.Entry{e},
		})
	}
	check.CheckQuota(m, batch)
	check.CheckerOf(s).Saved(m, batch)
	for k := range batch {
		s.appends(1, 2, 1, batch[k].Entries[0].Index-1, batch[k].Entries[0])
	}
	check.CheckerOf(s).Saved(s.Member(2), batch)
}

// serves makes a member serve a new read as of entry i. n1 has applied entry 1, the others nothing.
func (s stage) serves(id raft.NodeID, a check.Ask, i raft.Index) {
	m := s.Member(id)
	if m.Machine = cluster.NewRegister(m); id == 1 {
		m.Machine.Applied = 1
	}
	check.CheckerOf(s).Fresh(m, &record.Call{
		Operation: record.Operation{Index: i, Member: id}, Level: a.Level, Floor: check.CheckerOf(s).Floor(m, a),
	}, a, i)
}

// TestChecker injects one bug at a time into the behavior of correct members.
func TestChecker(t *testing.T) {
	tests := []struct {
		name string
		want string // the violated property
		do   func(s stage)
	}{
		{"all is well", "", func(s stage) { s.replicates() }},
		{"two leaders of a term", "Vote Once", func(s stage) { s.elects(1, 1, 2); s.elects(3, 1, 2) }},
		{"a leader again after its restart", "Election Safety", func(s stage) {
			s.elects(1, 1, 2)
			s.Member(1).Incarnation++
			s.elects(1, 1, 2)
		}},
		{"a leader without votes", "Election Safety", func(s stage) {
			s.saves(1, 1, 1)
			check.Event(s.Member(1), raft.Event{Kind: raft.EventLeader, Term: 1, Node: 1})
		}},
		{"a vote by a member that lost its directory", "Vote of a Member", func(s stage) {
			first := raft.NewConfiguration(1, 2, 3)
			first.Members[1].Incarnation = 201
			s.saves(2, 1, 1, raft.Entry{
				Index: 1, Term: 1, Type: raft.EntryConfiguration, Data: raft.AppendConfiguration(nil, first),
			})
			s.Member(2).Commit, s.Member(2).Identity.Incarnation = 1, 202
			s.sends(2, 1, raft.RequestVoteReply{Term: 1, VoteGranted: true})
		}},
		{"a vote by a server that has yet to join", "Vote of a Member", func(s stage) {
			s.Member(2).Joins = true
			s.saves(2, 1, 1)
			s.sends(2, 1, raft.RequestVoteReply{Term: 1, VoteGranted: true})
		}},
		{"a campaign by a removed member", "Vote of a Member", func(s stage) {
			s.saves(2, 1, 2, raft.Entry{
				Index: 1, Term: 1, Type: raft.EntryConfiguration,
				Data: raft.AppendConfiguration(nil, raft.NewConfiguration(1, 3)),
			})
			s.Member(2).Commit = 1
			s.sends(2, 1, raft.RequestVote{Term: 1, CandidateID: 2})
		}},
		{"a campaign by a member whose removal is not committed", "", func(s stage) {
			s.saves(2, 1, 2, raft.Entry{
				Index: 1, Term: 1, Type: raft.EntryConfiguration,
				Data: raft.AppendConfiguration(nil, raft.NewConfiguration(1, 3)),
			})
			s.sends(2, 1, raft.RequestVote{Term: 1, CandidateID: 2})
		}},
		{"a change before the first commit of a term", "Members", func(s stage) {
			s.elects(1, 1, 2)
			joint := raft.NewConfiguration(1, 2, 3)
			joint.Change = 7
			s.appends(1, 2, 1, 0, entry(1, 1, "x"), raft.Entry{
				Index: 2, Term: 1, Type: raft.EntryConfiguration, Data: raft.AppendConfiguration(nil, joint),
			})
		}},
		{"data directories before the first commit of a term", "", func(s stage) {
			s.elects(1, 1, 2)
			pinned := raft.NewConfiguration(1, 2, 3)
			pinned.Members[0].Incarnation = 101
			s.appends(1, 2, 1, 0, entry(1, 1, "x"), raft.Entry{
				Index: 2, Term: 1, Type: raft.EntryConfiguration, Data: raft.AppendConfiguration(nil, pinned),
			})
		}},
		{"AppendEntries of a member that was not elected", "Election Safety", func(s stage) {
			s.saves(1, 1, 1)
			s.appends(1, 2, 1, 0)
		}},
		{"a vote before it is durable", "Durable First", func(s stage) {
			s.sends(2, 1, raft.RequestVoteReply{Term: 1, VoteGranted: true})
		}},
		{"a candidacy before it is durable", "Durable First", func(s stage) {
			s.sends(2, 1, raft.RequestVote{Term: 1, CandidateID: 2})
		}},
		{"a term that can be forgotten", "Durable First", func(s stage) {
			s.sends(2, 1, raft.AppendEntriesReply{Term: 3})
		}},
		{"an entry acknowledged before it is durable", "Durable First", func(s stage) {
			s.elects(1, 1, 2)
			s.appends(1, 2, 1, 0, entry(1, 1, "x"))
			s.acknowledges(2, 1, 1, 1)
		}},
		{"another leader's entry acknowledged", "Durable First", func(s stage) {
			s.saves(3, 1, 0, entry(1, 1, "old"))
			s.elects(1, 2, 2)
			s.appends(1, 3, 2, 0, entry(1, 2, "new"))
			s.saves(3, 2, 0)
			s.acknowledges(3, 1, 2, 1)
		}},
		{"a leader changes its log", "Leader Append-Only", func(s stage) {
			s.elects(1, 2, 2, entry(1, 1, "x"))
			s.appends(1, 2, 2, 0, entry(1, 2, "y"))
		}},
		{"two entries of one index and term", "Log Matching", func(s stage) {
			s.saves(1, 1, 1, entry(1, 1, "x"))
			s.saves(2, 1, 1, entry(1, 1, "y"))
		}},
		{"one entry after two different ones", "Log Matching", func(s stage) {
			s.saves(1, 3, 1, entry(1, 1, "x"), entry(2, 3, "z"))
			s.saves(2, 3, 1, entry(1, 2, "y"), entry(2, 3, "z"))
		}},
		{"a commit that is on one disk", "Committed Is Durable", func(s stage) {
			s.elects(1, 1, 2)
			s.saves(1, 1, 1, entry(1, 1, "x"))
			s.commits(1, 1, 1)
		}},
		{"a commit of an earlier term's entry", "Committed Is Durable", func(s stage) {
			s.saves(2, 1, 0, entry(1, 1, "x"))
			s.elects(1, 2, 2, entry(1, 1, "x"))
			s.commits(1, 2, 1)
		}},
		{"a commitIndex that decreases", "Commit Monotone", func(s stage) {
			s.replicates()
			s.commits(1, 1, 0)
		}},
		{"a leader that is missing committed entries", "Leader Completeness", func(s stage) {
			s.replicates()
			s.elects(3, 2, 2)
		}},
		{"a different entry applied", "State Machine Safety", func(s stage) {
			s.replicates()
			s.saves(3, 2, 0, entry(1, 2, "y"))
			s.applies(3, 1, 0, 2, 8, 101)
		}},
		{"another state", "State Machine Safety", func(s stage) {
			s.replicates()
			s.applies(2, 1, 0, 1, 8, 100)
		}},
		{"applied before it is committed", "State Machine Safety", func(s stage) {
			s.saves(1, 1, 1, entry(1, 1, "x"))
			s.applies(1, 1, 0, 1, 7, 100)
		}},
		{"applied before it is durable", "Durable First", func(s stage) {
			s.replicates()
			s.applies(3, 1, 0, 1, 7, 100)
		}},
		{"applied twice by one process", "Applied Once", func(s stage) {
			s.replicates()
			s.applies(1, 1, 1, 1, 7, 100)
		}},
		{"one command at two indexes", "Exactly Once", func(s stage) {
			s.replicates()
			s.saves(1, 1, 1, entry(2, 1, "x"))
			s.saves(2, 1, 1, entry(2, 1, "x"))
			s.commits(1, 1, 2)
			s.applies(1, 2, 1, 1, 9, 100)
		}},
		{"rejected, then applied", "Outcome", func(s stage) {
			check.CheckerOf(s).Wrote(&record.Call{
				Operation: record.Operation{Value: 100, Outcome: record.OutcomeRejected},
			})
			s.replicates()
		}},
		{"applied, then rejected", "Outcome", func(s stage) {
			s.replicates()
			check.CheckerOf(s).Wrote(&record.Call{
				Operation: record.Operation{Value: 100, Outcome: record.OutcomeRejected},
			})
		}},
		{"applied elsewhere", "Outcome", func(s stage) {
			s.replicates()
			check.CheckerOf(s).Wrote(&record.Call{
				Operation: record.Operation{Value: 100, Outcome: record.OutcomeApplied, Index: 2},
			})
		}},
		{"two responses to one command", "State Machine Safety", func(s stage) {
			check.CheckerOf(s).Replied(100, []byte("a"))
			check.CheckerOf(s).Replied(100, []byte("b"))
		}},
		{"a different response returned", "Session", func(s stage) {
			s.replicates()
			check.CheckerOf(s).Replied(100, []byte("a"))
			check.CheckerOf(s).Responded(&record.Call{
				Operation: record.Operation{Value: 100, Index: 1},
			}, 1, []byte("b"), true)
		}},
		{"an evicted response returned", "Session", func(s stage) {
			s.replicates()
			check.CheckerOf(s).Replied(100, []byte("a"))
			check.CheckerOf(s).Responded(&record.Call{Operation: record.Operation{Value: 100, Index: 1}}, 1, nil, false)
		}},
		{"a response evicted although there is space", "Session", func(s stage) {
			s.Knobs.Sessions.ResponseBytesMax = 0
			check.CheckerOf(s).TooMuch(0)
		}},
		{"applied after its session had expired", "Session", func(s stage) {
			c := &client.Command{Operation: record.Operation{Value: 100}, Session: 3}
			check.CheckerOf(s).Opened(c.Value, c.Session)
			check.CheckerOf(s).Expired(c.Session)
			check.CheckerOf(s).Replied(100, nil)
		}},
		{"rejected in its session, then applied", "Outcome", func(s stage) {
			check.CheckerOf(s).Reject(100)
			s.replicates()
		}},
		{"other sessions in a snapshot", "Snapshot State", func(s stage) {
			check.CheckerOf(s).SessionsAt(s.Member(1), 5, []byte("a"))
			check.CheckerOf(s).SessionsAt(s.Member(2), 5, []byte("b"))
		}},
		{"a leader that stays although its disk is stuck", "Liveness", func(s stage) {
			s.leads(5*s.Knobs.Raft.ElectionTicks, raft.Status{Term: 1, CommitIndex: 2, DurableIndex: 1}, true)
		}},
		{"a leader whose disk makes progress", "", func(s stage) {
			for i := raft.Index(1); i < 9; i++ {
				s.leads(s.Knobs.Raft.ElectionTicks, raft.Status{Term: 1, CommitIndex: i + 1, DurableIndex: i}, true)
			}
		}},
		{"a leader that waits because all disks are stuck", "", func(s stage) {
			s.leads(40*s.Knobs.Raft.ElectionTicks, raft.Status{Term: 1, CommitIndex: 2, DurableIndex: 2}, true)
		}},
		{"a leader that accepts more than its quota", "Quota", func(s stage) { s.accepts(70, 30) }},
		{"a leader that accepts large and small commands when none is pending", "", func(s stage) {
			s.accepts(1000)
			s.commits(1, 1, 1)
			s.accepts(30, 30)
		}},
		{"a leader that is silent", "Liveness", func(s stage) {
			s.leads(s.Knobs.HeartbeatTicks()+4, raft.Status{Term: 1}, false)
		}},
		{"a read of the past", "Read Freshness", func(s stage) {
			s.replicates()
			s.serves(1, check.Ask{Level: plan.Linearizable}, 0)
		}},
		{"a read of the future", "Read Freshness", func(s stage) {
			s.replicates()
			s.serves(1, check.Ask{Level: plan.Linearizable}, 2)
		}},
		{"a read under a lease that misses something", "Read Freshness", func(s stage) {
			s.replicates()
			s.serves(1, check.Ask{Level: plan.Lease}, 0)
		}},
		{"a read of an entry that is not applied", "Read Freshness", func(s stage) {
			s.replicates()
			s.serves(2, check.Ask{Level: plan.Linearizable}, 1)
		}},
		{"a read before the index that was asked for", "Read Freshness", func(s stage) {
			s.replicates()
			s.serves(1, check.Ask{Level: plan.AtLeast, Index: 2}, 1)
		}},
		{"a read that is as old as it may be", "", func(s stage) {
			s.Now = time.Millisecond
			s.replicates()
			s.Now = time.Second
			s.serves(2, check.Ask{Level: plan.AtMostOld, Age: 2 * time.Second}, 0)
		}},
		{"a read that is too old", "Read Freshness", func(s stage) {
			s.Now = time.Millisecond
			s.replicates()
			s.Now = time.Second
			s.serves(1, check.Ask{Level: plan.AtMostOld, Age: time.Second / 2}, 0)
		}},
		{"a read that is too old by a clock that is slow", "Read Freshness", func(s stage) {
			s.Now = time.Millisecond
			s.replicates()
			s.Now = time.Second
			s.Member(2).Clocks[0].Rate = 600
			s.serves(2, check.Ask{Level: plan.AtMostOld, Age: 590 * time.Millisecond}, 0)
		}},
		{"a read that is not too old by a clock that is slow", "", func(s stage) {
			s.Now = time.Millisecond
			s.replicates()
			s.Now = time.Second
			s.Member(2).Clocks[0].Rate = 600
			s.serves(2, check.Ask{Level: plan.AtMostOld, Age: 610 * time.Millisecond}, 0)
		}},
		{"a read that is too old because the host was suspended", "Read Freshness", func(s stage) {
			s.replicates()
			s.Member(2).Suspend(time.Second)
			s.Now = time.Second
			s.serves(2, check.Ask{Level: plan.AtMostOld, Age: time.Second / 2}, 0)
		}},
		{"local reads that miss something", "", func(s stage) {
			s.replicates()
			s.serves(2, check.Ask{Level: plan.Local}, 0)
			s.serves(1, check.Ask{Level: plan.Local}, 1)
		}},
		{"local reads that go back", "Read Freshness", func(s stage) {
			s.replicates()
			s.serves(1, check.Ask{Level: plan.Local}, 1)
			s.serves(1, check.Ask{Level: plan.Local}, 0)
		}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := newStage()
			test.do(s)
			switch {
			case s.Failure == nil && test.want != "":
				t.Errorf("no violation, want %s", test.want)
			case s.Failure != nil && s.Failure.Property != test.want:
				t.Errorf("found %v, want %q", s.Failure, test.want)
			}
		})
	}
}
