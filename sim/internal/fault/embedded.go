package fault

import (
	"time"

	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/plan"
)

// embeddedFault is what is to go wrong on the disks of an embedder's state machines, in a run.
type embeddedFault struct {
	callsUntilFull map[string]int // by the name of the call; zero: none of these finds its disk full
	rotsAtStart    int            // disks that are to be corrupted before a state machine reads them
	rots           uint64
}

var embeddedFaults = cluster.NewNote[embeddedFault]()

// BeginEmbedder has the disks of some embedded state machines fill up or become corrupt, beside those that the nemesis
// chooses.
//
// An embedder's state machine may keep its state on a disk of its own. That disk fills up when its member's disk does,
// and it becomes corrupt. With FaultFull the state machine must return an error that wraps the disk's (syscall.ENOSPC)
// from whatever was called. With FaultRot, if it says FindsRot, it must return an error when it reads what it has not
// written, or go on from an earlier index up to which all is intact. A machine that has noticed nothing by the end
// is started once more on what it has, apart from the cluster, and must reply to all later commands as the others
// did.
//
// The member's operator frees space, and empties the disk if the state machine says that it is corrupt. What was there
// comes back from the member's own snapshot and log. No other member is needed for that, so any state machine may be
// struck, whatever state the other members are in. If the state machine is a balsa.SoleKeeper, there may be no copy on
// its member. Then it may only be struck if the others have theirs.
func BeginEmbedder(w *cluster.World) {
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

// fillEmbedded leaves the disk of a member's state machine with little space, or with none.
func fillEmbedded(m *cluster.Member) {
	w := m.W
	if w.Embedder == nil {
		return
	}
	w.With(w.Stream(plan.OfEmbeddedRoom, uint64(m.ID), uint64(w.Report.Full)), func() {
		limitEmbedded(m, w.Rand.Int64N(1+loop.Pick[int64](w.Rand, 0, 0, 50, 300, 3000)))
		if w.Chance(300) { // then the member's own disk is another one, and has space
			m.Disk.NoNames = false
			m.Disk.FS.SetCapacity(0)
		}
	})
}

// limitEmbedded leaves the disk of a member's state machine with so much space. If there is none, there is a little
// after a while: a state machine that can do nothing meets nothing else.
func limitEmbedded(m *cluster.Member, room int64) {
	w, full := m.W, m.Disk.Full
	if !w.Embedder.Limit(m, room) {
		return
	}
	m.Tell("has room for %d bytes on its machine's disk", room)
	if room > 0 {
		return
	}
	w.After(loop.Between(w.Rand, 0, loop.Pick(w.Rand, 5*time.Second, 30*time.Second)), func() {
		if m.Disk.IsFull && m.Disk.Full == full {
			w.Embedder.Limit(m, 1+w.Rand.Int64N(1000))
		}
	})
}

// CallsEmbedded perhaps fills the disk of a state machine that is about to be called. A state machine seldom writes at
// a moment that chance alone chooses.
func CallsEmbedded(w *cluster.World, m *cluster.Member, what string) {
	calls := embeddedFaults.Of(w).callsUntilFull
	if !w.Chaos || calls[what] == 0 || m.Disk.IsFull {
		return
	}
	if calls[what]--; calls[what] == 0 {
		w.With(w.Stream(plan.OfEmbeddedCall, uint64(m.ID), uint64(w.Report.Full)), func() {
			beginFull(m)
			limitEmbedded(m, w.Rand.Int64N(1+loop.Pick[int64](w.Rand, 0, 100)))
			freeSpaceLater(m)
		})
	}
}

// StartsEmbedded perhaps corrupts the disk on which a state machine is about to start.
func StartsEmbedded(w *cluster.World, m *cluster.Member) {
	if faults := embeddedFaults.Of(w); faults.rotsAtStart > 0 && rotEmbedded(w, m) {
		faults.rotsAtStart--
	}
}

// rotEmbedded corrupts the disk of a member's state machine, and perhaps has a member that runs start again. It reports
// whether there was something on the disk.
func rotEmbedded(w *cluster.World, m *cluster.Member) (yes bool) {
	if w.Embedder == nil || !w.Chaos || m.Shelf != nil || cluster.KeepAlone(w) && !MayLose(w, m) {
		return false
	}
	faults := embeddedFaults.Of(w)
	faults.rots++
	w.With(w.Stream(plan.OfEmbeddedRot, uint64(m.ID), faults.rots), func() {
		what := w.Embedder.Rot(m)
		if yes = what != ""; !yes {
			return
		}
		w.Report.Rots++
		w.Strikes(plan.FaultRot, m)
		m.Tell("has rot on its machine's disk: %s", what)
		if m.Host != nil && w.Chance(500) {
			kill(w, m, cluster.Death{Power: w.Chance(500), Keep: 1})
		}
	})
	return yes
}

// EmbeddedSaysDamaged reports whether a member's state machine has said that its disk is corrupt, and whether that is
// true.
func EmbeddedSaysDamaged(m *cluster.Member, _ error) bool {
	return m.W.Embedder != nil && m.W.Embedder.IsDamaged(m)
}
