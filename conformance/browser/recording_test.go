package browser

import (
	"bufio"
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
)

// runUntil starts the program, and returns when it has printed something that matches.
func runUntil(t *testing.T, pattern string, args ...string) (cmd *exec.Cmd, match string) {
	t.Helper()
	program, _ := build()
	cmd = exec.CommandContext(t.Context(), program, args...)
	cmd.Stderr = os.Stderr
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Wait() })
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if match = regexp.MustCompile(pattern).FindString(lines.Text()); match != "" {
			return cmd, match
		}
	}
	t.Fatalf("%v never prints %s", args, pattern)
	return nil, ""
}

// TestRealIncident: a leader is killed, and the playground shows how the next one saw that.
func TestRealIncident(t *testing.T) {
	c := startCluster(t)
	program, _ := build()
	var files []string
	var recorders []*exec.Cmd
	for i, address := range c.addresses {
		files = append(files, filepath.Join(t.TempDir(), fmt.Sprint(i, ".rec")))
		r, _ := runUntil(t, "Ctrl-C", "record", files[i], "--endpoints", address, "--command-timeout=1m")
		recorders = append(recorders, r)
	}
	whoTells := func(words string) int {
		for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
			if i := slices.IndexFunc(files, func(file string) bool {
				told, _ := exec.Command(program, "replay", file).Output() // it has no end yet
				return bytes.Contains(told, []byte(words))
			}); i >= 0 {
				return i
			}
		}
		t.Fatalf("no recording tells %q", words)
		return 0
	}
	c.members[whoTells("leads in term")].Process.Kill()
	next := whoTells("It has the votes of a quorum")
	recorders[next].Process.Signal(os.Interrupt)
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
