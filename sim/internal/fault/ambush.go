package fault

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
	"github.com/balsa-raft/balsa/vfs/memfs"
	"github.com/balsa-raft/balsa/wal"
)

// An ambush waits for something that is rare, or soon over, and strikes there: by chance alone a fault would
// hardly ever come at that moment. Functions named Ambush... are hooks, and see each such moment.

// nextAmbush numbers an ambush, so that people and Shrink can leave it out. A chance has a number whether or not
// the ambush strikes, so what is left out does not change the numbers of the others.
func nextAmbush(w *cluster.World) plan.Decision {
	run := Nemeses.Of(w)
	run.ambushes++
	return plan.Decision{Source: plan.SourceAmbush, Number: run.ambushes}
}

// ambush lets any fault strike a member soon, in so many of 1000 cases.
func ambush(m *cluster.Member, part int, within time.Duration) {
	w := m.W
	if !w.Chaos {
		return
	}
	d := nextAmbush(w)
	w.With(w.Stream(plan.OfAmbush, uint64(d.Number), 0), func() {
		if !w.Chance(part) {
			return
		}
		w.After(loop.Between(w.Rand, 0, within), func() {
			if w.Chaos {
				strike(w, d, m)
			}
		})
	})
}

// AmbushAt is an ambush at what a member's core says of itself.
func AmbushAt(m *cluster.Member, e raft.Event) {
	w := m.W
	switch e.Kind {
	case raft.EventTransfer:
		if h := handovers.Of(w); w.Now < max(h.lateUntil, h.promptUntil) {
			return // what strikes this transfer is decided already: see handover.go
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

// AmbushReceived is an ambush at the moment when a member has received a part of a snapshot.
func AmbushReceived(m *cluster.Member, p host.Part) {
	if p != host.PartReceiver || dieBetween(m) {
		return
	}
	if m.Disk.Kept.Newest.Index > m.Commit {
		ambush(m, 350, 5*time.Millisecond)
	}
}

// dieBetween sometimes ends the process while its disk has a snapshot of which its log does not know yet.
func dieBetween(m *cluster.Member) bool {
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

// dieAt ends a member's process at one of its next operations on the disk, by the ambush d.
func dieAt(m *cluster.Member, d plan.Decision, in int, death cluster.Death, what string) {
	tellAmbush(m, d, death.Name(), what)
	arm(m, cluster.Strike{In: in, Death: &death})
}

// tellAmbush writes into the run's story what happens to a member by an ambush, and into its trace which fault
// that is.
func tellAmbush(m *cluster.Member, d plan.Decision, fault, what string) {
	m.W.Tell("fault %v: n%d %s", d, m.ID, what)
	m.W.Record(record.TraceLine{Kind: record.TraceFault, Node: m.ID, What: fault, Text: d.String()})
}

// isPower says whether a process dies by a loss of power: as it was drawn, if the run has that fault and kills;
// otherwise by the fault that it has.
func isPower(w *cluster.World, drawn bool) bool {
	return drawn && w.Knobs.Faults.Has(plan.FaultPower) || !w.Knobs.Faults.Has(plan.FaultKill)
}

// AmbushStart perhaps ends a process while it starts.
func AmbushStart(m *cluster.Member) {
	const operations = 20 // of a start that change the disk, more or less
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

// AmbushSave perhaps ends a process in the middle of a save that truncates the log, resets it, or is large.
func AmbushSave(m *cluster.Member, batch []wal.Save) {
	w, bytes := m.W, 0
	rare := slices.ContainsFunc(batch, func(s wal.Save) bool {
		for i := range s.Entries {
			bytes += len(s.Entries[i].Data)
		}
		return s.Reset || len(s.Entries) > 0 && s.Entries[0].Index <= m.Disk.Durable.Last()
	})
	const large = 1500 // some sectors
	if !rare && bytes < large || !w.Chaos || m.Strike != nil {
		return
	}
	part := 200
	if !rare {
		part = 4
	}
	d := nextAmbush(w)
	w.With(w.Stream(plan.OfAmbush, uint64(d.Number), 0), func() {
		in, power, keep := 1+w.Rand.IntN(4), w.Chance(700), w.Rand.Float64()
		if w.Chance(part) && w.Knobs.Faults.Has(plan.FaultPower|plan.FaultKill) && !w.LeavesOut(d) {
			dieAt(m, d, in, cluster.Death{Power: isPower(w, power), Keep: keep}, "ends in the middle of a save")
		}
	})
}

// AmbushLog sees each operation that changes a member's disk, and perhaps ends the process where the files of the
// log change: when a segment starts, and its header is written and not synced; when old segments lose their names
// or get others, and the directory is not synced; and in a start, which makes a file of its own. Each is a few
// operations among thousands.
func AmbushLog(m *cluster.Member, op memfs.Op, name string) error {
	if op == memfs.OpWriteAt && m.Part == host.PartWriter && isSegment(name) {
		ambushHeader(m, name)
		ambushFrame(m, m.Disk.Writes)
	}
	ambushNames(m, op, name)
	return nil
}

// ambushHeader perhaps cuts the power between the write of a segment's header and the sync of it.
func ambushHeader(m *cluster.Member, name string) {
	if name == m.Disk.Tail {
		return
	}
	m.Disk.Tail = name
	ambushDisk(m, 30, plan.FaultPower, "ends when the header of a segment is not synced", func() {
		m.Strike = &cluster.Strike{In: 2, Death: &cluster.Death{Power: true, Keep: m.W.Rand.Float64()}}
	})
}

// ambushFrame perhaps cuts the power while a member writes to its log. This happens more often when a segment
// starts, and when nothing was ever written. n counts the writes of a save: at the second a segment starts, and
// its header is there.
func ambushFrame(m *cluster.Member, n int) {
	w, part := m.W, 2
	switch {
	case n > 1:
		part = 40
	case m.Disk.Durable.HardState.CurrentTerm < 2:
		part = 30
	}
	faults := diskFaults.Of(m)
	faults.operations++
	if !w.Chaos || m.Strike != nil || !w.Knobs.Drawn.Has(plan.FaultPower) {
		return
	}
	w.With(w.Stream(plan.OfFrames, uint64(m.ID), faults.operations), func() {
		if !w.Chance(part) {
			return
		}
		d := nextAmbush(w) // only here: there are too many writes to number each
		if in, keep := 1+w.Rand.IntN(3), w.Rand.Float64(); w.Knobs.Faults.Has(plan.FaultPower) && !w.LeavesOut(d) {
			what := fmt.Sprintf("ends while it writes to the log, write %d of the save", n)
			dieAt(m, d, in, cluster.Death{Power: true, Keep: keep}, what)
		}
	})
}

// ambushNames perhaps cuts the power soon after the name of a segment has changed, in a start or while the log
// goes on.
func ambushNames(m *cluster.Member, op memfs.Op, name string) {
	namesSegments := m.Host == nil || m.Part == host.PartPreparer
	if !namesSegments || op != memfs.OpRemove && op != memfs.OpRename || path.Dir(name) != cluster.LogDir {
		return
	}
	part := 20
	if m.Host == nil {
		part = 40 // there are few starts
	}
	ambushDisk(m, part, plan.FaultPower, "ends when names of its log's files are not durable", func() {
		in := 2 + m.W.Rand.IntN(5)
		m.Strike = &cluster.Strike{In: in, Death: &cluster.Death{Power: true, Keep: m.W.Rand.Float64()}}
	})
}

// AmbushSnapshots sees each operation that changes a member's disk, and perhaps strikes when a snapshot gets its
// name, or when a part of one is synced.
func AmbushSnapshots(m *cluster.Member, op memfs.Op, name string) error {
	if op == memfs.OpRename && cluster.OfSnapshots(name) {
		// The next process finds the snapshot under its name, and the name is not durable.
		ambushDisk(m, 60, plan.FaultKill, "has named a snapshot and ends", func() {
			m.Strike = &cluster.Strike{In: 2, Death: &cluster.Death{}}
		})
	}
	if op == memfs.OpSync && strings.HasSuffix(name, ".part") {
		ambushPart(m)
		rotPart(m, name)
	}
	return nil
}

// ambushPart perhaps fails a sync of what was received of a snapshot, and ends the process before it can remove
// that. What the next process reads there is in memory only, and no later sync will write it.
func ambushPart(m *cluster.Member) {
	if m.W.Knobs.Drawn.Has(plan.FaultDiskError) {
		needs := plan.FaultKill | plan.FaultDiskError
		ambushDisk(m, 60, needs, "cannot sync what it has received, and ends", func() {
			m.Fails, m.Strike = true, &cluster.Strike{In: 1, Death: &cluster.Death{}}
		})
	}
}

// ambushDisk perhaps lets an operation on the disk end badly, in so many of 1000 cases, if the run has all faults
// that this needs.
func ambushDisk(m *cluster.Member, part int, needs plan.Faults, what string, strikes func()) {
	w, faults := m.W, diskFaults.Of(m)
	faults.operations++
	if !w.Chaos || m.Strike != nil || w.Knobs.Drawn&needs != needs {
		return
	}
	w.With(w.Stream(plan.OfFrames, uint64(m.ID), faults.operations), func() {
		if !w.Chance(part) {
			return
		}
		d := nextAmbush(w) // only here: there are too many operations to number each
		if w.Knobs.Faults&needs == needs && !w.LeavesOut(d) {
			tellAmbush(m, d, plan.FaultKill.String(), what)
			strikes()
			disarm(m)
		}
	})
}
