package browser

import (
	"bytes"
	"fmt"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// runUntil starts the binary, and returns once its output matches pattern.
func runUntil(t *testing.T, pattern string, args ...string) (p *proctest.Process, match string) {
	t.Helper()
	p = proctest.Start(t, exec.Command(proctest.Balsa(t), args...))
	proctest.Await(t, pattern, func() bool {
		match = regexp.MustCompile(pattern).FindString(p.Log.String())
		return match != ""
	})
	return p, match
}

// TestRealIncident: a leader is killed, and the playground replays the incident from the next leader's recording.
func TestRealIncident(t *testing.T) {
	c := startCluster(t)
	program := proctest.Balsa(t)
	var files []string
	var recorders []*proctest.Process
	for i, address := range c.addresses {
		files = append(files, filepath.Join(t.TempDir(), fmt.Sprint(i, ".rec")))
		r, _ := runUntil(t, "Ctrl-C", "record", files[i], "--endpoints", address, "--command-timeout=1m")
		recorders = append(recorders, r)
	}
	whoTells := func(words string) int {
		for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
			if i := slices.IndexFunc(files, func(file string) bool {
				told, _ := exec.Command(program, "replay", file).Output() // the recording is still incomplete
				return bytes.Contains(told, []byte(words))
			}); i >= 0 {
				return i
			}
		}
		t.Fatalf("no recording contains %q", words)
		return 0
	}
	c.members[whoTells("leads in term")].Kill()
	next := whoTells("It has the votes of a quorum")
	recorders[next].Signal(os.Interrupt)
	recorders[next].Wait()

	_, address := runUntil(t, `http://[\d.:]+`, "replay", files[next], "--page")
	at, _ := url.Parse(address)
	b := openAt(t, 1280, httputil.NewSingleHostReverseProxy(at), "/play")
	b.play("recording")
	b.await(lastRules + `.includes("the recorder was stopped")`)
	const members = `[...document.querySelectorAll(".member")].map((m) => m.ariaLabel).join()`
	b.await(`/n1 leader, term .*silent/.test(` + members + `)`)
	b.await(slider + ` > 0.999 && document.querySelector("#logs .entry").innerText.startsWith("t")`)
	b.await(`!document.getElementById("lamps").checkVisibility()`)
	b.await(`(document.getElementById("back").click(), !` + members + `.includes("n1 leader"))`)
}
