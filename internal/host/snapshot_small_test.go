package host

import (
	"errors"
	"io"
	"testing"

	"github.com/balsa-raft/balsa/internal/host/sender"
	"github.com/balsa-raft/balsa/raft"
)

// soleMachine is a diskMachine that uses metadata-only snapshots, unless wantsFull is set.
type soleMachine struct{ *diskMachine }

func (k soleMachine) Features() Features {
	return Features{Durable: k, KeepsAlone: k.KeepsAlone, RestoreAt: k.RestoreAt}
}

func (k soleMachine) KeepsAlone() (stateBytes int64, yes bool) { return k.stateBytes, !k.wantsFull }

func (k soleMachine) RestoreAt(r io.Reader, i raft.Index, _ raft.Term) error {
	k.restoredAt = i
	return k.Restore(r)
}

// newSoleCluster returns a cluster whose state machines use metadata-only snapshots.
func newSoleCluster(t *testing.T, n int) *cluster {
	c := newDurableCluster(t, n)
	c.soleCopy = true
	return c
}

// expectSmall checks whether a member's newest snapshot has only metadata.
func (m *member) expectSmall(want bool) {
	m.c.t.Helper()
	newest, ok, err := m.host.snapshots.Latest(testGroup)
	if !ok || err != nil || newest.Small != want {
		m.c.t.Errorf("n%d: the newest snapshot is %v, %v, %v; small: %v", m.id, newest, ok, err, newest.Small)
	}
	if n := len(m.host.snapshots.List(testGroup)); n > 2 {
		m.c.t.Errorf("n%d has %d snapshots", m.id, n)
	}
}

// TestSmallSnapshots: the log is compacted without full snapshots, members resume from their own state, and one that
// was down for long is sent a full snapshot.
func TestSmallSnapshots(t *testing.T) {
	c := newSoleCluster(t, 3).startAll()
	leader, away := c.elect(1), c.member(3)
	c.fill(leader, 0, 10)
	away.kill()
	c.fill(leader, 10, 190)
	for _, m := range c.members[:2] {
		m.expectSmall(true)
		if m.first() < 150 || m.durable.snapshots > 0 {
			t.Errorf("n%d: the log starts with %d, and %d snapshots were taken", m.id, m.first(), m.durable.snapshots)
		}
	}
	away.start()
	c.pass(100)
	away.expectRestores(1)
	c.expectNumbered(200)
	if n := len(leader.host.outgoing.Load().List(testGroup)); n != 0 || leader.durable.snapshots != 1 {
		t.Errorf("the leader still has %d snapshots for others, of %d", n, leader.durable.snapshots)
	}
	c.fill(leader, 200, 50)
	away.expectSmall(true)
	for _, m := range c.members {
		m.cutPower()
		m.start()
		m.expectRestores(0)
	}
	c.fill(c.elect(2), 250, 10)
	c.expectNumbered(260)
}

// expectOutgoing checks how many outgoing snapshots a member has, in its store and on disk.
func (m *member) expectOutgoing(want int) {
	m.c.t.Helper()
	files, err := m.fs.List("data/offers")
	if n := len(m.host.outgoing.Load().List(testGroup)); err != nil || n != want || len(files) != want {
		m.c.t.Errorf("n%d has %d snapshots for others, in %v (%v), want %d", m.id, n, files, err, want)
	}
}

// TestLogIsKeptForPeers: while the log is smaller than the state, a leader keeps the entries that a down member needs.
func TestLogIsKeptForPeers(t *testing.T) {
	c := newSoleCluster(t, 3).startAll()
	leader, away := c.elect(1), c.member(3)
	for _, m := range c.members {
		m.durable.stateBytes = 10_000
	}
	c.fill(leader, 0, 10)
	away.kill()
	c.fill(leader, 10, 90)
	if leader.first() > 20 || c.member(2).first() < 50 {
		t.Errorf("the leader's log starts with %d, and that of a follower with %d", leader.first(), c.member(2).first())
	}
	away.start()
	c.pass(50)
	away.expectRestores(0)
	c.fill(leader, 100, 50)
	if leader.first() < 100 {
		t.Errorf("the retained log is not compacted: it starts with %d", leader.first())
	}

	away.kill()
	c.fill(leader, 150, 400)
	if leader.first() < 200 {
		t.Errorf("the log is larger than the state, and starts with %d", leader.first())
	}
	away.start()
	c.pass(100)
	away.expectRestores(1)
	c.expectNumbered(550)
}

