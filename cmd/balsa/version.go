package main

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/balsa-raft/balsa/server"
	"github.com/spf13/cobra"
)

// devVersion is the version of a build from a checkout.
const devVersion = "0.3.0-dev"

// version is Balsa's own; a release is built with -ldflags "-X main.version=...".
var version = devVersion

func init() {
	if info, ok := debug.ReadBuildInfo(); ok {
		version = installedVersion(version, info.Main)
	}
}

// installedVersion returns the module's version if go install has built it, and the linker has set none. Only a
// downloaded module has a checksum: in a checkout, the go command derives a pseudo-version from the commit.
func installedVersion(linked string, module debug.Module) string {
	if linked != devVersion || module.Sum == "" {
		return linked
	}
	return strings.TrimPrefix(module.Version, "v")
}

func (a *app) versionCommand() *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Print the version",
		Args: argCount(0, 0, "version"),
		Run:  func(*cobra.Command, []string) { a.printVersion() },
	}
}

// printVersion writes the versions. The first line is the one that etcd's tools look for.
func (a *app) printVersion() {
	fmt.Fprintf(a.stdout, "etcd Version: %s\n", server.EtcdVersion)
	fmt.Fprintf(a.stdout, "Balsa Version: %s\n", version)
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				fmt.Fprintf(a.stdout, "Git SHA: %s\n", s.Value)
			}
		}
	}
	fmt.Fprintf(a.stdout, "Go Version: %s\nGo OS/Arch: %s/%s\n", runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
