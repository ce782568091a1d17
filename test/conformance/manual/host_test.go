package manual

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// commands are the only programs of the real host on the PATH, so a page cannot reach systemd or a package manager.
var commands = []string{"curl", "find", "install", "ln", "mkdir", "mv", "rm", "sleep"}

// example matches what must not reach bash as written: addresses, absolute paths, buckets, times and IDs.
var example = regexp.MustCompile(`\d+(\.\d+){3}(:\d+)?|localhost|\B/[a-z]+/|s3://\S+|\S+T\S+Z|\b[0-9a-f]{16}\b`)

// host is one of the example hosts, such as n1 at 10.0.0.1. It runs at most one server.
type host struct {
	*cluster
	name, ip string
	root     string // stands for /, and is the working directory
	server   *proctest.Process
	// localClient stands for 127.0.0.1:2379.
	localClient string
}

func newHost(c *cluster, number int) *host {
	h := &host{cluster: c, name: fmt.Sprint("n", number), ip: fmt.Sprint("10.0.0.", number), root: c.t.TempDir(),
		localClient: loopback.Address(c.t)}
	check(c.t, os.MkdirAll(h.path("var/lib"), 0o755))
	h.link(proctest.Balsa(c.t), "usr/local/bin/balsa")
	for _, name := range commands {
		path, err := exec.LookPath(name)
		check(c.t, err)
		h.link(path, "bin/"+name)
	}
	for _, name := range []string{"sudo", "systemctl"} {
		path, err := filepath.Abs(filepath.Join("testdata", name))
		check(c.t, err)
		h.link(path, "bin/"+name)
	}
	return h
}

func (h *host) path(name string) string { return filepath.Join(h.root, name) }

func (h *host) link(target, name string) {
	check(h.t, os.MkdirAll(filepath.Dir(h.path(name)), 0o755))
	check(h.t, os.Symlink(target, h.path(name)))
}

func (h *host) write(name, text string) {
	check(h.t, os.MkdirAll(filepath.Dir(h.path(name)), 0o755))
	check(h.t, os.WriteFile(h.path(name), []byte(text), 0o600))
}

// fetch copies files from another host.
func (h *host) fetch(from *host, names ...string) {
	for _, name := range names {
		h.write(name, readFile(h.t, from.path(name)))
	}
}

// adapt gives a text that was written for another host the name and address of this one. Lists of other members stay.
func (h *host) adapt(text string, from *host) string {
	own := regexp.MustCompile(`(initial-cluster|join):? \S+|\b` + from.name + `\b|` + regexp.QuoteMeta(from.ip))
	return own.ReplaceAllStringFunc(text, func(s string) string {
		switch s {
		case from.name:
			return h.name
		case from.ip:
			return h.ip
		}
		return s
	})
}

// substitute replaces the examples in a text. An unknown one fails the test, because it could be a real path or server.
func (h *host) substitute(text string) string {
	return example.ReplaceAllStringFunc(text, func(s string) string {
		switch s {
		case "/var/", "/etc/", "/usr/":
			return h.root + s
		case "127.0.0.1:2379":
			return h.localClient
		}
		if h.examples[s] == "" {
			h.t.Fatalf("no substitution for %q: add one to newCluster. It is in:\n%s", s, text)
		}
		return h.examples[s]
	})
}

func (h *host) bash(script string) *exec.Cmd {
	cmd := exec.Command("bash", "--norc", "-euo", "pipefail", "-c", h.substitute(script))
	cmd.Args[0] = h.name // labels the log of a failed test
	cmd.Dir = h.root
	// Without BALSA_ENDPOINTS, a command that lacks --endpoints would reach the real host's port 2379.
	cmd.Env = []string{"PATH=" + h.path("usr/local/bin") + ":" + h.path("bin"), "HOME=" + h.root, "TMPDIR=" + h.root,
		"BALSA_ENDPOINTS=" + h.localClient}
	return cmd
}

// run runs a script that must succeed, and returns its output.
func (h *host) run(script string) string {
	h.t.Helper()
	out, err := h.try(script)
	h.t.Logf("%s$ %s\n%s", h.name, script, out)
	check(h.t, err)
	return out
}

// try runs a script, and serves its calls of systemctl.
func (h *host) try(script string) (string, error) {
	calls, callsEnd, err1 := os.Pipe()
	codesEnd, codes, err2 := os.Pipe()
	check(h.t, errors.Join(err1, err2))
	defer calls.Close()
	defer codes.Close()
	cmd := h.bash(script)
	cmd.ExtraFiles = []*os.File{callsEnd, codesEnd}
	p, err := proctest.StartShared(cmd)
	check(h.t, errors.Join(err, callsEnd.Close(), codesEnd.Close()))
	defer p.Kill()

	check(h.t, calls.SetReadDeadline(time.Now().Add(proctest.Timeout)))
	for lines := bufio.NewScanner(calls); lines.Scan(); {
		if err := h.systemctl(strings.Fields(lines.Text())); err != nil {
			fmt.Fprintln(p.Log, "systemctl:", err)
			fmt.Fprintln(codes, 1)
		} else {
			fmt.Fprintln(codes, 0)
		}
	}
	err = p.Wait()
	return p.Log.String(), err
}

// serve starts a command that runs a server in the foreground.
func (h *host) serve(command string, env ...string) {
	h.t.Helper()
	h.t.Logf("%s$ %s", h.name, command)
	listens := strings.Contains(command, "--listen-client-urls") && strings.Contains(command, "--listen-peer-urls")
	if !listens && !strings.Contains(command, "--config-file") {
		h.t.Fatal("the server would listen on the real host's default ports: give it listen URLs")
	}
	cmd := h.bash("exec " + command)
	cmd.Env = append(cmd.Env, env...)
	h.server = proctest.Start(h.t, cmd)
}

func (h *host) stop() {
	if h.server != nil && !h.server.Exited() {
		h.server.Stop() // etcd exits by the signal, which is an error
	}
}

// loseDisk kills the server, and deletes its data.
func (h *host) loseDisk() {
	h.server.Kill()
	check(h.t, os.RemoveAll(h.path("var/lib/balsa")))
}
