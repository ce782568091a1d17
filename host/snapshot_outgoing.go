package host

import (
	"errors"
	"path"
	"slices"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/wire"
)

// A member whose newest snapshot has only metadata has none to send. When another member needs one, it takes a full
// outgoing snapshot, which all lagging members share. That is in a directory of its own, and is never used for
// recovery, so it can be removed as soon as no member needs it, and at each start. Members that can restore a
// checkpoint share one of those instead: see snapshot_checkpoint.go.

// outgoing is a full snapshot or a checkpoint that was taken for other members. Owned by the sender.
type outgoing struct {
	group  *Group
	meta   snapshot.Meta
	owed   []raft.NodeID // those that have asked for it and do not have all of it
	wanted time.Duration // when one of them last asked, or when its stream ended

	source  *checkpoint.Source // nil: it is a snapshot
	checked time.Duration      // see checkCheckpoints
	removed bool
}

// offerTimeout is how long an outgoing snapshot is kept for members that have part of it and are silent. One that has
// restarted meanwhile resumes where it stopped.
const offerTimeout = 10 * time.Minute

var (
	errSmall   = errors.New("the newest snapshot has only metadata")
	errNoOffer = errors.New("there is no full snapshot to send")
)

// openOutgoing creates the directory for outgoing snapshots, and removes those of an earlier start.
func (h *Host) openOutgoing() error {
	h.opening.Lock()
	defer h.opening.Unlock()
	if h.offers.Load() != nil {
		return nil
	}
	dir := path.Join(h.config.Dir, datadir.OutgoingDir)
	if err := directory.RemoveFiles(h.config.FS, dir); err != nil {
		return err
	}
	offers, err := snapshot.Open(h.config.FS, dir, snapshot.Options{ClusterID: h.Identity().ClusterID})
	if err == nil {
		h.offers.Store(offers)
	}
	return err
}

// openOutgoing gives a stream the group's outgoing snapshot or checkpoint. If there is none at index least or later, it
// asks the applier for one.
func (s *Sender) openOutgoing(st *stream, least raft.Index, now time.Duration) error {
	isCheckpoint, err := s.acceptsCheckpoint(st, least, now)
	if err != nil {
		return err
	}
	g := st.group
	o := s.outgoingOf(g, isCheckpoint)
	if o != nil && (o.meta.Index < max(least, g.Status().FirstIndex-1) || g.wouldBeRejected(o.meta)) {
		s.removeOutgoing(o) // who continued from it would need another one
		o = nil
	}
	switch {
	case o == nil && isCheckpoint:
		s.requestCheckpoint(g, least)
		return errNoOffer
	case o == nil:
		s.requestSnapshot(g, least, now)
		return errNoOffer
	case isCheckpoint:
		st.file = checkpointFile{o.source, o.meta}
	default:
		if st.file, err = s.host.offers.Load().Stream(o.meta); err != nil {
			s.removeOutgoing(o)
			return err
		}
	}
	if !slices.Contains(o.owed, st.peer) {
		o.owed = append(o.owed, st.peer)
	}
	st.offer, o.wanted = o, now
	return nil
}

// requestSnapshot asks the applier for a full snapshot, at most once per repairPause.
func (s *Sender) requestSnapshot(g *Group, least raft.Index, now time.Duration) {
	work := applyWork{group: g, outgoing: least}
	if s.host.offers.Load() == nil { // this member takes full snapshots for itself, and a new one will do
		work = applyWork{group: g, damaged: least}
	}
	if now >= g.repairAgain {
		g.repairAgain = now + repairPause
		s.host.applier.put(work)
	}
}

// hears reports whether a peer has responded to this leader within an election timeout, or is the leader.
func (g *Group) hears(peer raft.NodeID) bool {
	s := g.Status()
	isActive := func(p raft.PeerStatus) bool { return p.ID == peer && p.Active }
	return s.Leader == peer || slices.ContainsFunc(s.Peers, isActive)
}

func (s *Sender) outgoingOf(g *Group, isCheckpoint bool) *outgoing {
	for _, o := range s.offers {
		if o.group == g && (o.source != nil) == isCheckpoint {
			return o
		}
	}
	return nil
}

// outgoing registers an outgoing snapshot that the snapshotter has written.
func (s *Sender) outgoing(g *Group, m snapshot.Meta, now time.Duration) {
	if o := s.outgoingOf(g, false); o != nil {
		s.removeOutgoing(o)
	}
	s.offers = append(s.offers, &outgoing{group: g, meta: m, wanted: now})
}

