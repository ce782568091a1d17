// Package codetexts reads error texts and names from the repository's source, for tests of the manual. It imports none
// of that source, so a nested module can use it without the server's dependencies.
package codetexts

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// Variable stands for each part of a text that is known only at run time.
const Variable = "..."

const modulePath = "github.com/balsa-raft/balsa"

// Source is the repository's Go code.
type Source struct {
	T    testing.TB
	Root string // the repository's directory
}

// Sentinel is an exported error variable.
type Sentinel struct{ Name, Text string }

var (
	// servingTrees are the packages whose errors reach clients.
	servingTrees = []string{
		"internal/server/rpc", "internal/server/httpapi", "internal/server/member", "internal/server/listener",
		"internal/server/admit", "internal/server/authn", "internal/server/call", "internal/server/etcdapi",
	}

	// relayedFiles have errors without a prefix, whose texts the server passes on.
	relayedFiles = []string{
		"internal/server/etcdapi/concurrency/queue.go", "internal/server/rpc/election.go",
		"internal/server/rpc/lock.go", "internal/store/watch/stream.go",
	}
	// catchUpFile is the library's file with the error for a read at a member that has not caught up.
	catchUpFile = "internal/host/read_monotonic.go"

	clientError = regexp.MustCompile(`^(balsa|etcdserver): .*\w`)
	formatVerb  = regexp.MustCompile(`%[-+#.\d]*[a-z]`)
	metricName  = regexp.MustCompile(`^(balsa|etcd|grpc|os)_[a-z_]*[a-z]$`)
)

// ServerErrors returns the errors that the server sends to clients: those of etcd's package rpctypes that it uses, the
// texts of its own statuses, and each text that starts with "balsa: ". It misses a text that is all variable.
func (s Source) ServerErrors() []string {
	etcds := s.etcdErrors()
	var texts []string
	for _, file := range s.trees(relayedFiles...) {
		for name, value := range values(file) {
			call, ok := value.(*ast.CallExpr)
			if ok && qualifier(call.Fun) == "errors" && name != "ErrCompacted" { // the queue handles that one
				texts = append(texts, textOf(call.Args[0]))
			}
		}
	}
	for _, file := range append(s.trees(servingTrees...), s.trees(catchUpFile)...) {
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.SelectorExpr:
				if qualifier(n) == "rpctypes" && etcds[n.Sel.Name] != "" {
					texts = append(texts, etcds[n.Sel.Name])
				}
			case *ast.CallExpr:
				if qualifier(n.Fun) == "status" && len(n.Args) > 1 {
					text := textOf(n.Args[1])
					if !strings.HasPrefix(text, Variable) && text != "balsa: "+Variable {
						texts = append(texts, text)
					}
				}
			case *ast.BasicLit, *ast.BinaryExpr:
				if text := textOf(n.(ast.Expr)); clientError.MatchString(text) {
					texts = append(texts, text)
					return false // or the first operand would count as another text
				}
			}
			return true
		})
	}
	return sortedSet(texts)
}

// etcdErrors returns the texts of package rpctypes, by variable.
func (s Source) etcdErrors() map[string]string {
	list := exec.Command("go", "list", "-f", "{{.Dir}}", "go.etcd.io/etcd/api/v3/v3rpc/rpctypes")
	list.Dir = s.Root
	dir, err := list.Output()
	if err != nil {
		s.T.Fatalf("%v: %v", list, err)
	}
	texts := map[string]string{}
	for name, value := range values(s.parse(filepath.Join(strings.TrimSpace(string(dir)), "error.go"))) {
		if call, ok := value.(*ast.CallExpr); ok && qualifier(call.Fun) == "status" {
			texts[name] = textOf(call.Args[1])
		}
	}
	return texts
}

