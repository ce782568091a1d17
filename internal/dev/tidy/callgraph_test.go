package tidy

import (
	"go/ast"
	"go/build"
	"go/types"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// harmlessClockUsers use the real clock in a way that cannot change a run.
var harmlessClockUsers = []string{
	"(*" + modulePath + "/internal/storage/wal.Log).readClock", // measures latency for Options.Took
	"(*" + modulePath + "/internal/recording.Core).Record",     // dates a recording
	"(*" + modulePath + "/internal/recording.Core).record",     // delays a panic, so that its recording is flushed
}

// callGraph finds the functions of this module that reach the real clock or global randomness. It follows every
// mention of a function, a concrete method or an initialized package-level variable. It does not follow interfaces and
// function values that are passed in: those are what the simulator replaces.
type callGraph struct {
	t        *testing.T
	src      *source
	standard types.Importer
	info     *types.Info
	packages map[string]*types.Package
	bodies   map[types.Object]ast.Node
}

func newCallGraph(t *testing.T, src *source) *callGraph {
	return &callGraph{
		t: t, src: src, standard: exports(t, src.fset),
		info: &types.Info{
			Defs:  map[*ast.Ident]types.Object{},
			Uses:  map[*ast.Ident]types.Object{},
			Types: map[ast.Expr]types.TypeAndValue{},
		},
		packages: map[string]*types.Package{},
		bodies:   map[types.Object]ast.Node{},
	}
}

// Import implements types.Importer. It checks this module's packages from source, because export data has no bodies.
func (g *callGraph) Import(p string) (*types.Package, error) {
	if dir, ok := strings.CutPrefix(p, modulePath+"/"); ok {
		return g.load(dir), nil
	}
	return g.standard.Import(p)
}

// load adds a package and its dependencies to the graph.
func (g *callGraph) load(dir string) *types.Package {
	if p, ok := g.packages[dir]; ok {
		return p
	}
	var trees []*ast.File
	for _, f := range filesOf(g.src, dir) {
		if isBuilt(g.src, f) {
			trees = append(trees, f.ast)
		}
	}
	if len(trees) == 0 {
		g.t.Fatalf("%s has no Go files: is it still there?", dir)
	}
	config := types.Config{Importer: g}
	p, err := config.Check(modulePath+"/"+dir, g.src.fset, trees, g.info)
	if err != nil {
		g.t.Fatalf("%s does not compile: %v", dir, err)
	}
	g.packages[dir] = p
	for _, tree := range trees {
		ast.Inspect(tree, g.declare)
	}
	return p
}

// isBuilt reports whether the build constraints include f on this platform.
func isBuilt(src *source, f *file) bool {
	ok, err := build.Default.MatchFile(filepath.Join(src.root, f.dir), path.Base(f.path))
	return ok && err == nil
}

func (g *callGraph) declare(n ast.Node) (descend bool) {
	switch n := n.(type) {
	case *ast.FuncDecl:
		g.bodies[g.info.Defs[n.Name]] = n
		return false
	case *ast.ValueSpec:
		for _, name := range n.Names {
			g.bodies[g.info.Defs[name]] = n
		}
		return false
	}
	return true
}

// impureChain returns the names on a path from o to the real clock or global randomness, or nil if there is none.
func (g *callGraph) impureChain(o types.Object, seen map[types.Object]bool) (chain []string) {
	if fun, ok := o.(*types.Func); ok {
		if slices.Contains(harmlessClockUsers, fun.FullName()) {
			return nil
		}
		o = fun.Origin() // an instantiated method has no declaration of its own
	}
	if isImpure(o) {
		return []string{qualifiedName(o)}
	}
	if seen[o] || g.bodies[o] == nil {
		return nil
	}
	seen[o] = true
	for n := range ast.Preorder(g.bodies[o]) {
		id, ok := n.(*ast.Ident)
		if !ok || g.info.Uses[id] == nil {
			continue
		}
		rest := g.impureChain(g.info.Uses[id], seen)
		if rest != nil {
			return append([]string{qualifiedName(o)}, rest...)
		}
	}
	return nil
}

// isImpure reports whether o is a source of real time or global randomness in the standard library.
func isImpure(o types.Object) bool {
	if o.Pkg() == nil || o.Parent() != o.Pkg().Scope() {
		return false
	}
	_, isFunc := o.(*types.Func)
	switch o.Pkg().Path() {
	case "time":
		return slices.Contains(clockFuncs, o.Name())
	case "context":
		return strings.HasPrefix(o.Name(), "WithTimeout") || strings.HasPrefix(o.Name(), "WithDeadline")
	case "math/rand", "math/rand/v2":
		return isFunc && !slices.Contains(seededFuncs, o.Name())
	case "crypto/rand":
		return true
	case "hash/maphash":
		return isFunc
	}
	return false
}

func qualifiedName(o types.Object) string { return o.Pkg().Name() + "." + o.Name() }
