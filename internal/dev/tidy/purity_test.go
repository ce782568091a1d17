package tidy

import (
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// pure is the packages whose behaviour must depend on their inputs alone, so that a seed replays a run. So must every
// package below pureTree.
var pure = []string{
	"raft", "internal/lifecycle/datadir", "internal/base/uvarint", "internal/base/flow", "internal/health",
	"internal/protocol/lineage",
}

const (
	pureTree = "internal/host"
	// sortsLater sorts what it takes from a map only after it has released its lock, which the check cannot follow.
	sortsLater = "internal/host/discovery"
)

// withPureTree returns dirs and the packages below pureTree.
func withPureTree(src *source, dirs ...string) []string {
	dirs = slices.Clone(dirs)
	for _, p := range src.packages(notTest) {
		if isOrIsBelow(p.dir, pureTree) && p.dir != sortsLater {
			dirs = append(dirs, p.dir)
		}
	}
	return dirs
}

// bannedImports are trees of the standard library that a pure package may not import. raft does no I/O; host reaches
// files through vfs and peers through its transport, or the simulator could not replace them.
var bannedImports = map[string][]string{
	"raft":   {"context", "io", "os", "net", "log", "sync", "time"},
	pureTree: {"os", "net"},
}

// clockFuncs are the functions of package time that read or wait for the real clock.
var clockFuncs = []string{"Now", "Since", "Until", "After", "AfterFunc", "NewTimer", "NewTicker", "Tick", "Sleep"}

// seededFuncs are those of math/rand that do not draw from the global generator.
var seededFuncs = []string{"New", "NewSource", "NewZipf", "NewPCG", "NewChaCha8"}

// sorters take an iterator over a map and return something that no longer depends on the map's order.
var sorters = []string{"slices.Sorted", "slices.SortedFunc", "maps.Collect"}

func TestPurity(t *testing.T) {
	expectNone(t, checkPurity(t, loadModule(t), pure...))
}

func TestPurityPlanted(t *testing.T) {
	src := loadPlanted(t, "purity")
	expectPlanted(t, src, checkPurity(t, src, "raft"))
}

func filesOf(src *source, dirs ...string) (files []*file) {
	for _, f := range src.files {
		if slices.Contains(dirs, f.dir) && !f.test {
			files = append(files, f)
		}
	}
	return files
}

func checkPurity(t *testing.T, src *source, dirs ...string) (found []finding) {
	t.Helper()
	graph := newCallGraph(t, src)
	for _, dir := range withPureTree(src, dirs...) {
		p := graph.load(dir)
		for _, f := range filesOf(src, dir) {
			found = append(found, checkImports(src, f)...)
			if !isBuilt(src, f) { // it has no type information
				found = append(found, src.at(f.ast.Package, "%s may not depend on the platform or a build tag", dir))
				continue
			}
			v := &purityVisitor{callGraph: graph, pkg: p, name: path.Base(f.path)}
			ast.Walk(v, f.ast)
			found = append(found, v.found...)
		}
	}
	return found
}

func checkImports(src *source, f *file) (found []finding) {
	_, tree := layerOf(f.dir)
	for _, spec := range f.ast.Imports {
		p := importPath(spec)
		if inAny(p, bannedImports[tree]) {
			found = append(found, src.at(spec.Pos(),
				"%s may not import %s: it would no longer depend on its inputs alone", f.dir, p))
		}
	}
	return found
}

// purityVisitor checks one file.
type purityVisitor struct {
	*callGraph
	pkg    *types.Package
	name   string // of the file
	sorted map[ast.Node]bool
	found  []finding
}

func (v *purityVisitor) Visit(n ast.Node) ast.Visitor {
	switch n := n.(type) {
	case *ast.GoStmt:
		if v.name != "run.go" {
			v.add(n, "a goroutine may start only in a file named run.go")
		}
	case *ast.RangeStmt:
		if rangesOverMap(v.info.TypeOf(n.X)) {
			v.add(n, "the order of a map differs from run to run: range over a sorted slice")
		}
	case *ast.CallExpr:
		v.visitCall(n)
	case *ast.Ident:
		v.visitUse(n)
		v.visitIndirectUse(n)
	}
	return v
}

// visitCall records the map iterators that are passed directly to a function that sorts them.
func (v *purityVisitor) visitCall(n *ast.CallExpr) {
	if pkg, fun := v.used(calledIdent(n)); !slices.Contains(sorters, pkg+"."+fun) {
		return
	}
	for _, arg := range n.Args {
		if call, ok := ast.Unparen(arg).(*ast.CallExpr); ok {
			if v.sorted == nil {
				v.sorted = map[ast.Node]bool{}
			}
			v.sorted[calledIdent(call)] = true
		}
	}
}

func (v *purityVisitor) visitUse(n *ast.Ident) {
	pkg, fun := v.used(n)
	switch pkg {
	case "time":
		if slices.Contains(clockFuncs, fun) && !v.inShell() {
			v.add(n, "time.%s is the real clock: take the time as an argument", fun)
		}
	case "math/rand", "math/rand/v2":
		if !slices.Contains(seededFuncs, fun) {
			v.add(n, "rand.%s draws from the global generator: use one with a seed", fun)
		}
	case "crypto/rand", "hash/maphash":
		if !v.inShell() {
			v.add(n, "%s.%s differs from run to run", pkg, fun)
		}
	case "maps":
		if slices.Contains([]string{"Keys", "Values", "All"}, fun) && !v.sorted[n] {
			v.add(n, "maps.%s has the order of a map, which differs from run to run: sort it", fun)
		}
	}
}

// visitIndirectUse checks what n reaches, if it names something in another package of this module.
func (v *purityVisitor) visitIndirectUse(n *ast.Ident) {
	o := v.info.Uses[n]
	if o == nil || o.Pkg() == v.pkg || v.inShell() {
		return
	}
	if chain := v.impureChain(o, map[types.Object]bool{}); len(chain) > 1 { // visitUse checks direct uses
		v.add(n, "%s differs from run to run: take the time or a seeded generator as an argument",
			strings.Join(chain, " -> "))
	}
}

// inShell reports whether the file connects its package to the real environment, which the simulator replaces.
func (v *purityVisitor) inShell() bool { return v.name == "run.go" || v.name == "env.go" }

func (v *purityVisitor) add(n ast.Node, format string, args ...any) {
	v.found = append(v.found, v.src.at(n.Pos(), format, args...))
}

// used returns the import path and the name of the package-level function that n uses, regardless of import aliases.
// Both are empty if n is anything else.
func (v *purityVisitor) used(n *ast.Ident) (pkg, name string) {
	fun, ok := v.info.Uses[n].(*types.Func)
	if !ok || fun.Pkg() == nil || fun.Signature().Recv() != nil {
		return "", ""
	}
	return fun.Pkg().Path(), fun.Name()
}

// calledIdent returns the identifier of the called function, without package and type arguments, or nil.
func calledIdent(n *ast.CallExpr) *ast.Ident {
	fun := ast.Unparen(n.Fun)
	switch f := fun.(type) {
	case *ast.IndexExpr:
		fun = f.X
	case *ast.IndexListExpr:
		fun = f.X
	}
	switch f := fun.(type) {
	case *ast.SelectorExpr:
		return f.Sel
	case *ast.Ident:
		return f
	}
	return nil
}

// rangesOverMap reports whether a value of type t is a map, or, for a type parameter, can be one.
func rangesOverMap(t types.Type) bool {
	switch u := t.Underlying().(type) {
	case *types.Map:
		return true
	case *types.Interface: // the constraint of a type parameter
		for embedded := range u.EmbeddedTypes() {
			if rangesOverMap(embedded) {
				return true
			}
		}
	case *types.Union:
		for term := range u.Terms() {
			if rangesOverMap(term.Type()) {
				return true
			}
		}
	}
	return false
}

// exports returns an importer that reads the compiler's export data for the dependencies of the pure and the planted
// packages. It takes a tenth of a second; type-checking the standard library from source takes several.
func exports(t *testing.T, fset *token.FileSet) types.Importer {
	t.Helper()
	proctest.Require(t)
	files, err := exportFiles()
	if err != nil {
		t.Fatal(err)
	}
	return importer.ForCompiler(fset, "gc", func(p string) (io.ReadCloser, error) {
		name, ok := files[p]
		if !ok {
			return nil, fmt.Errorf("no export data of %s: does it compile?", p)
		}
		return os.Open(name)
	})
}

var exportFiles = sync.OnceValues(func() (map[string]string, error) {
	planted, err := load(filepath.Join("testdata", "purity"))
	if err != nil {
		return nil, err
	}
	args := []string{"list", "-e", "-export", "-deps", "-f", "{{if .Export}}{{.ImportPath}}\t{{.Export}}{{end}}"}
	needed := map[string]bool{}
	for _, f := range planted.files {
		for _, spec := range f.ast.Imports {
			if p := importPath(spec); !isOrIsBelow(p, modulePath) {
				needed[p] = true
			}
		}
	}
	args = append(args, slices.Sorted(maps.Keys(needed))...)
	for _, dir := range pure {
		args = append(args, "./"+dir)
	}
	args = append(args, "./"+pureTree+"/...")
	list := exec.Command("go", args...)
	list.Dir = "../../.."
	list.Env = append(list.Environ(), "GOWORK=off") // in a release's zip, go.work lists directories that are missing
	out, err := list.Output()
	if err != nil {
		var exit *exec.ExitError
		if errors.As(err, &exit) {
			err = fmt.Errorf("go list: %w: %s", err, exit.Stderr)
		}
		return nil, err
	}
	files := map[string]string{}
	for line := range strings.Lines(string(out)) {
		if p, name, ok := strings.Cut(strings.TrimSpace(line), "\t"); ok {
			files[p] = name
		}
	}
	return files, nil
})
