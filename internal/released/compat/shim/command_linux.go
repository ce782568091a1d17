package shim

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/balsa-raft/balsa/internal/testkit/proctest"
)

// killDelay is how long a process may take to exit after an interrupt.
const killDelay = time.Minute

// settingVariable matches the variables that a test's commands must not inherit from whoever runs the test.
var settingVariable = regexp.MustCompile(`^(BALSA|ETCD|ETCDCTL)_`)

// Exec replaces this process by the binary. It returns only if that fails, with an exit code.
func Exec() int {
	err := syscall.Exec(os.Getenv(proctest.BinaryVariable), os.Args, os.Environ())
	fmt.Fprintf(os.Stderr, "execute $%s: %v\n", proctest.BinaryVariable, err)
	return 127
}

// Command is a command line, and the environment that a test gives it.
type Command struct {
	Program        string
	Args, Env      []string
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	IsTerminal     func(io.Writer) bool
}

// Run runs the command, and returns its exit code. The end of ctx interrupts it, as Ctrl-C does.
func (c Command) Run(ctx context.Context) int {
	cmd := exec.CommandContext(ctx, os.Getenv(proctest.BinaryVariable), c.Args...)
	cmd.Args[0] = c.Program
	cmd.Env = append(slices.DeleteFunc(os.Environ(), settingVariable.MatchString), c.Env...)
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(os.Interrupt) }, killDelay

	var copying sync.WaitGroup
	defer copying.Wait()
	stdin, stdout, stderr := c.input(), c.output(c.Stdout, &copying), c.output(c.Stderr, &copying)
	defer stdin.Close()
	defer stdout.Close()
	defer stderr.Close()
	cmd.Stdin, cmd.Stdout, cmd.Stderr = stdin, stdout, stderr
	if c.Stderr == c.Stdout { // two goroutines would reorder the lines, and race for the writer
		cmd.Stderr = stdout
	}
	if err := cmd.Run(); cmd.ProcessState == nil {
		fmt.Fprintf(stderr, "start $%s: %v\n", proctest.BinaryVariable, err)
	}
	return cmd.ProcessState.ExitCode()
}

// input returns a file with the bytes of Stdin. With another kind of reader, exec.Cmd would wait for its end.
func (c Command) input() *os.File {
	if w, ok := c.Stdin.(io.Writer); ok && c.IsTerminal(w) {
		master, terminal := openTerminal()
		go func() {
			defer master.Close()
			io.Copy(master, c.Stdin)
			master.WriteString(endOfInput)
			io.Copy(io.Discard, master) // until the process exits: closing a terminal discards its input
		}()
		return terminal
	}
	r, w := pipe()
	go func() {
		defer w.Close()
		io.Copy(w, c.Stdin)
	}()
	return r
}

// output returns a file whose bytes are copied to w until it is closed.
func (c Command) output(w io.Writer, copying *sync.WaitGroup) *os.File {
	open := pipe
	if c.IsTerminal(w) {
		open = openTerminal
	}
	from, to := open()
	copying.Go(func() {
		defer from.Close()
		io.Copy(w, from)
	})
	return to
}

func pipe() (r, w *os.File) {
	r, w, err := os.Pipe()
	check(err)
	return r, w
}

// check panics, because the function that Run replaces cannot return an error.
func check(err error) {
	if err != nil {
		panic(err)
	}
}
