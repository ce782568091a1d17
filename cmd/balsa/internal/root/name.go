package root

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/serverflags"
	"github.com/balsa-raft/balsa/internal/base/lazyregexp"
	"github.com/spf13/cobra"
)

// etcdName matches the file names of etcd's binaries: etcd, etcd.exe, etcd3, etcdctl-3.7, etcdutl-v3.5.21-linux-amd64.
var etcdName = lazyregexp.New(`^(etcd|etcdctl|etcdutl)([-_.]?v?[0-9].*|\.exe)?$`)

// standsInFor returns which of etcd's binaries the program is named after, or "".
func standsInFor(program string) string {
	if found := etcdName().FindStringSubmatch(strings.ToLower(filepath.Base(program))); found != nil {
		return found[1]
	}
	return ""
}

func isEtcd(program string) bool { return standsInFor(program) == "etcd" }

// arguments returns the arguments for Run, given those of the process. Called as etcd, the program is "balsa server".
func arguments(argv []string) []string {
	if isEtcd(argv[0]) {
		return append([]string{"server"}, argv[1:]...)
	}
	return argv[1:]
}

// commandLine returns the tree and the arguments for cobra. Server flags without a command mean "balsa server": tools
// such as envtest take the path of an etcd binary, and pass it only flags.
func commandLine(a *cli.App, args []string) (*cobra.Command, []string) {
	serversOwn := func(name string) bool { return newRoot(a).Flags().Lookup(name) == nil }
	if slices.ContainsFunc(serverflags.OnlyFlags(args), serversOwn) {
		args = append([]string{"server"}, args...)
	}
	root := treeFor(a, args)
	cmd, _, _ := root.Find(args) // cobra reports an error when it runs the command
	return root, serverflags.Normalize(cmd, args)
}
