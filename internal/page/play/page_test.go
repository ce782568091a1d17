package play

import (
	"net/url"
	"os"
	"path/filepath"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

// TestFrames: in seeded random walks over the page's controls, every way to reach a position gives the same frame:
// playing at any speed, stepping, jumping, acting in the past, and opening the link that the page then shows.
func TestFrames(t *testing.T) {
	t.Parallel()
	committed.check(t, "frames.mjs", "PLAYGROUND_SEEDS=5")
}

// TestCaptionsAndTasks: the frame in which a story's caption appears shows what the caption claims, and the controls
// on the screen suffice for the story's task.
func TestCaptionsAndTasks(t *testing.T) {
	t.Parallel()
	committed.check(t, "stories.mjs", "PLAYGROUND_WAIT_MS=0")
}

// TestPageWithCurrentCode: the same holds with the binary that the next release will commit, with more seeds, and for a
// user who starts a task late.
func TestPageWithCurrentCode(t *testing.T) {
	long.Test(t)
	current := buildWasm(t)
	current.check(t, "frames.mjs", "PLAYGROUND_SEEDS=30")
	current.check(t, "stories.mjs", "PLAYGROUND_WAIT_MS=0")
	current.check(t, "stories.mjs", "PLAYGROUND_WAIT_MS=5000")
}

// check runs a script of testdata, which tests the page's modules with this build.
func (w wasm) check(t *testing.T, script, setting string) {
	t.Helper()
	// Go's test cache notices a change only in the files that the test's own process reads.
	for _, dir := range []string{"testdata", "../static"} {
		if _, err := os.ReadDir(dir); err != nil {
			t.Fatal(err)
		}
	}
	node := nodeCommand(t, filepath.Join("testdata", script))
	node.Env = append(os.Environ(), setting,
		"PLAYGROUND_LOADER="+fileURL(t, w.loader), "PLAYGROUND_BINARY="+fileURL(t, w.binary))
	if out, err := node.CombinedOutput(); err != nil {
		t.Errorf("%s: %v; to run one case, set PLAYGROUND_CASE to its name\n%s", script, err, out)
	}
}

func fileURL(t *testing.T, path string) string {
	t.Helper()
	path, err := filepath.Abs(path)
	if err != nil {
		t.Fatal(err)
	}
	return (&url.URL{Scheme: "file", Path: filepath.ToSlash(path)}).String()
}
