//go:build !unix

package transport

import "net"

// withNoWait returns conn as it is: on this system all packets are written by the lane's writer.
func withNoWait(conn net.Conn) net.Conn { return conn }
