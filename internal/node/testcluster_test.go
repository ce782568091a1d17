package node

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/node/process"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport/memnet"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// testCluster is three in-process members on in-memory disks. The test delivers their messages, so it can drop some and
// wait for others. It also checks that an entry is identical in every message that carries it.
type testCluster struct {
	t     *testing.T
	nodes []*Node[string, string]

	mu      sync.Mutex
	work    sync.Cond
	closed  bool
	queue   []envelope // sent, and not delivered yet
	loses   func(envelope) bool
	entries map[entryID]raft.Entry
}

// envelope is a message in flight.
type envelope struct {
	from, to NodeID
	message  raft.Message
}

type entryID struct {
	index Index
	term  Term
}

// waitTimeout bounds a wait for something that takes milliseconds on an idle host.
const waitTimeout = 30 * time.Second

// newTestCluster starts the members. Their logs are compacted after a few commands.
func newTestCluster(t *testing.T) *testCluster {
	t.Helper()
	m := &testCluster{t: t, entries: map[entryID]raft.Entry{}}
	m.work.L = &m.mu
	config := Config{
		Dir: "data", HeartbeatInterval: 20 * time.Millisecond, ElectionTimeout: 500 * time.Millisecond,
		SnapshotLogBytes: 1 << 10, LogTailBytes: 1, Logger: slog.New(slog.DiscardHandler),
	}
	for id := NodeID(1); id <= 3; id++ {
		config.Members = append(config.Members, Member{ID: id, Address: fmt.Sprintf("n%d:1", id)})
	}
	for _, member := range config.Members {
		config.ID, config.FS = member.ID, memfs.New()
		m.nodes = append(m.nodes, m.open(config.withDefaults()))
	}
	for _, n := range m.nodes {
		for _, peer := range m.nodes {
			if err := n.runtime.Host.Admit(peer.config.ID, peer.runtime.Host.Identity().Incarnation); err != nil {
				t.Fatal(err)
			}
		}
		n.runtime.Host.Start()
	}
	delivered := make(chan struct{})
	go func() {
		defer close(delivered)
		m.deliver()
	}()
	t.Cleanup(func() {
		m.mu.Lock()
		m.closed = true
		m.work.Broadcast()
		m.mu.Unlock()
		<-delivered
		for _, n := range m.nodes {
			if err := n.close(); err != nil {
				t.Errorf("member %d: %v", n.config.ID, err)
			}
		}
	})
	return m
}

// open does what Open does, except for the transport.
func (m *testCluster) open(config Config) *Node[string, string] {
	m.t.Helper()
	n := &Node[string, string]{
		shared:  &shared{config: config, feed: newFeed(), backups: &backupRecord{}},
		replica: replica{done: make(chan struct{})},
		machine: newMachine(NewStateMachine(echoMachine{})),
	}
	var err error
	nodeConfig, hostConfig := config.process(), config.host()
	nodeConfig.Network, nodeConfig.Listen, hostConfig.Notify = memnet.New().Host("n"), "n:1", n.onNotice
	if n.runtime, err = process.Open(m.t.Context(), nodeConfig, hostConfig); err != nil {
		m.t.Fatal(err)
	}
	if n.group, err = n.runtime.Host.Join(process.SoleGroup, config.raft(), n.machine); err != nil {
		m.t.Fatal(err)
	}
	n.group.OnStop(n.onStop)
	n.runtime.Host.Connect(&testTransport{m, config.ID})
	// This transport exists only for Close. Nothing is sent over it. A real socket would stop a simulated clock.
	if n.runtime.Transport, err = transport.Listen(transport.Config{ID: config.ID, Listen: "n:1",
		Network: memnet.New().Host("n"), Logger: config.Logger}, n.runtime.Host); err != nil {
		m.t.Fatal(err)
	}
	n.runtime.Members = n.group
	n.runtime.Go(n.runtime.WatchSessionSupport)
	return n
}

// echoMachine replies to each command with the command itself.
type echoMachine struct{}

