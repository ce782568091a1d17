package job

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// tree is the processes of a job. The supervisor is a subreaper: it becomes the parent of each orphan. So they all stay
// its descendants, whatever their process group or session.
type tree struct {
	command *os.Process
	exited  chan Exit     // of the command
	gone    chan struct{} // closed when no process is left
}

func startTree(cmd *exec.Cmd) (*tree, error) {
	const setChildSubreaper = 36 // PR_SET_CHILD_SUBREAPER, which only emulators lack
	syscall.RawSyscall(syscall.SYS_PRCTL, setChildSubreaper, 1, 0)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	t := &tree{command: cmd.Process, exited: make(chan Exit, 1), gone: make(chan struct{})}
	go t.reap()
	return t, nil
}

func (t *tree) reap() {
	defer close(t.gone)
	command := t.command.Pid
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, 0, nil)
		if errors.Is(err, syscall.ECHILD) {
			return
		}
		if err == nil && pid == command {
			t.exited <- exitOf(status)
			command = 0 // another process may get its ID
		}
	}
}

func (t *tree) list() ([]int, error) {
	all, err := listProcesses()
	self := os.Getpid()
	return withDescendants(all, func(p process) bool { return p.parent == self }), err
}

func listProcesses() (all []process, _ error) {
	// The IDs of another PID namespace would name unrelated processes in this one.
	if self, _ := os.Readlink("/proc/self"); self != strconv.Itoa(os.Getpid()) {
		return nil, errors.New("/proc does not show this PID namespace")
	}
	entries, err := os.ReadDir("/proc")
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid)) // it may have exited
		// The format is "PID (NAME) STATE PARENT ...", and the name may have any character.
		fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
		if len(fields) > 1 {
			parent, _ := strconv.Atoi(fields[1])
			all = append(all, process{pid, parent})
		}
	}
	return all, err
}

// sessionOf returns -1 if the process has exited.
func sessionOf(pid int) int {
	session, _, _ := syscall.RawSyscall(syscall.SYS_GETSID, uintptr(pid), 0, 0)
	return int(session)
}

func ignores(pid int, signal syscall.Signal) bool {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)) // it may have exited
	_, rest, _ := strings.Cut(string(status), "\nSigIgn:")
	var mask uint64
	fmt.Sscanf(rest, "%x", &mask)
	return mask&(1<<(signal-1)) != 0
}

// killByVariable kills a job that has lost its supervisor. Only their environment still identifies its processes.
func killByVariable(variable string) {
	hasVariable := func(p process) bool {
		environ, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", p.pid)) // it may belong to another user
		return slices.Contains(strings.Split(string(environ), "\x00"), variable)
	}
	for {
		all, _ := listProcesses() // the caller's error asks the user to check
		if signalEach(withDescendants(all, hasVariable), syscall.SIGKILL) == 0 {
			return
		}
		time.Sleep(killInterval)
	}
}
