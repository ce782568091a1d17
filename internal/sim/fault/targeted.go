package fault

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// An ambush is a targeted fault. It waits for a rare or brief state, which a randomly timed fault would hardly ever
// hit. The functions named Ambush... are hooks that watch for such states.

// nextAmbush numbers an ambush, so that users and Shrink can omit it. Each opportunity gets a number whether or not the
// ambush triggers, so omitting one does not renumber the others.
func nextAmbush(w *cluster.World) plan.Decision {
	run := Nemeses.Of(w)
	run.ambushes++
	return plan.Decision{Source: plan.SourceAmbush, Number: run.ambushes}
}

// ambush injects a random fault into a member within the given time, with probability perMille/1000.
func ambush(m *cluster.Member, perMille int, within time.Duration) {
	w := m.W
	if !w.Chaos {
		return
	}
	d := nextAmbush(w)
	w.With(w.Stream(plan.OfAmbush, uint64(d.Number), 0), func() {
		if !w.Chance(perMille) {
			return
		}
		w.After(loop.Between(w.Rand, 0, within), func() {
			if w.Chaos {
				injectRandom(w, d, m)
			}
		})
	})
}

// AmbushAt may inject a fault after an event that a member's core reports.
func AmbushAt(m *cluster.Member, e raft.Event) {
	w := m.W
	switch e.Kind {
	case raft.EventTransfer:
		if h := transferFaults.Of(w); w.Now < max(h.lateUntil, h.promptUntil) {
			return // this transfer's fault is already chosen: see transfer.go
		}
		ambush(m, 900, w.Knobs.ElectionTimeout()/4)
	case raft.EventInstalled:
		ambush(m, 200, 20*time.Millisecond)
	case raft.EventTruncated:
		ambush(m, 200, 50*time.Millisecond)
	case raft.EventConfiguration:
		if w.Now > 0 {
			ambush(m, 150, 5*w.Knobs.Latency)
		}
	case raft.EventLeader:
		ambush(m, 50, 5*w.Knobs.Latency)
	}
}

// AmbushReceived may inject a fault right after a member has received a snapshot chunk.
func AmbushReceived(m *cluster.Member, p host.Part) {
	if p != host.PartReceiver || dieBeforeInstall(m) {
		return
	}
	if m.Disk.Kept.Newest.Index > m.Commit {
		ambush(m, 350, 5*time.Millisecond)
	}
}

// dieBeforeInstall sometimes kills the process while its disk has a snapshot that its log does not reflect yet.
func dieBeforeInstall(m *cluster.Member) bool {
	w := m.W
	if !w.Chaos || !w.Knobs.Faults.Has(plan.FaultKill|plan.FaultPower) {
		return false
	}
	if check.CheckerOf(w).SnapshotOf(m).Index <= m.Disk.Durable.Last() || !w.Chance(200) {
		return false
	}
	m.Die(cluster.Death{Power: w.Knobs.Faults.Has(plan.FaultPower), Keep: w.Rand.Float64()})
	return true
}

// dieAt arms ambush d to kill a member's process at one of its next disk operations.
func dieAt(m *cluster.Member, d plan.Decision, in int, death cluster.Death, what string) {
	logAmbush(m, d, death.Name(), what)
	arm(m, cluster.Strike{In: in, Death: &death})
}

// logAmbush records an ambush: its effect in the run's story, and its fault in the trace.
func logAmbush(m *cluster.Member, d plan.Decision, fault, what string) {
	m.W.Logf("fault %v: n%d %s", d, m.ID, what)
	m.W.Record(record.TraceLine{Kind: record.TraceFault, Node: m.ID, What: fault, Text: d.String()})
}

// isPower reports whether a death is a power loss. It returns drawn if the run has both power losses and kills, and
// otherwise picks the fault that the run has.
func isPower(w *cluster.World, drawn bool) bool {
	return drawn && w.Knobs.Faults.Has(plan.FaultPower) || !w.Knobs.Faults.Has(plan.FaultKill)
}

// AmbushStart may kill a process while it starts.
func AmbushStart(m *cluster.Member) {
	const operations = 20 // roughly the number of disk changes in a start
	w := m.W
	if !w.Chaos || w.Now == 0 || w.Now < Nemeses.Of(w).undisturbedUntil {
		return
	}
	if !w.Knobs.Drawn.Has(plan.FaultPower | plan.FaultKill) {
		return
	}
	w.With(w.Stream(plan.OfStarts, uint64(m.ID), uint64(m.Incarnation)), func() {
		if !w.Chance(40) {
			return
		}
		d := nextAmbush(w)
		in, power, keep := 1+w.Rand.IntN(operations), w.Chance(800), w.Rand.Float64()
		if w.Knobs.Faults.Has(plan.FaultPower|plan.FaultKill) && !w.LeavesOut(d) {
			dieAt(m, d, in, cluster.Death{Power: isPower(w, power), Keep: keep}, "ends while it starts")
		}
	})
}

// AmbushSave may kill a process in the middle of a save that truncates the log, resets it, or is large.
func AmbushSave(m *cluster.Member, batch []wal.Save) {
	w, bytes := m.W, 0
	rare := slices.ContainsFunc(batch, func(s wal.Save) bool {
		for i := range s.Entries {
			bytes += len(s.Entries[i].Data)
		}
		return s.Reset || len(s.Entries) > 0 && s.Entries[0].Index <= m.Disk.Durable.Last()
	})
	const large = 1500 // several sectors
	if !rare && bytes < large || !w.Chaos || m.Strike != nil {
		return
	}
	perMille := 200
	if !rare {
		perMille = 4
	}
	d := nextAmbush(w)
	w.With(w.Stream(plan.OfAmbush, uint64(d.Number), 0), func() {
		in, power, keep := 1+w.Rand.IntN(4), w.Chance(700), w.Rand.Float64()
		if w.Chance(perMille) && w.Knobs.Faults.Has(plan.FaultPower|plan.FaultKill) && !w.LeavesOut(d) {
			dieAt(m, d, in, cluster.Death{Power: isPower(w, power), Keep: keep}, "ends in the middle of a save")
		}
	})
}

