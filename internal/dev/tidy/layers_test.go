package tidy

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// layer is the rule for some trees of packages. A package belongs to the longest tree that contains its path.
type layer struct {
	trees []string
	// only, if not nil, lists the trees that the layer may import. Otherwise it may import all earlier layers. The
	// packages of one tree may always import each other.
	only []string
	// modules lists the third-party modules that the layer may import, and "testing" if it supports tests.
	modules []string
	// tests lists the later trees and the other modules that the layer's tests may import. All tests may import the
	// library, test support and testModules. Keep it short: go mod tidy in a user's module fetches what tests import.
	tests []string
	// exports, if not nil, lists the only packages of the layer that other layers may import.
	exports []string
}

// layers is the import order, lowest first. It is policy: do not change it to fix a build. It keeps I/O out of the
// core, third-party code out of the library, and test support out of the products.
var layers = slices.Concat(library, belowServer, server, aboveServer)

// library is the layers that link only the standard library.
var library = []layer{
	{trees: []string{base}},
	{trees: []string{"raft"}, only: []string{"internal/base/flow", "internal/base/must"}},
	{trees: []string{"vfs", "certs", "transport/memnet"}, only: []string{base}},
	{trees: []string{"trace", "internal/health", "internal/protocol", "internal/recording"},
		only: []string{base, "raft"}},
	{trees: []string{"recording"}, only: []string{"internal/recording"}},
	{trees: []string{"internal/storage"}, only: []string{base, "raft", "internal/protocol", "vfs"}},
	{trees: []string{"internal/network"}, only: []string{base, "raft", "internal/protocol"}},
	{trees: []string{"internal/lifecycle"}},
	{trees: []string{"internal/archive"}},
	{trees: []string{"internal/diagnosis"}},
	// The host reaches its peers through an interface, which the transport and the simulator implement.
	{trees: []string{"internal/host"},
		only: []string{base, "raft", "vfs", "trace", "internal/recording", "internal/protocol", "internal/storage",
			"internal/lifecycle", "internal/archive", "internal/health"},
		exports: []string{"internal/host", "internal/host/admission", "internal/host/discovery",
			"internal/host/hosterr", "internal/host/restoremethod"}},
	{trees: []string{"internal/recovery"}},
	{trees: []string{"internal/node"}},
	{trees: []string{root}},
	{trees: []string{"admin", "internal/sim"}},
	{trees: []string{"balsatest"}, modules: []string{"testing"}},
	{trees: []string{"sim"}, modules: []string{"testing"}},
}

// belowServer is the store, and what else the server needs and the library does not.
var belowServer = []layer{
	{trees: []string{"internal/page"}, only: []string{base, "internal/sim"}},
	{trees: []string{"internal/textfile"}, only: []string{base}, modules: []string{yaml, "golang.org/x/text"}},
	{trees: []string{"internal/archive/s3"}, modules: archiveModules, tests: []string{"internal/server/platform"}},
	{trees: []string{"internal/archive/archiveurl"}, modules: archiveModules, tests: []string{"internal/store"}},
	{trees: []string{"internal/budget"}, only: []string{}},
	{trees: []string{"internal/store"}, modules: []string{btree},
		only:  []string{base, "internal/budget", "internal/health", "internal/storage", root},
		tests: append([]string{"internal/store/disk", "internal/server/member/leases/renewal"}, etcdModules...)},
	{trees: []string{"internal/store/disk"}, modules: []string{pebble, s2},
		only: []string{base, "vfs", "internal/storage", "internal/health", root, "internal/budget", "internal/store"}},
}

// server has a layer for each directory of internal/server, and for each part of a member.
var server = serverLayers(
	"platform", "etcdapi", "call", "authn", "serverlog", "audit", "settings", "admit", "metrics", "listener",
	"certdir", "storemachine", "etcddata", "memberdir", "offline", "undo",
	"member/callctx", "member/part", "member/newhistory", "member/levels", "member/leases", "member/reads",
	"member/access", "member/alarms", "member/writes", "member/forward", "member/compaction", "member/membership",
	"member/backups", "member/reports", "member",
	"httpapi", "rpc", "instance", "loader", "start",
)

func serverLayers(dirs ...string) (all []layer) {
	for _, dir := range dirs {
		l := layer{trees: []string{"internal/server/" + dir}, modules: serverModules}
		if dir == "loader" {
			l.tests = []string{"internal/server/start"} // which joins the steps of a load
		}
		all = append(all, l)
	}
	return all
}

// aboveServer is the programs that start a server, and what supports their development.
var aboveServer = []layer{
	{trees: []string{"embed"}, modules: etcdModules},
	{trees: []string{"etcdtest"}, modules: []string{"testing"}, tests: serverModules},
	{trees: []string{"cmd"}, modules: commandModules},
	{trees: testSupport, modules: append([]string{"testing", btree}, commandModules...)},
	// The examples prove that the public packages are enough to build on.
	{trees: []string{"examples", "internal/dev/released/member"}, only: []string{root, "admin"},
		modules: []string{bbolt}},
	{trees: []string{"examples/embedded"}, only: []string{"embed"}, modules: etcdModules},
	{trees: []string{"test"}},
	{trees: []string{"test/server"}, tests: serverModules},
}

