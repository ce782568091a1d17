package tidy

import (
	"go/ast"
	"go/token"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
)

// ownFileNames are the trees that have directories of their own, or examine those of other programs and releases.
var ownFileNames = []string{
	"internal/lifecycle/datadir", "internal/base/condition", "internal/server/etcddata", "internal/store/disk",
	"internal/dev/released", "internal/dev/testkit", "internal/sim", "sim", "examples",
}

// TestFileNames: only package datadir spells the names in a data directory. Otherwise a file that it does not know
// would outlive the member when that is replaced. Many names are ordinary words, so only paths and constants count.
func TestFileNames(t *testing.T) {
	src, names := loadModule(t), append(datadir.Entries(), datadir.LockName, datadir.EtcdFilesDir)
	for _, f := range src.files {
		if f.test || inAny(f.dir, ownFileNames) {
			continue
		}
		check := func(values []ast.Expr) {
			for _, value := range values {
				if text, ok := value.(*ast.BasicLit); ok && text.Kind == token.STRING {
					unquoted, _ := strconv.Unquote(text.Value)
					if first, _, _ := strings.Cut(unquoted, "/"); slices.Contains(names, first) {
						t.Errorf("%v", src.at(text.Pos(), "use the constant of package datadir for %s", text.Value))
					}
				}
			}
		}
		for n := range ast.Preorder(f.ast) {
			switch n := n.(type) {
			case *ast.ValueSpec:
				check(n.Values)
			case *ast.CallExpr:
				if slices.Contains([]string{"join", "glob", "path"}, strings.ToLower(lastName(n.Fun))) {
					check(n.Args)
				}
			}
		}
	}
}
