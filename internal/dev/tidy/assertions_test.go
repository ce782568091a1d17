package tidy

import (
	"go/ast"
	"testing"
)

// TestTypeAssertions: an optional interface has a name. Otherwise its implementations can have no compile-time
// assertion, and a changed signature or a new wrapper silently disables the feature.
func TestTypeAssertions(t *testing.T) {
	expectNone(t, checkTypeAssertions(loadModule(t)))
	for dir := range forEmbedders {
		src, err := load("../../../" + dir)
		if err != nil {
			t.Fatal(err)
		}
		t.Run(dir, func(t *testing.T) { expectNone(t, checkTypeAssertions(src)) })
	}
}

func TestTypeAssertionsPlanted(t *testing.T) {
	src := loadPlanted(t, "assertions")
	expectPlanted(t, src, checkTypeAssertions(src))
}

func checkTypeAssertions(src *source) (found []finding) {
	for _, f := range src.files {
		if f.test {
			continue
		}
		for n := range ast.Preorder(f.ast) {
			var targets []ast.Expr
			switch n := n.(type) {
			case *ast.TypeAssertExpr:
				targets = []ast.Expr{n.Type}
			case *ast.CaseClause:
				targets = n.List
			}
			for _, target := range targets {
				if _, ok := ast.Unparen(target).(*ast.InterfaceType); ok {
					found = append(found, src.at(target.Pos(), "assertion to an anonymous interface: make the method "+
						"required. If users implement it, name the interface, and assert each "+
						"implementation at compile time"))
				}
			}
		}
	}
	return found
}
