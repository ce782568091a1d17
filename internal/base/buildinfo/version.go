// Package buildinfo finds Balsa's version, in its own binary and in an application's.
package buildinfo

import (
	"cmp"
	"runtime/debug"
	"strings"
)

// DevVersion is the version of a build from a checkout.
const DevVersion = "0.9.0-dev"

const modulePath = "github.com/balsa-raft/balsa"

// Release returns the release that this source code is, or will be. Unlike Version, no build can change it.
func Release() string { return strings.TrimSuffix(DevVersion, "-dev") }

// Version returns Balsa's version, given the one that the linker has set.
func Version(linked string) string {
	if info, ok := debug.ReadBuildInfo(); ok {
		return installedVersion(linked, ownModule(info))
	}
	return linked
}

// ownModule returns Balsa's module. In an application that is a dependency, and not the main module.
func ownModule(info *debug.BuildInfo) debug.Module {
	for _, m := range append([]*debug.Module{&info.Main}, info.Deps...) {
		if m.Path == modulePath {
			return *cmp.Or(m.Replace, m)
		}
	}
	return debug.Module{}
}

// installedVersion returns the module's version if go install has built it, and the linker has set none. Only a
// downloaded module has a checksum: in a checkout, the go command derives a pseudo-version from the commit.
func installedVersion(linked string, module debug.Module) string {
	if linked != DevVersion || module.Sum == "" {
		return linked
	}
	return strings.TrimPrefix(module.Version, "v")
}
