package host

import (
	"fmt"
	"io"
	"path"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/host/sender"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// compacting starts members that take a snapshot about every ten commands and keep a tail of about three.
func compacting(t *testing.T, n int) *cluster {
	c := newCluster(t, n)
	c.compaction = CompactionOptions{LogBytes: 600, TailBytes: 200, ChunkBytes: 64}
	return c.startAll()
}

// fill proposes n commands on a member, and waits until they are applied.
func (c *cluster) fill(m *member, from, n int) {
	c.t.Helper()
	for i := range n {
		p := m.propose(fmt.Sprintf("command %d", from+i))
		c.settle()
		if _, err := m.group.Outcome(p); err != nil {
			c.t.Fatalf("command %d: %v", from+i, err)
		}
	}
}

func (m *member) first() raft.Index { return m.group.Status().FirstIndex }

// sameState checks that every member has applied the same commands.
func (c *cluster) sameState() {
	c.t.Helper()
	want := strings.Join(c.members[0].machine.commands, ",")
	for _, m := range c.members {
		if got := strings.Join(m.machine.commands, ","); got != want {
			c.t.Errorf("n%d has applied %s, n1 %s", m.id, got, want)
		}
	}
}

func TestSnapshotReplacesTheLog(t *testing.T) {
	c := compacting(t, 3)
	leader := c.elect(1)
	c.fill(leader, 0, 100)
	c.pass(20)
	for _, m := range c.members {
		if m.first() < 50 {
			t.Errorf("n%d still keeps its log from %d on", m.id, m.first())
		}
	}
	c.sameState()
}

func TestSnapshotBringsAMemberBack(t *testing.T) {
	c := compacting(t, 3)
	leader := c.elect(1)
	c.fill(leader, 0, 5)
	c.member(3).kill()
	c.fill(leader, 5, 100)
	c.member(3).start()
	c.pass(40)
	if c.member(3).first() == 1 {
		t.Errorf("n3 was not brought back by a snapshot: %v", c.member(3).group.Status())
	}
	c.fill(leader, 105, 3)
	c.pass(20)
	c.sameState()
}

// TestNoSnapshotForAMemberThatIsDown: the leader neither starts a stream nor resends chunks until the member responds.
func TestNoSnapshotForAMemberThatIsDown(t *testing.T) {
	for _, silentFirst := range []bool{true, false} {
		c := compacting(t, 3)
		leader := c.elect(1)
		c.member(3).kill()
		if silentFirst {
			c.pass(c.raft.ElectionTicks)
		}
		c.fill(leader, 0, 100)
		if !silentFirst { // it dies while it receives the snapshot
			c.member(3).start()
			c.member(3).stalled[PartReceiver] = true
			c.pass(c.raft.ElectionTicks)
			c.member(3).kill()
			c.member(3).stalled[PartReceiver] = false
		}
		leader.host.Unreachable(3)
		c.pass(2 * c.raft.ElectionTicks)
		chunks := leader.host.sender.Stats().Chunks
		c.pass(int(2 * sender.StreamRetry / testTick))
		expect(t, "chunks sent to a silent member", leader.host.sender.Stats().Chunks-chunks, 0)
		expect(t, "a stream was started", strings.Contains(leader.log.String(), "sending snapshot"), !silentFirst)
		c.member(3).start()
		c.pass(int(2 * sender.StreamRetry / testTick))
		c.sameState()
	}
}

// TestSnapshotsThatAreSentAreNotKept: a member lags repeatedly, and applies too little in between to take a snapshot of
// its own. It keeps only the last snapshot that it received.
func TestSnapshotsThatAreSentAreNotKept(t *testing.T) {
	c := compacting(t, 3)
	leader, m := c.elect(1), c.member(3)
	m.kill()
	c.compaction.LogBytes = 1 << 30
	m.start()
	for k := range 3 {
		first := m.first()
		c.without(m, func() { c.fill(leader, 100*k, 100) })
		c.pass(40)
		if m.first() <= first {
			t.Fatalf("n3 was not sent a snapshot: %v", m.group.Status())
		}
		expect(t, "snapshots", countSnapshots(t, m), 1)
	}
	c.sameState()
}

func countSnapshots(t *testing.T, m *member) (n int) {
	t.Helper()
	names, err := m.fs.List("data/snapshots")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if !strings.Contains(name, ".") {
			n++
		}
	}
	return n
}

