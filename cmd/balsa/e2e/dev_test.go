package e2e

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/devcluster"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/root"
	"github.com/balsa-raft/balsa/internal/base/buildinfo"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/start/starter"
)

// TestDev does what a newcomer does: it starts a cluster, uses each member, stops the cluster, and finds the data
// again.
func TestDev(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "balsa-dev")
	person := func(a *cli.App) { a.IsTerminal = func(io.Writer) bool { return true } }
	d := startDev(t, dir, 3, person)
	leader, page := "   leader", strings.TrimSpace(regexp.MustCompile(`http\S*/\n`).FindString(d.out.String()))
	want := fmt.Sprintf(`
Balsa %s (etcd API 3.7.3): development cluster of 3

  member  n1   http://127.0.0.1:%d
  member  n2   http://127.0.0.1:%d
  member  n3   http://127.0.0.1:%d
  data    %s (new)

Try, in another terminal:

  balsa put --endpoints=%[6]s greeting hello
  balsa get --endpoints=%[6]s greeting
  balsa status --endpoints=%[6]s
  etcdctl --endpoints=%[6]s get greeting

Web console and Raft playground:

  %[7]s

Ctrl-C stops the cluster. The data is kept for the next run.

`, buildinfo.DevVersion, d.port, d.port+100, d.port+200, dir, d.endpoints(), page)
	if got := d.out.String(); strings.Count(got, leader) != 1 || strings.Replace(got, leader, "", 1) != want {
		t.Errorf("got\n%s\nwant, with a leader,\n%s", got, want)
	}
	for _, path := range []string{"", "live/main.js", "static/style.css", "play"} {
		if r, err := http.Get(page + path); err != nil || r.StatusCode != http.StatusOK {
			t.Errorf("%s%s: %v, %v", page, path, r, err)
		}
	}
	// Each suggested command works as printed.
	for line := range strings.Lines(d.out.String()) {
		words := strings.Fields(line)
		if len(words) < 2 || words[0] != "balsa" {
			continue
		}
		if got := try(t, "", words[1:]...); got.code != cli.ExitOK || got.out == "" {
			t.Errorf("%s: %+v", line, got)
		}
	}
	for _, endpoint := range strings.Split(d.endpoints(), ",") {
		if got := try(t, "", "get", "greeting", "--endpoints", endpoint); got.out != "greeting\nhello\n" {
			t.Errorf("%s: %+v", endpoint, got)
		}
		await(t, "a status of three members with one leader", func() bool {
			got := try(t, "", "status", "-w", "simple", "--endpoints", endpoint)
			return strings.Count(got.out, "\n") == 3 && strings.Count(got.out, "true") == 1
		})
	}
	if code := d.stop(); code != cli.ExitOK {
		t.Errorf("exit code %d: %s", code, d.log)
	}
	if got := d.log.String(); got != "" {
		t.Errorf("unexpected output on a terminal: %s", got)
	}

	again := startDev(t, dir, 3, person) // on other ports, with the size found in the directory
	if got := again.out.String(); !strings.Contains(got, "(from an earlier run)") {
		t.Errorf("%s", got)
	}
	if got := try(t, "", "get", "greeting", "--endpoints", again.endpoints()); got.out != "greeting\nhello\n" {
		t.Errorf("after a restart: %+v", got)
	}
	again.stop()
}

// TestDevLog: if the output is not a terminal, dev writes log lines, and nothing else.
func TestDevLog(t *testing.T) {
	t.Parallel()
	d := startDev(t, filepath.Join(t.TempDir(), "balsa-dev"), 1, nil, "--nodes", "1")
	for _, want := range []string{"ready to serve client requests", "cluster is ready", "member=n1", d.endpoints()} {
		if !strings.Contains(d.log.String(), want) {
			t.Errorf("no %q in\n%s", want, d.log)
		}
	}
	d.stop()
	if got := d.out.String(); got != "" {
		t.Errorf("on standard output: %s", got)
	}
	for line := range strings.Lines(d.log.String()) {
		if !strings.HasPrefix(line, "ts=") {
			t.Errorf("no log line: %s", line)
		}
	}
}

