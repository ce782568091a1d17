package tidy

import (
	"slices"
	"strings"
	"testing"
)

// layer is one row of the table: a package, or with /... a tree of them.
type layer struct {
	path string
	// only, if not nil, names the packages of this module that may be imported. Otherwise all above may.
	only []string
	// thirdParty names the module trees that may be imported beside the standard library.
	thirdParty []string
	// tests names packages of this module that only the tests may import.
	tests []string
}

const (
	root       = "." // the package that embedders import
	grpc       = "google.golang.org/grpc"
	etcdAPI    = "go.etcd.io/etcd/api/v3"
	protobuf   = "google.golang.org/protobuf"
	prometheus = "github.com/prometheus"
	websocket  = "github.com/gorilla/websocket"
	pebble     = "github.com/cockroachdb/pebble/v2"
	cobra      = "github.com/spf13/cobra"
	pflag      = "github.com/spf13/pflag"
	yaml       = "go.yaml.in/yaml"
	program    = "cmd/balsa/internal/"
)

// commandImports are the third-party modules that the commands of the binary may import.
var commandImports = []string{grpc, etcdAPI, cobra, pflag, "github.com/dustin/go-humanize"}

// layers is who may import whom: a package may import only packages above it. It is a statement of policy: do not
// change it to fix a build. What it buys: the core can be simulated because nothing of the world is above it, an
// embedder downloads no third-party package, and kv proves that the root package is enough to build on.
var layers = []layer{
	{path: "internal/endpoint", only: []string{}},
	{path: "internal/errprefix", only: []string{}},
	{path: "internal/extsort", only: []string{}},
	{path: "internal/latency", only: []string{}},
	{path: "internal/lineage", only: []string{}},
	{path: "internal/loopback", only: []string{}},
	{path: "internal/memberfiles", only: []string{}},
	{path: "internal/must", only: []string{}},
	{path: "internal/rawsock", only: []string{}},
	{path: "internal/revtime"},
	{path: "internal/ratelog", only: []string{}},
	{path: "internal/memory", only: []string{}},
	{path: "internal/grpcmem", only: []string{"internal/memory"}, thirdParty: []string{grpc, protobuf, etcdAPI}},
	{path: "internal/shell", only: []string{}},
	{path: "internal/diagnosis", only: []string{"internal/shell"},
		thirdParty: []string{"github.com/dustin/go-humanize"}},
	{path: "internal/grpcjson", only: []string{}, thirdParty: []string{grpc, protobuf, "google.golang.org/genproto"}},
	{path: "internal/mutants", only: []string{}}, // breaks copies of the rooms
	{path: "internal/pages", only: []string{}},
	{path: "internal/released", only: []string{}},
	{path: "internal/script", only: []string{}},
	{path: "internal/tidy", only: []string{}},
	{path: "vfs", only: []string{"internal/must"}},
	{path: "vfs/vfstest", only: []string{"vfs"}}, // what every file system must pass
	{path: "internal/cancelfs", only: []string{"vfs"}},
	{path: "internal/nosyncfs", only: []string{"vfs"}},
	{path: "internal/stagefs", only: []string{"vfs"}},
	{path: "raft", only: []string{"internal/must"}},
	{path: "wire", only: []string{"internal/must", "raft"}},
	{path: "internal/batchsend", only: []string{"raft", "wire"}},
	{path: "internal/stamp", only: []string{"raft"}},
	{path: "trace"},
	{path: "recording", only: []string{"internal/must", "raft"}},
	{path: "vfs/memfs", only: []string{"internal/must", "vfs"}},
	{path: "transport/memnet", only: []string{}},
	{path: "internal/checkpoint", only: []string{"vfs", "raft"}, tests: []string{"vfs/memfs"}}, // ADR 22
	{path: "internal/pagecache", only: []string{}},
	{path: "internal/uvarint", only: []string{}},
	{path: "internal/archive", only: []string{"vfs", "raft", "wire", "internal/uvarint"}}, // ADR 30
	{path: "wal"},
	{path: "snapshot"},
	{path: "host/internal/queue", only: []string{"internal/must"}},
	{path: "host/internal/session", only: []string{"internal/must", "raft", "internal/uvarint"}},
	{path: "host/internal/datadir", only: []string{"internal/errprefix", "vfs", "raft", "internal/stamp"}},
	{path: "host"},
	{path: "certs", only: []string{}},                  // for embedders, too
	{path: "internal/long"},                            // for tests
	{path: "internal/papers", only: []string{"certs"}}, // for tests
	// transport satisfies host's interface without importing it.
	{path: "transport", only: []string{"internal/endpoint", "internal/must", "internal/ratelog", "internal/rawsock",
		"raft", "wire", "internal/batchsend", "internal/stamp"}, tests: []string{"certs", "transport/memnet"}},
	{path: "internal/recovery", only: []string{"internal/lineage", "vfs", "raft", "host"}},
	{path: "internal/arena", only: []string{}},
	{path: "internal/codec", only: []string{}},
	{path: root},
	{path: "internal/archiveurl", only: []string{"internal/must", root}, thirdParty: []string{"filippo.io/age",
		"github.com/minio/minio-go/v7", "github.com/klauspost/compress/zstd", "gopkg.in/ini.v1"}},
	{path: "internal/released/member", only: []string{root}},                          // built with each release
	{path: "balsatest", only: []string{"vfs", "vfs/memfs", "transport/memnet", root}}, // for embedders' own tests
	// The rooms of the simulator: each imports only those above it.
	{path: "sim/internal/loop", only: []string{}},
	{path: "sim/plan", only: []string{"raft", "host", "sim/internal/loop"}},
	{path: "sim/record"},
	{path: "sim/internal/cluster"},
	{path: "sim/internal/check"},
	{path: "sim/internal/operator"},
	{path: "sim/internal/client"},
	{path: "sim/internal/fault"},
	{path: "sim/internal/scene"},
	{path: "sim/internal/groups"},
	{path: "sim/internal/archives"},
	{path: "sim/internal/hand"},
	{path: "sim/internal/shrink", only: []string{"raft", "sim/plan", "sim/record"}},
	{path: "sim/internal/whole"},
	{path: "sim/guided"},
	{path: "sim"},
	{path: "internal/incident", only: []string{"raft", "recording", "sim/record"}},
	{path: "page/play", only: []string{"sim/guided", "sim/plan"}, tests: []string{"sim/record"}},
	{path: "page/play/wasm", only: []string{"page/play", "sim/guided"}}, // what a browser is given
	{path: "page", only: []string{}},
	{path: "page/live", only: []string{"page"}},
	{path: "auth", only: []string{}},
	{path: "kv", only: []string{root, "auth", "internal/memory", "internal/checkpoint", // an embedder
		"internal/extsort"},
		thirdParty: []string{"github.com/tidwall/btree"}, tests: []string{"vfs"}},
	{path: "internal/requests", only: []string{"kv"}, thirdParty: []string{etcdAPI}}, // etcd's, as kv has them
	{path: "internal/etcddata", only: []string{root, "auth", "kv", "internal/requests"},
		thirdParty: []string{etcdAPI, protobuf, "go.etcd.io/bbolt"}},
	{path: "backup", only: []string{"vfs", root, "auth", "kv", "internal/etcddata"}, // data in and out
		thirdParty: []string{grpc, etcdAPI, protobuf, "go.etcd.io/bbolt"}},
	{path: "watch", only: []string{root, "kv", "internal/memory"},
		thirdParty: []string{etcdAPI, protobuf}}, // its tests decode
	{path: "lease", only: []string{root, "kv"}},
	{path: "internal/concurrency", only: []string{}, thirdParty: []string{etcdAPI}}, // etcd's recipe for locks
	{path: "server/concurrencypb", only: []string{}, thirdParty: []string{protobuf}},
	{path: "internal/rights", only: []string{"server/concurrencypb"}, thirdParty: []string{grpc, etcdAPI, protobuf}},
	{path: "internal/randomcalls", only: []string{},
		thirdParty: []string{grpc, etcdAPI, protobuf, "github.com/gorilla/websocket"}},
	{path: "server/usagepb", only: []string{}, thirdParty: []string{protobuf}},
	{path: "server/audit", only: []string{}},
	{path: "server/internal/etcdapi", thirdParty: []string{grpc, etcdAPI, protobuf}},
	{path: "server/internal/logtail", only: []string{}},
	{path: "server/internal/resources", thirdParty: []string{"github.com/KimMachineGun/automemlimit"}},
	{path: "server/internal/rpcinfo", thirdParty: []string{grpc, etcdAPI}},
	{path: "server/internal/authn", thirdParty: []string{grpc, etcdAPI, "golang.org/x/crypto/bcrypt",
		"github.com/golang-jwt/jwt/v5"}},
	{path: "server/internal/clientlimit", thirdParty: []string{grpc, etcdAPI}},
	{path: "server/internal/listener", thirdParty: []string{grpc, etcdAPI, prometheus, websocket}},
	{path: "server/internal/membudget", thirdParty: []string{grpc, etcdAPI, prometheus}},
	{path: "server/internal/raftnode", thirdParty: []string{grpc, protobuf}},
	{path: "server/internal/nodetest"}, // for tests
	{path: "server/internal/ranges", thirdParty: []string{grpc, etcdAPI, protobuf}},
	{path: "server/internal/history"},
	{path: "server/internal/metrics", thirdParty: []string{grpc, etcdAPI, prometheus}},
	{path: "server/internal/auditing", thirdParty: []string{grpc, etcdAPI}},
	{path: "server/internal/usage", thirdParty: []string{etcdAPI, protobuf}},
	{path: "server/internal/gateway", thirdParty: []string{grpc, etcdAPI, protobuf, websocket,
		"github.com/grpc-ecosystem/grpc-gateway"}},
	{path: "server/internal/member", thirdParty: []string{grpc, etcdAPI, protobuf, prometheus}},
	{path: "server/internal/diagnostics", thirdParty: []string{grpc, protobuf}},
	{path: "server/internal/rpc", thirdParty: []string{grpc, etcdAPI, protobuf, "golang.org/x/crypto/bcrypt"}},
	{path: "server/internal/httpapi", thirdParty: []string{etcdAPI}},
	{path: "server", thirdParty: []string{grpc, etcdAPI, protobuf, "github.com/grpc-ecosystem/grpc-gateway",
		"github.com/prometheus", "github.com/gorilla/websocket", "github.com/KimMachineGun/automemlimit",
		"golang.org/x/crypto/bcrypt", "github.com/golang-jwt/jwt/v5"}},
	{path: "etcdtest", only: []string{"server"}, thirdParty: []string{grpc, etcdAPI}}, // for the tests of etcd clients
	// Programs choose the store on disk. Whatever stands above gets it from them, and is built without Pebble.
	{path: "kv/disk/diskfs", only: []string{"vfs"}, thirdParty: []string{pebble}},
	{path: "kv/disk", only: []string{root, "vfs", "internal/stagefs", "internal/checkpoint", "kv", "kv/disk/diskfs",
		"internal/nosyncfs", "internal/extsort"}, thirdParty: []string{pebble}},
	{path: "internal/migration"},
	{path: "internal/offline"},
	{path: "internal/restore"},
	{path: "internal/dial", only: []string{"internal/endpoint"}, thirdParty: []string{grpc}},
	{path: "server/bootstrap", thirdParty: []string{grpc, etcdAPI}}, // which member a server is when it starts
	{path: "internal/autorestore"},
	{path: program + "cli", only: []string{"vfs", "internal/shell"},
		thirdParty: []string{cobra, pflag, "golang.org/x/term"}},
	{path: program + "clitest", only: []string{"certs", program + "cli"}, thirdParty: []string{yaml}},
	{path: program + "logging", only: []string{program + "cli"}},
	{path: program + "systemd", only: []string{root, program + "cli"}},
	{path: program + "client", thirdParty: commandImports},
	{path: program + "settings", thirdParty: append([]string{yaml}, commandImports...)},
	{path: program + "pki", thirdParty: commandImports},
	{path: program + "serve", thirdParty: commandImports},
	{path: program + "dev", thirdParty: commandImports},
	{path: program + "keys", thirdParty: commandImports},
	{path: program + "users", thirdParty: append([]string{yaml}, commandImports...)},
	{path: program + "cluster", thirdParty: append([]string{"golang.org/x/term"}, commandImports...)},
	{path: program + "migrate", thirdParty: commandImports},
	{path: program + "snapshot", thirdParty: commandImports},
	{path: program + "undo", thirdParty: append([]string{protobuf}, commandImports...)},
	{path: program + "bench", thirdParty: commandImports},
	{path: program + "simulate", thirdParty: []string{cobra, pflag}},
	{path: program + "recorder", thirdParty: commandImports},
	{path: program + "root", thirdParty: []string{grpc, cobra}},
	{path: "cmd/balsa", only: []string{program + "cli", program + "root"}},
	{path: "cmd/balsa/e2e", thirdParty: append([]string{yaml}, commandImports...)},
	// What people copy imports what they can import.
	{path: "examples/counter", only: []string{root}},
	{path: "examples/jobs", only: []string{root}},
	{path: "examples/shards", only: []string{root}, tests: []string{"transport/memnet"}},
	{path: "examples/ledger", only: []string{root}, thirdParty: []string{"go.etcd.io/bbolt"}},
	{path: "test/api"},
}