// TestN5_RestartsContinueFromTheSnapshot: a restart after power failures at any moment continues from the newest
// snapshot, and the log after it.
func TestN5_RestartsContinueFromTheSnapshot(t *testing.T) {
	c := compacting(t, 3)
	c.fill(c.elect(1), 0, 60)
	for round := range 5 {
		for _, m := range c.members {
			m.cutPower()
			m.start()
		}
		if at := c.member(1).group.Status().AppliedIndex; at < 30 {
			t.Errorf("n1 starts at %d, not after a snapshot", at)
		}
		c.fill(c.elect(raft.NodeID(round%3+1)), 60+10*round, 10)
	}
	c.pass(20)
	c.sameState()
}

// TestCorruptSnapshotIsReplaced: a member rejects a snapshot. The leader finds out that it is corrupt on its own
// disk, and writes another one.
func TestCorruptSnapshotIsReplaced(t *testing.T) {
	for _, at := range []int64{20, 150} { // in its first chunk, and in a later one
		c := compacting(t, 3)
		leader := c.elect(1)
		c.member(3).kill()
		c.fill(leader, 0, 104)
		newest, _, err := leader.host.snapshots.Latest(testGroup)
		if err != nil || newest.Index >= leader.group.AppliedIndex() {
			t.Fatalf("the newest snapshot is at %d: %v", newest.Index, err)
		}
		names, err := leader.fs.List("data/snapshots")
		if err != nil {
			t.Fatal(err)
		}
		if err := leader.fs.Flip(path.Join("data/snapshots", names[len(names)-1]), at, 1); err != nil {
			t.Fatal(err)
		}
		c.member(3).start()
		c.pass(200)
		if now, _, err := leader.host.snapshots.Latest(testGroup); err != nil || now.Index <= newest.Index {
			t.Errorf("corrupt at %d: the newest snapshot is at %d, it was at %d: %v", at, now.Index, newest.Index, err)
		}
		c.sameState()
	}
}

// TestCorruptSnapshotIsReplacedByAnEquivalent: the leader's newest snapshot is corrupt, and nothing can be committed
// until the lagging member has received it. So the leader writes another one at the same index.
func TestCorruptSnapshotIsReplacedByAnEquivalent(t *testing.T) {
	c := compacting(t, 3)
	leader := c.elect(1)
	c.member(3).kill()
	newest, _, err := leader.host.snapshots.Latest(testGroup)
	isAtLastIndex := func() bool { return newest.Index > 0 && newest.Index == leader.group.AppliedIndex() }
	for n := 0; err == nil && (!isAtLastIndex() || leader.first() == 1); n++ {
		if n == 1000 {
			t.Fatalf("the newest snapshot is at %d, the last entry is %d", newest.Index, leader.group.AppliedIndex())
		}
		c.fill(leader, n, 1)
		newest, _, err = leader.host.snapshots.Latest(testGroup)
	}
	if err != nil {
		t.Fatal(err)
	}
	names, err := leader.fs.List("data/snapshots")
	if err != nil {
		t.Fatal(err)
	}
	if err := leader.fs.Flip(path.Join("data/snapshots", names[len(names)-1]), 150, 1); err != nil {
		t.Fatal(err)
	}
	c.member(2).kill()
	c.member(3).start()
	c.pass(1000)
	now, _, err := leader.host.snapshots.Latest(testGroup)
	if err != nil || c.member(3).group.AppliedIndex() < newest.Index {
		t.Errorf("the newest snapshot is at %d, it was at %d: %v; the member that needs it is at %d",
			now.Index, newest.Index, err, c.member(3).group.AppliedIndex())
	}
}

