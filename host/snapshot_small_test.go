package host

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

// soleKeeper is a keeper that wants small snapshots, as long as its cluster says so.
type soleKeeper struct{ *keeper }

func (k soleKeeper) KeepsAlone() (stateBytes int64, yes bool) { return k.stateBytes, !k.wantsWhole }

func (k soleKeeper) RestoreAt(r io.Reader, i raft.Index, _ raft.Term) error {
	k.restoredAt = i
	return k.Restore(r)
}

// keepingAlone prepares members whose machines want small snapshots.
func keepingAlone(t *testing.T, n int) *cluster {
	c := keeping(t, n)
	c.alone = true
	return c
}

// newest returns the newest snapshot of a member: its index, and whether it is small.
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

// TestSmallSnapshots: the log is cut without whole snapshots, members go on from their own state, and one that was
// away for long is sent a whole one.
func TestSmallSnapshots(t *testing.T) {
	c := keepingAlone(t, 3).startAll()
	leader, away := c.elect(1), c.member(3)
	c.fill(leader, 0, 10)
	away.kill()
	c.fill(leader, 10, 190)
	for _, m := range c.members[:2] {
		m.expectSmall(true)
		if m.first() < 150 || m.keeper.snapshots > 0 {
			t.Errorf("n%d: the log begins with %d, and %d snapshots were taken", m.id, m.first(), m.keeper.snapshots)
		}
	}
	away.start()
	c.pass(100)
	away.expectRestores(1)
	c.expectNumbered(200)
	if n := len(leader.host.offers.Load().List(testGroup)); n != 0 || leader.keeper.snapshots != 1 {
		t.Errorf("the leader still has %d snapshots for others, of %d", n, leader.keeper.snapshots)
	}
	c.fill(leader, 200, 50)
	away.expectSmall(true)
	for _, m := range c.members {
		m.cut()
		m.start()
		m.expectRestores(0)
	}
	c.fill(c.elect(2), 250, 10)
	c.expectNumbered(260)
}

// expectOffers checks how many whole snapshots a member has for others, in files too.
func (m *member) expectOffers(want int) {
	m.c.t.Helper()
	files, err := m.fs.List("data/offers")
	if n := len(m.host.offers.Load().List(testGroup)); err != nil || n != want || len(files) != want {
		m.c.t.Errorf("n%d has %d snapshots for others, in %v (%v), want %d", m.id, n, files, err, want)
	}
}

// TestLogIsKeptForPeers: as long as the log is smaller than the state, a leader keeps what a member lacks that is away.
func TestLogIsKeptForPeers(t *testing.T) {
	c := keepingAlone(t, 3).startAll()
	leader, away := c.elect(1), c.member(3)
	for _, m := range c.members {
		m.keeper.stateBytes = 10_000
	}
	c.fill(leader, 0, 10)
	away.kill()
	c.fill(leader, 10, 90)
	if leader.first() > 20 || c.member(2).first() < 50 {
		t.Errorf("the leader's log begins with %d, and that of a follower with %d", leader.first(), c.member(2).first())
	}
	away.start()
	c.pass(50)
	away.expectRestores(0)
	c.fill(leader, 100, 50)
	if leader.first() < 100 {
		t.Errorf("the log that was kept is not forgotten: it begins with %d", leader.first())
	}

	away.kill()
	c.fill(leader, 150, 400)
	if leader.first() < 200 {
		t.Errorf("the log is larger than the state, and begins with %d", leader.first())
	}
	away.start()
	c.pass(100)
	away.expectRestores(1)
	c.expectNumbered(550)
}

// TestOfferIsShared: two members need a snapshot, and get the same one, while writes go on. One of them is cut off in
// the middle, and goes on where it stopped.
func TestOfferIsShared(t *testing.T) {
	c := keepingAlone(t, 5)
	c.compaction.BytesPerSecond = 6000
	c.startAll()
	leader := c.elect(1)
	c.member(3).kill()
	c.member(4).kill()
	c.fill(leader, 0, 200)
	c.member(3).start()
	c.member(4).start()
	has := func() int64 {
		if in := c.member(3).group.incoming.receiver; in != nil {
			return in.Offset()
		}
		return 0
	}
	for range 200 {
		if c.pass(1); has() > 1000 {
			break
		}
	}
	before := has()
	leader.expectOffers(1)
	c.without(c.member(3), func() {
		c.fill(leader, 200, 5)
		c.pass(int(streamTimeout/testTick) + 10)
	})
	outgoing, err := leader.host.offers.Load().Stream(leader.host.offers.Load().List(testGroup)[0])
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
	expect(t, "whole snapshots that were taken", leader.keeper.snapshots, 1)
	leader.expectOffers(0)
}

