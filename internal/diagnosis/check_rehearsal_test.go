package diagnosis

import (
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
)

// TestRehearsal: an operator must not be asked to choose between production and a rehearsal, or forget the latter.
func TestRehearsal(t *testing.T) {
	production, rehearsal := healthy(), healthy()[0]
	for _, r := range production {
		r.Members = append(r.Members, Member{ID: 4, Name: "n4", Learner: true, Replica: true, Incarnation: 104})
	}
	rehearsal.ID, rehearsal.Name, rehearsal.Leader, rehearsal.Cluster = 4, "n4", 4, ID(lineage.Rehearsal(1))
	rehearsal.Members, rehearsal.Peers = []Member{{ID: 4, Name: "n4", Incarnation: 204}}, nil
	for name, reports := range map[string][]*Report{
		"production first": append(slices.Clone(production), rehearsal),
		"rehearsal first":  append([]*Report{rehearsal}, production...),
		"rehearsal alone":  {rehearsal},
	} {
		d := Diagnose(surveyOf(reports), Options{})
		if len(d.Findings) != 1 || d.Findings[0].Check != "rehearsal" || d.Healthy {
			t.Errorf("%s: %+v", name, d.Findings)
		}
	}
}
