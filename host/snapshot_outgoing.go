package host

import (
	"errors"
	"path"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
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
	if err := removeFiles(h.config.FS, dir); err != nil {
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
