package balsa

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/internal/storage/stagefs"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport"
	"github.com/balsa-raft/balsa/vfs/memfs"
	"github.com/balsa-raft/balsa/wire"
)

// mail is three members in this process, on disks in memory. A test delivers their messages: it can lose some of
// them, and wait for others. An entry must be the same in every message that has it, whichever member gets it, and
// whenever. mail checks that.
type mail struct {
	t     *testing.T
	nodes []*Node[string, string]

	mu      sync.Mutex
	work    sync.Cond
	closed  bool
	queue   []letter // sent, and not delivered yet
	loses   func(letter) bool
	entries map[place]raft.Entry
}

// letter is a message in flight.
type letter struct {
	from, to NodeID
	message  raft.Message
}

type place struct {
	index Index
	term  Term
}

// soon is how long a test waits for something that takes milliseconds on a machine that is not busy.
const soon = 30 * time.Second

// newMail starts the members. Their logs are forgotten after a few commands.
func newMail(t *testing.T) *mail {
	t.Helper()
	m := &mail{t: t, entries: map[place]raft.Entry{}}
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
			if err := n.host.Admit(peer.config.ID, peer.host.Identity().Incarnation); err != nil {
				t.Fatal(err)
			}
		}
		n.host.Start()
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
			n.cancel()
			if err := errors.Join(n.transport.Close(), n.host.Close()); err != nil {
				t.Errorf("member %d: %v", n.config.ID, err)
			}
		}
	})
	return m
}

// open does what Open does, except for the transport.
func (m *mail) open(config Config) *Node[string, string] {
	m.t.Helper()
	n := &Node[string, string]{
		process: &process{stage: stagefs.New(nil), config: config, feed: newFeed()},
		replica: replica{done: make(chan struct{})},
		machine: &machine[string, string]{user: repeater{}, codec: CodecFor[string](), results: CodecFor[string]()},
	}
	var err error
	if n.host, err = host.Open(config.host()); err != nil {
		m.t.Fatal(err)
	}
	if n.group, err = n.host.Join(soleGroup, config.raft(), n.machine.forHost()); err != nil {
		m.t.Fatal(err)
	}
	n.group.OnStop(n.end)
	n.host.Connect(&letterbox{m, config.ID})
	// Close ends it. Nothing is sent over it.
	if n.transport, err = transport.Listen(transport.Config{ID: config.ID, Listen: "127.0.0.1:0",
		Logger: config.Logger}, n.host); err != nil {
		m.t.Fatal(err)
	}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	return n
}

// repeater replies to each command with the command itself.
type repeater struct{}

func (repeater) Apply(batch iter.Seq[Entry[string, string]]) error {
	for e := range batch {
		e.Reply(e.Command)
	}
	return nil
}

func (repeater) Snapshot() (func(io.Writer) error, error) {
	return func(io.Writer) error { return nil }, nil
}
func (repeater) Restore(io.Reader) error { return nil }

// letterbox is a member's transport.
type letterbox struct {
	m    *mail
	from NodeID
}

// SetPeer and Recheck have nothing to do: all members reach each other.
func (*letterbox) SetPeer(NodeID, string) {}
func (*letterbox) Recheck()               {}

func (b *letterbox) Send(to NodeID, p wire.Packet) {
	sent, err := wire.DecodePacket(wire.AppendPacket(nil, p)) // nothing of p is kept
	if err != nil {
		b.m.t.Errorf("a packet from %d to %d: %v", b.from, to, err)
		return
	}
	b.m.mu.Lock()
	defer b.m.mu.Unlock()
	l := letter{b.from, to, sent.Message}
	b.m.compare(l)
	if l.to <= NodeID(len(b.m.nodes)) && (b.m.loses == nil || !b.m.loses(l)) {
		b.m.queue = append(b.m.queue, l)
		b.m.work.Signal()
	}
}

// compare checks that entries do not change. The caller holds mu.
func (m *mail) compare(l letter) {
	request, _ := l.message.(raft.AppendEntries)
	for _, e := range request.Entries {
		at := place{e.Index, e.Term}
		if first, ok := m.entries[at]; ok && (first.Type != e.Type || !bytes.Equal(first.Data, e.Data)) {
			m.t.Errorf("entry %d of term %d was %q, and is %q for member %d", e.Index, e.Term, first.Data, e.Data, l.to)
		}
		e.Data = slices.Clone(e.Data)
		m.entries[at] = e
	}
}

func (m *mail) deliver() {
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
		m.nodes[l.to-1].host.Receive(l.from, []wire.Packet{{Group: soleGroup, Message: l.message}})
		m.mu.Lock()
	}
}

// lose makes the messages get lost for which loses returns true, from now on, and those to members that do not
// run. It is called for one message at a time.
func (m *mail) lose(loses func(letter) bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.loses = loses
}

// leader waits until all members know a leader, and returns it and the two others.
func (m *mail) leader() (leader, one, other *Node[string, string]) {
	m.t.Helper()
	var id NodeID
	m.await("a leader", func() bool {
		id = m.nodes[0].Status().Leader
		return id != 0 && m.nodes[1].Status().Leader == id && m.nodes[2].Status().Leader == id &&
			m.nodes[id-1].Status().Role == "leader"
	})
	return m.nodes[id-1], m.nodes[id%3], m.nodes[(id+1)%3]
}

func (m *mail) await(what string, done func() bool) {
	m.t.Helper()
	for until := time.Now().Add(soon); !done(); time.Sleep(time.Millisecond) {
		if time.Now().After(until) {
			m.t.Fatalf("there is not %s: %+v", what, m.nodes[0].Status())
		}
	}
}

func (m *mail) context() context.Context {
	ctx, cancel := context.WithTimeout(m.t.Context(), soon)
	m.t.Cleanup(cancel)
	return ctx
}

func (m *mail) propose(n *Node[string, string], command string) {
	m.t.Helper()
	if _, err := n.Propose(m.context(), command); err != nil {
		m.t.Fatalf("member %d: %v", n.config.ID, err)
	}
}
