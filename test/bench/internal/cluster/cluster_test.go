package cluster

import (
	"math"
	"net"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"
)

// TestRejectsDirectConnection: this process is n1, and connects to the client port or the peer port of n2.
func TestRejectsDirectConnection(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs Linux")
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	n1 := &Member{Name: "n1", proxy: &proxy{}, process: &os.Process{Pid: os.Getpid()}}
	port := l.Addr().(*net.TCPAddr).Port
	for _, n2 := range []*Member{{Port: port, peerPort: 1}, {Port: 1, peerPort: port}} {
		err := Members{n1, n2}.CheckProxied()
		if err == nil || !strings.Contains(err.Error(), "n1 bypasses") {
			t.Errorf("client port %d, peer port %d: got %v", n2.Port, n2.peerPort, err)
		}
	}
}

func TestBandwidthIsShared(t *testing.T) {
	b := newBandwidth(8)
	first := b.reserve(3600)
	second := b.reserve(60)
	if time.Until(first) < 59*time.Minute || second.Sub(first) != time.Minute {
		t.Errorf("at a byte per second, 3,600 bytes are sent at %v, and 60 more at %v", first, second)
	}
}

func TestWrittenIsUnavailable(t *testing.T) {
	c := &Cluster{spec: Spec{Dir: "/proc"}}
	written := c.Settle(t.Context(), time.Hour, time.Hour)
	if !math.IsNaN(written) {
		t.Errorf("got %v bytes without a block device", written)
	}
}