// Tests may import, beside what their package may: the transcripts, the simulator, and these.
var (
	testPackages = []string{"internal/loopback", "internal/papers", "internal/released", "internal/rights",
		"internal/long", "internal/randomcalls", "internal/script", "vfs/vfstest", "vfs/memfs", "sim", "balsatest",
		program + "clitest"}
	testThirdParty = []string{"github.com/anishathalye/porcupine", "pgregory.net/rapid", "filippo.io/age"}
)

func TestLayers(t *testing.T) { expectNone(t, checkLayers(loadModule(t))) }

func TestLayersPlanted(t *testing.T) {
	src := loadPlanted(t, "layers")
	expectPlanted(t, src, checkLayers(src))
}

// TestLayersOrder: a row may name only rows above it, or the table would contradict itself. And it has packages.
func TestLayersOrder(t *testing.T) {
	files := loadModule(t).files
	for i, l := range layers {
		if !slices.ContainsFunc(files, func(f *file) bool { return inTree(f.dir, l.path) }) {
			t.Errorf("layers: there is no package %s", l.path)
		}
		for _, name := range l.only {
			if j := rowOf(name); j < 0 || j >= i {
				t.Errorf("layers: %s may not import %s, which is not above it", l.path, name)
			}
		}
	}
}

func checkLayers(src *source) (found []finding) {
	for _, f := range src.files {
		i := rowOf(f.dir)
		if i < 0 {
			found = append(found, src.at(f.ast.Package, "%s has no row in the layers of internal/tidy", f.dir))
			continue
		}
		for _, spec := range f.ast.Imports {
			p := importPath(spec)
			if !mayImport(i, f, p) {
				found = append(found, src.at(spec.Pos(),
					"%s may not import %s (see layers in internal/tidy)", f.dir, p))
			}
		}
	}
	return found
}

