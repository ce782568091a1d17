package recorder

import (
	"bufio"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

var (
	binary  = flag.String("binary", "", "the absolute path of the release's binary")
	etcdDir = flag.String("etcd", "", "the directory that test/conformance/build.sh prints")
)

const m0, m1, m2 = released.Subject, "m1", "m2"

type (
	markers = []released.Marker
	starts  = []released.Start
)

// scene is a working directory in which one fixture is made.
type scene struct {
	released.Program
	t       *testing.T
	fixture released.Fixture
	running map[string]*proctest.Process
}

// stage is a fixture of a scenario that has several.
type stage struct {
	name    string
	markers markers
}

// record runs play in a new scene, performs each start on the result, and records both. A fixture without starts keeps
// all of its members, and needs a test of its own.
func record(t *testing.T, name, about string, m markers, all starts, play func(*scene)) {
	t.Run(name, func(t *testing.T) {
		if *binary == "" || released.Recording() == "" {
			t.Skip("internal/dev/released/add runs this")
		}
		t.Parallel()
		s := &scene{
			Program: released.Program{Binary: *binary, Dir: released.WorkDir(t)}, t: t,
			running: map[string]*proctest.Process{},
			fixture: released.Fixture{Name: name, About: about, Markers: m, Keys: map[string]string{}},
		}
		play(s)
		s.kill(slices.Collect(maps.Keys(s.running))...)
		if len(all) > 0 {
			s.dropUnused(all)
		}
		for _, start := range all {
			trial := released.Program{Binary: *binary, Dir: released.WorkDir(t)}
			s.copy(s.Dir, trial.Dir)
			start.Outcome = s.fixture.Try(t, trial, start)
			s.fixture.Starts = append(s.fixture.Starts, start)
		}
		if !t.Failed() {
			s.fixture.Record(t, s.Dir)
		}
	})
}

// memberFile returns the path of a member's file in the working directory.
func memberFile(member, name string) string { return filepath.Join(member, "member", name) }

// recordStages records a fixture for each stage of an operation, which play must interrupt.
func recordStages(t *testing.T, prefix, about string, stages []stage, all starts, play func(*scene)) {
	for i, stage := range stages {
		record(t, fmt.Sprintf("%s-%d-%s", prefix, i+1, stage.name), about, stage.markers, all, play)
	}
}

// dropUnused removes the members that no start needs.
func (s *scene) dropUnused(all starts) {
	for name := range s.fixture.Flags {
		needs := func(start released.Start) bool { return slices.Contains(start.Peers, name) }
		if name != m0 && !slices.ContainsFunc(all, needs) {
			s.wipe(name)
			delete(s.fixture.Flags, name)
		}
	}
}

func (s *scene) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *scene) path(name string) string { return filepath.Join(s.Dir, name) }
func peerURL(name string) string         { return "unix://" + name + ":2380" }
func clientURL(name string) string       { return "unix://" + released.ClientSocket(name) }

// identityFlags are the flags that a server shares with the restore commands.
func identityFlags(name string, initial ...string) string {
	flags := fmt.Sprintf("--name=%s --data-dir=%[1]s --initial-advertise-peer-urls=%s", name, peerURL(name))
	var urls []string
	for _, other := range initial {
		urls = append(urls, other+"="+peerURL(other))
	}
	if len(urls) > 0 {
		flags += " --initial-cluster=" + strings.Join(urls, ",")
	}
	return flags
}

// define sets the flags of a member. They are also valid for etcd.
func (s *scene) define(name string, initial ...string) {
	if s.fixture.Flags == nil {
		s.fixture.Flags = map[string]string{}
	}
	s.fixture.Flags[name] = fmt.Sprintf("%s --listen-peer-urls=%s --listen-client-urls=%s "+
		"--advertise-client-urls=%[3]s --heartbeat-interval=20 --election-timeout=300",
		identityFlags(name, initial...), peerURL(name), clientURL(name))
}

// defineJoiner sets the flags of a member that joins through another.
func (s *scene) defineJoiner(name, through string) {
	s.define(name)
	s.fixture.Flags[name] += " --join=" + clientURL(through)
}

// joinReplica starts a replica that joins through another member.
func (s *scene) joinReplica(name, through string) {
	s.t.Helper()
	s.defineJoiner(name, through)
	s.fixture.Flags[name] += " --replica"
	s.start(name)
}

func (s *scene) server(name string) string { return s.fixture.Server(name) }

// bootstrap starts a new cluster, and writes keys.
func (s *scene) bootstrap(flags string, names ...string) {
	s.t.Helper()
	for _, name := range names {
		s.define(name, names...)
		s.fixture.Flags[name] = strings.TrimSpace(s.fixture.Flags[name] + " " + flags)
	}
	s.start(names...)
	s.put(names[0], "first", "second")
}

// adoptFlat replaces m0 with a flat directory, which no release after 0.7.0 leaves. It returns that fixture.
func (s *scene) adoptFlat() released.Fixture {
	s.t.Helper()
	f := released.Named(s.t, "0.7.0").Fixture(s.t, "flat")
	s.wipe(m0)
	s.copy(f.Unpack(s.t), s.Dir)
	s.fixture.Flags = f.Flags
	return f
}

