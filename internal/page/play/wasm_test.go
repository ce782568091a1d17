package play

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// wasmPlays is the simulated time up to which runs are compared.
const wasmPlays = 10 * time.Second

// TestWasm: compiled to WebAssembly, the current code produces the same runs as it does natively.
func TestWasm(t *testing.T) {
	long.Test(t)
	runs := append(storyRuns(t),
		Run{Seed: 2, Flags: "members=3 duration=2s faults=all"},
		Run{Seed: 3, Calm: true, Members: 3, Deeds: []Deed{{100, "kill.n1"}, {200, "write.n2"}, {300, "start.n1"}}})
	for i, got := range buildWasm(t).play(t, runs, wasmPlays) {
		want := open(t, runs[i]).On(wasmPlays, 1<<30)
		if !bytes.Equal(marshal(t, got.Moments), marshal(t, want)) {
			t.Errorf("seed %d (%s) runs differently in WebAssembly: look for code that depends on the platform",
				runs[i].Seed, runs[i].Flags)
		}
	}
}

// committed is what the page loads. Only release/tag rebuilds it, so its runs may differ from the current code's.
var committed = wasm{loader: "../static/wasm_exec.js", binary: "../static/play.wasm.gz"}

// TestCommittedWasmPlaysStories: the page's stories also work with the committed binary.
func TestCommittedWasmPlaysStories(t *testing.T) {
	runs := storyRuns(t)
	for i, got := range committed.play(t, runs, wasmPlays) {
		if !got.IsStoryOver { // playing all stories this long would triple the test's time
			got = committed.play(t, runs[i:i+1], storyMax)[0]
		}
		story := *runs[i].Story
		checkMoments(t, story, got.Moments)
		if !got.IsStoryOver {
			t.Errorf("%s does not reach its end with the committed binary: choose another seed", story.Name)
		}
	}
}

// TestCommittedWasmServesPage: the committed binary has each function that the page calls.
func TestCommittedWasmServesPage(t *testing.T) {
	calls := []call{{"deeds"}, {"parse", "-seed=6"}, {"open", `{"calm": true, "members": 3}`}, {"skip", 10},
		{"act", "kill.n1"}, {"on", 100, 100}}
	committed.run(t, calls)

	scripts, err := filepath.Glob("../static/*.js")
	if err != nil || len(scripts) == 0 {
		t.Fatalf("the page has no scripts: %v", err)
	}
	called := regexp.MustCompile(`\bcall\("(\w+)"`)
	for _, name := range scripts {
		script, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range called.FindAllStringSubmatch(string(script), -1) {
			if !slices.ContainsFunc(calls, func(c call) bool { return c[0] == m[1] }) {
				t.Errorf("%s calls %s: add that call to this test", name, m[1])
			}
		}
	}
}

// BenchmarkWasm measures the WebAssembly binary, including the decoding of its output and the startup of node.
func BenchmarkWasm(b *testing.B) {
	w := buildWasm(b)
	for name, run := range map[string]Run{"calm": {Calm: true, Members: 3}, "faults": {Flags: "members=3"}} {
		b.Run(name, func(b *testing.B) {
			var runs []Run
			for run.Seed = 1; run.Seed <= 50; run.Seed++ {
				runs = append(runs, run)
			}
			for b.Loop() {
				w.play(b, runs, wasmPlays)
			}
			b.ReportMetric(float64(b.N*len(runs))*wasmPlays.Seconds()/b.Elapsed().Seconds(), "simulated-s/s")
		})
	}
}

func storyRuns(t *testing.T) (runs []Run) {
	for _, s := range stories(t) {
		runs = append(runs, Run{Seed: s.Seed, Calm: true, Members: s.Members, Story: &s})
	}
	return runs
}

// wasm has the paths of a build of package wasm, and of the loader of the same version of Go.
type wasm struct{ loader, binary string }

// buildWasm builds the current code, with the flags of internal/page/build.
func buildWasm(t testing.TB) wasm {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "play.wasm")
	build := exec.Command("go", "build", "-trimpath", "-buildvcs=false", "-ldflags=-s -w", "-gcflags=all=-l",
		"-o", binary, "./wasm")
	// In the module's zip, go.work lists directories that are missing.
	build.Env = append(os.Environ(), "GOOS=js", "GOARCH=wasm", "GOWORK=off")
	output(t, build)
	root := strings.TrimSpace(string(output(t, exec.Command("go", "env", "GOROOT"))))
	return wasm{loader: filepath.Join(root, "lib", "wasm", "wasm_exec.js"), binary: binary}
}

// played is the result of the function "on".
type played struct {
	Moments     []Moment
	IsStoryOver bool `json:"told"`
}

// play plays each run up to a simulated time.
func (w wasm) play(t testing.TB, runs []Run, until time.Duration) []played {
	t.Helper()
	var calls []call
	for _, r := range runs {
		calls = append(calls, call{"open", string(marshal(t, r))}, call{"on", until.Milliseconds(), 1 << 30})
	}
	results, all := w.run(t, calls), make([]played, len(runs))
	for i := range all {
		if err := json.Unmarshal(results[2*i+1], &all[i]); err != nil {
			t.Fatal(err)
		}
	}
	return all
}

// call is the name of a function, and its arguments.
type call []any

// run makes calls in node, and returns their results. An error in one fails the test.
func (w wasm) run(t testing.TB, calls []call) (results []json.RawMessage) {
	t.Helper()
	node := nodeCommand(t, "testdata/run.mjs", w.loader, w.binary)
	node.Stdin = bytes.NewReader(marshal(t, calls))
	if err := json.Unmarshal(output(t, node), &results); err != nil || len(results) != len(calls) {
		t.Fatalf("node returned %d results for %d calls: %v", len(results), len(calls), err)
	}
	return results
}

// nodeCommand returns a command that runs node. It skips the test if node is missing.
func nodeCommand(t testing.TB, args ...string) *exec.Cmd {
	t.Helper()
	proctest.Require(t)
	if _, err := exec.LookPath("node"); err != nil && os.Getenv("PLAYGROUND_REQUIRED") == "" {
		t.Skip("node is not installed: cannot run the playground's binary")
	}
	return exec.Command("node", args...)
}

func output(t testing.TB, cmd *exec.Cmd) []byte {
	t.Helper()
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v", cmd, err)
	}
	return out
}

func marshal(t testing.TB, v any) []byte {
	t.Helper()
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return b
}