// TestCorruptSnapshotOnAFullDisk: a leader cannot replace a corrupt snapshot. It does not retry for every request of
// the lagging member, but replaces the snapshot once it can.
func TestCorruptSnapshotOnAFullDisk(t *testing.T) {
	c := compacting(t, 3)
	leader := c.elect(1)
	c.member(3).kill()
	c.fill(leader, 0, 104)
	newest, _, err := leader.host.snapshots.Latest(testGroup)
	if err != nil || newest.Index == 0 {
		t.Fatalf("the newest snapshot is at %d: %v", newest.Index, err)
	}
	names, err := leader.fs.List("data/snapshots")
	if err != nil {
		t.Fatal(err)
	}
	if err := leader.fs.Flip(path.Join("data/snapshots", names[len(names)-1]), 150, 1); err != nil {
		t.Fatal(err)
	}
	attempts := 0
	leader.fs.SetHook(func(op memfs.Op, name string) error {
		if op == memfs.OpCreate && path.Dir(name) == "data/snapshots" {
			attempts++
			return syscall.ENOSPC
		}
		return nil
	})
	c.member(3).start()
	minute := int(time.Minute / testTick)
	c.pass(minute)
	if bound := int(time.Minute/sender.RepairPause) + 2; attempts < 2 || attempts > bound {
		t.Errorf("%d attempts in a minute, and not 2 to %d", attempts, bound)
	}
	leader.fs.SetHook(nil)
	c.pass(minute)
	c.sameState()
}

// streamToTwo starts n3 and n4, and has the leader send them a snapshot that they do not process yet.
func (c *cluster) streamToTwo(leader *member) {
	c.t.Helper()
	for _, m := range []*member{c.member(3), c.member(4)} {
		m.start()
		m.stalled[PartReceiver] = true
	}
	for i := 0; i < 1000 && len(leader.host.sender.Stats().Streams) < 2; i++ {
		c.pass(1)
	}
	if len(leader.host.sender.Stats().Streams) < 2 {
		c.t.Fatal("no two streams")
	}
}

// TestCorruptSnapshotIsReplacedForTwo: two members are being sent the corrupt snapshot. Then it is replaced by one
// of the same entry, which has the same name.
func TestCorruptSnapshotIsReplacedForTwo(t *testing.T) {
	c := compacting(t, 5)
	leader := c.elect(1)
	c.member(3).kill()
	c.member(4).kill()
	newest, _, err := leader.host.snapshots.Latest(testGroup)
	isAtLastIndex := func() bool { return newest.Index > 0 && newest.Index == leader.group.AppliedIndex() }
	for n := 0; err == nil && (!isAtLastIndex() || leader.first() == 1); n++ {
		if n == 1000 {
			t.Fatal("there is no snapshot of the last entry")
		}
		c.fill(leader, n, 1)
		newest, _, err = leader.host.snapshots.Latest(testGroup)
	}
	if err != nil {
		t.Fatal(err)
	}
	names, _ := leader.fs.List("data/snapshots")
	if err := leader.fs.Flip(path.Join("data/snapshots", names[len(names)-1]), 150, 1); err != nil {
		t.Fatal(err)
	}
	c.member(2).kill()
	c.member(5).kill()
	c.streamToTwo(leader)
	c.member(3).stalled[PartReceiver] = false
	c.pass(100)
	if _, _, err := leader.host.snapshots.Latest(testGroup); err != nil ||
		c.member(3).group.AppliedIndex() < newest.Index {
		t.Fatalf("not replaced: %v, n3 at %d", err, c.member(3).group.AppliedIndex())
	}
	c.member(4).stalled[PartReceiver] = false
	starts := 0
	for range 200_000 { // messages, over 200 s
		for _, m := range c.members {
			if m.host != nil {
				m.work()
			}
		}
		if len(c.network) == 0 {
			for _, m := range c.members {
				if m.host != nil {
					m.tick()
				}
			}
			continue
		}
		l := c.network[0]
		c.network = c.network[1:]
		if m, ok := l.message(t).(raft.InstallSnapshot); ok && l.to == 4 && m.Offset == 0 {
			starts++
			for _, m := range c.members {
				if m.host != nil {
					m.tick()
				}
			}
		}
		c.deliver(l)
	}
	if got := c.member(4).group.AppliedIndex(); got < newest.Index || starts > 10 {
		t.Errorf("the snapshot was started %d times, and n4 is at %d of %d; leader %v",
			starts, got, newest.Index, leader.group.Status().Role)
	}
}

