package scene

import (
	"slices"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/operator"
	"github.com/balsa-raft/balsa/sim/record"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// Reads of the log that take so long that what they read is outdated when they end. In all other runs, what is
// read comes to the core with the next step of the shard.

// slowReading is what happens on a member during the next read of its log.
type slowReading struct {
	during func()    // nil: nothing does
	by     host.Part // the part that reads: PartSender for other members, PartPreparer for entries that it moves
}

var slowReads = cluster.NewNote[slowReading]()

// Reads records a read of the disk, which a scene may make slow.
func Reads(m *cluster.Member, op memfs.Op, name string) error {
	slow := slowReads.Of(m)
	if during := slow.during; during != nil && op == memfs.OpReadAt && m.Part == slow.by && !cluster.OfSnapshots(name) {
		slow.during = nil
		m.Tell("reads from its log, and that takes long")
		during()
	}
	return nil
}

// whileReading lets f play while a member's part waits for its read, and the member's other parts go on. If the
// process has ended meanwhile, the read ends with it.
func whileReading(m *cluster.Member, by host.Part, f func()) {
	part, nested, incarnation := m.Part, m.Nested, m.Incarnation
	hold(m, by, true)
	m.Nested = true
	f()
	if m.Part, m.Nested = part, nested; !m.Up || m.Incarnation != incarnation {
		panic(cluster.Died{})
	}
	hold(m, by, false)
}

// slowRead is a read by a leader that loses its office meanwhile and leads again when the read ends. See
// demandSlowRead.
type slowRead struct {
	w            *cluster.World
	leader       *cluster.Member
	late, others []*cluster.Member // together with the leader, others are a majority
	from         raft.Index        // the first of the entries that are read, and that the late members lack
}

// demandSlowRead checks that a leader goes on well when a read for members that lag ends in a later term of its
// own. The read is of entries that were never committed and have been superseded meanwhile.
func demandSlowRead(w *cluster.World) {
	voters, old := check.Voters(w), w.Leader()
	if len(voters)%2 == 0 || len(voters) != len(check.Cluster(w)) {
		return // one half of the others must lag, and the other half be a majority with the leader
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
	was := w.Knobs.Raft.CacheBytesMax
	w.Knobs.Raft.CacheBytesMax = 1 // a member that starts now reads all that is committed back from its log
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
	withholding(w, r.loses)
	for _, m := range r.late { // among these, only the old leader can be elected
		m.Restart()
	}
	slow := slowReads.Of(old)
	slow.during, slow.by = r.during, host.PartSender
	w.Run(w.Now+20*w.Knobs.ElectionTimeout(), func() bool { return slow.during == nil })
	letThrough(w)
	slow.during, w.Knobs.Raft.CacheBytesMax = nil, was
	w.Network.Mend()
	for _, m := range voters {
		m.Restart()
	}
}

// loses is a filter: the late members get no entries, and nobody hears that they stand for election.
func (r *slowRead) loses(p cluster.Packet, to raft.NodeID, m raft.Message) bool {
	switch m := m.(type) {
	case raft.AppendEntries: // a member rejects entries after those that it lacks, so these may pass
		hasNew := len(m.Entries) > 0 && m.Entries[len(m.Entries)-1].Index >= r.from
		return slices.Contains(r.late, r.w.Member(to)) && m.PrevLogIndex < r.from && hasNew
	case raft.RequestVote:
		return slices.Contains(r.late, r.w.Member(p.From))
	}
	return false
}

// during plays while the read is in flight: another member leads, the old leader gets its entries, and leads
// again.
func (r *slowRead) during() { whileReading(r.leader, host.PartSender, r.changeLeaders) }

func (r *slowRead) changeLeaders() {
	w, m, limit := r.w, r.leader, 20*r.w.Knobs.ElectionTimeout()
	w.Network.LeaveAlone(m)
	for _, o := range r.others {
		o.Restart()
	}
	w.Run(w.Now+limit, func() bool { l := w.Leader(); return l != nil && l != m })
	next := w.Leader()
	w.Network.Mend()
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
	asked := func(p raft.PeerStatus) bool {
		return p.NextIndex == r.from && !p.Probing && slices.Contains(r.late, r.w.Member(p.ID))
	}
	return s.Role == raft.Leader && !r.leader.Host.Idle(host.PartSender) && slices.ContainsFunc(s.Peers, asked)
}

// demandLongRead checks that the leader goes on well when the log forgets entries while they are read for a member
// that lags. What is read stays where it is for as long as that takes, or the leader does without it.
func demandLongRead(w *cluster.World) {
	late := anotherVoter(w)
	late.Die(cluster.Death{})
	forgetWhileReading(w, host.PartSender, late.Restart)
}

// demandLongMove checks the same for entries that are read to be moved to the log's end, so that their segment can
// be given back.
func demandLongMove(w *cluster.World) { forgetWhileReading(w, host.PartPreparer, func() {}) }

// forgetWhileReading has the leader's log forget all that the part by reads during its next read. Function begin
// is called when there is something to be read.
func forgetWhileReading(w *cluster.World, by host.Part, begin func()) {
	m := w.Leader()
	writeUntil(w, m, 1, func() bool { return false })
	if !m.Up || w.Failure != nil {
		return
	}
	slow := slowReads.Of(m)
	slow.during, slow.by = func() { whileReading(m, by, func() { forget(w, m, by) }) }, by
	begin()
	writeUntil(w, m, logMax(w), func() bool { return slow.during == nil })
	slow.during = nil
}

// forget writes on m until its log has forgotten all that it has, and that space may have been used again.
func forget(w *cluster.World, m *cluster.Member, by host.Part) {
	last := m.Disk.Durable.Last()
	if by == host.PartSender {
		check.Pasts.Of(m).SendsLate = last
	}
	forgotten := func() bool { return m.Disk.Durable.First > last }
	writeUntil(w, m, logMax(w), forgotten)
	segments := int64(w.Knobs.SpareSegments+2) * w.Knobs.SegmentBytes
	writeUntil(w, m, min(segments, 50_000), func() bool { return false })
	w.ReachIf(record.ReadForgotten, forgotten() && by == host.PartSender)
	w.ReachIf(record.MoveForgotten, forgotten() && by == host.PartPreparer)
}