// AmbushLog sees each operation that changes a member's disk, and may kill the process while the log's files change:
// when a new segment's header is written but not synced; when old segments are removed or renamed but the directory is
// not synced; and at startup, which creates a file of its own. Each window is a few operations among thousands.
func AmbushLog(m *cluster.Member, op memfs.Op, name string) error {
	if op == memfs.OpWriteAt && m.Part == host.PartWriter && isSegment(name) {
		ambushHeader(m, name)
		ambushFrame(m, m.Disk.Writes)
	}
	ambushNames(m, op, name)
	return nil
}

// ambushHeader may cut the power between the write of a segment's header and its sync.
func ambushHeader(m *cluster.Member, name string) {
	if name == m.Disk.Tail {
		return
	}
	m.Disk.Tail = name
	ambushDisk(m, 30, plan.FaultPower, "ends when the header of a segment is not synced", func() {
		m.Strike = &cluster.Strike{In: 2, Death: &cluster.Death{Power: true, Keep: m.W.Rand.Float64()}}
	})
}

// ambushFrame may cut the power while a member writes to its log, more likely in a new segment or a new log. n counts
// the writes of the current save: a second write means that the save has started a segment and written its header.
func ambushFrame(m *cluster.Member, n int) {
	w, perMille := m.W, 2
	switch {
	case n > 1:
		perMille = 40
	case m.Disk.Durable.HardState.CurrentTerm < 2:
		perMille = 30
	}
	faults := diskFaults.Of(m)
	faults.operations++
	if !w.Chaos || m.Strike != nil || !w.Knobs.Drawn.Has(plan.FaultPower) {
		return
	}
	w.With(w.Stream(plan.OfFrames, uint64(m.ID), faults.operations), func() {
		if !w.Chance(perMille) {
			return
		}
		d := nextAmbush(w) // only here: there are too many writes to number each
		if in, keep := 1+w.Rand.IntN(3), w.Rand.Float64(); w.Knobs.Faults.Has(plan.FaultPower) && !w.LeavesOut(d) {
			what := fmt.Sprintf("ends while it writes to the log, write %d of the save", n)
			dieAt(m, d, in, cluster.Death{Power: true, Keep: keep}, what)
		}
	})
}

// ambushNames may cut the power soon after a segment is renamed or removed, at startup or later.
func ambushNames(m *cluster.Member, op memfs.Op, name string) {
	namesSegments := m.Host == nil || m.Part == host.PartPreparer
	if !namesSegments || op != memfs.OpRemove && op != memfs.OpRename || path.Dir(name) != cluster.LogDir {
		return
	}
	perMille := 20
	if m.Host == nil {
		perMille = 40 // starts are rare
	}
	ambushDisk(m, perMille, plan.FaultPower, "ends when names of its log's files are not durable", func() {
		in := 2 + m.W.Rand.IntN(5)
		m.Strike = &cluster.Strike{In: in, Death: &cluster.Death{Power: true, Keep: m.W.Rand.Float64()}}
	})
}

// AmbushSnapshots sees each operation that changes a member's disk, and may inject a fault when a snapshot is renamed
// or a partial one is synced.
func AmbushSnapshots(m *cluster.Member, op memfs.Op, name string) error {
	if op == memfs.OpRename && cluster.OfSnapshots(name) {
		// The next process finds the snapshot under its final name, although the rename is not durable.
		ambushDisk(m, 60, plan.FaultKill, "has named a snapshot and ends", func() {
			m.Strike = &cluster.Strike{In: 2, Death: &cluster.Death{}}
		})
	}
	if op == memfs.OpSync && strings.HasSuffix(name, ".part") {
		ambushPartialSnapshot(m)
		corruptPartialSnapshot(m, name)
	}
	return nil
}

// ambushPartialSnapshot may fail the sync of a partial snapshot, and kill the process before it can remove the file.
// The next process then reads data that is only in the page cache, and that no later sync will write.
func ambushPartialSnapshot(m *cluster.Member) {
	if m.W.Knobs.Drawn.Has(plan.FaultDiskError) {
		needs := plan.FaultKill | plan.FaultDiskError
		ambushDisk(m, 60, needs, "cannot sync what it has received, and ends", func() {
			m.Fails, m.Strike = true, &cluster.Strike{In: 1, Death: &cluster.Death{}}
		})
	}
}

// ambushDisk calls inject at a disk operation with probability perMille/1000, if the run has all the faults in needs.
func ambushDisk(m *cluster.Member, perMille int, needs plan.Faults, what string, inject func()) {
	w, faults := m.W, diskFaults.Of(m)
	faults.operations++
	if !w.Chaos || m.Strike != nil || w.Knobs.Drawn&needs != needs {
		return
	}
	w.With(w.Stream(plan.OfFrames, uint64(m.ID), faults.operations), func() {
		if !w.Chance(perMille) {
			return
		}
		d := nextAmbush(w) // only here: there are too many operations to number each
		if w.Knobs.Faults&needs == needs && !w.LeavesOut(d) {
			logAmbush(m, d, plan.FaultKill.String(), what)
			inject()
			disarm(m)
		}
	})
}
