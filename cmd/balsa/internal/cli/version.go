package cli

import (
	"runtime/debug"
	"strings"
)

// DevVersion is the version of a build from a checkout.
const DevVersion = "0.5.0-dev"

// buildVersion returns Balsa's version, given the one that the linker has set.
func buildVersion(linked string) string {
	if info, ok := debug.ReadBuildInfo(); ok {
		return installedVersion(linked, info.Main)
	}
	return linked
}

// installedVersion returns the module's version if go install has built it, and the linker has set none. Only a
// downloaded module has a checksum: in a checkout, the go command derives a pseudo-version from the commit.
func installedVersion(linked string, module debug.Module) string {
	if linked != DevVersion || module.Sum == "" {
		return linked
	}
	return strings.TrimPrefix(module.Version, "v")
}