// launch starts members without waiting for them.
func (s *scene) launch(names ...string) {
	for _, name := range names {
		s.running[name] = s.Start(s.t, s.server(name))
	}
}

// start starts members, and waits until they are ready.
func (s *scene) start(names ...string) {
	s.t.Helper()
	s.launch(names...)
	s.awaitReady(names...)
}

func (s *scene) awaitReady(names ...string) {
	s.t.Helper()
	for _, name := range names {
		if !s.AwaitReady(s.t, name, s.running[name]) {
			s.t.Fatalf("%s has exited", name)
		}
	}
}

// put writes keys through a member, and waits until all running members have applied them.
func (s *scene) put(name string, keys ...string) {
	s.t.Helper()
	for _, key := range keys {
		s.fixture.Keys[key] = "value of " + key
		s.Put(s.t, name, key, s.fixture.Keys[key])
	}
	for name := range s.running {
		s.Keys(s.t, name)
	}
}

// stop stops members gracefully, all at once.
func (s *scene) stop(names ...string) {
	s.t.Helper()
	for _, name := range names {
		s.running[name].Signal(syscall.SIGTERM)
	}
	for _, name := range names {
		s.awaitExit(name)
	}
}

func (s *scene) awaitExit(name string) {
	s.t.Helper()
	proctest.Await(s.t, name+" to exit", s.running[name].Exited)
	delete(s.running, name)
}

func (s *scene) kill(names ...string) {
	for _, name := range names {
		s.running[name].Kill()
		delete(s.running, name)
	}
}

// awaitMarkers waits until the data directory has the fixture's markers.
func (s *scene) awaitMarkers() {
	s.t.Helper()
	proctest.Await(s.t, fmt.Sprint(s.fixture.Markers), s.isMarked)
}

func (s *scene) isMarked() bool { return len(released.Unmet(s.Dir, s.fixture.Markers)) == 0 }

func (s *scene) wipe(name string) { s.check(os.RemoveAll(s.path(name))) }

// copy copies the contents of a directory. os.CopyFS would fail at a socket.
func (s *scene) copy(from, to string) {
	s.t.Helper()
	if out, err := exec.Command("cp", "-aT", "--sparse=always", from, to).CombinedOutput(); err != nil {
		s.t.Fatalf("%v: %s", err, out)
	}
}

// save copies directories. The function that it returns puts the copies back.
func (s *scene) save(names ...string) (revert func()) {
	copies := s.t.TempDir()
	for i, name := range names {
		s.copy(s.path(name), filepath.Join(copies, fmt.Sprint(i)))
	}
	return func() {
		for i, name := range names {
			s.wipe(name)
			s.copy(filepath.Join(copies, fmt.Sprint(i)), s.path(name))
		}
	}
}

// flipBit corrupts the first file that matches pattern and contains text, in the first byte of the text.
func (s *scene) flipBit(pattern, text string) {
	s.t.Helper()
	names, _ := filepath.Glob(s.path(pattern))
	for _, name := range names {
		b, err := os.ReadFile(name)
		s.check(err)
		if i := strings.Index(string(b), text); i >= 0 {
			b[i] ^= 1
			s.check(os.WriteFile(name, b, 0o600))
			return
		}
	}
	s.t.Fatalf("none of %q contains %q", names, text)
}

// steps are the system calls after which interrupt checks the markers. A question mark lets an architecture lack one.
const steps = "?renameat,renameat2,unlinkat,mkdirat,fsync,fdatasync"

// interrupt runs a command of the release, and kills it as soon as the data directory has the fixture's markers.
func (s *scene) interrupt(args string) {
	s.t.Helper()
	s.interruptAfter(steps, args)
}

// interruptAfter has strace stop the process after each of the calls. Counting calls instead would not work, because
// strace counts for each thread, and a goroutine moves between threads.
func (s *scene) interruptAfter(calls, args string) {
	s.t.Helper()
	flags := []string{"-f", "-e", "trace=" + calls, "-e", "inject=" + calls + ":signal=STOP", "-e", "signal=STOP"}
	cmd := exec.Command("strace", slices.Concat(flags, []string{s.Binary}, strings.Fields(args))...)
	cmd.Dir, cmd.Env, cmd.SysProcAttr = s.Dir, []string{}, &syscall.SysProcAttr{Setpgid: true}
	trace, err := cmd.StderrPipe()
	s.check(err)
	s.check(cmd.Start())
	signal := func(sig syscall.Signal) { syscall.Kill(-cmd.Process.Pid, sig) }
	defer time.AfterFunc(proctest.Timeout, func() { signal(syscall.SIGKILL) }).Stop()

	var log strings.Builder
	for lines, signaled := bufio.NewScanner(trace), false; lines.Scan(); {
		switch line := lines.Text(); {
		case strings.Contains(line, "--- SIGSTOP "):
			signaled = true
		case !strings.Contains(line, "--- stopped by SIGSTOP"):
			log.WriteString(line + "\n")
		case !signaled: // each thread reports the stop
		case s.isMarked():
			signaled = false
			signal(syscall.SIGKILL)
		default:
			signaled = false
			signal(syscall.SIGCONT)
		}
	}
	cmd.Wait()
	if !s.isMarked() {
		s.t.Fatalf("%s: never had the markers %q:\n%s", args, s.fixture.Markers, &log)
	}
}
