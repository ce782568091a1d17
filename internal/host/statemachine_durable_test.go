package host

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// newDurableCluster returns a cluster with durable state machines, and a snapshot about every ten commands.
func newDurableCluster(t *testing.T, n int) *cluster {
	c := newCluster(t, n)
	c.durable = true
	c.compaction = CompactionOptions{LogBytes: 600, TailBytes: 200, ChunkBytes: 64}
	return c
}

// expectRestores checks how often a member's state machine was restored since its start.
func (m *member) expectRestores(want int) {
	m.c.t.Helper()
	expect(m.c.t, fmt.Sprintf("n%d: restores", m.id), m.durable.restores, want)
}

// TestDurableGoesOn: a start restores nothing, and passes the state machine only the entries that it is missing.
func TestDurableGoesOn(t *testing.T) {
	c := newDurableCluster(t, 3).startAll()
	c.fill(c.elect(1), 0, 64)
	for round := range 6 {
		for _, m := range c.members {
			if round%2 == 0 {
				m.kill()
			} else {
				m.cutPower()
			}
			had := m.restart()
			if m.durable.Index != had || had < 60 {
				t.Errorf("n%d starts at %d, was at %d", m.id, m.durable.Index, had)
			}
			m.expectRestores(0)
		}
		c.fill(c.elect(raft.NodeID(round%3+1)), 64+10*round, 10)
		for _, m := range c.members {
			m.expectRestores(0)
		}
	}
	c.pass(20)
	c.sameState()
	c.expectNumbered(124)
}

// restart starts the member, and returns the applied index on its state machine's disk.
func (m *member) restart() raft.Index {
	k, err := openDiskMachine(m.fs)
	if err != nil {
		m.c.t.Fatal(err)
	}
	m.start()
	return k.Index
}

// expectNumbered checks that every member has applied the first n commands of fill, each once.
func (c *cluster) expectNumbered(n int) {
	c.t.Helper()
	var want []string
	for i := range n {
		want = append(want, fmt.Sprintf("command %d", i))
	}
	c.expectApplied(want...)
}

// TestDurableCrashesAnywhere: the power fails before each disk operation of the WAL, the snapshots or the state
// machine, and any part of the unsynced writes is lost. No acknowledged command is lost, none is applied twice, and the
// state machine is never older than the newest snapshot.
func TestDurableCrashesAnywhere(t *testing.T) {
	long.Sweep(t)
	const commands = 32
	stride := 1
	if raced {
		stride = 7
	}
	for n, fired := 1, true; fired; n += stride {
		c := newDurableCluster(t, 1)
		m := c.member(1)
		m.start()
		c.elect(1)
		var disks []*memfs.FS
		acknowledged, count := 0, 0
		var under *Proposal
		m.fs.SetHook(func(memfs.Op, string) error {
			if count++; count == n {
				if under != nil && isClosed(under.Done()) {
					acknowledged++
				}
				disks = clones(m.fs, uint64(n))
			}
			return nil
		})
		for i := 0; i < commands && disks == nil; i++ {
			under = m.propose(fmt.Sprintf("command %d", i))
			c.settle()
			if disks == nil {
				acknowledged++
			}
		}
		m.fs.SetHook(nil)
		fired = disks != nil
		for k, disk := range disks {
			m.close()
			m.fs = disk
			m.start()
			m.expectRestores(0)
			c.elect(1)
			m.propose("after")
			c.settle()
			got := m.machine.commands
			applied := len(got) - 1
			if applied < acknowledged || applied > acknowledged+1 ||
				!isNumbered(got[:applied]) || got[applied] != "after" {
				t.Errorf("crash before operation %d, disk %d: applied %q, and %d were acknowledged",
					n, k, got, acknowledged)
			}
		}
		if t.Failed() {
			return
		}
	}
}

// clones returns what a crash may leave of a disk: everything that was written, all or nothing of what was not
// synced, and two disks that kept some of it.
func clones(disk *memfs.FS, seed uint64) []*memfs.FS {
	some := func(n uint64) memfs.CrashConfig {
		return memfs.CrashConfig{Probability: 0.5, Rand: rand.New(rand.NewPCG(seed, n))}
	}
	return []*memfs.FS{
		disk.KillClone(), disk.CrashClone(memfs.CrashConfig{}), disk.CrashClone(memfs.CrashConfig{Probability: 1}),
		disk.CrashClone(some(1)), disk.CrashClone(some(2)),
	}
}

func isNumbered(commands []string) bool {
	for i := range commands {
		if commands[i] != fmt.Sprintf("command %d", i) {
			return false
		}
	}
	return true
}

