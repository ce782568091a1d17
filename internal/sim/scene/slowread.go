package scene

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// Scenes with log reads that take so long that their result is stale. Otherwise the result of a read reaches the core
// in the shard's next step.

// slowReading is a hook for a member's next log read.
type slowReading struct {
	during func()    // runs during the read; may be nil
	by     host.Part // the part that reads: PartSender for replication, PartPreparer for entries that it relocates
}

var slowReads = cluster.NewNote[slowReading]()

// Reads records a read of the disk, which a scene may make slow.
func Reads(m *cluster.Member, op memfs.Op, name string) error {
	slow := slowReads.Of(m)
	if during := slow.during; during != nil && op == memfs.OpReadAt && m.Part == slow.by && !cluster.OfSnapshots(name) {
		slow.during = nil
		m.Logf("starts a slow read from its log")
		during()
	}
	return nil
}

// whileReading runs f while one part of a member is blocked in its read, and the other parts keep running. If the
// process has died meanwhile, the read is aborted.
func whileReading(m *cluster.Member, by host.Part, f func()) {
	part, nested, incarnation := m.Part, m.Nested, m.Incarnation
	check.Pasts.Of(m).HadSlowRead = true
	hold(m, by, true)
	m.Nested = true
	f()
	if m.Part, m.Nested = part, nested; !m.Up || m.Incarnation != incarnation {
		panic(cluster.Died{})
	}
	hold(m, by, false)
}

// slowRead is the state of demandSlowRead: a leader is deposed and reelected during one read.
type slowRead struct {
	w            *cluster.World
	leader       *cluster.Member
	late, others []*cluster.Member // others and the leader form a quorum
	from         raft.Index        // the first entry that is read, and that the late members are missing
}

// demandSlowRead checks that a leader behaves correctly when a read for lagging members completes after it has been
// reelected in a later term. The entries that it read were never committed, and have been overwritten meanwhile.
func demandSlowRead(w *cluster.World) {
	voters, old := check.Voters(w), w.Leader()
	if len(voters)%2 == 0 || len(voters) != len(check.Cluster(w)) {
		return // half of the followers must lag, and the other half must form a quorum with the leader
	}
	r := &slowRead{w: w, leader: old, from: old.Group.Status().LastIndex + 1}
	for _, i := range w.Rand.Perm(len(voters)) {
		switch m := voters[i]; {
		case m == old:
		case len(r.late) < len(voters)/2:
			r.late = append(r.late, m)
		default:
			r.others = append(r.others, m)
		}
	}
	saved := w.Knobs.Raft.CacheBytesMax
	w.Knobs.Raft.CacheBytesMax = 1 // a member that starts now reads all committed entries from its log
	for _, m := range voters {
		if m != old {
			m.Die(cluster.Death{})
		}
	}
	for range 3 {
		write(w, old, w.Rand.IntN(w.Knobs.Keys))
	}
	w.Run(w.Now+w.Knobs.ElectionTimeout()/4, func() bool { return old.Disk.Durable.Last() >= r.from })
	old.Die(cluster.Death{})
	old.Restart()
	dropOnArrival(w, r.drops)
	for _, m := range r.late { // among these, only the old leader can be elected
		m.Restart()
	}
	slow := slowReads.Of(old)
	slow.during, slow.by = r.during, host.PartSender
	w.Run(w.Now+20*w.Knobs.ElectionTimeout(), func() bool { return slow.during == nil })
	clearFilters(w)
	slow.during, w.Knobs.Raft.CacheBytesMax = nil, saved
	w.Network.Heal()
	for _, m := range voters {
		m.Restart()
	}
}