// TestCorruptSnapshotOfWhatWasKept: a durable state machine has applied the whole log, its member restarts, and then
// the newest snapshot is corrupted. It is replaced, although nothing may ever be applied after it.
func TestCorruptSnapshotOfWhatWasKept(t *testing.T) {
	c := newDurableCluster(t, 3).startAll()
	m := c.elect(1)
	c.fill(m, 0, 64)
	m.kill()
	m.restart()
	m.tick()
	before, _, err := m.host.snapshots.Latest(testGroup)
	if err != nil || before.Index == 0 || m.group.onApplier().processed < m.group.onApplier().resumeIndex ||
		m.group.onApplier().resumeIndex <= before.Index {
		t.Fatalf("the newest snapshot is at %d (%v), it has processed %d and resumed at %d",
			before.Index, err, m.group.onApplier().processed, m.group.onApplier().resumeIndex)
	}
	names, err := m.fs.List("data/snapshots")
	if err != nil {
		t.Fatal(err)
	}
	newest := path.Join("data/snapshots", names[len(names)-1])
	if err := m.fs.Flip(newest, 150, 1); err != nil {
		t.Fatal(err)
	}
	m.host.applier.put(applyWork{group: m.group, corrupt: before.Index})
	m.work()
	meta, _, err := m.host.snapshots.Latest(testGroup)
	if err != nil || meta.Index < m.group.onApplier().resumeIndex {
		t.Fatalf("the newest snapshot is at %d: %v; the state machine resumed at %d",
			meta.Index, err, m.group.onApplier().resumeIndex)
	}
	r, err := m.host.snapshots.Read(meta)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if _, err := io.Copy(io.Discard, r); err != nil {
		t.Errorf("the snapshot that was to replace it: %v", err)
	}
}

// TestSnapshotResumes: chunks are lost, a member restarts midway, and the transfer resumes.
func TestSnapshotResumes(t *testing.T) {
	c := compacting(t, 3)
	leader := c.elect(1)
	c.fill(leader, 0, 5)
	c.member(3).kill()
	c.fill(leader, 5, 100)
	c.member(3).start()
	for i := range 8000 {
		if c.member(3).first() > 1 {
			break
		}
		for _, m := range c.members {
			m.tick()
		}
		if chunks := take[raft.InstallSnapshot](c, 3); len(chunks) > 0 && i%2 == 0 {
			c.network = append(c.network, chunks[0]) // of several, one arrives
		}
		if i == 60 {
			c.member(3).kill()
			c.member(3).start()
		}
		c.settleOnce()
	}
	if c.member(3).first() == 1 {
		t.Errorf("n3 was not brought back: %v", c.member(3).group.Status())
	}
	c.pass(60)
	c.sameState()
}

// TestResponsivePeerGetsItsShare: two members are being sent a snapshot at a low rate, and one of them does not
// respond. The other one gets every second chunk, however the token bucket fills.
func TestResponsivePeerGetsItsShare(t *testing.T) {
	for _, responder := range []raft.NodeID{3, 4} { // the one that was served first, and the other one
		testFairShare(t, responder)
	}
}

func testFairShare(t *testing.T, responder raft.NodeID) {
	// This rate is one chunk every 32 ticks. That is less than the retransmissions to the unresponsive member.
	const rate, chunk = 200, 64
	c := newCluster(t, 5)
	c.compaction = CompactionOptions{LogBytes: 600, TailBytes: 200, ChunkBytes: chunk, BytesPerSecond: rate}
	c.startAll()
	leader := c.elect(1)
	c.member(3).kill()
	c.member(4).kill()
	c.fill(leader, 0, 100)
	newest, _, err := leader.host.snapshots.Latest(testGroup)
	if err != nil {
		t.Fatal(err)
	}
	c.streamToTwo(leader)
	c.member(responder).stalled[PartReceiver] = false
	size := leader.host.sender.Stats().Streams[0].Size
	fair := time.Duration(2*size+8*chunk) * time.Second / rate
	c.pass(int(fair / testTick))
	if at := c.member(responder).group.AppliedIndex(); at < newest.Index {
		t.Errorf("after %v n%d has applied entry %d, and the snapshot of %d bytes goes to %d",
			fair, responder, at, size, newest.Index)
	}
}