func mayImport(row int, f *file, p string) bool {
	l := layers[row]
	switch {
	case isOrIsBelow(p, modulePath):
		dir := strings.TrimPrefix(strings.TrimPrefix(p, modulePath), "/")
		if dir == "" {
			dir = root
		}
		if f.test && (dir == f.dir || slices.Contains(testPackages, dir) || slices.Contains(l.tests, dir)) {
			return true
		}
		if l.only != nil {
			return slices.Contains(l.only, dir)
		}
		above := rowOf(dir)
		return above >= 0 && above < row
	case p == "C":
		// Balsa builds without a C compiler. The binary may tune the malloc that Pebble uses if there is one: ADR 0021.
		return l.path == "cmd/balsa" && strings.HasPrefix(f.ast.Comments[0].List[0].Text, "//go:build cgo && ")
	case strings.Contains(strings.Split(p, "/")[0], "."):
		allowed := l.thirdParty
		if f.test {
			allowed = slices.Concat(allowed, testThirdParty)
		}
		return slices.ContainsFunc(allowed, func(tree string) bool { return isOrIsBelow(p, tree) })
	}
	return true // the standard library
}

// rowOf is the place of a folder in the table, or -1.
func rowOf(dir string) int {
	return slices.IndexFunc(layers, func(l layer) bool { return inTree(dir, l.path) })
}
