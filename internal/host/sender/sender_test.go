package sender

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

func expect[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: %v, want %v", what, got, want)
	}
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// member is a leader with one snapshot of entry 5, and an active peer 2.
type member struct {
	Host
	Replica
	sender  *Sender
	group   *Group
	term    raft.Term
	err     error
	offsets []uint64 // of the chunks that were sent
	reports []string

	configuration    raft.ConfigurationAt
	last, committed  raft.Index
	appended, loaded uint64
}

func (m *member) Err() error                           { return m.err }
func (m *member) Appended() uint64                     { return m.appended }
func (m *member) LastAppended() Replica                { return m }
func (m *member) IsLeaving() bool                      { return false }
func (m *member) Leadership() (raft.Term, raft.NodeID) { return m.term, 1 }
func (m *member) SnapshotSent(raft.NodeID)             { m.reports = append(m.reports, "sent") }
func (m *member) Drained()                             { m.reports = append(m.reports, "drained") }

func (m *member) Status() raft.Status {
	return raft.Status{
		Configuration: m.configuration, Peers: []raft.PeerStatus{{ID: 2, Active: true}},
		LastIndex: m.last, CommitIndex: m.committed,
	}
}

func (m *member) Load(l raft.Load) int64 {
	m.loaded += l.MaxBytes
	return int64(l.MaxBytes)
}

func (m *member) Send(_ raft.NodeID, p wire.Packet) {
	m.offsets = append(m.offsets, p.Message.(raft.InstallSnapshot).Offset)
}

// step returns the offsets of the chunks that a step sends.
func (m *member) step(now time.Duration) string {
	m.offsets = nil
	m.sender.Step(now)
	return fmt.Sprint(m.offsets)
}

func (m *member) acknowledge(offset uint64) {
	m.sender.Receive(m.group, 2, raft.InstallSnapshotReply{Term: 3, LastIncludedIndex: 5, Offset: offset})
}

// sending returns a member that has sent the first window.
func sending(t *testing.T) *member {
	store, err := snapshot.Open(memfs.New(), "snapshots", snapshot.Options{})
	noError(t, err)
	w, err := store.Create(snapshot.Meta{Group: 1, Index: 5, Term: 1})
	noError(t, err)
	_, err = w.Write(make([]byte, 1000))
	noError(t, errors.Join(err, w.Commit()))
	m := &member{term: 3}
	m.sender = New(Config{ID: 1, Snapshots: store, Logger: slog.New(slog.DiscardHandler), ChunkBytes: 10}, m)
	m.group = NewGroup(1, m, false, nil)
	m.sender.SendSnapshot(m.group, 2)
	expect(t, "the first window", m.step(time.Second), "[0 10 20 30]")
	return m
}

func TestWindowAndRetransmission(t *testing.T) {
	m := sending(t)
	m.acknowledge(20)
	expect(t, "after an acknowledgement", m.step(time.Second), "[40 50]")
	expect(t, "before the retry", m.step(time.Second+StreamRetry), "[]")
	expect(t, "the probe", m.step(time.Second+StreamRetry+1), "[60]")
	expect(t, "right after it", m.step(time.Second+StreamRetry+2), "[]")
	m.acknowledge(20)
	expect(t, "after a response that shows the loss", m.step(3*time.Second), "[20 30 40 50]")
	m.acknowledge(20)
	expect(t, "after a duplicate of it", m.step(3*time.Second), "[]")
}

func TestSlowChunksAreSentOnce(t *testing.T) {
	m := sending(t)
	expect(t, "the first probe", m.step(3*time.Second), "[40]")
	expect(t, "the second probe", m.step(5*time.Second), "[40]")
	m.acknowledge(40)
	expect(t, "the next window", m.step(5*time.Second), "[40 50 60 70]")
	m.acknowledge(40)
	m.acknowledge(40)
	expect(t, "after the responses to the probes", m.step(5*time.Second), "[]")
}

func TestStreamEnds(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(m *member)
		want string
	}{
		"complete":  {func(m *member) { m.acknowledge(m.sender.Stats().Streams[0].Size) }, "[sent]"},
		"reelected": {func(m *member) { m.term++ }, "[sent]"},
		"stopped":   {func(m *member) { m.err = io.EOF }, "[sent]"},
		"timed out": {func(m *member) { m.step(2 * StreamTimeout) }, "[sent]"},
		"left":      {func(m *member) { m.sender.Barrier(m.group) }, "[drained]"},
	} {
		m := sending(t)
		c.end(m)
		expect(t, name+": chunks", m.step(3*time.Second), "[]")
		expect(t, name+": busy", m.sender.Busy(), false)
		expect(t, name+": reports", fmt.Sprint(m.reports), c.want)
	}
}

func TestQueuedRepliesAreBounded(t *testing.T) {
	m := sending(t)
	for range repliesBytesMax / 100 {
		m.acknowledge(0)
	}
	if n := len(m.sender.inbox.Take(nil)); n == 0 || n*200 > repliesBytesMax {
		t.Errorf("%d replies wait", n)
	}
}
