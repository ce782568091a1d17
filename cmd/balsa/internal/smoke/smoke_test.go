package smoke

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

func TestMain(m *testing.M) {
	long.Overlap()
	defer proctest.Cleanup()
	m.Run()
}

// user runs the binary in a directory with a space in its name.
type user struct {
	*testing.T
	binary    string
	dir       string
	endpoints string
}

func newUser(t *testing.T) *user {
	proctest.RequireOnAnySystem(t)
	t.Parallel()
	binary, err := proctest.Binary()
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "my files")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	return &user{T: t, binary: binary, dir: dir}
}

func (u *user) command(args ...string) *exec.Cmd {
	cmd := exec.Command(u.binary, args...)
	cmd.Dir = u.dir
	if u.endpoints != "" && args[0] != "server" {
		cmd.Env = append(os.Environ(), "BALSA_ENDPOINTS="+u.endpoints)
	}
	return cmd
}

// run fails the test unless a command succeeds, and prints want.
func (u *user) run(want string, args ...string) {
	u.Helper()
	out, err := u.command(args...).CombinedOutput()
	if err != nil || !strings.Contains(string(out), want) {
		u.Fatalf("balsa %q: %v, and want %q in:\n%s", args, err, want, out)
	}
}

// fail is run for a command that must fail.
func (u *user) fail(want string, args ...string) {
	u.Helper()
	out, err := u.command(args...).CombinedOutput()
	if err == nil || !strings.Contains(string(out), want) {
		u.Fatalf("balsa %q: %v, and want a failure with %q:\n%s", args, err, want, out)
	}
}

func (u *user) start(ready string, args ...string) *proctest.Process {
	u.Helper()
	p, err := proctest.StartShared(u.command(args...))
	if err != nil {
		u.Fatal(err)
	}
	u.Cleanup(func() {
		p.Kill()
		if u.Failed() {
			u.Logf("%v:\n%s", p, p.Log.Tail())
		}
	})
	p.AwaitLog(u, ready)
	return p
}

// server returns the flags of a sole member: those that a restore needs too, and the others.
func (u *user) server(dir string) (identity, ports []string) {
	client, peer := "http://"+loopback.Address(u), "http://"+loopback.Address(u)
	u.endpoints = client
	identity = []string{"--name", "sole", "--data-dir", dir, "--initial-cluster", "sole=" + peer,
		"--initial-advertise-peer-urls", peer}
	ports = []string{"--listen-client-urls", client, "--advertise-client-urls", client, "--listen-peer-urls", peer}
	return identity, ports
}

func (u *user) startServer(flags ...[]string) *proctest.Process {
	u.Helper()
	args := []string{"server"}
	for _, more := range flags {
		args = append(args, more...)
	}
	return u.start("ready to serve client requests", args...)
}

func TestDevCluster(t *testing.T) {
	u := newUser(t)
	port := loopback.Port(t, -1, 1, 100, 101, 200, 201)
	dev := []string{"dev", "--client-port", fmt.Sprint(port)}
	cluster := u.start("cluster is ready", dev...)
	u.endpoints = fmt.Sprint("127.0.0.1:", port)
	u.run("OK", "put", "greeting", "hello")
	u.run("1", "del", "greeting")
	u.run("", "undo", "greeting", "--revision=2", "--yes")
	u.run("n3", "status")
	u.run("", "top", "--once")
	u.fail("is in use", dev...)

	cluster.Kill()
	u.start("cluster is ready", dev...)
	u.run("hello", "get", "greeting")
	u.run("", "snapshot", "save", filepath.Join(".", "saved.db"))

	identity, ports := u.server(filepath.Join("restored", "data"))
	u.run("", append([]string{"snapshot", "restore", "saved.db"}, identity...)...)
	u.startServer(identity, ports)
	u.run("hello", "get", "greeting")
}

func TestServerWithBackups(t *testing.T) {
	u := newUser(t)
	dir, archive := filepath.Join(u.dir, "data"), filepath.Join(u.dir, "archive")
	identity, ports := u.server(dir)
	backups := []string{"--backup-url", archive}
	server := u.startServer(identity, ports, backups)
	u.run("OK", "put", "greeting", "hello")
	u.run("", "backup", "now")
	u.run("", "defrag")
	u.fail("stop", "data", "check", dir)

	server.Kill()
	u.run("", "data", "check", dir)
	u.run("", "backup", "verify", "file://"+archive)
	server = u.startServer(identity, ports, []string{"--force-new-cluster"})
	u.run("hello", "get", "greeting")

	server.Kill()
	identity, ports = u.server(filepath.Join(u.dir, "restored"))
	u.run("", append([]string{"backup", "restore", archive}, identity...)...)
	u.startServer(identity, ports)
	u.run("hello", "get", "greeting")
}

func TestAdviceForNetworkErrors(t *testing.T) {
	u := newUser(t)
	identity, ports := u.server("data")
	u.fail("balsa dev", "get", "greeting", "--dial-timeout=1s")
	taken, err := net.Listen("tcp", strings.TrimPrefix(u.endpoints, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	u.fail("choose another port", append(append([]string{"server"}, identity...), ports...)...)
}