const (
	root = "." // the package that users import; as a tree it has no other package
	base = "internal/base"

	bbolt  = "go.etcd.io/bbolt"
	btree  = "github.com/tidwall/btree"
	yaml   = "go.yaml.in/yaml"
	pebble = "github.com/cockroachdb/pebble/v2"
	s2     = "github.com/klauspost/compress/s2" // Pebble links it anyway
)

var (
	testSupport = []string{"internal/dev", "cmd/balsa/internal/clitest"}

	etcdModules    = []string{"google.golang.org", "go.etcd.io/etcd/api/v3"} // gRPC, protobuf and etcd's messages
	archiveModules = []string{
		"filippo.io/age", "github.com/klauspost/compress/zstd", "github.com/minio/minio-go/v7", "gopkg.in/ini.v1",
	}
	serverModules = slices.Concat(etcdModules, []string{
		"github.com/KimMachineGun/automemlimit", "github.com/dustin/go-humanize", "github.com/golang-jwt/jwt/v5",
		"github.com/google/pprof/profile", "github.com/gorilla/websocket", "github.com/grpc-ecosystem/grpc-gateway",
		"github.com/prometheus", "golang.org/x/crypto/bcrypt", "golang.org/x/net/http2", "golang.org/x/text",
		yaml, bbolt,
	})
	commandModules = slices.Concat(archiveModules, serverModules, []string{
		"github.com/coreos/go-systemd/v22", "github.com/spf13", "golang.org/x/term",
	})
	testModules = []string{"testing", "filippo.io/age", "github.com/anishathalye/porcupine", "pgregory.net/rapid"}
)

func TestLayers(t *testing.T) {
	expectNone(t, checkLayers(loadModule(t)))
	for _, l := range library {
		if slices.ContainsFunc(slices.Concat(l.modules, l.tests), func(p string) bool { return p != "testing" }) {
			t.Errorf("layer %s is part of the library, which may link only the standard library", l.trees[0])
		}
	}
}

func TestLayersPlanted(t *testing.T) {
	src := loadPlanted(t, "layers")
	expectPlanted(t, src, checkLayers(src))
}

func checkLayers(src *source) (found []finding) {
	for _, f := range src.files {
		if i, _ := layerOf(f.dir); i < 0 {
			found = append(found, src.at(f.ast.Package, "%s is in no layer: move it below one", f.dir))
			continue
		}
		for _, spec := range f.ast.Imports {
			if !mayImport(f, spec) {
				found = append(found, src.at(spec.Pos(), "%s may not import %s: see internal/dev/tidy/layers_test.go",
					f.dir, importPath(spec)))
			}
		}
	}
	return found
}

func mayImport(f *file, spec *ast.ImportSpec) bool {
	p := importPath(spec)
	dir, own := ownDir(spec)
	isStandard := !strings.Contains(strings.Split(p, "/")[0], ".")
	i, _ := layerOf(f.dir)
	switch {
	case own:
		return mayImportOwn(f, dir)
	case p == "C":
		// Balsa builds without a C compiler. The binary may tune the malloc that Pebble uses if there is one: ADR 0021.
		return f.dir == "cmd/balsa" && strings.HasPrefix(f.ast.Comments[0].List[0].Text, "//go:build cgo && ")
	case isStandard && p != "testing":
		return true
	}
	return inAny(p, layers[i].modules) || f.test && inAny(p, slices.Concat(layers[i].tests, testModules))
}

// mayImportOwn reports whether a file may import the package of this module in dir.
func mayImportOwn(f *file, dir string) bool {
	from, fromTree := layerOf(f.dir)
	to, toTree := layerOf(dir)
	switch {
	case to < 0:
		return false
	case fromTree == toTree:
		return true
	case layers[to].exports != nil && !slices.Contains(layers[to].exports, dir):
		return false
	case f.test:
		return to <= from || to < len(library) || inAny(dir, testSupport) || inAny(dir, layers[from].tests)
	}
	return to < from && (layers[from].only == nil || inAny(dir, layers[from].only))
}

// layerOf returns the index of a directory's layer, or -1, and the tree that contains the directory.
func layerOf(dir string) (index int, tree string) {
	index = -1
	for i, l := range layers {
		for _, candidate := range l.trees {
			if isOrIsBelow(dir, candidate) && len(candidate) > len(tree) {
				index, tree = i, candidate
			}
		}
	}
	return index, tree
}

// ownDir returns the directory of an imported package, if it is in this module.
func ownDir(spec *ast.ImportSpec) (dir string, ok bool) {
	if importPath(spec) == modulePath {
		return root, true
	}
	return strings.CutPrefix(importPath(spec), modulePath+"/")
}

func inAny(p string, trees []string) bool {
	return slices.ContainsFunc(trees, func(tree string) bool { return isOrIsBelow(p, tree) })
}
