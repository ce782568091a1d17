package serve

import (
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/spf13/cobra"
)

// VersionCommand returns "balsa version".
func VersionCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Print the version",
		Args: cli.ArgCount(0, 0, "version"),
		Run:  func(*cobra.Command, []string) { PrintVersion(a) },
	}
}

// PrintVersion writes the versions. The first line is the one that etcd's tools look for.
func PrintVersion(a *cli.App) {
	fmt.Fprintf(a.Stdout, "etcd Version: %s\n", etcdapi.EtcdVersion)
	fmt.Fprintf(a.Stdout, "Balsa Version: %s\n", a.Version)
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				fmt.Fprintf(a.Stdout, "Git SHA: %s\n", s.Value)
			}
		}
	}
	fmt.Fprintf(a.Stdout, "Go Version: %s\nGo OS/Arch: %s/%s\n", runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
