package process

import (
	"net"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/unixonly"
)

// TestOwnIPWithoutNetlink: a systemd unit can forbid the socket that lists the interfaces.
func TestOwnIPWithoutNetlink(t *testing.T) {
	unixonly.Require(t, "a sandbox of systemd")
	forbidden := func() ([]net.Addr, error) { return nil, syscall.EAFNOSUPPORT }
	for host, want := range map[string]bool{"127.0.0.1": true, "203.0.113.77": false, "name": false} {
		if got := isOwnIP(net.ParseIP(host), forbidden); got != want {
			t.Errorf("%s: got %t", host, got)
		}
	}
}
