// Package job runs a command, and delivers each of the program's signals to it once. If the command's lock is lost or
// the program dies, it stops the command and all processes that this has started: its job. It leaves alone what a
// finished command has started.
//
// On Unix, the program starts itself again as a supervisor, which is the command's parent. The supervisor stops the job
// even if the program is killed or suspended. The command stays in the program's process group, so it gets Ctrl-C, and
// can use the terminal. On Windows, a job object contains the processes, and a goroutine supervises them.
//
// The supervisor runs during this package's initialization. Import only the standard library here: otherwise each
// command would wait for the initialization of the imported packages.
package job

import (
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"
)

// Command describes a job.
type Command struct {
	Args, Env []string
	// KillDelay is the time between SIGTERM and SIGKILL.
	KillDelay time.Duration
	// Signals has the signals that the program receives. The command may take any time to exit after one.
	Signals <-chan os.Signal
	// Stop is closed to stop the whole job.
	Stop <-chan struct{}
	// Lock is zero for a job without a lock.
	Lock Lock
}

// SignalsMax is the capacity of a channel for Signals. Further signals are dropped while it is full.
const SignalsMax = 16

// Signals returns the signals to catch for Command.Signals.
func Signals() []os.Signal {
	signals := []os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGQUIT}
	if !signal.Ignored(syscall.SIGHUP) { // with a handler here, the command would not inherit the effect of nohup
		signals = append(signals, syscall.SIGHUP)
	}
	return signals
}

// Lock is a lock that a job must not outlive.
type Lock struct {
	// Variable is an entry of Command.Env that only this job has.
	Variable string
	// Lost is closed when the lock is lost.
	Lost <-chan struct{}
	// Deadlines has the earliest time at which the lock can expire: at the start, and after each renewal.
	Deadlines <-chan time.Time
}

// Result says how a job has ended.
type Result struct {
	Exit
	Expired bool // the lock's deadline has passed
}

// Exit says how a command has ended.
type Exit struct {
	Code   int            // if a signal has killed the command, 128 plus the signal's number, as in a shell
	Signal syscall.Signal // that signal, or zero
}

// spec is the part of a Command that a supervisor needs.
type spec struct {
	Path         string
	Args, Env    []string
	KillDelay    time.Duration
	LockVariable string // empty without a lock
	TTL          time.Duration
}

func (s spec) hasLock() bool { return s.LockVariable != "" }

func (s spec) command(stdout, stderr io.Writer) *exec.Cmd {
	return &exec.Cmd{Path: s.Path, Args: s.Args, Env: s.Env, Stdout: stdout, Stderr: stderr}
}

// order is a message to a supervisor. With neither Stop nor Signal, it renews the lock for TTL.
type order struct {
	Stop   bool
	Signal syscall.Signal
	TTL    time.Duration
}

// Run runs a command, and waits until it has finished, or its job has been stopped. It may be called once.
func (r *Runner) Run(c Command) (Result, error) {
	path, err := exec.LookPath(c.Args[0])
	if err != nil {
		return Result{}, err
	}
	s := spec{Path: path, Args: c.Args, Env: c.Env, KillDelay: c.KillDelay, LockVariable: c.Lock.Variable}
	if s.hasLock() {
		s.TTL = time.Until(<-c.Lock.Deadlines)
		if s.TTL <= 0 {
			return Result{Expired: true}, nil
		}
	}
	orders, done := make(chan order), make(chan struct{})
	defer close(done)
	go c.sendOrders(orders, done)
	return r.run(s, orders)
}

func (c Command) sendOrders(orders chan<- order, done <-chan struct{}) {
	defer close(orders)
	stop, lost := c.Stop, c.Lock.Lost
	for {
		var o order
		select {
		case received := <-c.Signals:
			o.Signal = received.(syscall.Signal)
		case <-stop:
			o.Stop, stop = true, nil
		case <-lost:
			o.Stop, lost = true, nil
		case deadline := <-c.Lock.Deadlines:
			o.TTL = time.Until(deadline)
		case <-done:
			return
		}
		select {
		case orders <- o:
		case <-done:
			return
		}
	}
}
