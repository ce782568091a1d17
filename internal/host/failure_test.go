package host

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// failing returns a hook that fails all disk operations of one kind.
func failing(op memfs.Op) memfs.Hook {
	return func(o memfs.Op, name string) error {
		if o == op {
			return syscall.EIO
		}
		return nil
	}
}

// TestFailStop: which failures stop a member, and what the member and its callers see then. Each case starts with three
// members, and n1 leads. It has a proposal that is only in its own log, one that is still in its inbox, and a read that
// no quorum has confirmed.
func TestFailStop(t *testing.T) {
	for _, test := range []struct {
		name string
		do   func(t *testing.T, c *cluster, m *member)
		want string // in the error
		host bool   // the whole host fails, not only the group
		held string // the outcome of the proposal in the inbox
		read string // the outcome of the read, if it is not the failure
	}{
		{"a write fails", func(t *testing.T, c *cluster, m *member) {
			m.fs.SetHook(failing(memfs.OpWriteAt))
			m.step(PartWriter)
		}, "writeat", true, "not committed, failed", ""},

		{"a sync fails", func(t *testing.T, c *cluster, m *member) {
			m.fs.SetHook(failing(memfs.OpSync))
			m.step(PartWriter)
		}, "sync", true, "not committed, failed", ""},

		{"the disk is full", func(t *testing.T, c *cluster, m *member) {
			m.fs.SetHook(func(op memfs.Op, name string) error {
				if op == memfs.OpWriteAt {
					return syscall.ENOSPC
				}
				return nil
			})
			m.step(PartWriter)
		}, "no space", true, "not committed, failed", ""},

		{"an idle WAL fails to mark its last batch durable", func(t *testing.T, c *cluster, m *member) {
			m.step(PartWriter)
			m.fs.SetHook(failing(memfs.OpWriteAt))
			m.host.preparer.Rest() // it was not idle
			m.host.preparer.Rest()
		}, "writeat", true, "not committed, failed", ""},

		{"the next segment cannot be named", func(t *testing.T, c *cluster, m *member) {
			m.propose(strings.Repeat("x", 64<<10))
			m.step(PartShard)
			for range 4 {
				m.step(PartWriter) // it uses up the segment that was ready
			}
			c.network = nil
			m.fs.SetHook(failing(memfs.OpRename))
			m.step(PartPreparer)
		}, "rename", true, "unknown, failed", ""},

		{"an old entry cannot be read", func(t *testing.T, c *cluster, m *member) {
			m.fs.SetHook((&memfs.Fault{N: 1, Err: syscall.EIO}).Hook) // a read that fails again is repaired
			m.host.reader.inbox.Put(loadWork{group: m.group, load: raft.Load{For: 2, From: 1, To: 1}}, 0, 0)
			m.step(PartReader)
		}, "readat", true, "not committed, failed", ""},

		{"an entry that is to be applied is corrupt", func(t *testing.T, c *cluster, m *member) {
			names, _ := m.fs.List("data/wal")
			for _, name := range names {
				for offset := int64(4096); offset < 64<<10; offset += 16 {
					m.fs.Flip("data/wal/"+name, offset, 1)
				}
			}
			m.host.reader.inbox.Put(loadWork{group: m.group, load: raft.Load{From: 1, To: 1}}, 0, 0)
			m.step(PartReader)
		}, "checksum", true, "not committed, failed", ""},

		{"a message proves that the cluster is broken", func(t *testing.T, c *cluster, m *member) {
			m.receive(2, raft.AppendEntries{Term: m.term(), LeaderID: 2})
		}, "Election Safety", false, "not committed, failed", ""},

		{"the state machine fails", func(t *testing.T, c *cluster, m *member) {
			m.machine.fail = errors.New("out of luck")
			c.pass(10)
		}, "out of luck", false, "unknown, failed", "as of 1"},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newCluster(t, 3).startAll()
			m := c.elect(1)
			given := m.propose("given")
			read := m.read()
			m.step(PartShard)
			c.network = nil
			held := m.propose("held")
			m.receive(3, raft.RequestVote{Term: m.term(), CandidateID: 3})
			test.do(t, c, m)
			m.work()
			m.host.fail(errors.New("once more"))
			m.work()
			calls := m.machine.calls

			err := m.group.Err()
			if !errors.Is(err, ErrFailed) || !strings.Contains(err.Error(), test.want) {
				t.Errorf("the group has stopped because of %v, want %q", err, test.want)
			}
			expect(t, "the host failed first", strings.Contains(m.host.Err().Error(), test.want), test.host)
			if len(m.stopErrs) != 1 || m.stopErrs[0] != err {
				t.Errorf("OnStop got %v, want once %v", m.stopErrs, err)
			}
			found := int(m.group.Status().Corruptions)
			expect(t, "errors in the log", strings.Count(m.log.String(), "level=ERROR"), 2+found)
			expect(t, "given", m.outcome(given), "unknown, failed")
			expect(t, "held", m.outcome(held), test.held)
			expect(t, "read", result(read), cmp.Or(test.read, "failed"))

			// From now on the member sends nothing, and rejects calls. Messages that arrived before the failure and
			// were not processed get no response.
			if strings.HasPrefix(test.held, "unknown") {
				c.network = nil
			}
			m.fs.SetHook(nil)
			m.receive(2, raft.RequestVote{Term: 99, CandidateID: 2})
			for range 100 {
				m.tick()
			}
			for _, l := range c.network {
				if l.from == m.id {
					t.Errorf("it sends %#v", l.message(t))
				}
			}
			late := m.read()
			m.work()
			expect(t, "a read afterwards", result(late), "failed")
			expect(t, "a proposal afterwards", describe(0, m.group.Propose(newProposal("late"))),
				"not committed, failed")
			expect(t, "reads that wait", m.group.readsWaiting.Load(), 0)
			expect(t, "proposals that wait", len(m.group.waiting), 0)
			expect(t, "calls of the state machine afterwards", m.machine.calls-calls, 0)
			expect(t, "calls of OnStop", len(m.stopErrs), 1)

			// The others continue without it.
			c.without(m, func() {
				c.member(2).host.Unreachable(1)
				c.member(3).host.Unreachable(1)
				p := c.elect(2).propose("b")
				c.settle()
				if got := c.member(2).outcome(p); !strings.HasPrefix(got, "applied") {
					t.Errorf("a proposal at the others: %s", got)
				}
			})
		})
	}
}

