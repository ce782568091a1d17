package endpoint

import "syscall"

// stopListening acts on the socket, and so on all copies of its file descriptor.
func stopListening(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RD) }
