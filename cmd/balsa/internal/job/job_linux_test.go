package job

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// daemon starts an orphan in a session of its own, which ignores SIGTERM. It prints a line once that is so.
const daemon = `(setsid sh -c 'trap "" TERM; echo $$; exec sleep 100' &);`

func TestMain(m *testing.M) {
	proctest.RunMain(func() {
		if os.Args[1] == "print-signals" {
			printSignals()
			return
		}
		ttl, _ := time.ParseDuration(os.Args[1])
		j := newJob("LOCK="+strconv.Itoa(os.Getpid()), os.Args[2], ttl)
		signal.Notify(j.signals, Signals()...)
		j.run(os.Stdout)
		fmt.Println("released")
	})
	m.Run()
}

type testJob struct {
	Command
	stop      chan struct{}
	signals   chan os.Signal
	lost      chan struct{}
	deadlines chan time.Time

	out    output
	ended  chan struct{}
	result Result
	err    error
}

func newJob(variable, script string, ttl time.Duration) *testJob {
	j := &testJob{
		stop: make(chan struct{}), lost: make(chan struct{}), deadlines: make(chan time.Time, 1),
		signals: make(chan os.Signal, 1), ended: make(chan struct{}),
	}
	j.deadlines <- time.Now().Add(ttl)
	j.Command = Command{
		Args: []string{"sh", "-c", script}, Env: append(os.Environ(), variable), KillDelay: 100 * time.Millisecond,
		Signals: j.signals, Stop: j.stop, Lock: Lock{Variable: variable, Lost: j.lost, Deadlines: j.deadlines},
	}
	return j
}

func lockedJob(t *testing.T, script string) *testJob {
	t.Parallel()
	return newJob("LOCK="+t.TempDir(), script, time.Hour)
}

func (j *testJob) run(stdout io.Writer) (Result, error) {
	r, err := NewRunner(stdout, nil)
	if err != nil {
		return Result{}, err
	}
	defer r.Close()
	return r.Run(j.Command)
}

func (j *testJob) start(t *testing.T) {
	var w *os.File
	j.out, w = newOutput(t)
	go func() {
		defer close(j.ended)
		defer w.Close()
		j.result, j.err = j.run(w)
	}()
}

func (j *testJob) expect(t *testing.T, want Result) {
	t.Helper()
	j.out.awaitEnd(t)
	<-j.ended
	if j.err != nil || j.result != want {
		t.Errorf("got %+v, %v; want %+v", j.result, j.err, want)
	}
}

// output is a pipe that all processes of a job inherit. So it ends only when they all have.
type output struct{ *bufio.Reader }

func newOutput(t *testing.T) (output, *os.File) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	r.SetReadDeadline(time.Now().Add(40 * time.Second))
	return output{bufio.NewReader(r)}, w
}

func (o output) number(t *testing.T) int {
	t.Helper()
	line, err := o.ReadString('\n')
	n, errNumber := strconv.Atoi(strings.TrimSpace(line))
	if err != nil || errNumber != nil {
		t.Fatalf("the job wrote %q: %v", line, err)
	}
	return n
}

func (o output) awaitEnd(t *testing.T) {
	t.Helper()
	if _, err := io.Copy(io.Discard, o); err != nil {
		t.Fatalf("a process of the job is still running: %v", err)
	}
}

func TestJobIsStopped(t *testing.T) {
	terminated := killedBy(syscall.SIGTERM)
	for name, test := range map[string]struct {
		act  func(*testJob)
		want Result
	}{
		"loss":     {func(j *testJob) { close(j.lost) }, Result{Exit: terminated}},
		"canceled": {func(j *testJob) { close(j.stop) }, Result{Exit: terminated}},
		"expiry":   {func(j *testJob) { j.deadlines <- time.Now() }, Result{Exit: terminated, Expired: true}},
		"loss after Ctrl-C": {func(j *testJob) {
			j.signals <- os.Interrupt
			j.signals <- os.Interrupt // waits until the first has been taken
			close(j.lost)
		}, Result{Exit: terminated}},
	} {
		t.Run(name, func(t *testing.T) {
			j := lockedJob(t, "trap '' INT;"+daemon+"exec sleep 100")
			j.start(t)
			j.out.number(t)
			test.act(j)
			j.expect(t, test.want)
		})
	}
}

func killedBy(s syscall.Signal) Exit { return Exit{Code: 128 + int(s), Signal: s} }

