package starter

import (
	"os"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/recovery"
)

// TestAppliedPlanOfAnotherCluster: an operator replaces a corrupt plan with the wrong one.
func TestAppliedPlanOfAnotherCluster(t *testing.T) {
	group := recovery.Group{ID: 1, Last: recovery.Position{Term: 1, Index: 5}, Members: []recovery.Member{
		{ID: 1, Incarnation: 1, Name: "n1", Voter: true}, {ID: 2, Incarnation: 2, Name: "n2", Voter: true},
	}}
	report := recovery.Report{Cluster: 7, Member: 1, Incarnation: 1, Groups: []recovery.Group{group}}
	plan, err := recovery.NewPlan([]recovery.Report{report}, recovery.Options{Dead: []string{"n2"}, Force: true})
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.WriteFile(datadir.AppliedPlanPath(dir), recovery.File{Plan: plan}.Encode(), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := readAppliedPlan(dir, plan.NewCluster); err != nil {
		t.Errorf("its own plan: %v", err)
	}
	_, err = readAppliedPlan(dir, plan.NewCluster+1)
	if err == nil || !strings.Contains(err.Error(), "it is the plan of cluster") {
		t.Errorf("another cluster's plan: %v", err)
	}
}
