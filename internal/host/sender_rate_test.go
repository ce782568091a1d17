package host

import (
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/host/sender"
	"github.com/balsa-raft/balsa/raft"
)

// TestOldEntriesAreReadAtABoundedRate: a lagging member catches up at a rate that does not affect clients, and faster
// if the log itself grows faster.
func TestOldEntriesAreReadAtABoundedRate(t *testing.T) {
	c := newCluster(t, 1)
	c.compaction = CompactionOptions{EntryBytesPerSecond: 20_000}
	c.startAll()
	m := c.elect(1)
	m.propose(strings.Repeat("x", 1000-HeaderBytes-32)) // entry 2, of 1000 bytes including overhead
	c.settle()
	load := raft.Load{For: 2, From: 2, To: 2, MaxBytes: 1 << 20}
	now := time.Minute
	second := func(grows uint64) (bytes int) {
		for range 50 {
			if now += 20 * time.Millisecond; !m.host.Sending() {
				m.host.sender.SendEntries(m.group.sending, load)
			}
			m.host.appended.Add(grows / 50)
			waits := m.host.Step(PartSender, now) || m.host.Idle(PartShard)
			expect(t, "it has to be stepped again", m.host.Sending(), waits)
			for _, in := range m.host.shard.inbox.Take(nil) {
				expect(t, "entries", len(in.entries), 1)
				bytes += int(in.entries[0].Size())
			}
		}
		return bytes
	}
	second(0)
	expect(t, "bytes in a second", second(0), 20_000)
	second(20_000)
	expect(t, "where the log grows by as many", second(20_000), 40_000)
	second(0)
	expect(t, "where it has stopped to", second(0), 20_000)
}

// needingSnapshot returns a leader with a state of mib MiB, and a member that has just started and needs all of it.
func needingSnapshot(t *testing.T, mib int, rate int64) (leader, away *member) {
	c := newSoleCluster(t, 3)
	c.compaction.ChunkBytes, c.compaction.BytesPerSecond = 0, rate
	leader, away = c.startAll().elect(1), c.member(3)
	away.kill()
	c.fill(leader, 0, 100)
	leader.machine.commands[0] = strings.Repeat("x", mib<<20)
	away.start()
	return leader, away
}

// TestSnapshotsArePaced: while no commit is slow, a snapshot is sent faster than at the lowest rate.
func TestSnapshotsArePaced(t *testing.T) {
	ticks := func(rate int64) (n int) {
		leader, away := needingSnapshot(t, 0, rate)
		leader.durable.padding = 12 << 20
		for ; away.first() == 1 && n < 1000; n++ {
			leader.c.pass(1)
		}
		expect(t, "the group whose commits are timed",
			senderLink{leader.host}.LastAppended(), sender.Replica(senderGroupLink{leader.group}))
		return n
	}
	if paced, bound := ticks(0), ticks(16<<20); paced > bound/3 {
		t.Errorf("it takes %d ticks, and %d at 16 MiB per second", paced, bound)
	}
}

// TestOffersOutrunTheLog: the writer of an outgoing snapshot pauses only while it is well ahead of the log.
func TestOffersOutrunTheLog(t *testing.T) {
	parked := func(growsInEach uint64) (n int) {
		leader, away := needingSnapshot(t, 4, 0)
		leader.host.snapshotter.throttle = func(_ *Group, isDue func() bool) func() error {
			return func() error {
				leader.host.appended.Add(growsInEach)
				if isDue() {
					n++
				}
				return nil
			}
		}
		leader.c.pass(100)
		away.expectRestores(1)
		return n
	}
	if calm, busy := parked(1), parked(pieceBytes); calm < 15 || busy > 3 {
		t.Errorf("%d pauses, and %d if the log grows by a piece in each", calm, busy)
	}
}

// TestSnapshotsPauseOnlyBesideWrites: a pause in a snapshot would only delay it while the log is idle.
func TestSnapshotsPauseOnlyBesideWrites(t *testing.T) {
	c := newCluster(t, 1)
	m := c.startAll().elect(1)
	c.settle()
	isDue := (&snapshotterGroup{host: m.host}).pauseRule(false)
	expect(t, "a pause on an idle host", isDue(), false)
	m.propose("x")
	m.host.Step(PartShard, m.now)
	expect(t, "after an append", isDue(), true)
	m.host.Step(PartWriter, m.now)
	expect(t, "while that is being written", isDue(), true)
	c.settle()
	expect(t, "once it is durable", isDue(), false)
}
