package scene

import (
	"errors"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/raft"
)

// reverted has the members that run on old copies of their disks.
type reverted struct {
	members []*cluster.Member
	stops   int
}

var revertedOf = cluster.NewNote[reverted]()

// copiesDisks reports whether the disks of this run can be copied. An application's cannot.
func copiesDisks(w *cluster.World) bool { return w.Embedder == nil }

// demandReverted starts a member on an old copy of its disk. It must stop before any peer has received a message from
// it, and must not start again. Then it gets its current disk back.
func demandReverted(w *cluster.World) {
	m := loop.Pick(w.Rand, check.Voters(w)...)
	if w.Chance(500) { // a cold copy
		m.Die(cluster.Death{})
	}
	old := copyDisk(m)
	m.Restart()
	if !serveClients(w, []*cluster.Member{m}, w.Patience()) {
		return
	}
	if awaitConverged(w); w.Failure != nil || !m.Up || !informPeers(w, m) {
		return
	}
	m.Die(cluster.Death{})
	w.Run(w.Now+w.Knobs.ElectionTimeout(), nil) // until its messages have arrived
	current := m.Disk
	m.Disk = old
	m.Logf("is reverted to an old copy of its disk")
	demandStopped(w, m)
	if w.Failure == nil {
		m.Disk = current
		m.Logf("has its current disk again")
		m.Restart()
	}
}

func copyDisk(m *cluster.Member) cluster.Disk {
	old := m.Disk
	old.FS, old.Durable, old.Rolls = m.Disk.FS.KillClone(), m.Disk.Durable.Clone(), slices.Clone(m.Disk.Rolls)
	return old
}

// informPeers sends the latest stamp of m to all running members, and restarts some after they have stored it. It
// reports false if a member is down or its disk has failed.
func informPeers(w *cluster.World, m *cluster.Member) bool {
	for _, peer := range w.Members {
		if peer.Up && peer.DiskFailed || !peer.Up && peer.Standing == cluster.IsMember {
			return false
		}
		if peer == m || !peer.Up {
			continue
		}
		w.Network.Keepalive(m, peer)
		if w.Chance(300) {
			peer.Step(host.PartRest)
			peer.Step(host.PartRest) // the WAL has been idle since the first step
			peer.Die(cluster.Death{Power: true})
			peer.Restart()
		}
	}
	return w.Failure == nil
}

func demandStopped(w *cluster.World, m *cluster.Member) {
	r, since := revertedOf.Of(w), w.Now
	*r = reverted{members: []*cluster.Member{m}}
	dropOnArrival(w, func(p cluster.Packet, to raft.NodeID, msg raft.Message) bool {
		if p.From == m.ID && p.At >= since && m.Up {
			w.Fail("Identity", "n%d runs on an old copy of its disk, and n%d receives its %T", m.ID, to, msg)
		}
		return p.From == m.ID // a dead process cannot complete a handshake
	})
	m.Restart()
	for n := w.Rand.IntN(3); n > 0 && m.Up; n-- {
		m.Die(cluster.Death{})
		m.Restart()
	}
	w.Run(w.Now+w.Patience(), func() bool { return r.stops > 0 })
	if m.Restart(); w.Failure == nil && r.stops < 2 {
		w.Fail("Identity", "n%d runs on an old copy of its disk, and does not stop permanently: %v", m.ID, m)
	}
	w.Run(w.Now+w.Knobs.ElectionTimeout(), nil)
	clearFilters(w)
	*r = reverted{}
}

// StopsReverted handles a member that reports its data directory as reverted. It fails the run unless that is true.
func StopsReverted(m *cluster.Member, err error) bool {
	if errors.Is(err, host.ErrLostWrite) { // no disk fault justifies that
		m.W.Fail("Leader Completeness", "n%d stops: %v", m.ID, err)
		return true
	}
	if condition.Of(err) != condition.Reverted {
		return false
	}
	r := revertedOf.Of(m.W)
	if r.stops++; !slices.Contains(r.members, m) {
		m.W.Fail("Identity", "n%d's disk was not reverted, and it stops: %v", m.ID, err)
	}
	m.Logf("stops: %v", err)
	m.Die(cluster.Death{Power: true})
	return true
}