// TestDevWrong: each mistake is reported in one line that says what to do.
func TestDevWrong(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	base := t.TempDir()
	file, foreign, two := filepath.Join(base, "file"), filepath.Join(base, "foreign"), filepath.Join(base, "two")
	for _, dir := range []string{filepath.Join(foreign, "x"), filepath.Join(two, "n1"), filepath.Join(two, "n2")} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	used := filepath.Join(base, "used")
	startDev(t, used, 1, nil, "--nodes", "1")
	free := fmt.Sprint(freePorts(t, 3))
	takenPort := fmt.Sprint(taken.Addr().(*net.TCPAddr).Port)
	for _, test := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"--client-port", takenPort, "--data-dir", base + "/new"}, cli.ExitFailure,
			"127.0.0.1:" + takenPort + " is in use by another process: stop that process, or choose another port " +
				"with --client-port"},
		{[]string{"--client-port", free, "--data-dir", used}, cli.ExitFailure, "is in use: "},
		{[]string{"--client-port", free, "--data-dir", used}, cli.ExitFailure,
			": stop the Balsa process that uses this directory, or choose another with --data-dir"},
		{[]string{"--client-port", free, "--data-dir", file}, cli.ExitFailure,
			"choose a directory that this user may write to with --data-dir"},
		{[]string{"--client-port", free, "--data-dir", file + "/below"}, cli.ExitFailure,
			"choose a directory that this user may write to with --data-dir"},
		{[]string{"--client-port", free, "--data-dir", foreign}, cli.ExitInput,
			"is not empty and was not created by balsa dev: choose another directory with --data-dir"},
		{[]string{"--client-port", free, "--data-dir", two, "--nodes", "3"}, cli.ExitInput,
			"holds a cluster of 2: omit --nodes, choose another directory with --data-dir, or delete it to start " +
				"from scratch"},
		{[]string{"--nodes", "0"}, cli.ExitInput, "--nodes 0: choose 1 to 9"},
		{[]string{"--nodes", "10"}, cli.ExitInput, "--nodes 10: choose 1 to 9"},
		{[]string{"--replicas", "-1"}, cli.ExitInput, "--replicas -1: choose 0 to 10"},
		{[]string{"--replicas", "11"}, cli.ExitInput, "--replicas 11: choose 0 to 10"},
		{[]string{"--replicas", "1", "--client-port", "65300", "--data-dir", base + "/new"}, cli.ExitInput,
			"the last member's 65601"},
		{[]string{"--data-dir", ""}, cli.ExitInput, "--data-dir must not be empty"},
		{[]string{"--client-port", "65500", "--data-dir", base + "/new"}, cli.ExitInput,
			"--client-port 65500 is out of range: all ports, up to the last member's 65701, must be between 1 and " +
				"65535"},
		{[]string{"--client-port", "0", "--data-dir", base + "/new"}, cli.ExitInput,
			"--client-port 0 is out of range: "},
		{[]string{"--log-level", "loud"}, cli.ExitInput, `--log-level "loud" is not a log level`},
		{[]string{"extra"}, cli.ExitInput, "usage: balsa dev [flags]"},
	} {
		got := try(t, "", append([]string{"dev"}, test.args...)...)
		var said string
		for line := range strings.Lines(got.err) {
			if strings.HasPrefix(line, "Error: ") {
				said += line
			} else if !strings.HasPrefix(line, "ts=") {
				t.Errorf("%v: more than one line: %s", test.args, line)
			}
		}
		if got.code != test.code || !strings.Contains(said, test.want) {
			t.Errorf("%v: code %d, want %d\ngot  %swant %s", test.args, got.code, test.code, said, test.want)
		}
	}
	if _, err := os.Stat(base + "/new"); err == nil {
		t.Error("a failed start created its data directory")
	}
}

// TestDevStopsEarly: Ctrl-C before the cluster is ready is not an error.
func TestDevStopsEarly(t *testing.T) {
	t.Parallel()
	a := clitest.NewApp(nil)
	var log bytes.Buffer
	a.Stderr = &log
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Millisecond)
	defer cancel()
	if code := root.Run(ctx, a, []string{"dev", "--data-dir", filepath.Join(t.TempDir(), "d"), "--client-port",
		fmt.Sprint(freePorts(t, 3))}); code != cli.ExitOK {
		t.Errorf("exit code %d: %s", code, &log)
	}
}

// TestStatusWithMemberDown: status names the unreachable member, and fails.
func TestStatusWithMemberDown(t *testing.T) {
	long.Test(t)
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "balsa-dev")
	d := startDev(t, dir, 3, nil)
	d.stop()
	// This is the same cluster, but one member does not come back.
	one := &devcluster.Cluster{Dir: dir, Nodes: 3, ClientPort: d.port}
	for _, s := range startDevMembers(t, one.Configs(slog.New(slog.DiscardHandler))[:2]) {
		<-s.Ready()
	}
	got := try(t, "", "status", "-w", "simple", "--endpoints", d.endpoints())
	if got.code != cli.ExitFailure || !strings.Contains(got.out, "connection refused") || strings.Count(got.out,
		"\n") != 3 ||
		!strings.HasPrefix(got.err, "Error: 1 of 3 members did not respond: n3 127.0.0.1:") {
		t.Errorf("%+v", got)
	}
	if got := try(t, "", "put", "k", "v", "--endpoints", d.endpoints()); got.code != cli.ExitOK {
		t.Errorf("a majority must be enough: %+v", got)
	}
}

