package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/cgroup"
)

// Member is a server that runs in its own process.
type Member struct {
	Server    Server
	Name, Dir string
	Port      int      // for clients
	Disk      SlowDisk // in effect with Spec.SlowDisks

	peerPort    int
	proxy       *proxy        // nil: peers connect directly
	cgroup      *cgroup.Group // nil: that of this process
	hasSlowDisk bool

	process   *os.Process
	isStopped bool          // Stop has reported how the process ended
	exited    chan struct{} // closed after the process has exited and exitErr is set
	exitErr   error
}

// Members are some members of a cluster.
type Members []*Member

// Address returns the host and port for clients.
func (m *Member) Address() string { return loopback(m.Port) }

// PID returns the ID of the latest process.
func (m *Member) PID() int { return m.process.Pid }

func (m *Member) logFile() string { return m.Dir + ".log" }

func (m *Member) advertisedPeerURL() string {
	if m.proxy != nil {
		return m.url(m.proxy.port())
	}
	return m.url(m.peerPort)
}

func (m *Member) url(port int) string {
	if m.Server.TLS != nil {
		return "https://" + loopback(port)
	}
	return "http://" + loopback(port)
}

func (m *Member) commandLine() (args []string) {
	args = append(args, m.Server.Program)
	if m.Server.Command != "" {
		args = append(args, m.Server.Command)
	}
	args = append(args, "--name", m.Name, "--data-dir", m.Dir, "--log-level", "warn",
		"--listen-client-urls", m.url(m.Port), "--advertise-client-urls", m.url(m.Port),
		"--listen-peer-urls", m.url(m.peerPort), "--initial-advertise-peer-urls", m.advertisedPeerURL())
	args = slices.Concat(args, m.Server.TLS.flags(), m.Server.Args)
	if m.cgroup != nil {
		return m.cgroup.Wrap(args)
	}
	return args
}

// Start starts the process, or restarts it after Stop. It does not wait until the member serves.
func (m *Member) Start(ctx context.Context) error {
	log, err := os.Create(m.logFile())
	if err != nil {
		return err
	}
	defer log.Close() // the child has its own descriptor
	args := m.commandLine()
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Stdout, cmd.Stderr = log, log
	exited := make(chan struct{})
	if m.hasSlowDisk {
		err = m.Disk.start(cmd, exited)
	} else {
		err = cmd.Start()
	}
	if err != nil {
		return err
	}
	m.process, m.exited = cmd.Process, exited
	m.isStopped = false
	go func() {
		m.exitErr = cmd.Wait()
		close(exited)
	}()
	return nil
}

// Stop sends a signal, and waits for the process to exit. It fails if the process has crashed.
func (m *Member) Stop(signal syscall.Signal) error {
	if m.process == nil || m.isStopped {
		return nil
	}
	m.isStopped = true
	m.process.Signal(signal)
	late := time.AfterFunc(Timeout, func() { m.process.Kill() })
	defer late.Stop()
	<-m.exited
	if m.exitErr == nil || endedBy(m.exitErr, signal) { // etcd re-raises SIGTERM after a clean shutdown
		return nil
	}
	return m.failure()
}

func endedBy(err error, signal syscall.Signal) bool {
	exit, ok := errors.AsType[*exec.ExitError](err)
	if !ok {
		return false
	}
	how, ok := exit.Sys().(syscall.WaitStatus)
	return ok && how.Signaled() && how.Signal() == signal
}

// Stop stops the members at the same time.
func (all Members) Stop(signal syscall.Signal) error {
	errs := make([]error, len(all))
	var stopping sync.WaitGroup
	for i, m := range all {
		stopping.Go(func() { errs[i] = m.Stop(signal) })
	}
	stopping.Wait()
	return errors.Join(errs...)
}

// HasExited reports whether the process has exited.
func (m *Member) HasExited() bool {
	select {
	case <-m.exited:
		return true
	default:
		return false
	}
}

// failure returns the process's exit error, with the tail of its log.
func (m *Member) failure() error {
	log, _ := os.ReadFile(m.logFile())
	return fmt.Errorf("%s, %s: %w: %s", m.Server, m.Name, m.exitErr, log[max(0, len(log)-1000):])
}

// Await calls wait with a context that ends when the process exits, and after Timeout unless ctx has a deadline.
func (m *Member) Await(ctx context.Context, wait func(context.Context) error) error {
	deadline, hasDeadline := ctx.Deadline()
	if !hasDeadline {
		deadline = time.Now().Add(Timeout)
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	exited := m.exited
	go func() {
		select {
		case <-exited:
			cancel()
		case <-ctx.Done():
		}
	}()
	err := wait(ctx)
	switch {
	case err == nil:
		return nil
	case m.HasExited():
		return m.failure()
	}
	return fmt.Errorf("%s, %s is not ready: %w", m.Server, m.Name, err)
}

// AwaitServing waits until the member serves a linearizable read.
func (m *Member) AwaitServing(ctx context.Context) error {
	client, err := Members{m}.Dial(1, "")
	if err != nil {
		return err
	}
	defer client.Close()
	return m.Await(ctx, func(ctx context.Context) error { return client.Ready(ctx, 0) })
}
