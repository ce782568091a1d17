package tidy

import (
	"go/ast"
	"path"
	"slices"
	"testing"
)

// TestLoaderReadsNoDataDirectory: the loader calls nothing that looks into a data directory. Package memberdir does
// that for it, between loader.Parse and Draft.Complete.
func TestLoaderReadsNoDataDirectory(t *testing.T) {
	src := loadModule(t)
	readers := []string{
		root, "internal/host", "internal/lifecycle", "internal/node", "internal/server/offline",
		"internal/server/start",
	}
	allowed := []string{
		"datadir.Nested", "datadir.Entries", // they only return names
		"datadir.MemberDir", // in Deps.OpenStore, which a start calls
	}
	placeMethods := []string{"InspectFor", "Warnings", "FindOtherData"}
	files := filesOf(src, "internal/server/loader")
	if len(files) == 0 {
		t.Fatal("found no loader")
	}
	for _, f := range files {
		var packages []string
		for _, spec := range f.ast.Imports {
			if dir, isOwn := ownDir(spec); isOwn && inAny(dir, readers) {
				packages = append(packages, path.Base(importPath(spec)))
			}
		}
		for node := range ast.Preorder(f.ast) {
			call, ok := node.(*ast.CallExpr)
			if !ok {
				continue
			}
			callee, ok := call.Fun.(*ast.SelectorExpr)
			if !ok {
				continue
			}
			pkg, ok := callee.X.(*ast.Ident)
			reads := ok && slices.Contains(packages, pkg.Name) &&
				!slices.Contains(allowed, pkg.Name+"."+callee.Sel.Name)
			if reads || slices.Contains(placeMethods, callee.Sel.Name) {
				t.Error(src.at(call.Pos(), "%s may read a data directory: let memberdir.Locate put the result into "+
					"its Place", callee.Sel.Name))
			}
		}
	}
}
