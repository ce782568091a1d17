package fault

import (
	"time"

	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
)

// embeddedFault is a run's pending faults for the disks of an embedder's state machines.
type embeddedFault struct {
	callsUntilFull map[string]int // by method name: calls until the disk fills up; zero if never
	rotsAtStart    int            // disks to corrupt before a state machine starts on them
	rots           uint64
}

var embeddedFaults = cluster.NewNote[embeddedFault]()

// StartEmbedder schedules full disks and corruption for embedded state machines, in addition to the nemesis's faults.
//
// An embedder's state machine may keep its state on its own disk. That disk fills up when its member's disk does, and
// can be corrupted. With FaultFull, whichever method was called must return an error that wraps the disk's
// syscall.ENOSPC. With FaultRot, a state machine that sets FindsRot must return an error when it reads corrupt data, or
// resume from an earlier index up to which its state is intact. One that has detected nothing by the end is restarted
// on its disk, outside the cluster, and must respond to all later commands as the others did.
//
// The operator frees space, and wipes the disk if the state machine reports corruption. The state is rebuilt from the
// member's own snapshot and log. That needs no other member, so any state machine may be hit, whatever state the others
// are in. An balsa.OnDemandSnapshotter may have no other copy on its member, so it is hit only if the other members
// have theirs.
func StartEmbedder(w *cluster.World) {
	can := plan.Faults(0)
	if w.Embedder != nil {
		can = w.Embedder.DiskFaults() & w.Knobs.Drawn
	}
	for range 3 {
		if can.Has(plan.FaultFull) {
			sometime(w, plan.FaultFull, func() {
				applies := 1 + w.Rand.IntN(5)
				embeddedFaults.Of(w).callsUntilFull = map[string]int{"Apply": applies, "Sync": 1, "Restore": 1}
			})
		}
		if can.Has(plan.FaultRot) {
			sometime(w, plan.FaultRot, func() { embeddedFaults.Of(w).rotsAtStart++ })
		}
	}
}

// fillEmbedded leaves the disk of a member's state machine with little or no free space.
func fillEmbedded(m *cluster.Member) {
	w := m.W
	if w.Embedder == nil {
		return
	}
	w.With(w.Stream(plan.OfEmbeddedSpace, uint64(m.ID), uint64(w.Report.Full)), func() {
		limitEmbedded(m, w.Rand.Int64N(1+loop.Pick[int64](w.Rand, 0, 0, 50, 300, 3000)))
		if w.Chance(300) { // the member's own data is on a separate disk, which has space
			m.Disk.NoNames = false
			m.Disk.FS.SetCapacity(0)
		}
	})
}

// limitEmbedded limits the free space on the disk of a member's state machine. If it is zero, a little is freed after a
// while: a state machine that can do nothing exercises nothing else.
func limitEmbedded(m *cluster.Member, free int64) {
	w, full := m.W, m.Disk.Full
	if !w.Embedder.Limit(m, free) {
		return
	}
	m.Logf("has room for %d bytes on its machine's disk", free)
	if free > 0 {
		return
	}
	w.After(loop.Between(w.Rand, 0, loop.Pick(w.Rand, 5*time.Second, 30*time.Second)), func() {
		if m.Disk.IsFull && m.Disk.Full == full {
			w.Embedder.Limit(m, 1+w.Rand.Int64N(1000))
		}
	})
}

// CallsEmbedded may fill the disk of a state machine that is about to be called. A randomly timed fault seldom
// coincides with a write.
func CallsEmbedded(w *cluster.World, m *cluster.Member, what string) {
	calls := embeddedFaults.Of(w).callsUntilFull
	if !w.Chaos || calls[what] == 0 || m.Disk.IsFull {
		return
	}
	if calls[what]--; calls[what] == 0 {
		w.With(w.Stream(plan.OfEmbeddedCall, uint64(m.ID), uint64(w.Report.Full)), func() {
			markFull(m)
			limitEmbedded(m, w.Rand.Int64N(1+loop.Pick[int64](w.Rand, 0, 100)))
			freeSpaceLater(m)
		})
	}
}

// StartsEmbedded may corrupt the disk on which a state machine is about to start.
func StartsEmbedded(w *cluster.World, m *cluster.Member) {
	if faults := embeddedFaults.Of(w); faults.rotsAtStart > 0 && corruptEmbedded(w, m) {
		faults.rotsAtStart--
	}
}

// corruptEmbedded corrupts the disk of a member's state machine, and may restart the member. It reports whether there
// was anything to corrupt.
func corruptEmbedded(w *cluster.World, m *cluster.Member) (corrupted bool) {
	if w.Embedder == nil || !w.Chaos || m.Shelf != nil || cluster.KeepAlone(w) && !MayLose(w, m) {
		return false
	}
	faults := embeddedFaults.Of(w)
	faults.rots++
	w.With(w.Stream(plan.OfEmbeddedRot, uint64(m.ID), faults.rots), func() {
		what := w.Embedder.Rot(m)
		if corrupted = what != ""; !corrupted {
			return
		}
		w.Report.Rots++
		w.Strikes(plan.FaultRot, m)
		m.Logf("has rot on its machine's disk: %s", what)
		if m.Host != nil && w.Chance(500) {
			kill(w, m, cluster.Death{Power: w.Chance(500), Keep: 1})
		}
	})
	return corrupted
}

// EmbeddedReportsCorruption reports whether a member's state machine has correctly reported corruption on its disk.
func EmbeddedReportsCorruption(m *cluster.Member, _ error) bool {
	return m.W.Embedder != nil && m.W.Embedder.IsCorrupt(m)
}
