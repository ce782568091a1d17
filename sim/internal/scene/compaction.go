package scene

import (
	"strings"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/client"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
)

// What compaction promises when nothing is wrong: logs get shorter, and a snapshot's stream goes on soon after a
// message of it was lost.

// demandCompaction checks that all members compact their logs while commands come. The options
// and the size of the state bound how long a log may be.
func demandCompaction(w *cluster.World) {
	at := check.CheckerOf(w).CommittedTo()
	short := func() bool {
		for _, m := range check.Cluster(w) {
			if !m.Up || m.Disk.Durable.First <= at {
				return false
			}
		}
		return true
	}
	if limit := logMax(w); !writeUntil(w, w.Leader(), limit, short) && w.Failure == nil {
		for _, m := range check.Cluster(w) {
			if m.Disk.Durable.First <= at {
				w.Fail("Liveness", "more than %d bytes of commands were executed behind entry %d,"+
					" and n%d's log begins with entry %d: %v", limit, at, m.ID, m.Disk.Durable.First, m)
			}
		}
	}
}

// logMax returns after how many bytes of commands a log must have been compacted: three times what makes a
// snapshot due, and twice what is kept before a snapshot.
func logMax(w *cluster.World) int64 {
	c := w.Knobs.Compaction
	size := int64(0)
	if w.Knobs.Alone.Yes { // so much is kept for a member that is away
		size = w.Knobs.Alone.StateBytes
	}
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
	const grows = 4000 // the state may, meanwhile
	return 3*(max(c.LogBytes, size+grows)) + 2*c.TailBytes
}

// compactBeyond writes on the leader until its log has forgotten the entry after last. A member whose log ends at
// last then needs a snapshot. It reports false if that does not come about.
func compactBeyond(w *cluster.World, leader *cluster.Member, last raft.Index) bool {
	return writeUntil(w, leader, logMax(w), func() bool { return leader.Disk.Durable.First > last+1 })
}

// writeUntil writes on m until done says so. It reports false if done does not after more than bytesMax bytes of
// commands and some time.
func writeUntil(w *cluster.World, m *cluster.Member, bytesMax int64, done func() bool) bool {
	const atOnce = 4
	was := w.Knobs.ValueBytes
	w.Knobs.ValueBytes = max(was, 300)
	defer func() { w.Knobs.ValueBytes = was }()
	written, writes, waiting := int64(0), 0, 0
	// Bytes alone are not enough. A few large commands are applied at once, and the next snapshot may keep all of
	// them in the log before it.
	enough := func() bool { return done() || written > bytesMax && writes > 4*atOnce }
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
		client.ClientsOf(w).Begin(op)
	}
	for range atOnce {
		next()
	}
	w.Run(w.Now+w.Patience(), func() bool { return waiting == 0 && enough() })
	// A member looks whether a snapshot is due when it applies something, and starts none while it still writes
	// one. So one more command may be needed for the next snapshot.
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
	leader, at := w.Leader(), anotherVoter(w)
	last := at.Disk.Durable.Last()
	at.Die(cluster.Death{})
	if !compactBeyond(w, leader, last) {
		if w.Failure == nil && leader.Up {
			w.Fail("Liveness", "n%d's log is not compacted while a member is away: %v", leader.ID, leader)
		}
		return
	}
	l := &lostChunk{to: at, in: loop.Pick(w.Rand, 1, 1+w.Rand.IntN(4), 1+w.Rand.IntN(20))}
	losing(w, func(p cluster.Packet, to raft.NodeID, m raft.Message) bool { return l.loses(w, p.From, to, m) })
	at.Restart()
	awaitConverged(w)
	letThrough(w)
	// By the leader's clock. A chunk may have to wait for the rate, and a snapshot may give way to another.
	c := w.Knobs.Compaction
	limit := 6*time.Second + 4*cluster.LatencyCalm
	if c.BytesPerSecond > 0 {
		limit += time.Duration(8*c.ChunkBytes) * time.Second / time.Duration(c.BytesPerSecond)
	}
	if waited := l.longest * time.Duration(leader.Rate) / 1000; w.Failure == nil && waited > limit {
		w.Fail("Liveness", "a chunk of a snapshot was lost on its way to n%d,"+
			" and it took %v until there was more of it: nothing else was wrong", at.ID, waited)
	}
}

// lostChunk loses one chunk of a snapshot's stream, and measures how long the stream then stands still.
type lostChunk struct {
	to   *cluster.Member
	in   int  // how many chunks from now it is
	lost bool // it has been lost

	of      raft.Index    // the snapshot
	has     uint64        // how much of it the member has, by its last reply
	moved   time.Duration // when has last rose
	longest time.Duration // for how long has did not rise, at most, since the loss
}

// loses inspects a message, and reports whether it is the one to be lost.
func (l *lostChunk) loses(w *cluster.World, from, to raft.NodeID, m raft.Message) bool {
	switch msg := m.(type) {
	case raft.InstallSnapshot:
		if to != l.to.ID || l.lost {
			return false
		}
		if l.in--; l.in <= 0 {
			l.lost, l.moved = true, w.Now
			w.Report.ChunksLost++
			w.Tell("a chunk of a snapshot to n%d is lost, and nothing else", to)
			return true
		}
	case raft.InstallSnapshotReply:
		if from == l.to.ID && l.lost && (msg.Offset > l.has || msg.LastIncludedIndex != l.of) {
			l.of, l.has = msg.LastIncludedIndex, msg.Offset
			l.longest = max(l.longest, w.Now-l.moved)
			l.moved = w.Now
		}
	}
	return false
}