// TestDurableInstallCrashes: a lagging member installs a snapshot, and crashes at each disk operation of that. It
// reaches the same state, at the latest after a restart.
func TestDurableInstallCrashes(t *testing.T) {
	long.Sweep(t)
	stride := 1
	if raced {
		stride = 20
	}
	restored := false
	for n, fired := 1, true; fired; n += stride {
		c := newDurableCluster(t, 3).startAll()
		leader, away := c.elect(1), c.member(3)
		c.fill(leader, 0, 3)
		away.kill()
		c.fill(leader, 3, 40)
		away.start()
		count := 0
		away.fs.SetHook(func(memfs.Op, string) error {
			if count++; count == n {
				panic(died{})
			}
			return nil
		})
		c.pass(10)
		fired = away.host == nil
		away.host, away.group = nil, nil
		away.fs = away.fs.CrashClone(memfs.CrashConfig{Probability: 0.5, Rand: rand.New(rand.NewPCG(uint64(n), 3))})
		away.start()
		c.fill(leader, 43, 3)
		for i := 0; i < 300 && len(away.machine.commands) < 46; i++ {
			c.pass(1) // an interrupted stream resumes after a second
		}
		c.expectNumbered(46)
		restored = restored || away.durable.restores > 0
		if t.Failed() {
			t.Fatalf("the disk crashed at operation %d: %v, %v\n%s",
				n, away.group.Status(), leader.group.Status(), away.log.String())
		}
	}
	if !restored {
		t.Error("no member was ever brought back by a snapshot")
	}
}

// TestDurableIsSyncedOnceRestored: a restart right after a snapshot was installed restores nothing again.
func TestDurableIsSyncedOnceRestored(t *testing.T) {
	c := newDurableCluster(t, 3).startAll()
	leader, away := c.elect(1), c.member(3)
	away.kill()
	c.fill(leader, 0, 40)
	away.start()
	c.pass(10)
	away.expectRestores(1)
	away.cutPower()
	away.start()
	away.expectRestores(0)
	c.pass(200)
	c.expectNumbered(40)

	away.kill()
	c.fill(leader, 40, 40)
	away.start()
	away.stalled[PartSnapshotter] = true
	c.pass(200)
	away.expectRestores(1)
	syncs := away.durable.syncs
	away.close() // a queued sync is not a snapshot that Close has to abort
	expect(t, "syncs", away.durable.syncs, syncs)
}

// TestDurableNeedsNoLeader: the state machine's applied index is committed, so the host replays up to it by itself.
func TestDurableNeedsNoLeader(t *testing.T) {
	c := newDurableCluster(t, 3)
	c.compaction = CompactionOptions{}
	c.startAll()
	c.fill(c.elect(1), 0, 10)
	m := c.member(2)
	for _, m := range c.members {
		m.kill()
	}
	m.start()
	m.tick()
	if s := m.group.Status(); s.AppliedIndex != m.durable.Index || s.CommitIndex != m.durable.Index {
		t.Errorf("the state machine is at %d, and the host at %v", m.durable.Index, s)
	}
}