// TestOfferIsShared: two members need a snapshot, and share one outgoing snapshot, while writes continue. One of them
// is partitioned midway, and resumes where it stopped.
func TestOfferIsShared(t *testing.T) {
	c := newSoleCluster(t, 5)
	c.compaction.BytesPerSecond = 6000
	c.startAll()
	leader := c.elect(1)
	c.member(3).kill()
	c.member(4).kill()
	c.fill(leader, 0, 200)
	c.member(3).start()
	c.member(4).start()
	has := func() int64 { return c.member(3).group.receiving.Progress() }
	for range 200 {
		if c.pass(1); has() > 1000 {
			break
		}
	}
	before := has()
	leader.expectOutgoing(1)
	c.without(c.member(3), func() {
		c.fill(leader, 200, 5)
		c.pass(int(sender.StreamTimeout/testTick) + 10)
	})
	outgoing, err := leader.host.outgoing.Load().Stream(leader.host.outgoing.Load().List(testGroup)[0])
	if err != nil {
		t.Fatal(err)
	}
	defer outgoing.Close()
	sent := 0
	for range 400 {
		for _, m := range c.members {
			m.tick()
		}
		for _, l := range c.network {
			if chunk, ok := l.message(t).(raft.InstallSnapshot); ok && l.to == 3 {
				sent += len(chunk.Data)
			}
		}
		c.settle()
	}
	if before < 1000 || int64(sent) > outgoing.Size()-before/2 {
		t.Errorf("n3 had %d bytes of the snapshot, and was sent %d more", before, sent)
	}
	c.expectNumbered(205)
	outgoing.Close()
	expect(t, "full snapshots that were taken", leader.durable.snapshots, 1)
	leader.expectOutgoing(0)
}

// TestOfferEnds: a member that has received part of an outgoing snapshot does not come back. The snapshot is removed
// after a timeout, and so is one that an earlier start has left.
func TestOfferEnds(t *testing.T) {
	c := newSoleCluster(t, 3)
	c.compaction.BytesPerSecond = 1000
	c.startAll()
	leader, away := c.elect(1), c.member(3)
	away.kill()
	c.fill(leader, 0, 200)
	away.start()
	c.pass(30)
	away.kill()
	c.pass(30) // until the leader considers it down
	leader.expectOutgoing(1)
	leader.now += sender.StreamTimeout
	c.pass(2)
	leader.expectOutgoing(1)
	leader.now += sender.OutgoingTimeout
	c.pass(2)
	leader.expectOutgoing(0)

	away.start()
	for range 300 {
		if c.pass(1); len(c.elect(1).host.outgoing.Load().List(testGroup)) > 0 {
			break
		}
	}
	leader.expectOutgoing(1)
	leader.kill()
	leader.start()
	leader.expectOutgoing(0)
}

// TestCorruptOutgoingSnapshotIsReplaced: an outgoing snapshot is corrupted on the leader's disk. The leader takes
// another.
func TestCorruptOutgoingSnapshotIsReplaced(t *testing.T) {
	c := newSoleCluster(t, 3).startAll()
	leader, away := c.elect(1), c.member(3)
	away.kill()
	c.fill(leader, 0, 200)
	away.start()
	away.stalled[PartReceiver] = true
	c.pass(30)
	names, err := leader.fs.List("data/offers")
	if err != nil || len(names) != 1 {
		t.Fatalf("the offers are %v, %v", names, err)
	}
	if err := leader.fs.Flip("data/offers/"+names[0], 1500, 1); err != nil {
		t.Fatal(err)
	}
	away.stalled[PartReceiver] = false
	c.pass(1500)
	c.expectNumbered(200)
	expect(t, "full snapshots that were taken", leader.durable.snapshots, 2)
}

// TestCorruptSnapshotOfARestoredDurableMachine: the leader has applied no command since its restore, so it cannot take
// a metadata-only snapshot. It replaces a corrupt one with a full one.
func TestCorruptSnapshotOfARestoredDurableMachine(t *testing.T) {
	c := newSoleCluster(t, 3).startAll()
	first, restored, away := c.elect(1), c.member(2), c.member(3)
	away.kill()
	c.fill(first, 0, 200)
	restored.durable.wantsFull = true
	restored.group.CompactSoon()
	c.pass(1)
	restored.kill()
	if err := (&diskMachine{disk: restored.fs}).reset(diskState{}); err != nil {
		t.Fatal(err)
	}
	restored.start()
	restored.expectRestores(1)
	names, err := restored.fs.List("data/snapshots")
	if err != nil {
		t.Fatal(err)
	}
	if err := restored.fs.Flip("data/snapshots/"+names[len(names)-1], 1500, 1); err != nil {
		t.Fatal(err)
	}
	first.kill()
	away.start()
	c.pass(1500)
	away.expectRestores(1)
}

// TestRejectedSnapshotHoldsNoLog: a leader whose outgoing snapshots keep failing still compacts its log.
func TestRejectedSnapshotHoldsNoLog(t *testing.T) {
	c := newSoleCluster(t, 1).startAll()
	m := c.elect(1)
	m.durable.snapshotErr = errors.New("no space")
	for i := range 100 {
		m.host.applier.put(applyWork{group: m.group, outgoing: 1})
		c.fill(m, i, 1)
	}
	if m.first() < 50 {
		t.Errorf("the log starts with %d", m.first())
	}
}

// TestTailOfLargeState: with a large state the log reaches back to the previous snapshot, and no further.
func TestTailOfLargeState(t *testing.T) {
	c := compaction{options: new(CompactionOptions{}.withDefaults()), status: &snapshotStatus{}}
	c.setSmallInterval(1 << 30)
	entry, previous := raft.Entry{Data: make([]byte, 1<<20)}, raft.Index(0)
	for range 300 {
		entry.Index++
		if c.count([]raft.Entry{entry}); c.dueSmall() {
			expect(t, "compacted up to", c.startSmall(previous), previous)
			c.status.done(0)
			previous = entry.Index
		}
	}
	expect(t, "the last snapshot", previous, 256)
}
