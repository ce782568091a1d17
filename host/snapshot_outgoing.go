package host

import (
	"errors"
	"path"
	"slices"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/internal/capability"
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
	group     *Group
	meta      snapshot.Meta
	receivers []raft.NodeID // members that have requested it and have not received all of it
	lastUsed  time.Duration // when one of them last requested it, or when its stream ended

	source  *checkpoint.Source // nil: it is a snapshot
	checked time.Duration      // see checkCheckpoints
	removed bool
}

// outgoingTimeout is how long an outgoing snapshot is kept for unresponsive members that have part of it. One that has
// restarted meanwhile resumes where it stopped.
const outgoingTimeout = 10 * time.Minute

var (
	errSmall      = errors.New("the newest snapshot has only metadata")
	errNoOutgoing = errors.New("there is no full snapshot to send")
)

// openOutgoing creates the directory for outgoing snapshots, and removes those of an earlier start.
func (h *Host) openOutgoing() error {
	h.opening.Lock()
	defer h.opening.Unlock()
	if h.outgoing.Load() != nil {
		return nil
	}
	dir := path.Join(h.config.Dir, datadir.OutgoingDir)
	if err := directory.RemoveFiles(h.config.FS, dir); err != nil {
		return err
	}
	store, err := snapshot.Open(h.config.FS, dir, snapshot.Options{ClusterID: h.Identity().ClusterID})
	if err == nil {
		h.outgoing.Store(store)
	}
	return err
}

// openOutgoing gives a stream the group's outgoing snapshot or checkpoint. If there is none at minIndex or later, it
// asks the applier for one.
func (s *Sender) openOutgoing(st *stream, minIndex raft.Index, now time.Duration) error {
	isCheckpoint, err := s.acceptsCheckpoint(st, minIndex, now)
	if err != nil {
		return err
	}
	g := st.group
	o := s.outgoingOf(g, isCheckpoint)
	if o != nil && (o.meta.Index < max(minIndex, g.Status().FirstIndex-1) || g.wouldBeRejected(o.meta)) {
		s.removeOutgoing(o) // a member that restored it would need another one
		o = nil
	}
	switch {
	case o == nil && isCheckpoint:
		s.requestCheckpoint(g, minIndex)
		return errNoOutgoing
	case o == nil:
		s.requestSnapshot(g, minIndex, now)
		return errNoOutgoing
	case isCheckpoint:
		st.file = checkpointFile{o.source, o.meta}
	default:
		if st.file, err = s.host.outgoing.Load().Stream(o.meta); err != nil {
			s.removeOutgoing(o)
			return err
		}
	}
	if !slices.Contains(o.receivers, st.peer) {
		o.receivers = append(o.receivers, st.peer)
	}
	st.outgoing, o.lastUsed = o, now
	return nil
}

// requestSnapshot asks the applier for a full snapshot, at most once per repairPause.
func (s *Sender) requestSnapshot(g *Group, minIndex raft.Index, now time.Duration) {
	work := applyWork{group: g, outgoing: minIndex}
	if s.host.outgoing.Load() == nil { // this member takes full snapshots for itself, and a new one will do
		work = applyWork{group: g, corrupt: minIndex}
	}
	if now >= g.nextRepair {
		g.nextRepair = now + repairPause
		s.host.applier.put(work)
	}
}

// isPeerActive reports whether a peer has responded to this leader within an election timeout, or is the leader.
func (g *Group) isPeerActive(peer raft.NodeID) bool {
	s := g.Status()
	isActive := func(p raft.PeerStatus) bool { return p.ID == peer && p.Active }
	return s.Leader == peer || slices.ContainsFunc(s.Peers, isActive)
}

func (s *Sender) outgoingOf(g *Group, isCheckpoint bool) *outgoing {
	for _, o := range s.prepared {
		if o.group == g && (o.source != nil) == isCheckpoint {
			return o
		}
	}
	return nil
}

// addOutgoing registers an outgoing snapshot that the snapshotter has written.
func (s *Sender) addOutgoing(g *Group, m snapshot.Meta, now time.Duration) {
	if o := s.outgoingOf(g, false); o != nil {
		s.removeOutgoing(o)
	}
	s.prepared = append(s.prepared, &outgoing{group: g, meta: m, lastUsed: now})
}

// outgoingSent handles the end of a stream, which may have been that of an outgoing snapshot.
func (s *Sender) outgoingSent(st *stream, now time.Duration) {
	s.probes = slices.DeleteFunc(s.probes, func(p *probe) bool { return p.group == st.group && p.peer == st.peer })
	o := s.outgoingOf(st.group, st.isCheckpoint())
	if o == nil || o.meta.Index != st.file.Meta().Index {
		return
	}
	o.lastUsed = now
	if st.acked >= st.size() {
		o.receivers = slices.DeleteFunc(o.receivers, func(id raft.NodeID) bool { return id == st.peer })
		if len(o.receivers) == 0 {
			s.removeOutgoing(o)
		}
	}
}

// verifyOutgoing is verifyRejected for an outgoing snapshot. A corrupt one is removed, and the member asks again.
func (s *Sender) verifyOutgoing(st *stream, now time.Duration) {
	meta := st.file.Meta()
	o := s.outgoingOf(st.group, false)
	if o != nil && o.meta.Index == meta.Index {
		err := st.group.verify(s.host.outgoing.Load(), meta)
		if err == nil || st.group.Err() != nil {
			return
		}
		s.host.logger.Error("outgoing snapshot is corrupt; taking a new one",
			"group", uint64(st.group.id), "error", err)
		s.removeOutgoing(o)
	}
	st.abort(now)
}

