package recording

import (
	"fmt"
	"runtime/debug"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/buildinfo"
)

// releaseSeparator precedes Balsa's version in head.Program. 0.7.0 and earlier recorded only the main module's version,
// which is an application's own, or "(devel)".
const releaseSeparator = " balsa/"

// ownProgram returns head.Program for this binary, such as "v1.2.3 balsa/0.8.0".
func ownProgram() string {
	var mainVersion string
	if info, ok := debug.ReadBuildInfo(); ok {
		mainVersion = info.Main.Version
	}
	return mainVersion + releaseSeparator + buildinfo.Release()
}

func ownRelease() string { return head{Program: ownProgram()}.release() }

// release names the release that has recorded the part.
func (h head) release() string {
	_, version, ok := strings.Cut(h.Program, releaseSeparator)
	if !ok {
		return "Balsa 0.7.0 or earlier"
	}
	return fmt.Sprintf("Balsa %.80s", version)
}

func (h head) mainVersion() string {
	version, _, _ := strings.Cut(h.Program, releaseSeparator)
	return version
}
