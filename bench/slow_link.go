package main

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// linkChunksMax bounds the reads in flight in one direction of a connection. At the bound, the sender blocks.
const linkChunksMax = 8192

// slowLink is a TCP proxy in front of a member's peer port. It delays each direction by half of the round-trip time.
type slowLink struct {
	listener net.Listener
	rtt      time.Duration
	injected delayMeter
}

func listenSlowLink(rtt time.Duration) (*slowLink, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	return &slowLink{listener: listener, rtt: rtt}, err
}

func (l *slowLink) port() int { return l.listener.Addr().(*net.TCPAddr).Port }

// serve forwards connections to a port, until the listener is closed.
func (l *slowLink) serve(port int) {
	for {
		in, err := l.listener.Accept()
		if err != nil {
			return
		}
		out, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", port))
		if err != nil {
			in.Close() // the member does not listen yet, and its peer retries
			continue
		}
		go l.forward(out, in)
		go l.forward(in, out)
	}
}

// forward keeps reading while earlier data waits. Otherwise the delays of pipelined messages would add up.
func (l *slowLink) forward(to, from net.Conn) {
	type chunk struct {
		data     []byte
		received time.Time
	}
	inFlight := make(chan chunk, linkChunksMax)
	defer close(inFlight)
	go func() {
		defer to.Close()
		for c := range inFlight {
			l.injected.wait(c.received, l.rtt/2)
			to.Write(c.data) // if it fails, so does the other direction's read, which then closes from
		}
	}()
	buffer := make([]byte, 64<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		inFlight <- chunk{bytes.Clone(buffer[:n]), time.Now()}
	}
}

// checkProxied fails if a member with a slow link is connected directly to another. Latency alone would not show that:
// a request that is forwarded without delay still takes one round trip to commit.
func checkProxied(members []*serverProcess) error {
	for _, from := range members {
		if from.link == nil {
			continue
		}
		ports, err := remotePorts(from.cmd.Process.Pid)
		if err != nil {
			return err
		}
		for _, to := range members {
			if to != from && (ports[to.port] || ports[to.peerPort]) {
				return fmt.Errorf("%s bypasses the proxy of %s: check that members dial only advertised peer URLs",
					from.name, to.name)
			}
		}
	}
	return nil
}

// remotePorts returns the remote ports of a process's TCP connections over IPv4.
func remotePorts(pid int) (map[int]bool, error) {
	table, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/tcp", pid)) // of all processes in its network namespace
	if err != nil {
		return nil, err
	}
	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	open := map[string]bool{}
	for _, path := range descriptors {
		target, _ := os.Readlink(path) // it may be closed by now
		open[target] = true
	}
	const remoteColumn, inodeColumn = 2, 9
	ports := map[int]bool{}
	for line := range strings.Lines(string(table)) {
		columns := strings.Fields(line)
		if open["socket:["+columns[inodeColumn]+"]"] {
			var host, port int
			fmt.Sscanf(columns[remoteColumn], "%x:%x", &host, &port)
			ports[port] = true
		}
	}
	if len(ports) == 0 {
		return nil, fmt.Errorf("process %d has no TCP socket: if it is a script, start the server with exec", pid)
	}
	return ports, nil
}
