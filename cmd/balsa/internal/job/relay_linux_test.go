package job

import (
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// printer is a step of a script that runs printSignals.
const printer = `"$PRINTER" print-signals`

// printSignals prints its process ID, and then the number of each signal until SIGUSR1.
func printSignals() {
	signals := make(chan os.Signal, SignalsMax)
	signal.Notify(signals, syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGUSR1)
	fmt.Println(os.Getpid())
	for s := range signals {
		fmt.Println(int(s.(syscall.Signal)))
		if s == syscall.SIGUSR1 {
			return
		}
	}
}

// program is a process that runs a job, and leads a process group. It prints "released" when Run has returned.
type program struct {
	output
	pid int
}

func startProgram(t *testing.T, script string) program {
	out, w := newOutput(t)
	defer w.Close()
	cmd := proctest.Self("1h", script)
	cmd.Env = append(cmd.Environ(), "PRINTER="+cmd.Path)
	cmd.Stdout, cmd.SysProcAttr = w, &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	return program{out, cmd.Process.Pid}
}

// awaitStart returns the first number that the job prints.
func (p program) awaitStart(t *testing.T) int {
	n := p.number(t)
	proctest.Await(t, "the supervisor to leave the group", func() bool { return hasOtherGroup(p.pid) })
	return n
}

// processes returns the program, the supervisor, and their descendants.
func (p program) processes() []int {
	all, _ := listProcesses()
	return withDescendants(all, func(row process) bool { return row.pid == p.pid })
}

func (p program) expectLine(t *testing.T, want string) {
	t.Helper()
	if got, err := p.ReadString('\n'); got != want+"\n" {
		t.Fatalf("got %q (%v), want %q", got, err, want)
	}
}

func (p program) expectSignal(t *testing.T, s syscall.Signal) {
	t.Helper()
	p.expectLine(t, strconv.Itoa(int(s)))
}

// senders return the arguments of kill(2), in order.
var senders = map[string]func(program) []int{
	"program":  func(p program) []int { return []int{p.pid} },
	"children": func(p program) []int { return p.processes()[1:2] },
	"group":    func(p program) []int { return []int{-p.pid} },
	"timeout":  func(p program) []int { return []int{p.pid, -p.pid} },
	"each":     program.processes,
	"each, children first": func(p program) []int {
		pids := p.processes()
		slices.Reverse(pids)
		return pids
	},
}

// TestEachSignalArrivesOnce: a second signal arrives too, and the lock is held until the work has ended.
func TestEachSignalArrivesOnce(t *testing.T) {
	proctest.Require(t)
	t.Parallel()
	all := []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGQUIT}
	for name, test := range map[string]struct {
		script  string
		signals []syscall.Signal
	}{
		"command":                  {"exec " + printer, all},
		"command in another group": {"exec setsid " + printer, []syscall.Signal{syscall.SIGTERM}},
		"step of a killed script":  {printer + "; echo next", []syscall.Signal{syscall.SIGTERM}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if slices.Contains(test.signals, syscall.SIGHUP) && signal.Ignored(syscall.SIGHUP) {
				t.Skip("under nohup, SIGHUP is not forwarded")
			}
			// All jobs run together, because the test mostly waits.
			programs, printers := map[string]program{}, map[string]int{}
			for sender := range senders {
				programs[sender] = startProgram(t, test.script)
				printers[sender] = programs[sender].awaitStart(t)
			}
			for _, s := range slices.Concat(test.signals, test.signals[:1]) {
				for sender, p := range programs {
					for _, pid := range senders[sender](p) {
						syscall.Kill(pid, s)
						time.Sleep(5 * time.Millisecond) // or the kernel merges two signals
					}
				}
				for _, p := range programs {
					p.expectSignal(t, s)
				}
				time.Sleep(2 * signalWindow) // for a duplicate
			}
			for sender, p := range programs {
				t.Run(sender, func(t *testing.T) {
					syscall.Kill(printers[sender], syscall.SIGUSR1)
					p.expectSignal(t, syscall.SIGUSR1)
					p.expectLine(t, "released")
					p.awaitEnd(t)
				})
			}
		})
	}
}

func TestQuickSignalsAreNotMerged(t *testing.T) {
	t.Parallel()
	p := startProgram(t, "exec "+printer)
	p.awaitStart(t)
	for range 2 {
		syscall.Kill(p.pid, syscall.SIGTERM)
		time.Sleep(signalWindow * 3 / 4)
	}
	p.expectSignal(t, syscall.SIGTERM)
	p.expectSignal(t, syscall.SIGTERM)
}

func TestProcessesThatOutliveASignal(t *testing.T) {
	for name, test := range map[string]struct{ script, sender string }{
		"daemon":             {`setsid sh -c 'echo $$; exec sleep 100' & wait`, "program"},
		"ignores the signal": {`sh -c 'trap "" TERM; echo $$; exec sleep 100' & wait`, "group"},
		"command handles it": {`trap 'exit 0' TERM; sh -c 'echo $$; exec sleep 100' & wait`, "program"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := startProgram(t, test.script)
			pid := p.awaitStart(t)
			syscall.Kill(senders[test.sender](p)[0], syscall.SIGTERM)
			p.expectLine(t, "released")
			expectRunning(t, pid)
		})
	}
}

// TestLossStopsTheRemainder: the command is dead, and its step ignores the forwarded signal.
func TestLossStopsTheRemainder(t *testing.T) {
	j := lockedJob(t, `sh -c 'trap "" TERM; echo $$; exec sleep 100'; echo next`)
	j.start(t)
	j.out.number(t)
	j.signals <- syscall.SIGTERM
	select {
	case <-j.ended:
		t.Error("the lock was released while the step was running")
	case <-time.After(4 * signalWindow):
	}
	close(j.lost)
	j.expect(t, Result{Exit: killedBy(syscall.SIGTERM)})
}