// TestAFailedMachineIsNotCalledAgain: the state machine does not get the batches after the one that failed.
func TestAFailedMachineIsNotCalledAgain(t *testing.T) {
	c := newCluster(t, 1).startAll()
	m := c.elect(1)
	m.stalled[PartApplier] = true
	var ps []*Proposal
	for _, command := range []string{"a", "b", "c"} {
		ps = append(ps, m.propose(command))
		m.tick() // each becomes a batch of its own
	}
	m.machine.fail = errors.New("out of luck")
	m.stalled[PartApplier] = false
	m.work()
	expect(t, "calls", m.machine.calls, 1)
	expect(t, "commands applied", strings.Join(m.machine.commands, " "), "")
	for i, p := range ps {
		expect(t, "outcome of "+string(rune('a'+i)), m.outcome(p), "unknown, failed")
	}
}

// TestAStoppedGroupAppliesNothing: an application that was notified that a group has stopped may have closed its state
// machine's resources.
func TestAStoppedGroupAppliesNothing(t *testing.T) {
	m := newCluster(t, 1).startAll().elect(1)
	m.stalled[PartApplier] = true
	p := m.propose("a")
	m.work()
	m.group.onShard().fail(errors.New("out of luck"))
	m.stalled[PartApplier] = false
	m.work()
	expect(t, "calls of the state machine", m.machine.calls, 0)
	expect(t, "a command that is committed", m.outcome(p), "unknown, failed")
}

// TestEntriesThatAreGoneAreNoFailure: a peer's request for entries that were superseded meanwhile is dropped.
func TestEntriesThatAreGoneAreNoFailure(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.elect(1)
	m.host.reader.inbox.Put(loadWork{group: m.group, load: raft.Load{For: 2, From: 9, To: 9}}, 0, 0)
	m.work()
	if err := errors.Join(m.host.Err(), m.group.Err()); err != nil {
		t.Error(err)
	}
}

// TestAPauseIsOneTick: a process that was paused for an hour is an hour of ticks behind. The messages that arrived
// meanwhile must be handled first.
func TestAPauseIsOneTick(t *testing.T) {
	c := newCluster(t, 3).startAll()
	c.elect(1)
	for _, m := range c.members {
		m.now += time.Hour
		for range 100 {
			m.step(PartShard)
		}
		expect(t, fmt.Sprintf("n%d's leader", m.id), m.group.Status().Leader, 1)
		expect(t, fmt.Sprintf("n%d's term", m.id), m.term(), 1)
	}
	c.settle()
	c.pass(3)
	expect(t, "n1's role", c.member(1).role(), raft.Leader)
}

