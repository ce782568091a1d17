package tidy

import (
	"go/ast"
	"regexp"
	"slices"
	"testing"
)

// TestPortability: these calls compile for Windows, and do something else there.
func TestPortability(t *testing.T) { expectNone(t, checkPortability(loadModule(t))) }

func TestPortabilityPlanted(t *testing.T) {
	src := loadPlanted(t, "portability")
	expectPlanted(t, src, checkPortability(src))
}

var (
	// notForWindows matches the files that are not built for it.
	notForWindows = regexp.MustCompile(`_(linux|darwin|unix|flock)\.go$`)
	// needNoWindows lists the trees that do not use the operating system's files, or only support development.
	needNoWindows = []string{
		"cmd/balsa/internal/clitest", "cmd/balsa/internal/drill", "examples", "internal/dev", "internal/sim", "sim",
		"vfs/memfs",
	}
	// implementPortability lists what others must call instead, and a probe that works only on Linux.
	implementPortability = []string{"internal/base/oserr", "internal/base/osfile", "internal/base/dirpin/mount.go"}
	// haveOtherPaths lists the files whose paths are those of URLs, objects, gRPC methods or cgroups.
	haveOtherPaths = []string{
		"internal/archive/segment.go", "internal/network/endpoint/endpoint.go",
		"internal/archive/s3/config.go", "internal/server/serverlog/serverlog.go",
		"internal/archive/archiveurl/opener.go", "internal/server/audit/auditor.go",
		"internal/server/platform/cgroup.go", "internal/server/metrics/usage/slowlog.go",
	}
	// sameOnWindows lists the errors that need no translation. Windows has no limit like ENFILE, and osfile returns
	// EISDIR itself.
	sameOnWindows = []string{"EISDIR", "ENFILE"}
)

func checkPortability(src *source) (found []finding) {
	for _, f := range src.files {
		isExempt := inAny(f.dir, needNoWindows) || inAny(f.path, implementPortability)
		if f.test || isExempt || notForWindows.MatchString(f.path) {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok {
				if advice := unportable(f, call); advice != "" {
					found = append(found, src.at(n.Pos(), "%s", advice))
				}
			}
			return true
		})
	}
	return found
}

// unportable returns what to call instead, or "".
func unportable(f *file, call *ast.CallExpr) string {
	pkg, name := qualified(call.Fun)
	switch {
	case pkg == "os" && slices.Contains([]string{"Remove", "RemoveAll", "Rename"}, name):
		return "on Windows this fails while a scanner holds the file: use osfile." + name
	case pkg == "path" && slices.Contains([]string{"Base", "Clean", "Dir", "Join"}, name):
		if !slices.Contains(haveOtherPaths, f.path) {
			return "on Windows this misreads a file name with backslashes: use fspath." + name
		}
	case pkg == "errors" && name == "Is":
		targetPkg, target := qualified(call.Args[1])
		if targetPkg == "syscall" && !slices.Contains(sameOnWindows, target) {
			return "Windows has another code for " + target + ": use package oserr"
		}
	}
	return ""
}

// qualified splits an expression such as os.Remove.
func qualified(e ast.Expr) (pkg, name string) {
	selector, ok := e.(*ast.SelectorExpr)
	if !ok {
		return "", ""
	}
	if x, ok := selector.X.(*ast.Ident); ok {
		return x.Name, selector.Sel.Name
	}
	return "", ""
}