func TestBackgroundProcessesOutliveTheCommand(t *testing.T) {
	for end, want := range map[string]Exit{
		"exit 0": {}, "exit 143": {Code: 143}, "kill $$": killedBy(syscall.SIGTERM),
	} {
		t.Run(end, func(t *testing.T) {
			j := lockedJob(t, "sleep 100 & echo $!; nohup sleep 100 & echo $!; setsid sleep 100 & echo $!;"+end)
			j.start(t)
			pids := []int{j.out.number(t), j.out.number(t), j.out.number(t)}
			<-j.ended
			for _, pid := range pids {
				expectRunning(t, pid)
			}
			j.expect(t, Result{Exit: want})
		})
	}
}

// expectRunning also kills the process.
func expectRunning(t *testing.T, pid int) {
	t.Helper()
	if _, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid)); err != nil { // a zombie has none
		t.Errorf("the background process has ended: %v", err)
		return
	}
	syscall.Kill(pid, syscall.SIGKILL)
}

func TestCommandStaysInProcessGroup(t *testing.T) {
	j := lockedJob(t, "echo $$; exec sleep 100")
	j.start(t)
	if group, err := syscall.Getpgid(j.out.number(t)); err != nil || group != syscall.Getpgrp() {
		t.Errorf("the command is in group %d (%v), which does not get Ctrl-C", group, err)
	}
	close(j.lost)
	j.out.awaitEnd(t)
}

func TestNoStartAfterExpiry(t *testing.T) {
	j := newJob("LOCK=expired", "exit 7", 0)
	j.start(t)
	j.expect(t, Result{Expired: true})
}

func TestFailedStart(t *testing.T) {
	j := lockedJob(t, "")
	j.Args = []string{filepath.Join(t.TempDir(), "empty")}
	if err := os.WriteFile(j.Args[0], nil, 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := j.run(nil); err == nil || !strings.Contains(err.Error(), j.Args[0]) {
		t.Errorf("got %v", err)
	}
}

func TestSupervisorIsSignaledBeforeItsCommand(t *testing.T) {
	for signal, want := range map[syscall.Signal]string{syscall.SIGSTOP: "<nil>", syscall.SIGKILL: "has not started"} {
		r, err := NewRunner(nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		r.supervisor.Process.Signal(signal)
		if signal == syscall.SIGKILL {
			io.Copy(io.Discard, r.socket) // until it has died
		}
		defer time.AfterFunc(40*time.Second, func() { r.supervisor.Process.Kill() }).Stop()
		j := newJob("LOCK="+t.TempDir(), "true", time.Hour)
		if _, err := r.Run(j.Command); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("after %v: got %v, want %s", signal, err, want)
		}
	}
}

func TestUnusedSupervisorEnds(t *testing.T) {
	r, err := NewRunner(nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Close()
	if err := syscall.Kill(r.supervisor.Process.Pid, 0); err != syscall.ESRCH {
		t.Errorf("a signal to the supervisor after Close: %v", err)
	}
}

func TestSupervisorIsKilled(t *testing.T) {
	j := lockedJob(t, "echo $PPID;"+daemon+"sleep 100")
	j.start(t)
	supervisor := j.out.number(t)
	j.out.number(t)
	syscall.Kill(supervisor, syscall.SIGKILL)
	j.out.awaitEnd(t)
	<-j.ended
	if j.err == nil {
		t.Errorf("got %+v, and no error", j.result)
	}
}

func TestProgramDies(t *testing.T) {
	for name, test := range map[string]struct {
		ttl     string
		signal  syscall.Signal
		isGroup bool
	}{
		"killed": {"1h", syscall.SIGKILL, false}, "group killed": {"1h", syscall.SIGKILL, true},
		"suspended": {"5s", syscall.SIGSTOP, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			out, w := newOutput(t)
			cmd := proctest.Self(test.ttl, daemon+"sleep 100")
			cmd.Stdout, cmd.SysProcAttr = w, &syscall.SysProcAttr{Setpgid: true}
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			w.Close()
			defer cmd.Wait()
			defer cmd.Process.Kill()
			orphan, target := out.number(t), cmd.Process.Pid
			proctest.Await(t, "the supervisor to leave the group", func() bool { return hasOtherGroup(target) })
			if test.isGroup {
				target = -target
			}
			syscall.Kill(target, test.signal)
			proctest.Await(t, "the orphan to end", func() bool { return syscall.Kill(orphan, 0) != nil })
			cmd.Process.Kill()
			out.awaitEnd(t)
		})
	}
}

// hasOtherGroup reports whether the leader of a process group has a child outside of it.
func hasOtherGroup(leader int) bool {
	all, _ := listProcesses()
	for _, p := range all {
		if group, _ := syscall.Getpgid(p.pid); p.parent == leader && group != leader {
			return true
		}
	}
	return false
}
