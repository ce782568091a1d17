package sim

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/raft"
)

func TestInForce(t *testing.T) {
	s := newStage()
	s.elects(1, 1, 2)
	next := raft.NewConfiguration(1, 2, 3)
	next.Change, next.Members[2].Suffrage, next.Members[2].Target = 7, raft.Learner, raft.Learner
	e := raft.Entry{Index: 2, Term: 1, Type: raft.EntryConfiguration, Data: raft.AppendConfiguration(nil, next)}
	check.CheckerOf(s).Configurations.Bases[7] = 0
	for _, id := range []raft.NodeID{1, 2} {
		s.saves(id, 1, 1, entry(1, 1, "x"), e)
	}
	check.CheckerOf(s).Logs[1][1], check.CheckerOf(s).Logs[1][2] = 1, 1
	s.commits(1, 1, 2)
	is := raft.Status{ID: 2, Term: 1, CommitIndex: 2}
	is.Configuration = raft.ConfigurationAt{Index: 2, Configuration: next}
	check.CheckerOf(s).Says(s.Member(2), is)
	if s.Failure != nil {
		t.Fatal(s.Failure)
	}
	is.Configuration = raft.ConfigurationAt{Configuration: raft.NewConfiguration(1, 2, 3)}
	check.CheckerOf(s).Says(s.Member(2), is)
	if s.Failure == nil || s.Failure.Property != "Members" {
		t.Errorf("an old configuration is not noticed: %v", s.Failure)
	}
}
