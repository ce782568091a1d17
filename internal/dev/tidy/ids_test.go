package tidy

import (
	"go/ast"
	"regexp"
	"slices"
	"strconv"
	"testing"
)

// TestIDs: operators search logs, errors and tables for a member by its ID in hexadecimal, as in etcd. Logs have it
// under the key member-id.
func TestIDs(t *testing.T) { expectNone(t, checkIDs(loadModule(t))) }

func TestIDsPlanted(t *testing.T) {
	src := loadPlanted(t, "ids")
	expectPlanted(t, src, checkIDs(src))
}

var (
	// decimalID matches a format that prints a member ID or a cluster ID with a verb other than %x.
	decimalID = regexp.MustCompile(
		`\b(member|peer|leader|node|voter|learner|id|host) n?%[dv]|\bn%[dvx]|\b((of|as|to|in) cluster|Cluster|Join) %d`)
	// otherKeys are other log keys that could hold an ID. The key "member" may hold a member's name.
	otherKeys = []string{"id", "node", "peer", "to", "leader", "peer-id", "node-id", "memberID", "cluster", "clusterID"}
	// inTranscripts are the files that print the names of the simulator's and the core's transcripts, such as n2, and
	// those that echo a decimal number that a user typed.
	inTranscripts = []string{"raft/event.go", "raft/status.go", "cmd/balsa/internal/devcluster/dev.go",
		"cmd/balsa/internal/clitest/deploy.go", "cmd/balsa/internal/incident/trace.go"}
	// lookAlike are the files that print a diagnosis.ID, which is hexadecimal with %v, or log an address as "peer".
	lookAlike = []string{"internal/diagnosis/check_endpoints.go",
		"internal/server/start/autorestore/restorer.go"}
	// developerTrees are the packages whose output is for developers, who run members with small IDs.
	developerTrees = []string{"balsatest", "internal/dev", "internal/sim", "sim", "vfs"}
	logCalls       = []string{"Debug", "Info", "Warn", "Error", "Log", "warn", "tell", "With"}
)

// checkIDs finds texts and keys that name members in another way.
func checkIDs(src *source) (found []finding) {
	for _, f := range src.files {
		isExempt := slices.Contains(inTranscripts, f.path) || slices.Contains(lookAlike, f.path)
		if f.test || isExempt || inAny(f.dir, developerTrees) {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.BasicLit:
				if text, err := strconv.Unquote(n.Value); err == nil && decimalID.MatchString(text) {
					found = append(found, src.at(n.Pos(), "%q: IDs are written with %%x", text))
				}
			case *ast.CallExpr:
				found = append(found, checkKeys(src, n)...)
			}
			return true
		})
	}
	return found
}

// checkKeys checks the keys of a log call: the strings after its message.
func checkKeys(src *source, call *ast.CallExpr) (found []finding) {
	f, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || !slices.Contains(logCalls, f.Sel.Name) || len(call.Args) < 2 {
		return nil
	}
	for _, arg := range call.Args {
		if key, ok := arg.(*ast.BasicLit); ok {
			if text, err := strconv.Unquote(key.Value); err == nil && slices.Contains(otherKeys, text) {
				found = append(found, src.at(key.Pos(), "a log has IDs under member-id or cluster-id, not %s", text))
			}
		}
	}
	return found
}
