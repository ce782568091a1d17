package lineage

import (
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

func TestYieldsTo(t *testing.T) {
	const old = 7
	own, rival := RecoveredID(old, 1), RecoveredID(old, 2)
	planned := raft.NewConfiguration(1, 2)
	planned.Members[1].Suffrage = raft.Learner
	promoted, extended := raft.NewConfiguration(1, 2), planned
	extended.Change = 1
	for name, test := range map[string]struct {
		own, other uint64
		members    raft.Configuration
		want       bool
	}{
		"its successor":                 {old, own, promoted, true},
		"a rehearsal":                   {old, Rehearsal(1), promoted, false},
		"its predecessor":               {own, old, planned, false},
		"its own cluster":               {own, own, planned, false},
		"a rival":                       {own, rival, planned, true},
		"a rival, after a promotion":    {own, rival, promoted, false},
		"a rival, after an addition":    {own, rival, extended, false},
		"a rival's successor":           {own, RecoveredID(rival, 1), promoted, true},
		"a recovery of another cluster": {own, RecoveredID(old+1, 2), planned, false},
		"a similar ID":                  {old, old + 1, planned, false},
	} {
		record := Record{Cluster: test.own, Member: 1}.WithMembers(test.members)
		if got := record.YieldsTo(Record{Cluster: test.other}); got != test.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
	unlisting := Record{Cluster: rival, Membership: Membership{Absent: 1}}
	if record := (Record{Cluster: own, Member: 1}); !record.WithMembers(promoted).YieldsTo(unlisting) {
		t.Error("a cluster that the later plan has declared dead keeps serving")
	} else if record.WithMembers(extended).YieldsTo(unlisting) {
		t.Error("a cluster stops because an operator has added the member of an abandoned plan")
	}
}
