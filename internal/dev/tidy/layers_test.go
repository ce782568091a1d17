package tidy

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// layer is the rule for one or more trees of packages. A package belongs to the longest tree that contains it.
//
// The packages under the top-level internal/ belong to no layer. Each must obey the order and the modules of every
// layer that links it, directly or through other such packages.
type layer struct {
	trees []string
	// only, if not nil, lists the trees that the layer may import. Otherwise it may import all earlier layers.
	only []string
	// modules lists the third-party modules that the layer may import.
	modules []string
	// tests lists the later trees that the layer's tests may import. All tests may import the layers up to sim, which
	// need no third-party module: go mod tidy in an embedder's module also fetches what the tests import.
	tests []string
}

const (
	root   = "." // the package that embedders import; as a tree it has no other package
	bbolt  = "go.etcd.io/bbolt"
	pebble = "github.com/cockroachdb/pebble/v2"
	s2     = "github.com/klauspost/compress/s2" // Pebble links it anyway
)

var (
	etcdModules   = []string{"google.golang.org", "go.etcd.io/etcd/api/v3"} // gRPC, protobuf and etcd's messages
	serverModules = slices.Concat(etcdModules, []string{
		"github.com/KimMachineGun/automemlimit", "github.com/dustin/go-humanize", "github.com/golang-jwt/jwt/v5",
		"github.com/google/pprof/profile", "github.com/gorilla/websocket", "github.com/grpc-ecosystem/grpc-gateway",
		"github.com/prometheus", "golang.org/x/crypto/bcrypt", "golang.org/x/net/http2", bbolt,
	})
	embedModules = slices.Concat(serverModules, []string{
		"filippo.io/age", "github.com/klauspost/compress/zstd", "github.com/minio/minio-go/v7", "go.yaml.in/yaml",
		"golang.org/x/text", "gopkg.in/ini.v1",
	})
	binaryModules = slices.Concat(embedModules, []string{
		"github.com/coreos/go-systemd/v22", "github.com/spf13", "golang.org/x/term",
	})
	// testModules may be imported by every test.
	testModules = []string{"filippo.io/age", "github.com/anishathalye/porcupine", "pgregory.net/rapid"}
)

// layers is the import order, lowest first. It is policy: do not change it to fix a build. It keeps I/O out of the
// core, third-party code out of the library, and Pebble out of programs that do not choose it.
var layers = []layer{
	{trees: []string{"raft"}, only: []string{"internal/base/flow", "internal/base/must"}},
	{trees: []string{"vfs", "certs", "auth"}, only: []string{"internal"}},
	{trees: []string{"wire", "trace", "recording"}, only: []string{"internal", "raft"}},
	// transport satisfies host's interface without importing it.
	{trees: []string{"transport"}, only: []string{"internal", "raft", "wire"}},
	{trees: []string{"wal", "snapshot"}, only: []string{"internal", "raft", "vfs", "wire"}},
	{trees: []string{"host"},
		only: []string{"internal", "raft", "vfs", "wire", "trace", "recording", "wal", "snapshot"}},
	{trees: []string{root}},
	{trees: []string{"balsatest"}},
	{trees: []string{"admin"}, only: []string{"internal", root}},
	{trees: []string{"sim"}},
	{trees: []string{"page"}, only: []string{"internal/base/manual", "sim"}},
	// The store and the examples prove that the root package is enough to build on.
	{trees: []string{"kv"}, only: []string{"internal", root, "auth"}, modules: []string{"github.com/tidwall/btree"},
		tests: []string{"internal/store/disk"}},
	{trees: []string{"examples", "internal/dev/released/member"}, only: []string{root, "admin"},
		modules: []string{bbolt}},
	{trees: []string{"lease"}, only: []string{root, "kv"}},
	{trees: []string{"watch"}, only: []string{"internal", root, "kv"}, modules: etcdModules},
	{trees: []string{"backup"}, modules: append([]string{bbolt}, etcdModules...)},
	{trees: []string{"server", "etcdtest"}, modules: serverModules, tests: []string{"internal/store/disk"}},
	{trees: []string{"internal/store/disk"}, only: []string{"internal", root, "vfs", "kv"}, modules: []string{pebble, s2}},
	{trees: []string{"embed"}, modules: embedModules},
	{trees: []string{"examples/embedded"}, only: []string{"embed"}, modules: etcdModules},
	{trees: []string{"cmd"}, modules: binaryModules},
	{trees: []string{"test"}},
}

