package receiver

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/trace"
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

// member is a follower in term 3.
type member struct {
	Replica
	fs       *memfs.FS
	receiver *Receiver
	group    *Group
	calls    []string
}

func (m *member) Err() error                                       { return nil }
func (m *member) Interrupted() error                               { return nil }
func (m *member) Term() raft.Term                                  { return 3 }
func (m *member) Identity() directory.Identity                     { return directory.Identity{Member: 2} }
func (m *member) Now() time.Duration                               { return 0 }
func (m *member) TookSince(trace.Part, raft.NodeID, time.Duration) {}
func (m *member) Received(snapshot.Meta)                           {}
func (m *member) Install(raft.NodeID, raft.InstallSnapshot)        { m.calls = append(m.calls, "install") }

func (m *member) Send(_ raft.NodeID, p wire.Packet) {
	m.calls = append(m.calls, fmt.Sprint(p.Message.(raft.InstallSnapshotReply).Offset))
}

func openStore(t *testing.T, fs *memfs.FS) *snapshot.Store {
	store, err := snapshot.Open(fs, "data/"+datadir.SnapshotsDir, snapshot.Options{})
	noError(t, err)
	return store
}

func newMember(t *testing.T) *member {
	m := &member{fs: memfs.New()}
	noError(t, m.fs.MkdirAll("data"))
	checkpoints := directory.Stored{Fsys: m.fs, Dir: "data"}.Checkpoints()
	m.receiver = New(m, openStore(t, m.fs), checkpoints, slog.New(slog.NewTextHandler(t.Output(), nil)))
	m.group = NewGroup(1, m, nil)
	return m
}

var meta = snapshot.Meta{Group: 1, Index: 5, Term: 1}

func snapshotFile(t *testing.T) []byte {
	store := openStore(t, memfs.New())
	w, err := store.Create(meta)
	noError(t, err)
	_, err = w.Write(make([]byte, 1000))
	noError(t, errors.Join(err, w.Commit()))
	stream, err := store.Stream(meta)
	noError(t, err)
	file := make([]byte, stream.Size())
	_, err = stream.ReadAt(file, 0)
	noError(t, errors.Join(err, stream.Close()))
	return file
}

// receive handles a part of a file, and returns the resulting replies and calls.
func (m *member) receive(term raft.Term, file []byte, from, to int) string {
	m.calls = nil
	m.receiver.Receive(m.group, 1, raft.InstallSnapshot{
		Term: term, LeaderID: 1, LastIncludedIndex: meta.Index, LastIncludedTerm: meta.Term,
		Size: uint64(len(file)), Offset: uint64(from), Data: file[from:to],
	})
	m.receiver.Step(0)
	return strings.Join(m.calls, " ")
}

func TestInstallsOnlyDurableSnapshots(t *testing.T) {
	m, file := newMember(t), snapshotFile(t)
	expect(t, "from a deposed leader", m.receive(2, file, 0, len(file)), "")
	expect(t, "the first chunk", m.receive(3, file, 0, 500), "500")
	expect(t, "after a gap", m.receive(3, file, 600, len(file)), "500")
	expect(t, "the rest", m.receive(3, file, 500, len(file)), fmt.Sprint(len(file), " install"))
	noError(t, openStore(t, m.fs.CrashClone(memfs.CrashConfig{})).Verify(meta))
}

func TestCorruptSnapshotStartsOver(t *testing.T) {
	m, file := newMember(t), snapshotFile(t)
	file[700]++
	expect(t, "corrupt", m.receive(3, file, 0, len(file)), "0")
	file[700]--
	expect(t, "intact", m.receive(3, file, 0, len(file)), fmt.Sprint(len(file), " install"))
}

// TestQueuedChunksAreBounded: even empty chunks cannot exhaust the memory of a member whose disk is stalled.
func TestQueuedChunksAreBounded(t *testing.T) {
	m := newMember(t)
	for _, chunk := range []raft.InstallSnapshot{
		{Data: make([]byte, 256<<10)}, {Configuration: make([]byte, 16<<10)}, {},
	} {
		bytes := max(len(chunk.Data)+len(chunk.Configuration), 112)
		for range 2 * inboxBytesMax / bytes {
			m.receiver.Receive(m.group, 1, chunk)
		}
		if n := len(m.receiver.inbox.Take(nil)); n == 0 || n*bytes > inboxBytesMax+bytes {
			t.Errorf("%d chunks of %d bytes wait", n, bytes)
		}
	}
}
