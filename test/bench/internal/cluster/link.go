package cluster

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/load"
)

// linkChunksMax bounds the reads in flight in one direction of a connection. At the bound, the sender blocks.
const linkChunksMax = 8192

// Link describes the network between members. With the zero value, they connect directly.
type Link struct {
	RTT time.Duration // between any two members
	// BitsPerSecond limits the sum of all peer traffic, nearly all of which the leader sends. A limit for each proxy
	// would favor a system whose leader dials its followers. Zero: no limit.
	BitsPerSecond float64
}

// proxy is a TCP proxy in front of a member's peer port. It delays each direction by half of the round-trip time.
type proxy struct {
	listener  net.Listener
	rtt       time.Duration
	bandwidth *bandwidth // nil: unlimited
	injected  delayMeter
}

func startProxy(port int, rtt time.Duration, b *bandwidth) (*proxy, error) {
	listener, err := net.Listen("tcp", loopback(0))
	if err != nil {
		return nil, err
	}
	p := &proxy{listener: listener, rtt: rtt, bandwidth: b}
	go p.serve(port)
	return p, nil
}

func (p *proxy) port() int { return p.listener.Addr().(*net.TCPAddr).Port }

// MeanRTT returns the mean round-trip time of the member's slow link. It exceeds Link.RTT if timers fire late.
func (m *Member) MeanRTT() time.Duration { return 2 * m.proxy.injected.mean() }

// forward keeps reading while earlier data waits. Otherwise the delays of pipelined messages would add up.
func (p *proxy) forward(to, from net.Conn) {
	type chunk struct {
		data []byte
		sent time.Time
	}
	inFlight := make(chan chunk, linkChunksMax)
	defer close(inFlight)
	go func() {
		defer to.Close()
		for c := range inFlight {
			p.injected.wait(c.sent, p.rtt/2)
			to.Write(c.data) // if it fails, so does the other direction's read, which then closes from
		}
	}()
	buffer := make([]byte, 64<<10)
	if p.bandwidth != nil {
		buffer = buffer[:16<<10] // other connections wait for a whole chunk
	}
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		sent := p.bandwidth.reserve(n)
		inFlight <- chunk{bytes.Clone(buffer[:n]), sent}
		// A connection that read further ahead would queue all its data before that of the others. One that read less
		// far ahead would leave the link idle whenever a timer is late.
		const readAhead = 3 * time.Millisecond
		time.Sleep(time.Until(sent) - readAhead)
	}
}

// bandwidth is a link that sends one chunk at a time.
type bandwidth struct {
	bitsPerSecond float64

	mu        sync.Mutex
	busyUntil time.Time
}

func newBandwidth(bitsPerSecond float64) *bandwidth {
	if bitsPerSecond == 0 {
		return nil
	}
	return &bandwidth{bitsPerSecond: bitsPerSecond}
}

// reserve returns when the last byte of a chunk will have been sent.
func (b *bandwidth) reserve(bytes int) time.Time {
	now := time.Now()
	if b == nil {
		return now
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.busyUntil.Before(now) {
		b.busyUntil = now
	}
	b.busyUntil = b.busyUntil.Add(load.Seconds(8 * float64(bytes) / b.bitsPerSecond))
	return b.busyUntil
}

// serve forwards connections to a port, until the listener is closed.
func (p *proxy) serve(port int) {
	for {
		in, err := p.listener.Accept()
		if err != nil {
			return
		}
		out, err := net.Dial("tcp", loopback(port))
		if err != nil {
			in.Close() // the member does not listen yet, and its peer retries
			continue
		}
		go p.forward(out, in)
		go p.forward(in, out)
	}
}

// CheckProxied fails if a member with a slow link is connected directly to another. Latency alone would not show that:
// a request that is forwarded without delay still takes one round trip to commit.
func (all Members) CheckProxied() error {
	for _, from := range all {
		if from.proxy == nil {
			continue
		}
		ports, err := remotePorts(from.PID())
		if err != nil {
			return err
		}
		for _, to := range all {
			if to != from && (ports[to.Port] || ports[to.peerPort]) {
				return fmt.Errorf("%s bypasses the proxy of %s: check that members dial only advertised peer URLs",
					from.Name, to.Name)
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
