package raft

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"reflect"
	"slices"
	"testing"
)

// queries are the exported methods of Raft that change no state. All others are operations.
var queries = []string{
	"Asleep", "ChangeWaits", "Configuration", "DurableCommit", "ElectionTicks", "HearsLeader", "HeartbeatTicks",
	"HeldByAll", "IsIdle", "LacksFormer", "Leader", "Led", "NextEpoch", "Refuses", "Renew", "SleepsThrough",
	"SleepsWell", "StateHolder", "Status", "TakesPart", "Term", "Uncommitted", "UnderWay",
}

// notInModel lists the operations that the model cannot express, each with the reason.
var notInModel = map[string]string{
	"Clock":        "it has no clocks",
	"Slept":        "it has no clocks",
	"ReadLease":    "without a clock there is no lease, and this is ReadIndex",
	"MaySleep":     "it counts neither idle ticks nor the silence of hosts",
	"ReportHealth": "it only leads to a transfer, which the model starts by itself",
	"SetNames":     "it changes no role, and the model has no names",
	"Wake":         "without MaySleep no server quiesces",
}

// TestEveryOperationIsCalled fails when Raft gains an operation that the model or the random test does not call. It
// reads their source. TestModel and TestRandom check that their steps do occur.
func TestEveryOperationIsCalled(t *testing.T) {
	inModel := coreSelectors(t, "model_replica_test.go")
	inRandom := coreSelectors(t,
		"random_test.go", "random_recovery_test.go", "cluster_test.go", "members_test.go", "snapshots_test.go")
	core := reflect.TypeFor[*Raft]()
	for i := range core.NumMethod() {
		name := core.Method(i).Name
		if slices.Contains(queries, name) {
			continue
		}
		if !inRandom[name] {
			t.Errorf("TestRandom never calls %s: add an action, or list it in queries", name)
		}
		if inModel[name] == (notInModel[name] != "") {
			t.Errorf("%s must either be a step of the model, or have a reason in notInModel", name)
		}
	}
	for name, kind := range inputNames {
		enabled := false
		for _, of := range models {
			m, _ := of.bounded(of.bounds) // TestModel reports the error
			enabled = enabled || m.max[kind] > 0
		}
		if !enabled {
			t.Errorf("no model has the step %q: add it to the bounds of one", name)
		}
	}
}

// coreSelectors returns the names that files select from a core, except in the interpreter of transcripts.
func coreSelectors(t *testing.T, files ...string) map[string]bool {
	names := map[string]bool{}
	for _, file := range files {
		tree, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(tree, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				return n.Recv == nil || types.ExprString(n.Recv.List[0].Type) != "*interpreter"
			case *ast.SelectorExpr:
				if slices.Contains([]string{"r", "s.raft", "l.raft"}, types.ExprString(n.X)) {
					names[n.Sel.Name] = true
				}
			}
			return true
		})
	}
	return names
}

// unusedInputs returns the steps that the bounds allow, but that had no effect in any state.
func (x *explorer) unusedInputs() (names []string) {
	var used [inputKinds]bool
	for key, n := range x.moveOf {
		used[key.input.kind] = used[key.input.kind] || !x.moves[n].idle
	}
	for name, kind := range inputNames {
		if x.max[kind] > 0 && !used[kind] {
			names = append(names, name)
		}
	}
	return names
}