// TestDurableElsewhere: a state machine's state is combined with a log that it does not come from, or is deleted.
func TestDurableElsewhere(t *testing.T) {
	for _, test := range []struct {
		name     string
		snapshot bool // the log is compacted
		change   func(k *diskState, first, last raft.Index)
		want     string // in the error; empty: it starts
		restores int
	}{
		{"its own", true, func(*diskState, raft.Index, raft.Index) {}, "", 0},
		{"empty, whole log", false, func(k *diskState, _, _ raft.Index) { *k = diskState{} }, "", 0},
		{"empty, compacted log", true, func(k *diskState, _, _ raft.Index) { *k = diskState{} }, "", 1},
		{"older than the first index", true, func(k *diskState, _, _ raft.Index) {
			*k = diskState{Index: 2, Term: k.Term, Commands: k.Commands[:1]}
		}, "", 1},
		{"older than the snapshot, in the log", true, func(k *diskState, first, _ raft.Index) {
			*k = diskState{Index: first, Term: k.Term, Commands: k.Commands[:1]}
		}, "", 1},
		{"older, whole log", false, func(k *diskState, _, _ raft.Index) {
			*k = diskState{Index: 4, Term: k.Term, Commands: k.Commands[:3]}
		}, "", 0},
		{"ahead of the log", true, func(k *diskState, _, last raft.Index) { k.Index = last + 1 },
			"the log ends with entry", 0},
		{"of another history", true, func(k *diskState, _, _ raft.Index) { k.Term++ }, "another term", 0},
		{"of another history, whole log", false, func(k *diskState, _, _ raft.Index) { k.Term++ }, "another term", 0},
		{"of another history, before the snapshot", true, func(k *diskState, first, _ raft.Index) {
			k.Index, k.Term = first, k.Term+1
		}, "another term", 0},
		{"of another history, before the log", true, func(k *diskState, _, _ raft.Index) {
			k.Index, k.Term = 2, k.Term+1
		}, "has the lower term", 0},
		{"without a term", true, func(k *diskState, _, _ raft.Index) { k.Term = 0 }, "start at 1", 0},
		{"without an entry", true, func(k *diskState, _, _ raft.Index) { k.Index = 0 }, "start at 1", 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newDurableCluster(t, 1)
			if !test.snapshot {
				c.compaction = CompactionOptions{}
			}
			m := c.member(1)
			m.start()
			c.fill(c.elect(1), 0, 30)
			s := m.group.Status()
			if s.FirstIndex > 5 != test.snapshot {
				t.Fatalf("the log starts with %d", s.FirstIndex)
			}
			state := diskState{Index: m.durable.Index, Term: m.durable.Term, Commands: slices.Clone(m.machine.commands)}
			test.change(&state, s.FirstIndex, s.LastIndex)
			m.kill()
			k := &diskMachine{disk: m.fs}
			if err := k.reset(state); err != nil {
				t.Fatal(err)
			}
			if test.want != "" {
				err := m.startError()
				if err == nil || !strings.Contains(err.Error(), test.want) ||
					!strings.Contains(err.Error(), "replace this member") {
					t.Errorf("it starts: %v, want %q", err, test.want)
				}
				return
			}
			m.start()
			c.fill(c.elect(1), 30, 3)
			c.expectNumbered(33)
			m.expectRestores(test.restores)
		})
	}
}

// startError tries to start the member, and returns the error.
func (m *member) startError() error {
	h, err := Open(m.config())
	if err != nil {
		m.c.t.Fatal(err)
	}
	defer h.Close()
	k, err := openDiskMachine(m.fs)
	if err != nil {
		m.c.t.Fatal(err)
	}
	_, err = h.Join(testGroup, m.c.raft, k)
	return err
}

// TestDurableAheadIsNotPinned: while the host replays entries that the state machine has already applied, the state is
// ahead of the host's index. It is not used for a snapshot at that index.
func TestDurableAheadIsNotPinned(t *testing.T) {
	c := newDurableCluster(t, 1)
	c.compaction = CompactionOptions{}
	c.raft.ApplyBytesMax = 100 // about two commands at once
	m := c.member(1)
	m.start()
	c.fill(c.elect(1), 0, 40)
	m.kill()
	c.compaction = CompactionOptions{LogBytes: 600, TailBytes: 200}
	m.start()
	at := m.durable.Index
	m.tick()
	for range 200 {
		if m.group.Status().AppliedIndex == at {
			break
		}
		m.work()
	}
	newest, ok, err := m.host.snapshots.Latest(testGroup)
	if !ok || err != nil || newest.Index < at {
		t.Errorf("the newest snapshot is %v, %v, %v, and the state machine was at %d", newest, ok, err, at)
	}
	m.expectRestores(0)
}

// TestSnapshotSizeIsRemembered: even after a restart, the next snapshot waits until the log is as large as the last
// one.
func TestSnapshotSizeIsRemembered(t *testing.T) {
	for _, durable := range []bool{false, true} {
		c := newDurableCluster(t, 1)
		c.durable = durable
		m := c.member(1)
		m.start()
		c.elect(1)
		m.propose(strings.Repeat("x", 4000))
		c.fill(m, 0, 3)
		before, _, _ := m.host.snapshots.Latest(testGroup)
		for range 10 {
			m.cutPower()
			m.start()
			c.fill(c.elect(1), 3, 1)
		}
		if after, _, _ := m.host.snapshots.Latest(testGroup); before.Index == 0 || after.Index != before.Index {
			t.Errorf("durable %v: the snapshot at %d was replaced by one at %d", durable, before.Index, after.Index)
		}
		c.fill(m, 4, 60)
		if after, _, _ := m.host.snapshots.Latest(testGroup); after.Index == before.Index {
			t.Errorf("durable %v: the snapshot at %d was never replaced", durable, before.Index)
		}
	}
}