// startDevMembers starts only some members of a development cluster.
func startDevMembers(t *testing.T, configs []*loader.Server) (all []*starter.Service) {
	for _, c := range configs {
		noError(t, c.Validate())
		s, err := starter.Start(t.Context(), starter.Options{Server: c})
		noError(t, err)
		t.Cleanup(func() { s.Close() })
		all = append(all, s)
	}
	return all
}

// TestDevRemoved: if a member is removed, the others keep running, and start without it the next time.
func TestDevRemoved(t *testing.T) {
	long.Test(t)
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "balsa-dev")
	d := startDev(t, dir, 3, nil)
	if got := try(t, "", "members", "remove", "n1", "--endpoints", d.endpoints()); got.code != cli.ExitOK {
		t.Fatalf("%+v", got)
	}
	await(t, "n1 to stop", func() bool {
		return d.out.String() == "Member n1 was removed. The others keep running.\n"
	})
	_, others, _ := strings.Cut(d.endpoints(), ",")
	if got := try(t, "", "put", "k", "v", "--endpoints", others); got.code != cli.ExitOK {
		t.Errorf("%+v", got)
	}
	if code := d.stop(); code != cli.ExitOK {
		t.Errorf("exit code %d: %s", code, d.log)
	}
	again := startDev(t, dir, 3, nil)
	_, others, _ = strings.Cut(again.endpoints(), ",")
	if got := try(t, "", "get", "k", "--endpoints", others); got.out != "k\nv\n" {
		t.Errorf("%+v", got)
	}
}

// TestDevInterrupted: the first start was interrupted when only one member had its data. The next start has all
// members.
func TestDevInterrupted(t *testing.T) {
	long.Test(t)
	t.Parallel()
	d := &devcluster.Cluster{Dir: filepath.Join(t.TempDir(), "d"), Nodes: 3, ClientPort: freePorts(t, 3)}
	if err := d.Prepare(); err != nil {
		t.Fatal(err)
	}
	one := d.Configs(slog.New(slog.DiscardHandler))[:1]
	one[0].UnsafeBootstrap = true // in place of the others' confirmation
	noError(t, startDevMembers(t, one)[0].Close())
	startDev(t, d.Dir, 3, nil).stop()
}

// TestDevReplicas restarts a cluster with replicas, each time on other ports.
func TestDevReplicas(t *testing.T) {
	long.Test(t)
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "balsa-dev")
	var d *devProcess
	start := func(size, replicas int, args ...string) {
		t.Helper()
		d = startDev(t, dir, size, func(a *cli.App) { a.IsTerminal = func(io.Writer) bool { return true } }, args...)
		if got := d.out.String(); strings.Count(got, "   replica\n") != replicas {
			t.Errorf("want %d replicas in\n%s", replicas, got)
		}
	}
	var environ []string
	atLast := func(command string) string {
		t.Helper()
		last := strings.Split(d.endpoints(), ",")[d.nodes-1]
		got := tryWith(t, environ, "", append(strings.Fields(command), "--endpoints", last)...)
		if got.code != cli.ExitOK {
			t.Fatalf("%s: %+v", command, got)
		}
		return got.out
	}
	start(2, 1, "--nodes", "1", "--replicas", "1")
	for _, command := range []string{"put k v", "user add root:x", "user grant-role root root", "auth enable"} {
		atLast(command)
	}
	d.stop()

	environ = append((&devcluster.Cluster{Dir: dir}).Environment(), "ETCDCTL_USER=root:x")
	start(3, 2, "--replicas", "2", "--tls")
	atLast("members remove r1")
	await(t, "r1 to stop", func() bool { return strings.Contains(d.out.String(), "r1 was removed") })
	d.stop()

	got := try(t, "", "dev", "--data-dir", dir, "--client-port", fmt.Sprint(d.port), "--replicas", "0")
	if got.code != cli.ExitInput || !strings.Contains(got.err, "replicas up to r2: omit --replicas") {
		t.Errorf("with fewer replicas: %+v", got)
	}
	start(3, 1, "--tls")
	if got := atLast("get k"); got != "k\nv\n" {
		t.Errorf("r2 has %q", got)
	}
}
