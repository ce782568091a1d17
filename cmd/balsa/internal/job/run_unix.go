//go:build unix

package job

import (
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
)

// supervisorName is the whole command line of a supervisor. So a "pkill -f" of the program or the command spares it.
const supervisorName = "job-supervisor"

func init() {
	if len(os.Args) != 1 {
		return
	}
	switch os.Args[0] {
	case supervisorName:
		runSupervisor(os.Stdin)
	case witnessName:
		runWitness(os.Stdin)
	default:
		return
	}
	syscall.Exit(0) // with the race detector, os.Exit would sleep for a second
}

// report is the only message of a supervisor.
type report struct {
	Result     Result
	StartError string
}

// Runner runs one job.
type Runner struct {
	supervisor *exec.Cmd
	// socket is the supervisor's standard input, because any other descriptor could hide one that the command is meant
	// to inherit.
	socket *os.File
}

// NewRunner returns a runner whose command has these outputs. The caller closes it. It starts the supervisor, which
// takes longer than many commands: call it before waiting for a lock, so that the lock is not held meanwhile.
func NewRunner(stdout, stderr io.Writer) (*Runner, error) {
	own, other, err := socketPair()
	if err != nil {
		return nil, err
	}
	defer other.Close()
	cmd := &exec.Cmd{Path: executable(), Args: []string{supervisorName}, Stdin: other, Stdout: stdout, Stderr: stderr}
	if err := cmd.Start(); err != nil {
		own.Close()
		// Without %w: the advice for that cause is about the data directory.
		return nil, fmt.Errorf("cannot start the supervisor of the command: %v", err)
	}
	return &Runner{supervisor: cmd, socket: own}, nil
}

// Close ends a supervisor that has not got a command. It must not be called during Run.
func (r *Runner) Close() {
	// After Run, both calls fail and have no effect.
	_ = r.supervisor.Process.Kill()
	_ = r.supervisor.Wait()
	r.socket.Close()
}

// run sends the spec and then the orders to the supervisor.
func (r *Runner) run(s spec, orders <-chan order) (Result, error) {
	// While this process waited, a signal to its group may have stopped the supervisor, or ended it.
	_ = r.supervisor.Process.Signal(syscall.SIGCONT)
	encoder := gob.NewEncoder(r.socket)
	if err := encoder.Encode(s); err != nil {
		return Result{}, fmt.Errorf("the supervisor of the command has died (%v): the command has not started, so try "+
			"again", r.supervisor.Wait())
	}
	go func() {
		for o := range orders {
			encoder.Encode(o)
		}
	}()
	var ended report
	if gob.NewDecoder(r.socket).Decode(&ended) != nil {
		if s.hasLock() {
			killByVariable(s.LockVariable)
		}
		return Result{}, fmt.Errorf("the supervisor of the command has died (%v): check what the command has done, "+
			"and that none of its processes is left", r.supervisor.Wait())
	}
	r.supervisor.Wait() // the report has the result
	if ended.StartError != "" {
		return Result{}, errors.New(ended.StartError)
	}
	return ended.Result, nil
}

func socketPair() (a, b *os.File, _ error) {
	syscall.ForkLock.RLock() // a child that inherited an end would hide the death of its owner
	defer syscall.ForkLock.RUnlock()
	ends, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}
	syscall.CloseOnExec(ends[0])
	syscall.CloseOnExec(ends[1])
	return os.NewFile(uintptr(ends[0]), "supervisor"), os.NewFile(uintptr(ends[1]), "program"), nil
}

// executable prefers the name that still leads to this binary after an upgrade has replaced its file.
func executable() string {
	const self = "/proc/self/exe"
	if _, err := os.Stat(self); err == nil {
		return self
	}
	path, err := os.Executable()
	if err != nil {
		path, _ = exec.LookPath(os.Args[0]) // Start reports an empty path
	}
	return path
}

// runSupervisor is the main function of a supervisor.
func runSupervisor(program io.ReadWriter) {
	signals := make(chan os.Signal, SignalsMax)
	signal.Notify(signals, Signals()...)
	w, err := startWitness()
	decoder, encoder := gob.NewDecoder(program), gob.NewEncoder(program)
	var s spec
	if decoder.Decode(&s) != nil {
		return
	}
	if err != nil {
		encoder.Encode(report{StartError: err.Error()})
		return
	}
	defer w.close()
	w.awaitReady()
	t, err := startTree(s.command(os.Stdout, os.Stderr))
	if err != nil {
		encoder.Encode(report{StartError: err.Error()})
		return
	}
	relay := startRelay(t, w, signals)
	// The command has inherited the process group. A SIGKILL or Ctrl-Z for that group must not reach the supervisor.
	syscall.Setsid()
	orders := make(chan order)
	go func() {
		defer close(orders)
		for {
			var o order
			if decoder.Decode(&o) != nil {
				return
			}
			orders <- o
		}
	}()
	encoder.Encode(report{Result: supervise(s, t, relay, orders)})
}
