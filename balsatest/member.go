package balsatest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/transport/memnet"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// Member is a member of a Cluster.
type Member[M balsa.StateMachine[C, R], C, R any] struct {
	ID balsa.NodeID

	cluster     *Cluster[M, C, R]
	disk        *memfs.FS
	host        *memnet.Host
	logs        *slog.LevelVar // for the logger of the latest start
	state       state
	partitioned bool

	mu      sync.Mutex // guards the fields below; only the test's goroutine writes them
	node    *balsa.Node[C, R]
	machine M
}

// state is a member's lifecycle state, as failure messages print it.
type state string

const (
	running state = "runs"
	stopped state = "was stopped"
	killed  state = "was killed"
)

func newMember[M balsa.StateMachine[C, R], C, R any](c *Cluster[M, C, R], id balsa.NodeID) *Member[M, C, R] {
	m := &Member[M, C, R]{ID: id, cluster: c, disk: memfs.New(), logs: new(slog.LevelVar), state: stopped}
	m.host = c.Network.Host(m.name())
	return m
}

func (m *Member[M, C, R]) name() string { return fmt.Sprint("member", m.ID) }

// Node returns the member's node. After the member has stopped, it returns the last node, whose calls fail.
func (m *Member[M, C, R]) Node() *balsa.Node[C, R] {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.node
}

// Machine returns the member's state machine. Each start creates a new one.
func (m *Member[M, C, R]) Machine() M {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.machine
}

// Start starts the member from its disk, unless it is running.
func (m *Member[M, C, R]) Start() {
	m.cluster.t.Helper()
	if m.state == running {
		return
	}
	m.host = m.cluster.Network.Host(m.name())
	config := m.config()
	machine, err := m.cluster.open(config)
	if err != nil {
		m.cluster.t.Fatalf("balsatest: the state machine of member %d cannot be opened: %v", m.ID, err)
	}
	node, err := balsa.Open(context.Background(), config, machine)
	if err != nil {
		closeMachine(machine)
		m.cluster.t.Fatalf("balsatest: member %d cannot be started: %v", m.ID, err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.machine, m.node, m.state = machine, node, running
}

// levelOff is above all log levels, so it disables logging.
const levelOff = slog.Level(1 << 20)

// logger returns a logger that writes to the test's output, which is shown on failure or with go test -v.
func (m *Member[M, C, R]) logger() *slog.Logger {
	m.logs = new(slog.LevelVar)
	return slog.New(slog.NewTextHandler(m.cluster.t.Output(), &slog.HandlerOptions{Level: m.logs})).With("member", m.ID)
}

// config returns the member's Config. Its timeouts are short, for tests that run on the real clock.
func (m *Member[M, C, R]) config() balsa.Config {
	c := balsa.Config{
		Dir: "balsa", ID: m.ID, FS: m.disk, Network: m.host, Logger: m.logger(),
		HeartbeatInterval: 20 * time.Millisecond, ElectionTimeout: 200 * time.Millisecond,
	}
	for _, other := range m.cluster.members {
		c.Members = append(c.Members, balsa.Member{ID: other.ID, Address: other.name() + ":7001"})
	}
	c.UnsafeBootstrap = m.node == nil // no earlier cluster is on a new network, so do not wait two seconds for one
	for _, change := range m.cluster.change {
		change(&c)
	}
	return c
}

// Stop stops the member as Node.Close does.
func (m *Member[M, C, R]) Stop() {
	m.cluster.t.Helper()
	if m.state != running {
		return
	}
	m.state = stopped
	if err := m.shutdown(m.node.Close); err != nil {
		m.cluster.t.Errorf("balsatest: member %d cannot be stopped: %v", m.ID, err)
	}
}

// Kill simulates a power failure: the member's unsynced writes are lost, and its peers are not notified.
func (m *Member[M, C, R]) Kill() {
	if m.state != running {
		return
	}
	m.state = killed
	m.logs.Set(levelOff)
	m.host.Crash() // first, so that no peer learns of writes that are about to be lost
	m.disk = m.disk.Crash(memfs.CrashConfig{})
	m.shutdown(m.node.Abort) // errors from the crashed disk are expected
}

// shutdown stops the node, and then closes the state machine.
func (m *Member[M, C, R]) shutdown(stopNode func() error) error {
	return errors.Join(stopNode(), closeMachine(m.machine))
}

// closeMachine closes a state machine if it is an io.Closer.
func closeMachine(machine any) error {
	if c, ok := machine.(io.Closer); ok {
		return c.Close()
	}
	return nil
}

// CutOff partitions the member from all others, in both directions, until Heal. The member keeps running.
func (m *Member[M, C, R]) CutOff() { m.link(memnet.Link{Down: true}) }

// Heal restores all links between the member and the others, including links that the test changed directly.
func (m *Member[M, C, R]) Heal() { m.link(memnet.Link{}) }

func (m *Member[M, C, R]) link(l memnet.Link) {
	m.partitioned = l.Down
	for _, other := range m.cluster.members {
		if other != m && !(other.partitioned && !l.Down) {
			m.cluster.Network.BothWays(m.name(), other.name(), l)
		}
	}
}

// Propose proposes a command, and returns its result once this member has applied it. It fails the test on a timeout.
func (m *Member[M, C, R]) Propose(command C) R {
	m.cluster.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), clusterTimeout)
	defer cancel()
	r, err := m.node.Propose(ctx, command)
	if err != nil {
		m.cluster.t.Fatalf("balsatest: member %d cannot propose %s: %v\n%s",
			m.ID, show(command), err, m.cluster.describe())
	}
	return r.Value
}

// describe returns the member's status, for failure messages.
func (m *Member[M, C, R]) describe() string {
	if m.state != running {
		return string(m.state)
	}
	s := m.node.Status()
	text := fmt.Sprintf("%s as %s in term %d, ", m.state, s.Role, s.Term)
	switch {
	case m.node.Err() != nil:
		text = fmt.Sprintf("has stopped with an error: %v; ", m.node.Err())
	case s.Leader == 0:
		text += "knows no leader, "
	case s.Leader != m.ID:
		text += fmt.Sprintf("follows member %d, ", s.Leader)
	}
	text += fmt.Sprintf("has applied %d of its %d entries", s.AppliedIndex, s.LastIndex)
	if m.partitioned {
		text += ", and is partitioned"
	}
	return text
}