// TestABadMessageIsIgnored: an invalid message is ignored, with a rate-limited warning.
func TestABadMessageIsIgnored(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.elect(1)
	before := m.group.Status()
	bad := wire.Packet{Group: testGroup, Message: raft.AppendEntries{Term: before.Term + 5, LeaderID: 3}} // from n2
	const flood = 1000
	for range flood {
		m.host.Receive(2, []wire.Packet{bad})
		m.work()
	}
	after := m.group.Status()
	expect(t, "term", after.Term, before.Term)
	expect(t, "role", after.Role, before.Role)
	expect(t, "lines in the log", strings.Count(m.log.String(), "ignored an invalid message"), 1)
	m.now += warnEvery
	m.host.Receive(2, []wire.Packet{bad})
	m.work()
	expect(t, "lines in the log after a while", strings.Count(m.log.String(), "ignored an invalid message"), 2)
	if want := "leftOut=999"; !strings.Contains(m.log.String(), want) {
		t.Errorf("the log does not say %s:\n%s", want, &m.log)
	}
}

// TestStopFailsPendingCalls: a group stops, or a host is closed. Every pending call fails, whether or not the
// shard has seen it, and so does every later call.
func TestStopFailsPendingCalls(t *testing.T) {
	for _, test := range []struct {
		name   string
		looked bool
		stop   func(*member)
		want   error
	}{
		{"failed", false, failTwice, ErrFailed},
		{"failed while they were in flight", true, failTwice, ErrFailed},
		{"closed", false, (*member).close, ErrClosed},
		{"closed while they were in flight", true, (*member).close, ErrClosed},
	} {
		t.Run(test.name, func(t *testing.T) {
			m := newCluster(t, 3).startAll().elect(1)
			g := m.group
			fewer := raft.Change{Members: raft.NewConfiguration(1, 2).Members}
			before, wish, read := g.Transfer(2), g.ChangeMembers(fewer), m.read()
			if test.looked {
				m.step(PartShard)
			}
			test.stop(m)
			after, wishAfter := g.Transfer(2), g.ChangeMembers(fewer)
			m.work()
			for _, of := range []struct {
				what string
				done <-chan struct{}
				err  func() error
			}{
				{"a transfer", before.Done(), before.Err}, {"a change", wish.Done(), wish.Err},
				{"a read", read.Done(), func() error { return read.shared.err }},
				{"a later transfer", after.Done(), after.Err}, {"a later change", wishAfter.Done(), wishAfter.Err},
			} {
				if !isClosed(of.done) {
					t.Errorf("%s waits for ever", of.what)
				} else if !errors.Is(of.err(), test.want) {
					t.Errorf("%s has completed with %v", of.what, of.err())
				}
			}
		})
	}
}

// failTwice fails a group from two parts. It stops only once.
func failTwice(m *member) {
	m.group.onShard().fail(errors.New("out of luck"))
	m.group.onShard().fail(errors.New("out of luck again"))
	m.work()
	expect(m.c.t, "calls of OnStop", len(m.stopErrs), 1)
}

// TestReadsEndWithTheirMember: reads of every consistency level wait for a leader, for its response or for an entry.
// They fail when the member stops.
func TestReadsEndWithTheirMember(t *testing.T) {
	for _, led := range []bool{false, true} {
		for _, stop := range []func(*member){func(m *member) { m.group.onShard().fail(ErrClosed) }, (*member).close} {
			c := newCluster(t, 3).startAll()
			m := c.elect(1)
			if !led {
				m = c.isolate(3)
			}
			var reads []*Read
			for _, level := range []Level{Linearizable, Lease, AtLeast(1000), AtMostOld(time.Millisecond)} {
				reads = append(reads, m.readAt(level))
			}
			m.step(PartShard)
			stop(m)
			for _, r := range reads {
				if !isClosed(r.Done()) || !errors.Is(r.shared.err, ErrClosed) {
					t.Errorf("there was a leader: %v; a read %v has completed: %v, with %v",
						led, r.shared.level, isClosed(r.Done()), r.shared.err)
				}
			}
			expect(t, "reads that wait", m.group.readsWaiting.Load(), 0)
		}
	}
}
