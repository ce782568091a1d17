package job

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"
	"unsafe"
)

var (
	kernel32                  = syscall.NewLazyDLL("kernel32.dll")
	createJobObject           = kernel32.NewProc("CreateJobObjectW")
	assignProcessToJobObject  = kernel32.NewProc("AssignProcessToJobObject")
	setInformationJobObject   = kernel32.NewProc("SetInformationJobObject")
	queryInformationJobObject = kernel32.NewProc("QueryInformationJobObject")
	terminateJobObject        = kernel32.NewProc("TerminateJobObject")
	resumeProcess             = syscall.NewLazyDLL("ntdll.dll").NewProc("NtResumeProcess")
)

const (
	createSuspended = 0x4    // CREATE_SUSPENDED
	breakawayOK     = 0x800  // JOB_OBJECT_LIMIT_BREAKAWAY_OK
	killOnClose     = 0x2000 // JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE
)

// tree is the processes of a job, in a job object. Windows kills them if this process dies.
type tree struct {
	command *os.Process
	exited  chan Exit     // of the command
	gone    chan struct{} // closed when no process is left
	object  uintptr
}

// Runner runs one job.
type Runner struct{ stdout, stderr io.Writer }

// NewRunner returns a runner whose command has these outputs. The caller closes it.
func NewRunner(stdout, stderr io.Writer) (*Runner, error) { return &Runner{stdout, stderr}, nil }

// Close does nothing, because there is no supervisor process.
func (*Runner) Close() {}

func (runner *Runner) run(s spec, orders <-chan order) (Result, error) {
	object, _, err := createJobObject.Call(0, 0)
	if object == 0 {
		return Result{}, fmt.Errorf("cannot create a job object for the command: %w", err)
	}
	defer syscall.CloseHandle(syscall.Handle(object))
	t := &tree{exited: make(chan Exit, 1), gone: make(chan struct{}), object: object}
	var limits uint32
	if !s.hasLock() {
		limits = breakawayOK
	}
	if err := t.setLimits(limits | killOnClose); err != nil {
		return Result{}, err
	}
	cmd := s.command(runner.stdout, runner.stderr)
	if err := t.start(cmd); err != nil {
		return Result{}, err
	}
	supervised := make(chan struct{})
	go t.wait(cmd, supervised)
	r := supervise(s, t, &relay{}, orders)
	close(supervised)
	<-t.gone
	return r, t.setLimits(limits) // the background processes of a finished command keep running
}

// start keeps the command suspended until it is in the job object. An earlier child would stay outside.
func (t *tree) start(cmd *exec.Cmd) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: createSuspended}
	if err := cmd.Start(); err != nil {
		return err
	}
	t.command = cmd.Process
	var failure error
	err := cmd.Process.WithHandle(func(process uintptr) {
		if ok, _, err := assignProcessToJobObject.Call(t.object, process); ok == 0 {
			failure = err
			return
		}
		if status, _, _ := resumeProcess.Call(process); status != 0 {
			failure = fmt.Errorf("NtResumeProcess has returned %#x", status)
		}
	})
	if err := cmp.Or(err, failure); err != nil {
		cmd.Process.Kill()
		cmd.Wait()
		return fmt.Errorf("cannot run the command in a job object: %w", err)
	}
	return nil
}

func (t *tree) wait(cmd *exec.Cmd, supervised <-chan struct{}) {
	defer close(t.gone)
	cmd.Wait() // ProcessState has the result
	t.exited <- Exit{Code: cmd.ProcessState.ExitCode()}
	for t.count() > 0 {
		select {
		case <-time.After(killInterval):
		case <-supervised:
			return
		}
	}
}

// signalAll kills the processes. Windows has no SIGTERM.
func (t *tree) signalAll(syscall.Signal) { terminateJobObject.Call(t.object, 1) }

// relay forwards nothing, because Ctrl-C reaches all processes of the console.
type relay struct{}

func (*relay) forward(syscall.Signal) {}
func (*relay) close()                 {}

func (*relay) commandEnded(Exit) <-chan struct{} {
	finished := make(chan struct{})
	close(finished)
	return finished
}

func (t *tree) count() int {
	const class = 1 // JobObjectBasicAccountingInformation
	var info struct {
		_               [4]int64
		_               [2]uint32
		activeProcesses uint32
		_               uint32
	}
	queryInformationJobObject.Call(t.object, class, uintptr(unsafe.Pointer(&info)), unsafe.Sizeof(info), 0)
	return int(info.activeProcesses)
}

func (t *tree) setLimits(flags uint32) error {
	const class = 9 // JobObjectExtendedLimitInformation
	// The structure has 112 bytes with 32-bit pointers, and 144 with 64-bit ones.
	var info struct {
		_     [2]int64
		flags uint32
		_     [60 + 8*unsafe.Sizeof(uintptr(0))]byte
	}
	info.flags = flags
	ok, _, err := setInformationJobObject.Call(t.object, class, uintptr(unsafe.Pointer(&info)), unsafe.Sizeof(info))
	if ok == 0 {
		return fmt.Errorf("cannot configure the job object of the command: %w", err)
	}
	return nil
}
