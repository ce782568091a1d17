//go:build unix

package job

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
)

// witnessName is the whole command line of a witness.
const witnessName = "job-signal-witness"

// witness is an idle process that reports each signal that it receives. It has the command's parent and process group,
// so a signal for that group, or for all processes, reaches both. The program cannot tell such a signal from one for
// itself alone, and the supervisor has left the group.
type witness struct {
	process *os.Process
	socket  *os.File // has a zero byte once the witness is ready, and then the number of each signal
}

func startWitness() (*witness, error) {
	own, other, err := socketPair()
	if err != nil {
		return nil, err
	}
	defer other.Close()
	cmd := &exec.Cmd{Path: executable(), Args: []string{witnessName}, Stdin: other}
	if err := cmd.Start(); err != nil {
		own.Close()
		return nil, fmt.Errorf("cannot start the process that observes signals for the command: %w", err)
	}
	return &witness{cmd.Process, own}, nil
}

// awaitReady returns when signals no longer kill the witness, or when it has died.
func (w *witness) awaitReady() {
	_ = w.process.Signal(syscall.SIGCONT) // a signal to its group may have stopped it
	w.next()
}

// next waits for a signal. It returns false if the witness has died.
func (w *witness) next() (syscall.Signal, bool) {
	var number [1]byte
	_, err := w.socket.Read(number[:])
	return syscall.Signal(number[0]), err == nil
}

// close reaps the witness, which would stay a zombie in a container without an init process.
func (w *witness) close() {
	// Both calls fail if the tree has reaped it.
	_ = w.process.Kill()
	_, _ = w.process.Wait()
}

// runWitness is the main function of a witness. It returns when the supervisor has died.
func runWitness(supervisor io.ReadWriter) {
	signals := make(chan os.Signal, SignalsMax)
	signal.Notify(signals, Signals()...)
	supervisor.Write([]byte{0})
	go func() {
		for s := range signals {
			supervisor.Write([]byte{byte(s.(syscall.Signal))})
		}
	}()
	supervisor.Read(make([]byte, 1))
}
