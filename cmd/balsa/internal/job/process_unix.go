//go:build unix

package job

import "syscall"

// process is a row of the system's process table.
type process struct{ pid, parent int }

// withDescendants returns the IDs of the roots and their descendants. Parents precede their children, so that a script
// gets a signal before it sees its child die, and goes on to its next step.
func withDescendants(all []process, isRoot func(process) bool) (pids []int) {
	children, isFound := map[int][]int{}, map[int]bool{}
	add := func(pid int) {
		if !isFound[pid] {
			isFound[pid], pids = true, append(pids, pid)
		}
	}
	for _, p := range all {
		children[p.parent] = append(children[p.parent], p.pid)
		if isRoot(p) {
			add(p.pid)
		}
	}
	for i := 0; i < len(pids); i++ {
		for _, child := range children[pids[i]] {
			add(child)
		}
	}
	return pids
}

// signalEach returns how many of the processes exist, and may be signaled by this user.
func signalEach(pids []int, signal syscall.Signal) (signaled int) {
	for _, pid := range pids {
		if syscall.Kill(pid, signal) == nil {
			signaled++
		}
	}
	return signaled
}

// signalAll signals the processes of a job.
func (t *tree) signalAll(signal syscall.Signal) {
	pids, err := t.list()
	if err != nil {
		_ = t.command.Signal(signal) // it may have exited
	}
	signalEach(pids, signal)
}

func exitOf(status syscall.WaitStatus) Exit {
	if status.Signaled() {
		return Exit{Code: 128 + int(status.Signal()), Signal: status.Signal()}
	}
	return Exit{Code: status.ExitStatus()}
}
