package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// start starts a process whose fsyncs wait for d, until exited is closed. It uses seccomp_unotify(2). strace would slow
// all other system calls too: even with --seccomp-bpf, it stops a new thread at each of them until its first fsync.
func (d *SlowDisk) start(cmd *exec.Cmd, exited <-chan struct{}) error {
	var listener *os.File
	started := make(chan error)
	go func() {
		// The process inherits this thread's filter. The thread is never unlocked, or other goroutines would get it.
		runtime.LockOSThread()
		var err error
		listener, err = interceptFsync()
		if err == nil {
			err = cmd.Start()
		}
		started <- err
	}()
	if err := <-started; err != nil {
		listener.Close()
		return err
	}
	go d.serve(listener)
	go func() {
		<-exited // without the listener, an fsync fails
		listener.Close()
	}()
	return nil
}

// interceptFsync installs a seccomp filter on the calling thread, and returns the file that receives its notifications.
func interceptFsync() (*os.File, error) {
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the system call's number
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FSYNC, Jt: 2},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	// Otherwise only root may install a filter.
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return nil, fmt.Errorf("set no_new_privs: %w", err)
	}
	// Without WAIT_KILLABLE_RECV, a signal would restart the call and its delay.
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags,
		uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return nil, fmt.Errorf("install a seccomp filter: %w: use Linux 5.19 or later", errno)
	}
	err := unix.SetNonblock(int(fd), true) // or Go's poller would ignore the file
	return os.NewFile(fd, "seccomp"), err
}

// seccompRequest is struct seccomp_notif.
type seccompRequest struct {
	id uint64
	_  [72]byte
}

// seccompResponse is struct seccomp_notif_resp.
type seccompResponse struct {
	id    uint64
	_     [12]byte
	flags uint32
}

// serve lets each intercepted call continue after the delay, until the listener is closed.
func (d *SlowDisk) serve(listener *os.File) {
	conn, _ := listener.SyscallConn() // it fails only for a nil file
	resume := func(id uint64, received time.Time) {
		if delay := time.Duration(d.delay.Load()); delay > 0 {
			d.injected.wait(received, delay)
		}
		conn.Control(func(fd uintptr) {
			response := seccompResponse{id: id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
			seccompIoctl(fd, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&response))
		})
	}
	conn.Read(func(fd uintptr) (done bool) {
		for readable(fd) { // NOTIF_RECV blocks even on a nonblocking file
			var request seccompRequest
			received := seccompIoctl(fd, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&request))
			if received {
				go resume(request.id, time.Now())
			}
		}
		return false
	})
}

// seccompIoctl reports whether a request succeeded. It fails if the intercepted thread was interrupted or killed.
func seccompIoctl(fd, request uintptr, arg unsafe.Pointer) bool {
	for {
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, fd, request, uintptr(arg))
		if errno != unix.EINTR {
			return errno == 0
		}
	}
}

func readable(fd uintptr) bool {
	for {
		fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
		_, err := unix.Poll(fds, 0)
		interrupted := err == unix.EINTR || fds[0].Revents&unix.POLLERR != 0
		if !interrupted {
			return fds[0].Revents&unix.POLLIN != 0
		}
	}
}