// drops is a filter: the late members get no entries, and their vote requests are dropped.
func (r *slowRead) drops(p cluster.Packet, to raft.NodeID, m raft.Message) bool {
	switch m := m.(type) {
	case raft.AppendEntries: // a member rejects entries after a gap, so those may pass
		hasNew := len(m.Entries) > 0 && m.Entries[len(m.Entries)-1].Index >= r.from
		return slices.Contains(r.late, r.w.Member(to)) && m.PrevLogIndex < r.from && hasNew
	case raft.RequestVote:
		return slices.Contains(r.late, r.w.Member(p.From))
	}
	return false
}

// during runs while the read is in flight: another member leads, and the old leader receives its entries and is
// reelected.
func (r *slowRead) during() { whileReading(r.leader, host.PartSender, r.changeLeaders) }

func (r *slowRead) changeLeaders() {
	w, m, limit := r.w, r.leader, 20*r.w.Knobs.ElectionTimeout()
	w.Network.LeaveAlone(m)
	for _, o := range r.others {
		o.Restart()
	}
	w.Run(w.Now+limit, func() bool { l := w.Leader(); return l != nil && l != m })
	next := w.Leader()
	w.Network.Heal()
	if !slices.Contains(r.others, next) {
		return
	}
	w.Run(w.Now+limit, func() bool {
		return !next.Up || m.Disk.Durable.At(r.from) == next.Disk.Durable.At(r.from) && m.Commit >= r.from
	})
	if next.Up {
		operator.Transfer(next, m.ID)
	}
	w.Run(w.Now+limit, r.leadsAgain)
	w.ReachIf(record.ReadInAnother, r.leadsAgain())
}

// leadsAgain reports whether the leader leads again, and has to read entries at the same index. It is also true if
// the leader is down.
func (r *slowRead) leadsAgain() bool {
	if !r.leader.Up {
		return true
	}
	s := r.leader.Group.Status()
	needsRead := func(p raft.PeerStatus) bool {
		return p.NextIndex == r.from && !p.Probing && slices.Contains(r.late, r.w.Member(p.ID))
	}
	return s.Role == raft.Leader && !r.leader.Host.Idle(host.PartSender) && slices.ContainsFunc(s.Peers, needsRead)
}

// demandLongRead checks that the leader behaves correctly when entries are compacted while they are read for a lagging
// member. Either the data stays in place until the read completes, or the leader does without it.
func demandLongRead(w *cluster.World) {
	late := anotherVoter(w)
	late.Die(cluster.Death{})
	compactWhileReading(w, host.PartSender, late.Restart)
}

// demandLongMove checks the same for entries that are being relocated to the end of the log, so that their segment can
// be freed.
func demandLongMove(w *cluster.World) { compactWhileReading(w, host.PartPreparer, func() {}) }

// compactWhileReading compacts the leader's log past everything that the part by reads, during its next read. It calls
// start once there is something to read.
func compactWhileReading(w *cluster.World, by host.Part, start func()) {
	m := w.Leader()
	writeUntil(w, m, 1, func() bool { return false })
	if !m.Up || w.Failure != nil {
		return
	}
	slow := slowReads.Of(m)
	slow.during, slow.by = func() { whileReading(m, by, func() { compactAll(w, m, by) }) }, by
	start()
	writeUntil(w, m, logMax(w), func() bool { return slow.during == nil })
	slow.during = nil
}

// compactAll writes on m until all its current entries are compacted, and their space may have been reused.
func compactAll(w *cluster.World, m *cluster.Member, by host.Part) {
	last := m.Disk.Durable.Last()
	if by == host.PartSender {
		check.Pasts.Of(m).SendsLate = last
	}
	compacted := func() bool { return m.Disk.Durable.First > last }
	writeUntil(w, m, logMax(w), compacted)
	segments := int64(w.Knobs.SpareSegments+2) * w.Knobs.SegmentBytes
	writeUntil(w, m, min(segments, 50_000), func() bool { return false })
	w.ReachIf(record.ReadForgotten, compacted() && by == host.PartSender)
	w.ReachIf(record.MoveForgotten, compacted() && by == host.PartPreparer)
}
