package host

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/host/sender"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestFailedTransferRestarts: a snapshot could not be received, because the disk was briefly full. It does not count
// as received, and is sent again.
func TestFailedTransferRestarts(t *testing.T) {
	for _, op := range []memfs.Op{memfs.OpCreate, memfs.OpWriteAt, memfs.OpRename} {
		c := compacting(t, 3)
		leader, m := c.elect(1), c.member(3)
		c.fill(leader, 0, 5)
		m.kill()
		c.fill(leader, 5, 100)
		m.start()
		failed := false
		m.fs.SetHook(func(is memfs.Op, name string) error {
			if failed || is != op || !strings.HasPrefix(name, "data/snapshots") {
				return nil
			}
			failed = true
			return errors.New("there is no space")
		})
		c.pass(200)
		if !failed || m.first() == 1 {
			t.Errorf("%v failed: %v; and n3 was not brought back: %v", op, failed, m.group.Status())
		}
		c.sameState()
	}
}

// sentCopy returns a member's newest snapshot as one message.
func (m *member) sentCopy() raft.InstallSnapshot {
	t := m.c.t
	t.Helper()
	meta, _, err := m.host.snapshots.Latest(testGroup)
	if err != nil {
		t.Fatal(err)
	}
	s, err := m.host.snapshots.Stream(meta)
	if err != nil {
		t.Fatal(err)
	}
	all, err := io.ReadAll(io.NewSectionReader(s, 0, s.Size()))
	if err = errors.Join(err, s.Close()); err != nil {
		t.Fatal(err)
	}
	return raft.InstallSnapshot{
		Term: m.term(), LeaderID: m.id,
		LastIncludedIndex: meta.Index, LastIncludedTerm: meta.Term, Configuration: meta.Configuration,
		Size: uint64(len(all)), Data: all,
	}
}

// TestSnapshotThatWasOvertaken: a transfer completes after the receiver has written a newer snapshot itself. The
// received one is removed.
func TestSnapshotThatWasOvertaken(t *testing.T) {
	c := compacting(t, 3)
	leader, m := c.elect(1), c.member(3)
	c.fill(leader, 0, 30)
	first := leader.sentCopy()
	second := first
	first.Data, second.Data, second.Offset = first.Data[:50], first.Data[50:], 50
	c.fill(leader, 30, 30) // no member has the first snapshot any more
	expect(t, "snapshots", countSnapshots(t, m), 1)
	m.receive(1, first)
	m.work()
	c.fill(leader, 60, 30)
	newest, _, _ := m.host.snapshots.Latest(testGroup)
	m.receive(1, second)
	m.work()
	c.settle()
	expect(t, "snapshots", countSnapshots(t, m), 1)
	now, _, err := m.host.snapshots.Latest(testGroup)
	if err != nil || now.Index != newest.Index || now.Index <= first.LastIncludedIndex {
		t.Errorf("the newest is at %d, it was at %d: %v", now.Index, newest.Index, err)
	}
	c.fill(leader, 90, 3)
	c.sameState()
}

// TestOlderSnapshotIsStillWanted: a snapshot came from a deposed leader, and was not installed. It does not supersede
// an older one that the next leader sends.
func TestOlderSnapshotIsStillWanted(t *testing.T) {
	c := compacting(t, 3)
	leader, m := c.elect(1), c.member(3)
	c.fill(leader, 0, 5)
	m.kill()
	c.fill(leader, 5, 30)
	older := leader.sentCopy()
	c.fill(leader, 35, 30)
	newer := leader.sentCopy()
	m.start()
	c.network = nil
	older.Term, older.LeaderID = newer.Term+1, 2
	m.receive(2, raft.AppendEntries{Term: older.Term, LeaderID: 2})
	m.receive(1, newer)
	m.step(PartReceiver) // the transfer completes after the next term has started
	m.work()
	expect(t, "snapshots", countSnapshots(t, m), 1)
	if at := m.group.AppliedIndex(); at >= older.LastIncludedIndex {
		t.Fatalf("n3 has applied up to %d", at)
	}
	m.receive(2, older)
	m.work()
	expect(t, "applied index", m.group.AppliedIndex(), older.LastIncludedIndex)
	if err := m.group.Err(); err != nil {
		t.Error(err)
	}
}

