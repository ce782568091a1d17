package tidy

import (
	"go/ast"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestErrorPrefix: the packages whose errors start with "balsa: " wrap them with errorf, or the prefix would repeat.
func TestErrorPrefix(t *testing.T) { expectNone(t, checkErrorPrefix(loadModule(t))) }

func TestErrorPrefixPlanted(t *testing.T) {
	src := loadPlanted(t, "errorprefix")
	expectPlanted(t, src, checkErrorPrefix(src))
}

// prefixErrors are the packages whose errors start with "balsa: ".
var prefixErrors = []string{
	root, "internal/node", "internal/host", "internal/host/directory", "internal/lifecycle/datadir",
}

func checkErrorPrefix(src *source) (found []finding) {
	for _, f := range filesOf(src, prefixErrors...) {
		ast.Inspect(f.ast, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok {
				fun, ok := call.Fun.(*ast.SelectorExpr)
				if ok && lastName(fun.X) == "fmt" && slices.Contains([]string{"Errorf", "Sprintf"}, fun.Sel.Name) &&
					formatsError(call) {
					found = append(found, src.at(call.Pos(),
						"fmt.%s can repeat the prefix: use errorf, or errprefix.Trim", fun.Sel.Name))
				}
			}
			return true
		})
	}
	return found
}

var errorName = regexp.MustCompile(`^([eE]rr([A-Z].*)?|cause)$`)

// formatsError reports whether a call has the verb %w, or an argument that is named like an error.
func formatsError(call *ast.CallExpr) bool {
	for n := range ast.Preorder(call.Args[0]) {
		if text, ok := n.(*ast.BasicLit); ok && strings.Contains(text.Value, "%w") {
			return true
		}
	}
	return slices.ContainsFunc(call.Args, func(arg ast.Expr) bool { return errorName.MatchString(lastName(arg)) })
}
