//go:build !unix

package transport

import "net"

// withNoWait returns conn unchanged: on this system all packets are written by the lane's writer.
func withNoWait(conn net.Conn) net.Conn { return conn }
