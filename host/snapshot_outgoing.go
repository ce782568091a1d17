package host

import (
	"errors"
	"path"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
)

// A member whose newest snapshot has only metadata has none to send. When another member needs one, it takes a full
// outgoing snapshot, which all lagging members share. That is in a directory of its own, and is never used for
// recovery, so it can be removed as soon as no member needs it, and at each start.

// outgoing is a full snapshot that was taken for other members. Owned by the sender.
type outgoing struct {
	group  *Group
	meta   snapshot.Meta
	owed   []raft.NodeID // those that have asked for it and do not have all of it
	wanted time.Duration // when one of them last asked, or when its stream ended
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
	dir := path.Join(h.config.Dir, "offers")
	if err := removeSnapshots(h.config.FS, dir); err != nil {
		return err
	}
	offers, err := snapshot.Open(h.config.FS, dir, snapshot.Options{ClusterID: h.identity.ClusterID})
	if err == nil {
		h.offers.Store(offers)
	}
	return err
}

// outgoingFor returns the group's outgoing snapshot. If there is none at index least or later, it asks the applier for
// one.
func (s *Sender) outgoingFor(
	g *Group, peer raft.NodeID, least raft.Index, now time.Duration,
) (*snapshot.Stream, error) {
	o := s.outgoingOf(g)
	if o != nil && o.meta.Index < max(least, g.Status().FirstIndex-1) {
		s.removeOutgoing(o) // who continued from it would need another one
		o = nil
	}
	if o == nil {
		work := applyWork{group: g, outgoing: least}
		if s.host.offers.Load() == nil { // this member takes full snapshots for itself, and a new one will do
			work = applyWork{group: g, damaged: least}
		}
		if now >= g.repairAgain {
			g.repairAgain = now + repairPause
			s.host.applier.put(work)
		}
		return nil, errNoOffer
	}
	file, err := s.host.offers.Load().Stream(o.meta)
	if err != nil {
		s.removeOutgoing(o)
		return nil, err
	}
	if !slices.Contains(o.owed, peer) {
		o.owed = append(o.owed, peer)
	}
	o.wanted = now
	return file, nil
}

// hears reports whether a peer has responded to this leader within an election timeout, or is the leader.
func (g *Group) hears(peer raft.NodeID) bool {
	s := g.Status()
	isActive := func(p raft.PeerStatus) bool { return p.ID == peer && p.Active }
	return s.Leader == peer || slices.ContainsFunc(s.Peers, isActive)
}

func (s *Sender) outgoingOf(g *Group) *outgoing {
	for _, o := range s.offers {
		if o.group == g {
			return o
		}
	}
	return nil
}

// outgoing registers an outgoing snapshot that the snapshotter has written.
func (s *Sender) outgoing(g *Group, m snapshot.Meta, now time.Duration) {
	if o := s.outgoingOf(g); o != nil {
		s.removeOutgoing(o)
	}
	s.offers = append(s.offers, &outgoing{group: g, meta: m, wanted: now})
}

// outgoingSent handles the end of a stream, which may have been that of an outgoing snapshot.
func (s *Sender) outgoingSent(st *stream, now time.Duration) {
	o := s.outgoingOf(st.group)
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
	o := s.outgoingOf(st.group)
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

// expireOutgoing removes the outgoing snapshots that have timed out.
func (s *Sender) expireOutgoing(now time.Duration) {
	for _, o := range slices.Clone(s.offers) {
		inUse := slices.ContainsFunc(s.streams, func(st *stream) bool { return st.group == o.group })
		if !inUse && now-o.wanted > offerTimeout {
			s.removeOutgoing(o)
		}
	}
}

// removeOutgoing removes an outgoing snapshot. If it is still being sent, its file goes when that ends.
func (s *Sender) removeOutgoing(o *outgoing) {
	s.offers = slices.DeleteFunc(s.offers, func(other *outgoing) bool { return other == o })
	if err := s.host.offers.Load().Remove(o.meta); err != nil {
		s.host.logger.Warn("failed to remove outgoing snapshot",
			"group", uint64(o.group.id), "index", uint64(o.meta.Index), "error", err)
	}
}
