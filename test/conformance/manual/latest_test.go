package manual

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// TestLatestManualProcedures runs the procedures of the latest release's manual with the current binary. A procedure
// finds its blocks by their headings, so this runs the release's own TestManual. It leaves out "upgrade", which would
// build the release before that one.
func TestLatestManualProcedures(t *testing.T) {
	long.Test(t)
	cmd := exec.Command("go", "test", "-count=1", "-vet=off", "-v", "-run=^TestManual$", "-skip=^TestManual$/^upgrade$")
	source := released.LatestSource(t)
	cmd.Dir = filepath.Join(source, "test/conformance/manual")
	cmd.Env = append(cmd.Environ(), "GOWORK=off", proctest.BinaryVariable+"="+proctest.Balsa(t))
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	var breaks []string
	for _, failed := range regexp.MustCompile(`--- FAIL: TestManual/(\S+)`).FindAllSubmatch(out, -1) {
		breaks = append(breaks, string(failed[1]))
	}
	if len(breaks) == 0 && (err != nil || !regexp.MustCompile(`--- PASS: TestManual/`).Match(out)) {
		t.Fatalf("the release's test has not run to its end: %v", err)
	}
	released.Report(t, released.Procedures, breaks)
}
