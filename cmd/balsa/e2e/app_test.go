package e2e

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/dev"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/root"
)

// outcome is what a command has written and how it ended.
type outcome struct {
	out, err string
	code     int
}

// slow is an environment in which commands wait as long as the tests do.
var slow = []string{"ETCDCTL_DIAL_TIMEOUT=" + clitest.Timeout.String(), "ETCDCTL_COMMAND_TIMEOUT=" +
	clitest.Timeout.String()}

// try runs a command with slow as its whole environment.
func try(t *testing.T, stdin string, args ...string) outcome {
	t.Helper()
	return tryWith(t, nil, stdin, args...)
}

func tryWith(t *testing.T, environ []string, stdin string, args ...string) outcome {
	t.Helper()
	var out, err bytes.Buffer
	a := clitest.NewApp(append(slices.Clone(environ), slow...))
	a.Stdin, a.Stdout, a.Stderr = strings.NewReader(stdin), &out, &err
	ctx, cancel := context.WithTimeout(context.Background(), 2*clitest.Timeout)
	defer cancel()
	code := root.Run(ctx, a, args)
	return outcome{out.String(), err.String(), code}
}

// syncBuffer is a buffer that can be read while it is being written.
type syncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *syncBuffer) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(b)
}

func (s *syncBuffer) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

// devProcess is a "balsa dev" that runs in this process.
type devProcess struct {
	t           *testing.T
	port, nodes int
	out, log    *syncBuffer
	cancel      context.CancelFunc
	ended       chan int
}

// startDev starts a cluster, and waits until it is ready. change may prepare the program.
func startDev(t *testing.T, dir string, nodes int, change func(*cli.App), args ...string) *devProcess {
	t.Helper()
	d := &devProcess{t: t, port: freePorts(t, nodes), nodes: nodes, out: &syncBuffer{}, log: &syncBuffer{},
		ended: make(chan int, 1)}
	a := clitest.NewApp(nil)
	a.Stdout, a.Stderr = d.out, d.log
	if change != nil {
		change(a)
	}
	ctx, cancel := context.WithCancel(context.Background())
	d.cancel = cancel
	all := append([]string{"dev", "--data-dir", dir, "--client-port", fmt.Sprint(d.port)}, args...)
	go func() { d.ended <- root.Run(ctx, a, all) }()
	t.Cleanup(func() { d.stop() })
	await(t, "the cluster to be ready", func() bool {
		select {
		case code := <-d.ended:
			t.Fatalf("dev ended with %d: %s", code, d.log)
		default:
		}
		return strings.Contains(d.log.String(), "cluster is ready") || strings.Contains(d.out.String(), "Ctrl-C")
	})
	return d
}

// stop stops the cluster as Ctrl-C does, and returns the exit code. The code is -1 if the cluster had been stopped
// before.
func (d *devProcess) stop() int {
	d.cancel()
	if d.ended == nil {
		return -1
	}
	select {
	case code := <-d.ended:
		d.ended = nil
		return code
	case <-time.After(clitest.Timeout):
		d.t.Errorf("the cluster has not stopped within %v", clitest.Timeout)
		return -1
	}
}

func (d *devProcess) endpoints() string {
	var all []string
	for i := range d.nodes {
		all = append(all, fmt.Sprintf("127.0.0.1:%d", d.port+dev.PortStep*i))
	}
	return strings.Join(all, ",")
}

// Client ports are below the ephemeral range. A slot is such a port, the one below it for the web UI and the one above
// it for peers, repeated in steps of dev.PortStep. A thousand ports hold up to ten members.
const (
	firstClientPort = 15_000
	slotPorts       = 3
	slotsOfThousand = dev.PortStep / slotPorts
	slots           = 15 * slotsOfThousand
)

var nextSlot atomic.Int64

func init() { nextSlot.Store(rand.Int64N(slots)) }

// freePorts returns the client port for a "balsa dev" of that size. No other test of this process gets any of its
// ports, even an unused one: its server may be about to start, or be down.
func freePorts(t *testing.T, nodes int) int {
	t.Helper()
	for range slots {
		slot := int(nextSlot.Add(1) % slots)
		port := firstClientPort + slot/slotsOfThousand*1000 + slot%slotsOfThousand*slotPorts
		d := dev.Cluster{Dir: filepath.Join(t.TempDir(), "none"), Nodes: nodes, ClientPort: port}
		if d.Prepare() == nil {
			return port
		}
	}
	t.Fatal("no free ports")
	return 0
}

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(clitest.Timeout); !done(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("waited %v for %s", clitest.Timeout, what)
		}
	}
}