// TestChangeThatASnapshotBrings: a membership change also completes if its final configuration arrives in a snapshot.
func TestChangeThatASnapshotBrings(t *testing.T) {
	c := compacting(t, 3)
	leader, m := c.elect(1), c.member(3)
	ch := m.group.ChangeMembers(raft.Change{Members: leader.group.Configuration().Members})
	m.work()
	c.without(m, func() {
		c.settle()
		c.fill(leader, 0, 60)
	})
	c.pass(60)
	if m.first() == 1 {
		t.Fatalf("n3 was not brought back by a snapshot: %v", m.group.Status())
	}
	expect(t, "the change is at its end", isClosed(ch.Done()), true)
}

// TestSnapshotThatIsThereAlready: a member has received a complete snapshot, and dies before it acknowledges it. After
// its restart it is sent the same one, and acknowledges it. Otherwise its leader would send the snapshot forever, and
// none of the entries after it.
func TestSnapshotThatIsThereAlready(t *testing.T) {
	c := compacting(t, 3)
	leader, m := c.elect(1), c.member(3)
	c.fill(leader, 0, 5)
	m.kill()
	c.fill(leader, 5, 100)
	m.start()
	m.stalled[PartReceiver] = true
	c.pass(10)
	if len(leader.host.sender.Stats().Streams) != 1 {
		t.Fatal("it is not being sent a snapshot")
	}
	m.host.receiver = newReceiver(m.host) // drops the queued chunks
	m.receive(1, leader.sentCopy())
	m.step(PartReceiver)
	c.network = nil
	m.kill()
	m.stalled[PartReceiver] = false
	m.start()
	if m.first() == 1 {
		t.Fatalf("it does not start after the snapshot: %v", m.group.Status())
	}
	c.fill(leader, 105, 3)
	c.pass(200)
	c.sameState()
}

// TestLateResponsesToChunks: a response about another snapshot, or from an earlier term, is ignored. Otherwise parts of
// the current snapshot would count as received.
func TestLateResponsesToChunks(t *testing.T) {
	c := compacting(t, 3)
	leader, m := c.elect(1), c.member(3)
	c.fill(leader, 0, 5)
	m.kill()
	c.fill(leader, 5, 100)
	m.start()
	m.stalled[PartReceiver] = true
	c.pass(10)
	s := leader.host.sender
	if len(s.Stats().Streams) != 1 {
		t.Fatal("it is not being sent a snapshot")
	}
	at := s.Stats().Streams[0].Index
	for _, test := range []struct {
		term  raft.Term
		index raft.Index
		want  uint64
	}{{leader.term() - 1, at, 0}, {leader.term(), at - 1, 0}, {leader.term(), at, 64}, {leader.term(), at, 64}} {
		leader.receive(3, raft.InstallSnapshotReply{Term: test.term, LastIncludedIndex: test.index, Offset: 64})
		leader.step(PartSender)
		what := fmt.Sprintf("acknowledged bytes, after a response in term %d of the snapshot at %d",
			test.term, test.index)
		expect(t, what, s.Stats().Streams[0].Acked, test.want)
	}
}

// TestSnapshotsAreSentWithinBounds: a lagging member is sent only a window of unacknowledged chunks, at a limited rate,
// to protect clients. If the snapshot cannot be read, the stream is aborted, and the sender keeps running.
func TestSnapshotsAreSentWithinBounds(t *testing.T) {
	const rate = 640
	c := newCluster(t, 3)
	c.compaction = CompactionOptions{LogBytes: 600, TailBytes: 200, ChunkBytes: 64, BytesPerSecond: rate}
	leader, m := c.startAll().elect(1), c.member(3)
	c.fill(leader, 0, 5)
	m.kill()
	c.fill(leader, 5, 300)
	m.start()
	m.stalled[PartReceiver] = true
	c.pass(70)
	s := leader.host.sender
	if len(s.Stats().Streams) != 1 || s.Stats().Streams[0].Size < 4*rate {
		t.Fatal("it is not being sent a snapshot that takes some time")
	}
	expect(t, "bytes that are sent without a response", s.Stats().Streams[0].Sent, sender.StreamWindow*64)
	m.stalled[PartReceiver] = false
	c.pass(100)
	if len(s.Stats().Streams) == 0 {
		t.Fatal("all of it is sent within a second")
	}
	if there := s.Stats().Streams[0].Acked; there < rate/2 || there > 2*rate {
		t.Errorf("after a second %d bytes are there, at %d a second", there, rate)
	}
	leader.fs.SetHook(failing(memfs.OpReadAt))
	for range 20 {
		leader.now += testTick
		leader.step(PartSender)
	}
	expect(t, "streams of what cannot be read", len(s.Stats().Streams), 0)
	leader.fs.SetHook(nil)
}
