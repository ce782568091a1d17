// Command balsa runs a Balsa server, and is a client for Balsa and etcd. It also has a benchmark, a simulator and a
// recorder. "balsa --help" lists the commands, and docs/reference/cli.md describes them.
//
// The commands are in the packages under internal; package root assembles them. The tests in e2e run the whole program.
package main

import (
	"os"
	_ "time/tzdata" // the images have no zoneinfo, so --time would silently ignore TZ

	"github.com/balsa-raft/balsa/cmd/balsa/internal/root"
	"github.com/balsa-raft/balsa/internal/base/buildinfo"
)

// version is set in a release build with -ldflags "-X main.version=...".
var version = buildinfo.DevVersion

func main() { os.Exit(root.Main(version)) }
