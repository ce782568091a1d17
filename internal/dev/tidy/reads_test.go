package tidy

import (
	"go/ast"
	"maps"
	"slices"
	"strings"
	"testing"
)

// TestBoundedReads: no product reads a file or a stream into memory without a limit. The check is syntactic, so the
// limit must be in the same expression. A bufio.Scanner always has one.
func TestBoundedReads(t *testing.T) {
	found := checkReads(loadModule(t))
	for _, dir := range slices.Sorted(maps.Keys(forEmbedders)) {
		src, err := load("../../../" + dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range checkReads(src) {
			f.path = dir + "/" + f.path
			found = append(found, f)
		}
	}
	for path := range boundedElsewhere {
		if !slices.ContainsFunc(found, func(f finding) bool { return f.path == path }) {
			t.Errorf("%s no longer needs its entry in boundedElsewhere", path)
		}
	}
	expectNone(t, slices.DeleteFunc(found, func(f finding) bool { return boundedElsewhere[f.path] != "" }))
}

func TestBoundedReadsPlanted(t *testing.T) {
	src := loadPlanted(t, "reads")
	expectPlanted(t, src, checkReads(src))
}

var (
	// readOwnData lists the trees that support development, or show how to use the library.
	readOwnData = []string{
		"cmd/balsa/internal/clitest", "cmd/balsa/internal/drill", "cmd/balsa/internal/soak", "examples", "internal/dev",
		"internal/sim", "sim",
	}

	// boundedElsewhere says what bounds the reads of a file.
	boundedElsewhere = map[string]string{
		"cmd/balsa/internal/job/run_unix.go":          "the other end of the socket is this program",
		"cmd/balsa/internal/job/tree_linux.go":        "the kernel writes the files",
		"internal/server/undo/spool.go":               "it decodes its own temporary file, one change at a time",
		"internal/server/httpapi/gateway/body.go":     "each read of the body is counted and charged",
		"internal/server/platform/cgroup.go":          "the kernel writes the files",
		"internal/server/start/migration/protocol.go": "each message has a LimitedReader",
	}

	// limitedReaders are the functions whose result has a bounded size.
	limitedReaders = []string{
		"bounded.NewReader", "bytes.NewReader", "http.MaxBytesReader", "io.LimitReader", "io.NewSectionReader",
		"strings.NewReader",
	}
)

func checkReads(src *source) (found []finding) {
	for _, f := range src.files {
		if f.test || inAny(f.dir, readOwnData) {
			continue
		}
		for n := range ast.Preorder(f.ast) {
			if call, ok := n.(*ast.CallExpr); ok && isUnboundedRead(call) {
				found = append(found, src.at(n.Pos(), "%s has no limit: use package bounded", lastName(call.Fun)))
			}
		}
	}
	return found
}

func isUnboundedRead(call *ast.CallExpr) bool {
	if len(call.Args) == 0 {
		return false
	}
	switch pkg, name := qualified(call.Fun); pkg + "." + name {
	case "os.ReadFile":
		return !strings.HasPrefix(quotedText(call.Args[0]), "/proc/")
	case "fs.ReadFile", "tls.LoadX509KeyPair":
		return true
	case "io.ReadAll", "gob.NewDecoder", "json.NewDecoder", "xml.NewDecoder", "yaml.NewDecoder":
		return !isLimitedReader(call.Args[0])
	}
	_, isMethod := call.Fun.(*ast.SelectorExpr)
	return isMethod && slices.Contains([]string{"ReadBytes", "ReadString"}, lastName(call.Fun))
}

func isLimitedReader(x ast.Expr) bool {
	call, ok := x.(*ast.CallExpr)
	if !ok {
		return false
	}
	pkg, name := qualified(call.Fun)
	return slices.Contains(limitedReaders, pkg+"."+name)
}