// TestOfferEnds: a member that has taken a part of an offer does not come back. The offer is removed after a while, and
// so is one that an earlier start has left.
func TestOfferEnds(t *testing.T) {
	c := keepingAlone(t, 3)
	c.compaction.BytesPerSecond = 1000
	c.startAll()
	leader, away := c.elect(1), c.member(3)
	away.kill()
	c.fill(leader, 0, 200)
	away.start()
	c.pass(30)
	away.kill()
	c.pass(30) // until the leader takes it for dead
	leader.expectOffers(1)
	leader.now += streamTimeout
	c.pass(2)
	leader.expectOffers(1)
	leader.now += offerTimeout
	c.pass(2)
	leader.expectOffers(0)

	away.start()
	for range 300 {
		if c.pass(1); len(c.elect(1).host.offers.Load().List(testGroup)) > 0 {
			break
		}
	}
	leader.expectOffers(1)
	leader.kill()
	leader.start()
	leader.expectOffers(0)
}

// TestLostStateComesFromTheLog: a machine lacks the last of what it had synced. Its own member brings it forward.
func TestLostStateComesFromTheLog(t *testing.T) {
	c := keepingAlone(t, 1)
	c.compaction.TailBytes = 1200 // it reaches to the small snapshot before the last
	m := c.member(1)
	m.start()
	c.elect(1)
	var older keeperState
	for i := 0; i < 100; i++ {
		small := m.host.snapshots.List(testGroup)
		if len(small) == 2 && older.Index == 0 && i > 40 {
			older = keeperState{Index: m.keeper.Index, Term: m.keeper.Term, Commands: slices.Clone(m.machine.commands)}
		}
		if older.Index > 0 && small[len(small)-1].Index > older.Index {
			break
		}
		c.fill(m, i, 1)
	}
	n := len(m.machine.commands)
	m.kill()
	k := &keeper{disk: m.fs}
	if err := k.begin(older); err != nil {
		t.Fatal(err)
	}
	m.start()
	m.expectRestores(0)
	c.fill(c.elect(1), n, 3)
	c.expectNumbered(n + 3)
}

// TestLostStateComesFromTheLeader: all that a machine had is gone. Until it has a state again its member answers no
// read that waits for an entry, does not become leader, and makes no snapshots.
func TestLostStateComesFromTheLeader(t *testing.T) {
	c := keepingAlone(t, 3).startAll()
	c.fill(c.elect(1), 0, 100)
	lost := c.member(1)
	lost.kill()
	if err := (&keeper{disk: lost.fs}).begin(keeperState{}); err != nil {
		t.Fatal(err)
	}
	lost.start()
	if s := lost.group.Status(); !s.LacksState {
		t.Fatalf("it starts as %+v", s)
	}
	read := lost.readAt(AtLeast(5))
	lost.tick()
	expect(t, "a read of an empty machine", answer(read), "waits")
	lost.stalled[PartReceiver] = true
	c.pass(100)
	for _, m := range c.members {
		if m.role() == raft.Leader {
			transfer := m.group.Transfer(lost.id)
			m.work()
			if err := transfer.Err(); err == nil || !strings.Contains(err.Error(), "has no state") {
				t.Errorf("a transfer to it: %v", err)
			}
		}
	}
	led := false
	for range 200 {
		c.pass(1)
		led = led || lost.role() == raft.Leader
	}
	if led {
		t.Errorf("it has led: %v, and is %v", led, lost.group.Status())
	}
	lost.host.applier.put(applyWork{group: lost.group, outgoing: 1})
	lost.work()
	lost.expectOffers(0)
	lost.stalled[PartReceiver] = false
	c.pass(200)
	if s := lost.group.Status(); s.LacksState || s.Role == raft.Leader {
		t.Errorf("it has come to %+v", s)
	}
	if got := answer(read); got == "waits" {
		t.Errorf("the read %s", got)
	}
	lost.expectRestores(1)
	for _, m := range c.members {
		if m.role() == raft.Leader {
			c.fill(m, 100, 20)
		}
	}
	c.pass(20)
	c.expectNumbered(120)
}

