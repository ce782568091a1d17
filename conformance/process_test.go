package conformance

import (
	"errors"
	"os/exec"
	"slices"
	"sync"
	"testing"

	ports "github.com/balsa-raft/balsa/internal/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/testkit/proctest"
)

// workDir holds the data directories until the tests end.
var workDir string

// processes are all processes that must still be stopped.
var (
	processesMu sync.Mutex
	processes   []*process
)

// process is a server under test.
type process struct {
	name string
	*proctest.Process
}

// start starts a program that runs until the tests end.
func start(t testing.TB, name, program string, args ...string) *process {
	t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Dir = workDir
	started, err := proctest.StartShared(cmd)
	noError(t, err)
	p := &process{name, started}
	processesMu.Lock()
	defer processesMu.Unlock()
	processes = append(processes, p)
	return p
}

// kill kills the process. stopAll then skips it.
func (p *process) kill() {
	processesMu.Lock()
	processes = slices.DeleteFunc(processes, func(o *process) bool { return o == p })
	processesMu.Unlock()
	p.Kill()
}

// check fails the test if the process has exited.
func (p *process) check(t testing.TB) {
	t.Helper()
	if p.Exited() {
		t.Fatalf("%s has exited: %v\n%s", p.name, p.Cmd.ProcessState, p.Log.Tail())
	}
}

// stop stops the process gracefully.
func (p *process) stop() error {
	err := p.Stop()
	if _, exited := errors.AsType[*exec.ExitError](err); exited && p.Cmd.Path != balsaProgram {
		return nil // etcd exits by the signal
	}
	return err
}

// stopAll stops all processes one by one, so the last members of a cluster stop without a quorum. It reports whether
// all have stopped cleanly.
func stopAll() bool {
	ok := true
	for _, p := range processes {
		if err := p.stop(); err != nil {
			say("%v", err)
			ok = false
		}
	}
	return ok
}

// reservations keeps the ports of shared clusters, which outlive their test, from the garbage collector.
var reservations sync.Map

// freePorts reserves a port, and those at the offsets from it, until the tests end.
func freePorts(t testing.TB, offsets ...int) int {
	t.Helper()
	port, release, err := ports.Reserve(offsets...)
	noError(t, err)
	reservations.Store(port, release)
	return port
}
