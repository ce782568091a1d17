//go:build unix && !linux

package job

import (
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// pollInterval is how often the process table is read while the command runs.
const pollInterval = time.Second

// tree is the processes of a job. An orphan becomes a child of init, so the tree remembers the processes that it has
// seen. It misses one that loses its parent before the next poll.
type tree struct {
	command *os.Process
	exited  chan Exit     // of the command
	gone    chan struct{} // closed when no process is left

	mu   sync.Mutex
	seen map[int]string // the start time tells a process from a later one with its ID
}

func startTree(cmd *exec.Cmd) (*tree, error) {
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	t := &tree{command: cmd.Process, exited: make(chan Exit, 1), gone: make(chan struct{})}
	waited := make(chan struct{})
	go func() {
		defer close(waited)
		cmd.Wait() // ProcessState has the result
		t.exited <- exitOf(cmd.ProcessState.Sys().(syscall.WaitStatus))
	}()
	go t.poll(waited)
	return t, nil
}

func (t *tree) poll(waited <-chan struct{}) {
	defer close(t.gone)
	for isRunning := true; isRunning; {
		select {
		case <-time.After(pollInterval):
			t.list()
		case <-waited:
			isRunning = false
		}
	}
	for t.hasProcesses() {
		time.Sleep(killInterval)
		t.list()
	}
}

func (t *tree) hasProcesses() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.seen) > 0
}

func (t *tree) list() ([]int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	all, started, err := listProcesses()
	if err != nil {
		return nil, err
	}
	command := process{t.command.Pid, os.Getpid()}
	pids := withDescendants(all, func(p process) bool { return p == command || t.seen[p.pid] == started[p.pid] })
	t.seen = map[int]string{}
	for _, pid := range pids {
		t.seen[pid] = started[pid]
	}
	return pids, nil
}

func listProcesses() (all []process, started map[int]string, _ error) {
	table, err := exec.Command("/bin/ps", "-A", "-o", "pid=", "-o", "ppid=", "-o", "lstart=").Output()
	started = map[int]string{}
	for line := range strings.Lines(string(table)) {
		fields := strings.Fields(line)
		if len(fields) < 3 {
			continue
		}
		pid, errPID := strconv.Atoi(fields[0])
		parent, errParent := strconv.Atoi(fields[1])
		if errPID == nil && errParent == nil {
			all = append(all, process{pid, parent})
			started[pid] = strings.Join(fields[2:], " ")
		}
	}
	return all, started, err
}

// sessionOf returns -1 if the process has exited.
func sessionOf(pid int) int {
	session, err := syscall.Getsid(pid)
	if err != nil {
		return -1
	}
	return session
}

// ignores returns false: these systems have no portable way to read the signal actions of a process.
func ignores(int, syscall.Signal) bool { return false }

// killByVariable does nothing: these systems have no portable way to read the environment of a process.
func killByVariable(string) {}
