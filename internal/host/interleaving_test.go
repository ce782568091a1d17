package host

import (
	"bytes"
	"log/slog"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/pause"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// A part's step is not atomic. These tests look at a member from inside a step, as another goroutine could.

// TestPauseAfterTheClockIsRead: a read that arrives during the pause is not handled at the time before it.
func TestPauseAfterTheClockIsRead(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.elect(1)
	m.read()
	c.settle()
	var r *Read
	m.host.shardState().Step(func() time.Duration {
		before := m.now
		m.now += 5 * testTick
		r = m.readAt(AtMostOld(testTick))
		return before
	})
	m.work()
	expect(t, "the read", result(r), "waits")
}

// TestMessagesPrecedeTheTick: a follower whose heartbeat waits in the inbox does not campaign.
func TestMessagesPrecedeTheTick(t *testing.T) {
	c := newCluster(t, 3).startAll()
	c.elect(1)
	timeout := 1
	for c.member(3).tickIsolated(1) == 0 {
		timeout++
	}
	c = newCluster(t, 3).startAll()
	leader, m := c.elect(1), c.member(3)
	expect(t, "messages before the timeout", m.tickIsolated(timeout-1), 0)
	m.receive(1, raft.AppendEntries{Term: leader.term(), LeaderID: 1, PrevLogIndex: 1, PrevLogTerm: leader.term()})
	m.tick()
	expect(t, "vote requests", len(take[raft.RequestVote](c, 2)), 0)
}

// checkingObserver checks that it learns of each commit before the applier and the readers do.
type checkingObserver struct {
	m               *member
	last, committed raft.Index
	read            *Read
}

func (*checkingObserver) Preview([]byte)                  {}
func (o *checkingObserver) Truncate(from raft.Index)      { o.last = from - 1 }
func (o *checkingObserver) Append(i raft.Index, _ []byte) { o.last = i }

func (o *checkingObserver) Advance(committed, applied raft.Index) {
	t, g := o.m.c.t, o.m.group
	expect(t, "the commit index", committed, g.onShard().raft.Status().CommitIndex)
	expect(t, "the applied index", applied, g.AppliedIndex())
	expect(t, "it has the committed entries", o.last >= committed, true)
	o.m.step(PartApplier)
	expect(t, "the applier is ahead", g.AppliedIndex() > o.committed, false)
	if o.read != nil {
		expect(t, "a read is ahead", o.read.shared.index > o.committed, false)
	}
	o.committed = committed
}

func TestLogObserverLearnsFirst(t *testing.T) {
	c := newCluster(t, 3).startAll()
	for _, m := range c.members {
		m.group.onShard().logObserver = &logObserver{LogObserver: &checkingObserver{m: m}}
	}
	leader := c.elect(1)
	c.without(c.member(3), func() { c.fill(leader, 0, 2) }) // it gets these entries together with their commit
	c.pass(5)
	c.expectApplied("command 0", "command 1")

	m := newCluster(t, 1).startAll().elect(1)
	o := &checkingObserver{m: m, last: 1, committed: 1}
	m.group.onShard().logObserver = &logObserver{LogObserver: o}
	m.propose("a")
	for _, p := range []Part{PartShard, PartWriter, PartWriter} {
		m.step(p)
	}
	o.read = m.readAt(Level{kind: readIndexOnly})
	m.work()
	expect(t, "a read in the step that commits", result(o.read), "as of 2")
}

// hookedTransport reports what a member passes to its transport.
type hookedTransport struct {
	testTransport
	addresses map[raft.NodeID]string
	send      func(to raft.NodeID, m raft.Message)
	recheck   func()
}

func (m *member) hookTransport() *hookedTransport {
	h := &hookedTransport{testTransport{m}, map[raft.NodeID]string{}, func(raft.NodeID, raft.Message) {}, func() {}}
	m.host.transport = h
	return h
}

func (h *hookedTransport) SetPeer(id raft.NodeID, address string) { h.addresses[id] = address }
func (h *hookedTransport) Recheck()                               { h.recheck() }

func (h *hookedTransport) Queue(to raft.NodeID, packet wire.Packet) { h.Send(to, packet) }

func (h *hookedTransport) Send(to raft.NodeID, p wire.Packet) {
	h.send(to, p.Message)
	h.testTransport.Send(to, p)
}

func TestElectionIsReportedBeforeItsMessages(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m, logged := c.member(1), ""
	m.hookTransport().send = func(_ raft.NodeID, message raft.Message) {
		if _, ok := message.(raft.AppendEntries); ok && logged == "" {
			logged = m.log.String()
		}
	}
	c.elect(1)
	expect(t, "the log at the leader's first message", logged, m.log.String())
}

// TestTransportLearnsOfMembersFirst: it has an address before the first message, and rechecks with the new members.
func TestTransportLearnsOfMembersFirst(t *testing.T) {
	m := newCluster(t, 3).startAll().elect(1)
	h, sent, rechecked := m.hookTransport(), 0, 0
	h.send = func(to raft.NodeID, _ raft.Message) {
		if to == 4 {
			sent++
			expect(t, "the address", h.addresses[4], "n4:1")
		}
	}
	h.recheck = func() { rechecked = len(m.group.Configuration().Members) }
	m.host.Admit(4, 44)
	m.host.Admit(4, 45) // so one of its connections has the wrong incarnation
	added := raft.Member{ID: 4, Address: "n4:1", Suffrage: raft.Learner, Target: raft.Learner}
	m.group.ChangeMembers(raft.Change{Members: append(m.c.raft.Configuration.Members, added)})
	m.work()
	expect(t, "it has sent to the new member", sent > 0, true)
	expect(t, "members at the recheck", rechecked, 4)
}

// TestAppliedIndexFollowsTheState: it advances after the state machine, and before a caller learns its outcome.
func TestAppliedIndexFollowsTheState(t *testing.T) {
	m := newCluster(t, 1).startAll().elect(1)
	var duringApply, atOutcome raft.Index
	m.machine.during = func() { duringApply = m.group.AppliedIndex() }
	m.host.applier.yield = func() { atOutcome = m.group.AppliedIndex() }
	for range yieldEvery {
		m.propose("a")
	}
	m.work()
	expect(t, "during Apply", duringApply, 1)
	expect(t, "when the callers run", atOutcome, 1+yieldEvery)
}

func TestAppliedIndexFollowsARestore(t *testing.T) {
	r := newRecoveryRun(t, memoryMachines).bootstrap()
	r.missCompaction()
	m := r.victim
	m.start()
	m.fs.SetHook(func(memfs.Op, string) error {
		if applied := m.group.AppliedIndex(); int(applied) > 1+len(m.machine.commands) {
			t.Errorf("the applied index is %d, with the state %q", applied, m.machine.commands)
		}
		return nil
	})
	r.await("the snapshot", func() bool { return r.hasRecovered(m) })
}

// logHook is called with each line of a log.
type logHook func(line []byte)

func (h logHook) Write(b []byte) (int, error) {
	h(b)
	return len(b), nil
}

// TestRestoredStateIsSynced: the snapshotter skips the sync of a lost state, so its work must not arrive earlier.
func TestRestoredStateIsSynced(t *testing.T) {
	for _, kind := range []machineKind{soleMachines, durableMachines} {
		r := newRecoveryRun(t, kind).bootstrap()
		m, restores := r.victim, 0
		r.compactLog(m)
		if kind == durableMachines { // the core installs the snapshot
			r.missCompaction()
			m.start()
			m.stalled[PartApplier] = true
			r.await("the reset", func() bool { return m.group.Status().LastIndex == r.leader.group.Status().LastIndex })
			m.stalled[PartApplier] = false
			m.group.recovery.stateLost.Store(true)
		} else {
			m.kill()
			r.deleteFiles(machineDir, "")
			m.start()
		}
		m.host.logger = slog.New(slog.NewTextHandler(logHook(func(line []byte) {
			if bytes.Contains(line, []byte("state machine restored from snapshot")) {
				restores++
				expect(t, "the snapshotter is idle", m.host.Idle(PartSnapshotter), true)
			}
		}), nil))
		r.await("the snapshot", func() bool { return r.hasRecovered(m) })
		expect(t, "restores", restores, 1)
		expect(t, "it is synced", m.durable.syncs > 0, true)
	}
}

func TestReplacementWaitsForItsCommit(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.elect(1)
	c.member(3).kill()
	c.pass(3 * c.raft.ElectionTicks)
	r := m.group.Replace(3, 33)
	m.tickIsolated(3)
	listed, _ := m.group.Configuration().Member(3)
	expect(t, "the incarnation in force", listed.Incarnation, 33)
	expect(t, "done before the commit", isClosed(r.Done()), false)
}

// TestOutgoingSnapshotPrecedesAScheduledOne: only one can be written at a time, and the next is always due.
func TestOutgoingSnapshotPrecedesAScheduledOne(t *testing.T) {
	c := newSoleCluster(t, 1).startAll()
	m := c.elect(1)
	c.fill(m, 0, 1)
	a := m.group.onApplier()
	a.deferredOutgoing, a.wroteScheduled = 1, true
	a.takeScheduled()
	expect(t, "full snapshots", m.durable.snapshots, 1)
}

// TestAdmitNotesAPeerFirst: otherwise a change of the members just after its decision would recheck no connection.
func TestAdmitNotesAPeerFirst(t *testing.T) {
	h := newCluster(t, 3).startAll().member(1).host
	pause.AtLock(t, &h.registry.mu, func() { h.Admit(4, 44) }, func() {
		expect(t, "a change would recheck", h.presented.mayDiffer(raft.Member{ID: 4, Incarnation: 4}), true)
	})
}

// TestTransferCompletesAfterTheStatus: its caller may read the leader at once.
func TestTransferCompletesAfterTheStatus(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.elect(1)
	transfer := m.group.Transfer(2)
	m.stalled[PartShard] = true
	for range 20 {
		pause.AtLock(t, &m.group.statusMu, func() { m.step(PartShard) }, func() {
			expect(t, "done before the status", isClosed(transfer.Done()), false)
		})
		if isClosed(transfer.Done()) {
			break
		}
		c.settle()
	}
	expect(t, "the leader", m.group.Status().Leader, 2)
}
