package pages

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestErrorsTable: the manual's table has each error that the package exports, and no other.
func TestErrorsTable(t *testing.T) {
	const page = "docs/embed/errors-retries.md"
	text, err := os.ReadFile(filepath.Join(root, page))
	if err != nil {
		t.Fatal(err)
	}
	const head = "| Error | Returned by |"
	_, table, found := strings.Cut(string(text), head)
	if !found {
		t.Fatalf("%s has no table that begins with %q", page, head)
	}
	table, _, _ = strings.Cut(table, "\n\n")
	var shown []string
	for _, row := range regexp.MustCompile("(?m)^\\| `(\\w+)` ").FindAllStringSubmatch(table, -1) {
		shown = append(shown, row[1])
	}
	slices.Sort(shown)
	if exported := exportedErrors(t); !slices.Equal(shown, exported) {
		t.Errorf("the table has\n%v\nand package balsa has\n%v", shown, exported)
	}
}

// exportedErrors returns the names of the root package's exported errors and types of errors.
func exportedErrors(t *testing.T) []string {
	t.Helper()
	names := map[string]bool{}
	files, err := fs.Glob(os.DirFS(root), "*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, name), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		if file.Name.Name != "balsa" {
			continue // an external test
		}
		for _, d := range file.Decls {
			g, ok := d.(*ast.GenDecl)
			if !ok {
				continue
			}
			for _, s := range g.Specs {
				switch s := s.(type) {
				case *ast.ValueSpec:
					for _, n := range s.Names {
						names[n.Name] = strings.HasPrefix(n.Name, "Err")
					}
				case *ast.TypeSpec:
					names[s.Name.Name] = s.Name.IsExported() && strings.HasSuffix(s.Name.Name, "Error")
				}
			}
		}
	}
	maps.DeleteFunc(names, func(_ string, is bool) bool { return !is })
	return slices.Sorted(maps.Keys(names))
}
