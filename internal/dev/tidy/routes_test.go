package tidy

import (
	"go/ast"
	"go/token"
	"go/types"
	"os"
	"path"
	"strconv"
	"strings"
	"testing"
)

// routesTest checks that the current server serves the listed paths that each release served.
const routesTest = "test/server/released_routes_test.go"

// routeDirs are the packages that register HTTP paths.
var routeDirs = []string{"internal/server/instance", "internal/server/httpapi"}

// TestRoutes: a path that is not in that list could disappear unnoticed in the next release.
func TestRoutes(t *testing.T) {
	listed, err := os.ReadFile("../../../" + routesTest)
	if err != nil {
		t.Fatal(err)
	}
	found, n := checkRoutes(loadModule(t), string(listed))
	expectNone(t, found)
	if n == 0 {
		t.Error("found no HTTP paths in the server")
	}
}

func TestRoutesPlanted(t *testing.T) {
	src := loadPlanted(t, "routes")
	const listed = `"/", "/version", "/health?serializable=true", "/v3/kv/put", "/debug/pprof/", "/debug/pprof/heap"`
	found, _ := checkRoutes(src, listed)
	expectPlanted(t, src, found)
}

// checkRoutes finds the HTTP paths that the server serves and that are not listed. n is the total number of paths.
func checkRoutes(src *source, listed string) (found []finding, n int) {
	for _, f := range filesOf(src, routeDirs...) {
		ast.Inspect(f.ast, func(node ast.Node) bool {
			for _, text := range routesOf(node) {
				n++
				if route, _ := strconv.Unquote(text.Value); !isListed(route, listed) {
					found = append(found, src.at(text.Pos(), "%s does not list %s", routesTest, route))
				}
			}
			return true
		})
	}
	return found, n
}

// routesOf returns the paths in mux.Handle("/path", ...), mux.HandleFunc("/path", ...) and
// map[string]http.HandlerFunc{"/path": ...}.
func routesOf(n ast.Node) (routes []*ast.BasicLit) {
	var texts []ast.Expr
	switch n := n.(type) {
	case *ast.CallExpr:
		name := calledIdent(n)
		if len(n.Args) == 2 && name != nil && (name.Name == "Handle" || name.Name == "HandleFunc") {
			texts = n.Args[:1]
		}
	case *ast.CompositeLit:
		table, ok := n.Type.(*ast.MapType)
		if !ok || types.ExprString(table.Value) != "http.HandlerFunc" {
			return nil
		}
		for _, row := range n.Elts {
			if row, ok := row.(*ast.KeyValueExpr); ok {
				texts = append(texts, row.Key)
			}
		}
	}
	for _, text := range texts {
		if literal, ok := text.(*ast.BasicLit); ok && literal.Kind == token.STRING {
			routes = append(routes, literal)
		}
	}
	return routes
}

// isListed reports whether a route is listed. A subtree, which ends with a slash, matches any listed path below it, and
// a listed subtree covers its paths.
func isListed(route, listed string) bool {
	if strings.HasSuffix(route, "/") {
		return strings.Contains(listed, `"`+route)
	}
	tree := strings.TrimSuffix(path.Dir(route), "/") + "/"
	return strings.Contains(listed, `"`+route+`"`) || strings.Contains(listed, `"`+route+`?`) ||
		tree != "/" && strings.Contains(listed, `"`+tree+`"`)
}