// expireOutgoing removes the outgoing snapshots and the probes that have timed out.
func (s *Sender) expireOutgoing(now time.Duration) {
	s.probes = slices.DeleteFunc(s.probes, func(p *probe) bool { return now-p.requestedAt > streamTimeout })
	for _, o := range slices.Clone(s.prepared) {
		inUse := slices.ContainsFunc(s.streams, func(st *stream) bool { return st.group == o.group })
		if !inUse && now-o.lastUsed > outgoingTimeout {
			s.removeOutgoing(o)
		}
	}
}

// forgetOutgoing removes all that was prepared for the members of a group that is leaving.
func (s *Sender) forgetOutgoing(g *Group) {
	s.probes = slices.DeleteFunc(s.probes, func(p *probe) bool { return p.group == g })
	for _, o := range slices.Clone(s.prepared) {
		if o.group == g {
			s.removeOutgoing(o)
		}
	}
	if s.pace.group == g {
		s.pace = commitPace{}
	}
}

// removeOutgoing removes an outgoing snapshot. If it is still being sent, its file is deleted afterwards. The streams
// of a checkpoint end immediately.
func (s *Sender) removeOutgoing(o *outgoing) {
	s.prepared = slices.DeleteFunc(s.prepared, func(other *outgoing) bool { return other == o })
	if o.removed = true; o.source != nil {
		o.source.Close()
		return
	}
	if err := s.host.outgoing.Load().Remove(o.meta); err != nil {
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

// stateRecovery tracks the recovery of a state machine that has lost its state.
type stateRecovery struct {
	stateLost atomic.Bool // set before the start, and cleared by the applier
	received  atomic.Bool // a snapshot has arrived; set by the receiver

	// Owned by the shard.
	minIndex raft.Index // the lowest acceptable snapshot index
	ticks    int        // ticks since the last request
}

// markStateLost records that the state machine has lost the state that a metadata-only snapshot refers to.
func (g *applierSide) markStateLost(newest snapshot.Meta) {
	g.recovery.stateLost.Store(true)
	g.recovery.minIndex = newest.Index
}

// checkRecoverable returns an error if the state is lost, and there is no other member that could have it.
func (g *Group) checkRecoverable(s *raft.LogState) error {
	if !g.recovery.stateLost.Load() {
		return nil
	}
	members := s.Base.Configuration.Members
	if n := len(s.Configurations); n > 0 {
		members = s.Configurations[n-1].Configuration.Members
	}
	lost := ErrStateLost
	if d, ok := g.machine.(capability.Diagnoser); ok && d.Diagnosis() != "" { // it names a file
		lost = errorf("%w (%s)", lost, d.Diagnosis())
	}
	if !slices.ContainsFunc(members, func(m raft.Member) bool { return m.ID != g.host.config.ID }) {
		return errorf("balsa: %s: %w, and there is no other member: put the state machine's files back, or "+
			"restore a backup", g.host.config.Dir, lost)
	}
	g.host.logger.Error("the state machine has lost its state, and applies nothing until it has received a snapshot",
		"group", uint64(g.id), "had", uint64(g.recovery.minIndex), "error", lost)
	return nil
}

// requestState periodically requests a snapshot while the state is lost. Called by the shard at each tick.
func (g *shardSide) requestState() {
	r := &g.recovery
	if !r.stateLost.Load() || r.received.Load() {
		return
	}
	if r.ticks++; r.ticks < g.raft.ElectionTicks() {
		return
	}
	r.ticks = 0
	holder := g.raft.Leader()
	if holder == g.host.config.ID {
		holder = g.raft.StateHolder(r.minIndex)
	}
	if holder != 0 {
		// An unsolicited reply, with the lowest index that is wanted. 0.1.0 ignores it, and so does 0.2.0 unless it
		// leads.
		g.host.transport.Send(holder, wire.Packet{Group: g.id, Message: raft.InstallSnapshotReply{
			Term: g.raft.Term(), Offset: uint64(r.minIndex),
		}})
	}
}

// noteReceived records that a full snapshot is on this member's disk. Called by the receiver.
func (g *Group) noteReceived(m snapshot.Meta) {
	if g.recovery.stateLost.Load() && m.Index >= g.recovery.minIndex {
		g.recovery.received.Store(true)
		g.host.applier.put(applyWork{group: g, recovery: &m})
	}
}

// recoverState restores a state machine that has lost its state. The host's own state is not affected.
func (a *Applier) recoverState(g *Group, m snapshot.Meta) {
	if !g.recovery.stateLost.Load() {
		return // the core has reset the log to the snapshot meanwhile
	}
	g.digests.reset()
	if err := g.onApplier.restoreMachine(m); err != nil {
		a.fail(g, err)
		return
	}
	g.onApplier.resumeIndex = m.Index
	g.appliedIndex.Store(uint64(m.Index))
	g.markRecovered()
	a.host.shard.inbox.Put(input{kind: inputRecovered, group: g, applied: g.onApplier.processed}, 0, 0)
	g.host.snapshotter.put(snapshotWork{group: g, meta: m}) // which syncs the state machine
	held := g.onApplier.unapplied
	g.onApplier.unapplied = nil
	for _, work := range held {
		if !g.onApplier.broken && g.Err() == nil {
			a.apply(g, work.entries, work.since)
		}
	}
}

// markRecovered records that the state machine is restored.
func (g *Group) markRecovered() {
	if g.recovery.stateLost.Swap(false) {
		g.host.logger.Info("state machine restored from snapshot", "group", uint64(g.id))
	}
}

// restoreMachine passes the state machine its part of a snapshot.
func (g *applierSide) restoreMachine(m snapshot.Meta) error {
	r, err := g.host.snapshots.Read(m)
	if err != nil {
		return errorf("restore from the snapshot at %d: %w", m.Index, err)
	}
	state := &progressReader{Reader: r, report: g.host.reportProgress, total: r.Size()}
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