func (echoMachine) Apply(batch iter.Seq[Entry[string, string]]) error {
	for e := range batch {
		e.Reply(e.Command)
	}
	return nil
}

func (echoMachine) Snapshot() (func(io.Writer) error, error) {
	return func(io.Writer) error { return nil }, nil
}
func (echoMachine) Restore(io.Reader) error { return nil }

// testTransport is a member's transport.
type testTransport struct {
	m    *testCluster
	from NodeID
}

// SetPeer and Recheck are no-ops: all members are always reachable.
func (*testTransport) SetPeer(NodeID, string)                      {}
func (*testTransport) Recheck()                                    {}
func (*testTransport) Flush(raft.NodeID, bool)                     {}
func (*testTransport) RoundTrip(raft.NodeID) (time.Duration, bool) { return 0, false }
func (*testTransport) IsBacklogged(raft.NodeID) bool               { return false }

func (b *testTransport) Queue(to raft.NodeID, packet wire.Packet) { b.Send(to, packet) }

func (b *testTransport) Send(to NodeID, p wire.Packet) {
	sent, err := wire.DecodePacket(wire.AppendPacket(nil, p)) // copy, because p must not be retained
	if err != nil {
		b.m.t.Errorf("a packet from %d to %d: %v", b.from, to, err)
		return
	}
	b.m.mu.Lock()
	defer b.m.mu.Unlock()
	l := envelope{b.from, to, sent.Message}
	b.m.compare(l)
	if l.to <= NodeID(len(b.m.nodes)) && (b.m.loses == nil || !b.m.loses(l)) {
		b.m.queue = append(b.m.queue, l)
		b.m.work.Signal()
	}
}

// compare checks that entries do not change. The caller holds mu.
func (m *testCluster) compare(l envelope) {
	request, _ := l.message.(raft.AppendEntries)
	for _, e := range request.Entries {
		at := entryID{e.Index, e.Term}
		if first, ok := m.entries[at]; ok && (first.Type != e.Type || !bytes.Equal(first.Data, e.Data)) {
			m.t.Errorf("entry %d of term %d was %q, and is %q for member %d", e.Index, e.Term, first.Data, e.Data, l.to)
		}
		e.Data = slices.Clone(e.Data)
		m.entries[at] = e
	}
}

func (m *testCluster) deliver() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for !m.closed {
		if len(m.queue) == 0 {
			m.work.Wait()
			continue
		}
		l := m.queue[0]
		m.queue = m.queue[1:]
		m.mu.Unlock()
		m.nodes[l.to-1].runtime.Host.Receive(l.from, []wire.Packet{{Group: process.SoleGroup, Message: l.message}})
		m.mu.Lock()
	}
}

// dropIf drops, from now on, the messages for which drop returns true, and those to members that are not running. drop
// is called for one message at a time.
func (m *testCluster) dropIf(drop func(envelope) bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.loses = drop
}

// leader waits until all members know a leader, and returns it and the two others.
func (m *testCluster) leader() (leader, one, other *Node[string, string]) {
	m.t.Helper()
	var id NodeID
	m.await("a leader", func() bool {
		id = m.nodes[0].Status().Leader
		return id != 0 && m.nodes[1].Status().Leader == id && m.nodes[2].Status().Leader == id &&
			m.nodes[id-1].Status().Role == "leader"
	})
	return m.nodes[id-1], m.nodes[id%3], m.nodes[(id+1)%3]
}

func (m *testCluster) await(what string, done func() bool) {
	m.t.Helper()
	for deadline := time.Now().Add(waitTimeout); !done(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			m.t.Fatalf("there is not %s: %+v", what, m.nodes[0].Status())
		}
	}
}

func (m *testCluster) context() context.Context {
	ctx, cancel := context.WithTimeout(m.t.Context(), waitTimeout)
	m.t.Cleanup(cancel)
	return ctx
}

func (m *testCluster) propose(n *Node[string, string], command string) {
	m.t.Helper()
	if _, err := n.Propose(m.context(), command); err != nil {
		m.t.Fatalf("member %d: %v", n.config.ID, err)
	}
}
