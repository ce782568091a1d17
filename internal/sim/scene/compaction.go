package scene

import (
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// Scenes that check compaction without faults: logs get shorter, and a snapshot transfer resumes soon after one of its
// messages was lost.

// demandCompaction checks that all members compact their logs under write load. The options and the size of the state
// bound the length of a log.
func demandCompaction(w *cluster.World) {
	at := check.CheckerOf(w).CommittedTo()
	compacted := func() bool {
		for _, m := range check.Cluster(w) {
			if !m.Up || m.Disk.Durable.First <= at {
				return false
			}
		}
		return true
	}
	if limit := logMax(w); !writeUntil(w, w.Leader(), limit, compacted) && w.Failure == nil {
		for _, m := range check.Cluster(w) {
			if m.Disk.Durable.First <= at {
				w.Fail("Liveness", "more than %d bytes of commands were applied after entry %d,"+
					" but n%d's log still starts at entry %d: %v", limit, at, m.ID, m.Disk.Durable.First, m)
			}
		}
	}
}

// logMax returns the number of command bytes after which a log must have been compacted: three times the snapshot
// threshold, plus twice the tail that is retained before a snapshot.
func logMax(w *cluster.World) int64 {
	c := w.Knobs.Compaction
	size := max(w.Knobs.Alone.StateBytes, w.EmbeddedBytesMax) // this much log is retained for a member that is down
	for _, m := range check.Cluster(w) {
		names, err := m.Disk.FS.List(cluster.SnapshotsDir)
		if err != nil {
			continue
		}
		for _, name := range names {
			if !strings.Contains(name, ".") {
				size = max(size, int64(len(cluster.Contents(m.Disk.FS, cluster.SnapshotsDir+"/"+name))))
			}
		}
	}
	const growth = 4000 // the state may grow by this much meanwhile
	return 3*(max(c.LogBytes, size+growth)) + 2*c.TailBytes
}

// compactBeyond writes on the leader until it has compacted the entry after last. A member whose log ends at last then
// needs a snapshot. It reports false if that does not happen.
func compactBeyond(w *cluster.World, leader *cluster.Member, last raft.Index) bool {
	return writeUntil(w, leader, logMax(w), func() bool { return leader.Disk.Durable.First > last+1 })
}

// writeUntil writes on m until done returns true. It reports false if that has not happened after more than bytesMax
// bytes of commands and a grace period.
func writeUntil(w *cluster.World, m *cluster.Member, bytesMax int64, done func() bool) bool {
	const concurrency = 4
	saved := w.Knobs.ValueBytes
	w.Knobs.ValueBytes = max(saved, 300)
	defer func() { w.Knobs.ValueBytes = saved }()
	written, writes, waiting := int64(0), 0, 0
	// Counting bytes is not enough. A few large commands are applied in one batch, and the next snapshot may retain all
	// of them in the log.
	enough := func() bool { return done() || written > bytesMax && writes > 4*concurrency }
	var next func()
	next = func() {
		if enough() || !m.Up {
			return
		}
		op := client.ClientsOf(w).Write(-1, m, w.Rand.IntN(w.Knobs.Keys))
		op.Patient = true
		waiting++
		op.Done = func(op *client.Operation) {
			waiting--
			delay := time.Millisecond
			if op.Outcome == record.OutcomeApplied {
				written += int64(len(op.Proposal.Data))
				writes++
			} else {
				delay = plan.Tick
			}
			w.After(delay, next)
		}
		client.ClientsOf(w).Register(op)
	}
	for range concurrency {
		next()
	}
	w.Run(w.Now+w.Patience(), func() bool { return waiting == 0 && enough() })
	// A member checks whether a snapshot is due only when it applies something, and starts none while it is still
	// writing one. So the next snapshot may need one more command.
	for range 6 {
		if w.Run(w.Now+10*time.Second, done); done() || w.Failure != nil || !m.Up {
			break
		}
		write(w, m, 0)
	}
	return done()
}

// demandStream checks that a member gets a snapshot soon although a chunk of it is lost.
func demandStream(w *cluster.World) {
	leader, follower := w.Leader(), anotherVoter(w)
	last := follower.Disk.Durable.Last()
	follower.Die(cluster.Death{})
	if !compactBeyond(w, leader, last) {
		if w.Failure == nil && leader.Up {
			w.Fail("Liveness", "n%d's log is not compacted while a member is down: %v", leader.ID, leader)
		}
		return
	}
	l := &lostChunk{to: follower, countdown: loop.Pick(w.Rand, 1, 1+w.Rand.IntN(4), 1+w.Rand.IntN(20))}
	dropOnSend(w, func(p cluster.Packet, to raft.NodeID, m raft.Message) bool { return l.drops(w, p.From, to, m) })
	follower.Restart()
	awaitConverged(w)
	clearFilters(w)
	// Measured on the leader's clock. A chunk may wait for the rate limit, and a newer snapshot may replace this one.
	c := w.Knobs.Compaction
	limit := 6*time.Second + 4*cluster.LatencyCalm
	if c.BytesPerSecond > 0 {
		limit += time.Duration(8*c.ChunkBytes) * time.Second / time.Duration(c.BytesPerSecond)
	}
	if waited := l.longest * time.Duration(leader.Rate) / 1000; w.Failure == nil && waited > limit {
		w.Fail("Liveness", "a chunk of a snapshot was lost on its way to n%d,"+
			" and the transfer stalled for %v without any other fault", follower.ID, waited)
	}
}

// lostChunk drops one chunk of a snapshot transfer, and measures how long the transfer then stalls.
type lostChunk struct {
	to        *cluster.Member
	countdown int  // chunks until the one to drop
	lost      bool // the chunk has been dropped

	snapshot   raft.Index    // the snapshot's index
	offset     uint64        // how much of it the member has, according to its last reply
	progressAt time.Duration // when offset last advanced
	longest    time.Duration // the longest stall since the loss
}

// drops inspects a message, and reports whether it is the one to drop.
func (l *lostChunk) drops(w *cluster.World, from, to raft.NodeID, m raft.Message) bool {
	switch msg := m.(type) {
	case raft.InstallSnapshot:
		if to != l.to.ID || l.lost {
			return false
		}
		if l.countdown--; l.countdown <= 0 {
			l.lost, l.progressAt = true, w.Now
			w.Report.ChunksLost++
			w.Logf("a chunk of a snapshot to n%d is lost, and nothing else", to)
			return true
		}
	case raft.InstallSnapshotReply:
		if from == l.to.ID && l.lost && (msg.Offset > l.offset || msg.LastIncludedIndex != l.snapshot) {
			l.snapshot, l.offset = msg.LastIncludedIndex, msg.Offset
			l.longest = max(l.longest, w.Now-l.progressAt)
			l.progressAt = w.Now
		}
	}
	return false
}