// TestDurableSyncFails: after a failed Sync the state on disk is unknown. The member stops without compacting its log.
func TestDurableSyncFails(t *testing.T) {
	c := newDurableCluster(t, 1)
	m := c.member(1)
	m.start()
	c.elect(1)
	broken := errors.New("the disk is broken")
	m.durable.syncErr = broken
	for i := 0; i < 40 && m.group.Err() == nil; i++ {
		m.propose(fmt.Sprintf("command %d", i))
		c.settle()
	}
	if err := m.group.Err(); !errors.Is(err, broken) || !errors.Is(err, ErrFailed) || len(m.stopErrs) != 1 {
		t.Errorf("the error is %v", err)
	}
	if _, ok, _ := m.host.snapshots.Latest(testGroup); ok || m.first() != 1 || m.durable.pinned != 0 {
		t.Errorf("there is a snapshot: %v; the log starts with %d; %d are pinned", ok, m.first(), m.durable.pinned)
	}
	applied := len(m.machine.commands)
	m.cutPower()
	m.start()
	c.fill(c.elect(1), applied, 3)
	c.expectNumbered(applied + 3)
}

// TestDurableCannotSay: a state machine that cannot report its applied index gets no entries.
func TestDurableCannotSay(t *testing.T) {
	c := newDurableCluster(t, 1)
	m := c.member(1)
	h, err := Open(m.config())
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	broken := errors.New("no such table")
	if _, err := h.Join(testGroup, c.raft, &diskMachine{disk: m.fs, wantErr: broken}); !errors.Is(err, broken) {
		t.Errorf("it joins: %v", err)
	}
}

// TestPinnedIsReleased: a snapshot is pinned but not yet written when the host closes or its group fails. The state
// machine is made to release it.
func TestPinnedIsReleased(t *testing.T) {
	for _, test := range []struct {
		name string
		end  func(c *cluster, m *member)
	}{
		{"closed", func(_ *cluster, m *member) { m.close() }},
		{"failed", func(c *cluster, m *member) {
			m.machine.fail = errors.New("broken")
			m.propose("last")
			c.settle()
			m.stalled[PartSnapshotter] = false
			c.settle()
		}},
	} {
		c := newDurableCluster(t, 1)
		m := c.member(1)
		m.start()
		c.elect(1)
		m.stalled[PartSnapshotter] = true
		c.fill(m, 0, 15)
		k := m.durable
		expect(t, test.name+": pinned before", k.pinned, 1)
		test.end(c, m)
		expect(t, test.name+": pinned after", k.pinned, 0)
		expect(t, test.name+": syncs", k.syncs, 0)
	}
}

// TestIsStateOf: the state at an index equals that at a later one if no entry between them is a command, whatever the
// later entry is.
func TestIsStateOf(t *testing.T) {
	c := newCluster(t, 1).startAll()
	g := &applierGroup{id: testGroup + 1, host: c.member(1).host, shared: &Group{}}
	var es []raft.Entry
	const blank, command = raft.EntryNoop, raft.EntryCommand
	for i, kind := range []raft.EntryType{blank, blank, command, blank, blank} {
		es = append(es, raft.Entry{Index: raft.Index(i + 1), Term: 1, Type: kind})
	}
	save := wal.Save{Group: g.id, Entries: es, HardState: raft.HardState{CurrentTerm: 1}}
	if err := g.host.log.Append([]wal.Save{save}); err != nil {
		t.Fatal(err)
	}
	s := directory.LogState(g.host.log.Group(g.id))
	for _, test := range []struct {
		i, later raft.Index
		want     bool
	}{{1, 2, true}, {2, 3, false}, {2, 4, false}, {1, 5, false}, {3, 3, true}, {3, 5, true}} {
		same, err := g.isSameState(&s, test.i, test.later)
		if same != test.want || err != nil {
			t.Errorf("the state of entry %d is that of entry %d: %v, %v", test.i, test.later, same, err)
		}
	}
}

// TestUnreadableEntriesMayBeCommands: a state machine is older than the newest snapshot, and the entries between them
// cannot be read. Its state does not count as the snapshot's, because there may be commands among them.
func TestUnreadableEntriesMayBeCommands(t *testing.T) {
	c := newCluster(t, 1).startAll()
	m := c.elect(1)
	m.kill()
	m.start() // so that there are only no-op entries
	c.elect(1)
	state := directory.LogState(m.host.log.Group(testGroup))
	if same, err := m.group.onApplier().isSameState(&state, 1, 2); !same || err != nil {
		t.Fatalf("of blank entries: %v, %v", same, err)
	}
	m.fs.SetHook(failing(memfs.OpReadAt))
	if same, err := m.group.onApplier().isSameState(&state, 1, 2); same || err == nil {
		t.Errorf("of entries that cannot be read: %v, %v", same, err)
	}
}
