package cluster

import (
	"fmt"
	"math/rand/v2"
	"net"
)

// MemberPort returns the client port of a member, given that of the first. The next port is the member's peer port.
func MemberPort(first, member int) int { return first + 100*member }

// FreePort returns a port for the first member at which the ports of all members are free. They are below the range of
// ephemeral ports, or a connection could take the port of a member that is not listening yet.
func FreePort(members int) (port int, err error) {
	for range 1000 {
		port = 10_000 + rand.IntN(20_000)
		err = CheckPorts(port, members)
		if err == nil {
			return port, nil
		}
	}
	return 0, fmt.Errorf("find free ports: %w", err)
}

// CheckPorts fails if a port of one of the members is in use.
func CheckPorts(first, members int) error {
	for i := range 2 * members {
		l, err := net.Listen("tcp", loopback(MemberPort(first, i/2)+i%2))
		if err != nil {
			return err
		}
		l.Close()
	}
	return nil
}

func loopback(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }
