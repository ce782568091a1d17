package released

import (
	"flag"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/checkout"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

var apidiff = flag.String("apidiff", "", "path of the program apidiff, for TestLatestAPI")

// documented are the packages that the latest release's manual shows, by the directory of their module.
var documented = map[string][]string{
	".": {".", "admin", "balsatest", "certs", "embed", "etcdtest", "raft", "recording", "sim", "trace",
		"transport/memnet", "vfs", "vfs/memfs"},
	"balsaprom": {"."},
	"hashicorp": {".", "importer"},
}

// TestLatestAPI: the documented packages have no incompatible change since the latest release.
func TestLatestAPI(t *testing.T) {
	if *apidiff == "" {
		t.Skip("needs apidiff: run bash .ci/api")
	}
	var breaks []string
	for module, packages := range documented {
		for _, pkg := range packages {
			for line := range strings.Lines(incompatibleChanges(t, module, pkg)) {
				change := strings.TrimSpace(strings.TrimPrefix(line, "- "))
				if !isMove(change) {
					breaks = append(breaks, path.Join("balsa", module, pkg)+" "+change)
				}
			}
		}
	}
	slices.Sort(breaks)
	Report(t, API, breaks)
}

// incompatibleChanges returns what apidiff prints for one package.
func incompatibleChanges(t *testing.T, module, pkg string) string {
	r, source := Latest(t), LatestSource(t)
	name := path.Join("github.com/balsa-raft/balsa", module, pkg)
	old := Cached(t, r.Name+"-"+r.buildKey(t, *apidiff+" "+name), "api", func(file string) {
		if _, err := checkout.Output(filepath.Join(source, module), *apidiff, "-w", file, name); err != nil {
			t.Fatal(err)
		}
	})
	changes, err := checkout.Output(filepath.Join(proctest.Repository(t), module), *apidiff, "-incompatible", old, name)
	if err != nil {
		t.Fatal(err)
	}
	return changes
}

var (
	changedType = regexp.MustCompile(`: changed from (.*) to (.*)$`)
	ownPackage  = regexp.MustCompile(`github\.com/balsa-raft/balsa[\w/]*\.`)
)

// isMove reports whether a change only says that a type has moved to another of Balsa's packages. A program names such
// a type by an alias in a documented package, and apidiff reports it if that is removed.
func isMove(change string) bool {
	types := changedType.FindStringSubmatch(ownPackage.ReplaceAllString(change, ""))
	return types != nil && types[1] == types[2]
}

func TestIsMove(t *testing.T) {
	const own = "github.com/balsa-raft/balsa/"
	for change, want := range map[string]bool{
		"F: changed from func(" + own + "host.A) to func(" + own + "internal/host.A)": true,
		"F: changed from func(A) to func(" + own + "internal/node.A)":                 true,
		"F: changed from func(" + own + "host.A) to func(" + own + "host.B)":          false,
		"F: changed from io.Reader to bufio.Reader":                                   false,
		"F: removed": false,
	} {
		if got := isMove(change); got != want {
			t.Errorf("%s: got %t", change, got)
		}
	}
}
