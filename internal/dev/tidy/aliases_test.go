package tidy

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// TestAliasDocs: go doc shows nothing of the type behind an alias. So the comment of each alias in the root package
// ends with that type's exported fields and methods.
func TestAliasDocs(t *testing.T) { expectNone(t, checkAliasDocs(loadModule(t))) }

func TestAliasDocsPlanted(t *testing.T) {
	src := loadPlanted(t, "aliases")
	expectPlanted(t, src, checkAliasDocs(src))
}

func checkAliasDocs(src *source) (found []finding) {
	for _, f := range filesOf(src, ".") {
		var doc *ast.CommentGroup
		for n := range ast.Preorder(f.ast) {
			switch n := n.(type) {
			case *ast.GenDecl:
				doc = n.Doc
			case *ast.TypeSpec:
				target := aliasTarget(n)
				if target == nil || !n.Name.IsExported() {
					continue
				}
				want := definitionOf(src, importedDir(src, n, lastName(target.X)), target.Sel.Name)
				if len(want) == 0 || !slices.Equal(documentedDefinition(doc.Text()), want) {
					found = append(found, src.at(n.Pos(), "the comment of %s must end with Definition:\n\t%s",
						n.Name, strings.Join(want, "\n\t")))
				}
			}
		}
	}
	return found
}

// aliasTarget returns the type of another package that spec declares an alias of, or nil.
func aliasTarget(spec *ast.TypeSpec) *ast.SelectorExpr {
	if !spec.Assign.IsValid() {
		return nil
	}
	target := spec.Type
	switch generic := target.(type) {
	case *ast.IndexExpr:
		target = generic.X
	case *ast.IndexListExpr:
		target = generic.X
	}
	selector, _ := target.(*ast.SelectorExpr)
	return selector
}

// documentedDefinition returns the lines after "Definition:", without comments and alignment.
func documentedDefinition(doc string) (lines []string) {
	_, code, _ := strings.Cut(doc, "Definition:\n")
	for line := range strings.Lines(code) {
		if line, _, _ = strings.Cut(line, "//"); strings.TrimSpace(line) != "" {
			lines = append(lines, strings.Join(strings.Fields(line), " "))
		}
	}
	return lines
}

// definitionOf returns the exported part of a type's declaration, and then its exported methods.
func definitionOf(src *source, dir, name string) (lines []string) {
	for _, f := range filesOf(src, dir) {
		for n := range ast.Preorder(f.ast) {
			if spec, ok := n.(*ast.TypeSpec); ok && spec.Name.Name == name {
				lines = append(typeLines(spec), lines...)
			}
			if fun, ok := n.(*ast.FuncDecl); ok && fun.Recv != nil && fun.Name.IsExported() {
				if receiver := types.ExprString(fun.Recv.List[0].Type); strings.TrimPrefix(receiver, "*") == name {
					lines = append(lines, "func ("+receiver+") "+memberLine(fun.Name, fun.Type))
				}
			}
		}
	}
	return lines
}

func typeLines(spec *ast.TypeSpec) (lines []string) {
	var fields *ast.FieldList
	switch start := "type " + spec.Name.Name + " "; t := spec.Type.(type) {
	case *ast.StructType:
		lines, fields = []string{start + "struct {"}, t.Fields
	case *ast.InterfaceType:
		lines, fields = []string{start + "interface {"}, t.Methods
	default:
		return []string{start + types.ExprString(t)}
	}
	for _, field := range fields.List {
		if len(field.Names) == 0 {
			lines = append(lines, types.ExprString(field.Type))
		}
		for _, name := range field.Names {
			if name.IsExported() {
				lines = append(lines, memberLine(name, field.Type))
			}
		}
	}
	return append(lines, "}")
}

func memberLine(name *ast.Ident, t ast.Expr) string {
	return name.Name + strings.TrimPrefix(" "+types.ExprString(t), " func")
}