// TestSnapshotsAreWrittenInPieces: between two pieces the WAL has the disk to itself. Close does not wait for the
// remaining pieces.
func TestSnapshotsAreWrittenInPieces(t *testing.T) {
	c := newCluster(t, 1)
	c.compaction = CompactionOptions{LogBytes: 4*pieceBytes + 1}
	c.startAll()
	m := c.elect(1)
	var parked []int64
	rest := func() error {
		parked = append(parked, 0)
		return nil
	}
	m.host.snapshotter.throttle = func(*Group, func() bool) func() error { return rest }
	for range 5 {
		c.fill(m, 0, 1)
		m.propose(strings.Repeat("x", pieceBytes))
		c.settle()
	}
	expect(t, "pauses within a snapshot of four pieces and more", len(parked), 4)
	latest, _, err := m.host.snapshots.Latest(testGroup)
	if err != nil || latest.Index == 0 {
		t.Fatalf("the newest is %v: %v", latest, err)
	}

	m.host.snapshotter.throttle = func(*Group, func() bool) func() error { return func() error { return ErrClosed } }
	for range 5 {
		m.propose(strings.Repeat("x", pieceBytes))
		c.settle()
	}
	again, _, err := m.host.snapshots.Latest(testGroup)
	expect(t, "the newest after an aborted one", again.Index, latest.Index)
	if err != nil {
		t.Error(err)
	}
	expect(t, "being written", m.group.snapshots.busy.Load(), false)
}

// TestTermOfTheSnapshotAtAStart: a member that has applied nothing since its start knows the term of its state
// machine's last entry. A snapshot that it takes then has that term.
func TestTermOfTheSnapshotAtAStart(t *testing.T) {
	c := compacting(t, 1)
	m := c.member(1)
	c.fill(c.elect(1), 0, 40)
	term := m.term()
	m.kill()
	m.start()
	if m.group.onShard().applied == 0 {
		t.Fatal("there was no snapshot")
	}
	expect(t, "applied term", m.group.onApplier().appliedTerm, term)
}

// TestAppliedIndexOfARestoredMachine: a member that has applied nothing since its state machine was restored knows the
// index and the term of the state. It may then take a snapshot to replace a corrupt one. With a wrong index in it, a
// member that restores the snapshot would apply commands twice.
func TestAppliedIndexOfARestoredMachine(t *testing.T) {
	c := compacting(t, 3)
	leader, m := c.elect(1), c.member(3)
	c.fill(leader, 0, 3)
	c.without(m, func() {
		leader.group.Transfer(2)
		c.settle()
		c.fill(c.member(2), 3, 40)
	})
	snapshot := c.member(2).sentCopy()
	m.receive(2, snapshot)
	m.work()
	expect(t, "applied", m.group.AppliedIndex(), snapshot.LastIncludedIndex)
	expect(t, "the entry that its state machine is at", m.group.onApplier().processed, snapshot.LastIncludedIndex)
	expect(t, "its term", m.group.onApplier().appliedTerm, 2)
	// Without that, reads wait for the next command.
	expect(t, "the core's applied index", m.group.Status().AppliedIndex, snapshot.LastIncludedIndex)
}

// TestNoSnapshotBeforeTheAppliedIndex: a durable state machine is ahead of the entries that the host replays. Until
// the replay reaches it, the state does not match the host's last entry. So no snapshot is taken, not even to replace a
// corrupt one.
func TestNoSnapshotBeforeTheAppliedIndex(t *testing.T) {
	c := newDurableCluster(t, 3).startAll()
	m := c.elect(1)
	c.fill(m, 0, 64)
	m.kill()
	m.restart()
	if m.group.onApplier().processed >= m.group.onApplier().resumeIndex {
		t.Fatalf("it starts at %d, and its state machine is at %d",
			m.group.onApplier().processed, m.group.onApplier().resumeIndex)
	}
	m.step(PartSnapshotter) // the remaining startup work
	m.host.applier.put(applyWork{group: m.group, corrupt: m.group.onApplier().processed})
	m.step(PartApplier)
	expect(t, "snapshots that are to be written", len(m.group.toSnapshot.Queued()), 0)
}

// full is a state machine that cannot take a snapshot.
type full struct {
	*recorder
	asked int
}

func (f *full) Snapshot() (func(io.Writer) error, error) {
	f.asked++
	return nil, syscall.ENOSPC
}

// TestAMachineWithoutSnapshots: a state machine fails to take a snapshot. The next attempt comes after a full snapshot
// interval, not after each batch, because every attempt may stall it.
func TestAMachineWithoutSnapshots(t *testing.T) {
	c := compacting(t, 1)
	m := c.elect(1)
	machine := &full{recorder: m.machine}
	m.group.onApplier().machine = machine
	c.fill(m, 0, 100)
	if machine.asked < 5 || machine.asked > 15 {
		t.Errorf("within 100 commands, of which ten or so make a snapshot, it was asked %d times", machine.asked)
	}
	expect(t, "the first entry", m.first(), 1)
}