// outgoingSent handles the end of a stream, which may have been that of an outgoing snapshot.
func (s *Sender) outgoingSent(st *stream, now time.Duration) {
	s.probes = slices.DeleteFunc(s.probes, func(p *probe) bool { return p.group == st.group && p.peer == st.peer })
	o := s.outgoingOf(st.group, st.isCheckpoint())
	if o == nil || o.meta.Index != st.file.Meta().Index {
		return
	}
	o.wanted = now
	if st.there >= st.size() {
		o.owed = slices.DeleteFunc(o.owed, func(id raft.NodeID) bool { return id == st.peer })
		if len(o.owed) == 0 {
			s.removeOutgoing(o)
		}
	}
}

// verifyOutgoing is look for the stream of an outgoing snapshot. A corrupt one is removed, and the member asks again.
func (s *Sender) verifyOutgoing(st *stream, now time.Duration) {
	meta := st.file.Meta()
	o := s.outgoingOf(st.group, false)
	if o != nil && o.meta.Index == meta.Index {
		err := st.group.verify(s.host.offers.Load(), meta)
		if err == nil || st.group.Err() != nil {
			return
		}
		s.host.logger.Error("outgoing snapshot is corrupt; taking a new one",
			"group", uint64(st.group.id), "error", err)
		s.removeOutgoing(o)
	}
	st.giveUp(now)
}

// expireOutgoing removes the outgoing snapshots and the probes that have timed out.
func (s *Sender) expireOutgoing(now time.Duration) {
	s.probes = slices.DeleteFunc(s.probes, func(p *probe) bool { return now-p.wanted > streamTimeout })
	for _, o := range slices.Clone(s.offers) {
		inUse := slices.ContainsFunc(s.streams, func(st *stream) bool { return st.group == o.group })
		if !inUse && now-o.wanted > offerTimeout {
			s.removeOutgoing(o)
		}
	}
}

// forgetOutgoing removes all that was prepared for the members of a group that is leaving.
func (s *Sender) forgetOutgoing(g *Group) {
	s.probes = slices.DeleteFunc(s.probes, func(p *probe) bool { return p.group == g })
	for _, o := range slices.Clone(s.offers) {
		if o.group == g {
			s.removeOutgoing(o)
		}
	}
	if s.pace.group == g {
		s.pace = commitPace{}
	}
}

// removeOutgoing removes an outgoing snapshot. If it is still being sent, its file goes when that ends. The streams of
// a checkpoint end at once.
func (s *Sender) removeOutgoing(o *outgoing) {
	s.offers = slices.DeleteFunc(s.offers, func(other *outgoing) bool { return other == o })
	if o.removed = true; o.source != nil {
		o.source.Close()
		return
	}
	if err := s.host.offers.Load().Remove(o.meta); err != nil {
		s.host.logger.Warn("failed to remove outgoing snapshot",
			"group", uint64(o.group.id), "index", uint64(o.meta.Index), "error", err)
	}
}

// A state machine that has lost the only local copy of its state gets a full snapshot from the leader.
//
// The member still has its log, term and vote, so it keeps voting and appending. Only its state machine applies nothing
// until the snapshot arrives. That is at or after the member's own metadata-only snapshot. The host then processes the
// entries up to there itself, as at a start, and passes the later ones to the state machine.
//
// Such a member serves no client, so the core keeps leadership away from it (raft/machine.go). If it leads anyway,
// because no voter has state, it gets the snapshot from a learner.

// refill tracks the recovery of a state machine that has lost its state. Its values are atomic.
type refill struct {
	lacks atomic.Bool // there is no state; set before the start, and cleared by the applier
	comes atomic.Bool // a snapshot for it is here; set by the receiver, and cleared by the applier if it is too old

	// Owned by the shard.
	least raft.Index // the snapshot must be of this entry, or of a later one
	ticks int        // since the leader was last asked
}

// lose records that the state machine has lost what it had at a metadata-only snapshot.
func (g *applierSide) lose(newest snapshot.Meta) {
	g.refill.lacks.Store(true)
	g.refill.least = newest.Index
}

// checkOthers returns an error if the state is lost, and there is no other member that could have it.
func (g *Group) checkOthers(s *raft.LogState) error {
	if !g.refill.lacks.Load() {
		return nil
	}
	members := s.Base.Configuration.Members
	if n := len(s.Configurations); n > 0 {
		members = s.Configurations[n-1].Configuration.Members
	}
	lost := ErrStateLost
	if d, ok := g.machine.(interface{ Diagnosis() string }); ok && d.Diagnosis() != "" { // it names a file
		lost = errorf("%w (%s)", lost, d.Diagnosis())
	}
	if !slices.ContainsFunc(members, func(m raft.Member) bool { return m.ID != g.host.config.ID }) {
		return errorf("balsa: %s: %w, and there is no other member: put the state machine's files back, or "+
			"restore a backup", g.host.config.Dir, lost)
	}
	g.host.logger.Error("the state machine has lost its state, and applies nothing until it has received a snapshot",
		"group", uint64(g.id), "had", uint64(g.refill.least), "error", lost)
	return nil
}