// LibraryErrors returns the sentinels of packages balsa and raft. The names of the second start with "raft.".
func (s Source) LibraryErrors() []Sentinel {
	var all []Sentinel
	for dir, prefix := range map[string]string{".": "", "raft": "raft."} {
		for _, file := range s.directory(dir) {
			for name := range values(file) {
				if strings.HasPrefix(name, "Err") {
					all = append(all, Sentinel{prefix + name, s.sentinelText(dir, name)})
				}
			}
		}
	}
	slices.SortFunc(all, func(a, b Sentinel) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// sentinelText follows aliases such as "ErrClosed = host.ErrClosed" to the call whose last argument is the text.
func (s Source) sentinelText(dir, name string) string {
	for _, file := range s.directory(dir) {
		switch value := values(file)[name].(type) {
		case *ast.CallExpr:
			return textOf(value.Args[len(value.Args)-1])
		case *ast.SelectorExpr:
			for _, spec := range file.Imports {
				imported, _ := strconv.Unquote(spec.Path.Value)
				if path.Base(imported) == qualifier(value) {
					return s.sentinelText(strings.TrimPrefix(imported, modulePath), value.Sel.Name)
				}
			}
		}
	}
	s.T.Fatalf("cannot find the text of %s in %s: teach sentinelText its form", name, dir)
	return ""
}

// Conditions returns the names of the conditions in which a member waits or exits.
func (s Source) Conditions() []string {
	var names []string
	for n := range ast.Preorder(s.parse(filepath.Join(s.Root, "internal/base/condition/kinds.go"))) {
		if spec, ok := n.(*ast.ValueSpec); ok && identifier(spec.Type) == "Kind" {
			names = append(names, textOf(spec.Values[0]))
		}
	}
	return sortedSet(names)
}

// Metrics returns the names of the server's metrics, without those that are always zero.
func (s Source) Metrics() []string {
	var names []string
	for _, file := range s.trees("internal/server/metrics", "internal/server/member/reports") {
		ast.Inspect(file, func(n ast.Node) bool {
			if literal, ok := n.(*ast.BasicLit); ok && metricName.MatchString(textOf(literal)) {
				names = append(names, textOf(literal))
			}
			function, ok := n.(*ast.FuncDecl)
			return !ok || function.Name.Name != "registerPlaceholders"
		})
	}
	return sortedSet(names)
}

// trees parses the named files, and those in and below the named directories, without tests.
func (s Source) trees(dirs ...string) (files []*ast.File) {
	for _, dir := range dirs {
		err := filepath.WalkDir(filepath.Join(s.Root, dir), func(name string, _ fs.DirEntry, err error) error {
			if isProduct(name) {
				files = append(files, s.parse(name))
			}
			return err
		})
		if err != nil {
			s.T.Fatal(err)
		}
	}
	return files
}

// directory parses one package, without its tests.
func (s Source) directory(dir string) (files []*ast.File) {
	names, _ := filepath.Glob(filepath.Join(s.Root, dir, "*.go"))
	for _, name := range names {
		if isProduct(name) {
			files = append(files, s.parse(name))
		}
	}
	return files
}

func isProduct(name string) bool {
	return strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go")
}

// parsed caches files by name. Each sentinel would otherwise parse package host again.
var parsed sync.Map

func (s Source) parse(name string) *ast.File {
	if file, ok := parsed.Load(name); ok {
		return file.(*ast.File)
	}
	file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
	if err != nil {
		s.T.Fatal(err)
	}
	parsed.Store(name, file)
	return file
}

// values returns the initializers of a file's top-level variables and constants, by name.
func values(file *ast.File) map[string]ast.Expr {
	all := map[string]ast.Expr{}
	for _, decl := range file.Decls {
		general, ok := decl.(*ast.GenDecl)
		if !ok {
			continue
		}
		for _, spec := range general.Specs {
			if value, ok := spec.(*ast.ValueSpec); ok && len(value.Values) > 0 {
				all[value.Names[0].Name] = value.Values[0]
			}
		}
	}
	return all
}

// textOf evaluates a string expression or a format as far as it is literal.
func textOf(x ast.Expr) string {
	switch x := x.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(x.Value); err == nil {
			return formatVerb.ReplaceAllString(text, Variable)
		}
	case *ast.BinaryExpr:
		if x.Op == token.ADD {
			return textOf(x.X) + textOf(x.Y)
		}
	}
	return Variable
}

// qualifier returns p for the expression p.Name, or else "".
func qualifier(x ast.Expr) string {
	if selector, ok := x.(*ast.SelectorExpr); ok {
		return identifier(selector.X)
	}
	return ""
}

func identifier(x ast.Expr) string {
	if name, ok := x.(*ast.Ident); ok {
		return name.Name
	}
	return ""
}

func sortedSet(texts []string) []string {
	slices.Sort(texts)
	return slices.Compact(texts)
}
