package root

import (
	"path/filepath"
	"regexp"
	"slices"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/serverflags"
	"github.com/spf13/cobra"
)

// etcdName matches the file names of etcd's server: etcd, etcd.exe, etcd3, etcd-3.7, etcd-v3.5.21-linux-amd64. It must
// not match etcdctl or etcdutl, or a script that calls a client would start a server.
var etcdName = regexp.MustCompile(`(?i)^etcd([-_.]?v?[0-9].*|\.exe)?$`)

func isEtcd(program string) bool { return etcdName.MatchString(filepath.Base(program)) }

// arguments returns the arguments for Run, given those of the process. Called as etcd, the program is "balsa server".
func arguments(argv []string) []string {
	if isEtcd(argv[0]) {
		return append([]string{"server"}, argv[1:]...)
	}
	return argv[1:]
}

// commandLine returns the arguments for cobra. Server flags without a command mean "balsa server": tools such as
// envtest take the path of an etcd binary, and pass it only flags.
func commandLine(root *cobra.Command, args []string) []string {
	server, _, _ := root.Find([]string{"server"})
	serversOwn := func(name string) bool { return root.Flags().Lookup(name) == nil }
	if slices.ContainsFunc(serverflags.OnlyFlags(server, args), serversOwn) {
		args = append([]string{"server"}, args...)
	}
	cmd, _, _ := root.Find(args) // cobra reports an error when it runs the command
	return serverflags.Normalize(cmd, args)
}