func TestLayers(t *testing.T) {
	src := loadModule(t)
	expectNone(t, checkLayers(src))
	for _, l := range layers {
		for _, tree := range l.trees {
			if !slices.ContainsFunc(src.files, func(f *file) bool { return isOrIsBelow(f.dir, tree) }) {
				t.Errorf("layers: there is no tree %s", tree)
			}
		}
	}
}

func TestLayersPlanted(t *testing.T) {
	src := loadPlanted(t, "layers")
	expectPlanted(t, src, checkLayers(src))
}

func checkLayers(src *source) (found []finding) {
	for _, f := range src.files {
		if layerOf(f.dir) < 0 && !isShared(f.dir) {
			found = append(found, src.at(f.ast.Package, "%s is in no layer: put it under internal/", f.dir))
		}
	}
	for i := range layers {
		found = append(found, checkLayer(src, i)...)
	}
	return found
}

// checkLayer checks the imports of a layer's files, and of the shared packages that they link.
func checkLayer(src *source, i int) (found []finding) {
	queue := slices.DeleteFunc(slices.Clone(src.files), func(f *file) bool { return layerOf(f.dir) != i })
	linked := map[string]bool{}
	for ; len(queue) > 0; queue = queue[1:] {
		f := queue[0]
		for _, spec := range f.ast.Imports {
			dir, own := ownDir(spec)
			switch {
			case !mayImport(i, f, spec):
				found = append(found, src.at(spec.Pos(), "layer %s may not link %s (see layers in internal/dev/tidy)",
					layers[i].trees[0], importPath(spec)))
			case own && isShared(dir) && !f.test && !linked[dir]:
				linked[dir] = true
				queue = append(queue, sharedFiles(src, i, dir)...)
			}
		}
	}
	return found
}

// sharedFiles returns the files of a shared package that must obey a layer which links the package. The parts of the
// server that package server links also have the same rule for their tests.
func sharedFiles(src *source, i int, dir string) []*file {
	includesTests := i == layerOf("server") && roleOf(dir) == serverPart
	return slices.DeleteFunc(slices.Clone(src.files), func(f *file) bool {
		return f.dir != dir || f.test && !includesTests
	})
}

func mayImport(i int, f *file, spec *ast.ImportSpec) bool {
	l, p := layers[i], importPath(spec)
	switch dir, own := ownDir(spec); {
	case own && f.test:
		return layerOf(dir) <= max(i, layerOf("sim")) || inAny(dir, l.tests)
	case own && layerOf(dir) == i:
		return true
	case own && (layerOf(dir) > i || layerOf(dir) < 0 && !isShared(dir)):
		return false
	case own:
		return l.only == nil || layerOf(f.dir) < 0 || inAny(dir, l.only)
	case p == "C":
		// Balsa builds without a C compiler. The binary may tune the malloc that Pebble uses if there is one: ADR 0021.
		return f.dir == "cmd/balsa" && strings.HasPrefix(f.ast.Comments[0].List[0].Text, "//go:build cgo && ")
	case p == "testing":
		return f.test || !isShared(f.dir) // such a package supports tests, and only they may import it
	case strings.Contains(strings.Split(p, "/")[0], "."):
		return inAny(p, l.modules) || f.test && inAny(p, testModules)
	}
	return true // the standard library
}

// ownDir returns the directory of an imported package, if it is in this module.
func ownDir(spec *ast.ImportSpec) (dir string, ok bool) {
	if importPath(spec) == modulePath {
		return root, true
	}
	return strings.CutPrefix(importPath(spec), modulePath+"/")
}

func isShared(dir string) bool { return isOrIsBelow(dir, "internal") }

func inAny(p string, trees []string) bool {
	return slices.ContainsFunc(trees, func(tree string) bool { return isOrIsBelow(p, tree) })
}

// layerOf returns the index of a directory's layer, or -1.
func layerOf(dir string) int {
	index, longest := -1, 0
	for i, l := range layers {
		for _, tree := range l.trees {
			if isOrIsBelow(dir, tree) && len(tree) > longest {
				index, longest = i, len(tree)
			}
		}
	}
	return index
}