// askForState periodically requests a snapshot while the state is lost. Called by the shard at each tick.
func (g *shardSide) askForState() {
	r := &g.refill
	if !r.lacks.Load() || r.comes.Load() {
		return
	}
	if r.ticks++; r.ticks < g.raft.ElectionTicks() {
		return
	}
	r.ticks = 0
	holder := g.raft.Leader()
	if holder == g.host.config.ID {
		holder = g.raft.StateHolder(r.least)
	}
	if holder != 0 {
		// An unsolicited reply, with the lowest index that is wanted. 0.1.0 ignores it, and so does 0.2.0 unless it
		// leads.
		g.host.transport.Send(holder, wire.Packet{Group: g.id, Message: raft.InstallSnapshotReply{
			Term: g.raft.Term(), Offset: uint64(r.least),
		}})
	}
}

// arrived records that a full snapshot is on this member's disk. Called by the receiver.
func (g *Group) arrived(m snapshot.Meta) {
	if g.refill.lacks.Load() && m.Index >= g.refill.least {
		g.refill.comes.Store(true)
		g.host.applier.put(applyWork{group: g, refill: &m})
	}
}

// refill restores a state machine that has lost its state. The host's own state continues from where it is.
func (a *Applier) refill(g *Group, m snapshot.Meta) {
	if !g.refill.lacks.Load() {
		return // the core has reset the log to the snapshot meanwhile
	}
	g.digests.reset()
	if err := g.onApplier.restoreMachine(m); err != nil {
		a.fail(g, err)
		return
	}
	g.onApplier.kept = m.Index
	g.executed.Store(uint64(m.Index))
	g.refilled()
	a.host.shard.inbox.Put(input{kind: inputRefilled, group: g, applied: g.onApplier.taken}, 0, 0)
	g.host.snapshotter.put(snapshotWork{group: g, meta: m}) // which syncs the state machine
	held := g.onApplier.unapplied
	g.onApplier.unapplied = nil
	for _, work := range held {
		if !g.onApplier.broken && g.Err() == nil {
			a.apply(g, work.entries, work.since)
		}
	}
}

// refilled records that the state machine is restored.
func (g *Group) refilled() {
	if g.refill.lacks.Swap(false) {
		g.host.logger.Info("state machine restored from snapshot", "group", uint64(g.id))
	}
}

// restoreMachine passes the state machine its part of a snapshot.
func (g *applierSide) restoreMachine(m snapshot.Meta) error {
	r, err := g.host.snapshots.Read(m)
	if err != nil {
		return errorf("restore from the snapshot at %d: %w", m.Index, err)
	}
	state := &counted{Reader: r, tell: g.host.reportProgress, total: r.Size()}
	g.host.reportProgress(RestoringSnapshot, 0, r.Size())
	if r.Meta().Small {
		err = g.restoreCheckpoint(m)
	} else if _, err = ReadSessionTable(state); err == nil {
		err = g.restoreState(state, m)
	}
	if err = errors.Join(err, r.Close()); err != nil {
		return errorf("restore from the snapshot at %d: %w", m.Index, err)
	}
	g.host.reportProgress(RestoringSnapshot, state.total, state.total)
	return nil
}

// A member of 0.1.0 or 0.2.0 rejects a compressed snapshot at its header, as a newer format, and does not tell the
// sender why. So a sender whose intact compressed snapshot is rejected repeatedly takes an uncompressed outgoing
// snapshot (snapshot_outgoing.go). That does not depend on its own setting: it may have received the snapshot.

// compresses reports whether the group's next full snapshot is compressed.
func (g *Group) compresses(outgoing bool) bool {
	return g.host.config.Compaction.Compress && !(outgoing && g.sendUncompressed.Load())
}

// wouldBeRejected reports whether m must not be sent, because a member is waiting for an uncompressed snapshot.
func (g *Group) wouldBeRejected(m snapshot.Meta) bool {
	return m.Compressed && g.sendUncompressed.Load()
}

// fallBack is called when a member keeps rejecting an intact snapshot. If that is compressed, the group sends
// uncompressed ones until a transfer completes.
func (s *Sender) fallBack(st *stream) {
	g := st.group
	if !st.file.Meta().Compressed || g.sendUncompressed.Load() {
		return
	}
	if err := s.host.openOutgoing(); err != nil {
		s.host.logger.Warn("failed to create the directory for outgoing snapshots; will retry", "error", err)
		return
	}
	g.sendUncompressed.Store(true)
	s.host.logger.Warn("member rejected a compressed snapshot; sending an uncompressed one",
		"group", uint64(g.id), "member-id", st.peer.Hex(), "advice", "upgrade the member if it runs 0.2.0 or older")
}