// TestLostStateComesFromALearner: the only voter has lost its state. It can change the members meanwhile, and it stays
// the leader of its term while it receives the learner's snapshot.
func TestLostStateComesFromALearner(t *testing.T) {
	c := keepingAlone(t, 2)
	members := c.raft.Configuration.Members
	members[1].Suffrage, members[1].Target = raft.Learner, raft.Learner
	lost := c.startAll().elect(1)
	c.fill(lost, 0, 100)
	lost.kill()
	if err := (&keeper{disk: lost.fs}).begin(keeperState{}); err != nil {
		t.Fatal(err)
	}
	lost.start()
	lost.stalled[PartReceiver] = true
	change := lost.group.ChangeMembers(raft.Change{Members: members})
	c.pass(30)
	if s := lost.group.Status(); !isClosed(change.Done()) || change.Err() != nil || !errors.Is(s.Lag, ErrStateLost) {
		t.Fatalf("the change has ended: %v, with %v; the lag is %v", isClosed(change.Done()), change.Err(), s.Lag)
	}
	term := lost.term()
	lost.stalled[PartReceiver] = false
	c.pass(300)
	lost.expectRestores(1)
	c.fill(lost, 100, 20)
	c.pass(20)
	c.expectNumbered(120)
	expect(t, "the term", lost.term(), term)
}

// TestDamagedOfferIsReplaced: a snapshot that was made for others rots on the leader's disk. The leader makes another.
func TestDamagedOfferIsReplaced(t *testing.T) {
	c := keepingAlone(t, 3).startAll()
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
	expect(t, "whole snapshots that were taken", leader.keeper.snapshots, 2)
}

// TestCorruptSnapshotOfARestoredKeeper: the leader has applied no command since its restore, so it cannot take a small
// snapshot. It replaces a corrupt one with a whole one.
func TestCorruptSnapshotOfARestoredKeeper(t *testing.T) {
	c := keepingAlone(t, 3).startAll()
	first, restored, away := c.elect(1), c.member(2), c.member(3)
	away.kill()
	c.fill(first, 0, 200)
	restored.keeper.wantsWhole = true
	restored.group.CompactSoon()
	c.pass(1)
	restored.kill()
	if err := (&keeper{disk: restored.fs}).begin(keeperState{}); err != nil {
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

// TestRefusedOfferHoldsNoLog: a leader that can make no offer, again and again, compacts its log all the same.
func TestRefusedOfferHoldsNoLog(t *testing.T) {
	c := keepingAlone(t, 1).startAll()
	m := c.elect(1)
	m.keeper.snapshotErr = errors.New("no room")
	for i := range 100 {
		m.host.applier.put(applyWork{group: m.group, outgoing: 1})
		c.fill(m, i, 1)
	}
	if m.first() < 50 {
		t.Errorf("the log begins with %d", m.first())
	}
}

// TestLostStateComesFromAnyLeader: the leader takes whole snapshots for itself, and has none that is new enough. It
// takes one, though nothing is written any more.
func TestLostStateComesFromAnyLeader(t *testing.T) {
	for _, logBytes := range []int64{5000, 1 << 20} { // it has an old one, or none
		c := keepingAlone(t, 3)
		leader, lost := c.member(1), c.member(3)
		c.member(2).start()
		lost.start()
		small := c.compaction
		c.alone, c.compaction.LogBytes = false, logBytes
		leader.start()
		c.alone, c.compaction = true, small
		c.fill(c.elect(1), 0, 150)
		lost.kill()
		if err := (&keeper{disk: lost.fs}).begin(keeperState{}); err != nil {
			t.Fatal(err)
		}
		lost.start()
		c.pass(1500)
		c.expectNumbered(150)
		if lost.keeper.restoredAt != leader.group.Executed() {
			t.Errorf("the machine was told that its new state is that of entry %d", lost.keeper.restoredAt)
		}
	}
}

// TestTailOfLargeState: with a large state the log reaches back to the previous snapshot, and no further.
func TestTailOfLargeState(t *testing.T) {
	c := compaction{options: CompactionOptions{}.withDefaults()}
	c.fit(1 << 30)
	entry, previous := raft.Entry{Data: make([]byte, 1<<20)}, raft.Index(0)
	for range 300 {
		entry.Index++
		if c.count([]raft.Entry{entry}); c.dueSmall() {
			expect(t, "compacted up to", c.beginSmall(previous), previous)
			c.done(0)
			previous = entry.Index
		}
	}
	expect(t, "the last snapshot", previous, 256)
}
