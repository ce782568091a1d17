//go:build !linux || race

package rawsock

import "net"

// Wrap returns c. The race detector needs package syscall to see that a read comes after its write.
func Wrap(c net.Conn) net.Conn { return c }
