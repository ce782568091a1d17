package host

import (
	"errors"
	"path"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
)

// A member whose newest snapshot is small has none to send. When another member needs one, it makes a whole
// snapshot for it: an offer. All members that lack something share one offer. It is in a folder of its own, and
// this member never goes on from it: so it can be removed as soon as nobody needs it any more, and at each start.

// offer is a whole snapshot that was made for others. Owned by the sender.
type offer struct {
	group  *Group
	meta   snapshot.Meta
	owed   []raft.NodeID // those that have asked for it and do not have all of it
	wanted time.Duration // when one of them last asked, or when its stream ended
}

// offerTimeout is how long an offer is kept for members that have not taken all of it, and do not ask. One that
// was restarted meanwhile goes on where it stopped.
const offerTimeout = 10 * time.Minute

var (
	errSmall   = errors.New("the newest snapshot has only metadata")
	errNoOffer = errors.New("there is no full snapshot to send")
)

// openOffers makes the folder for offers, without those of an earlier start.
func (h *Host) openOffers() error {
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

// offered returns the group's offer, to be sent to a member. If there is none of entry least or a later one, it has
// the applier make one.
func (s *Sender) offered(g *Group, peer raft.NodeID, least raft.Index, now time.Duration) (*snapshot.Stream, error) {
	o := s.offerOf(g)
	if o != nil && o.meta.Index < max(least, g.Status().FirstIndex-1) {
		s.withdraw(o) // who continued from it would need another one
		o = nil
	}
	if o == nil {
		work := applyWork{group: g, offer: least}
		if s.host.offers.Load() == nil { // this member takes whole snapshots for itself, and a new one will do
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
		s.withdraw(o)
		return nil, err
	}
	if !slices.Contains(o.owed, peer) {
		o.owed = append(o.owed, peer)
	}
	o.wanted = now
	return file, nil
}

// hears reports whether a peer has answered this member, which leads, within an election timeout, or is the
// leader.
func (g *Group) hears(peer raft.NodeID) bool {
	s := g.Status()
	isActive := func(p raft.PeerStatus) bool { return p.ID == peer && p.Active }
	return s.Leader == peer || slices.ContainsFunc(s.Peers, isActive)
}

func (s *Sender) offerOf(g *Group) *offer {
	for _, o := range s.offers {
		if o.group == g {
			return o
		}
	}
	return nil
}

// offer takes in that the snapshotter has made an offer.
func (s *Sender) offer(g *Group, m snapshot.Meta, now time.Duration) {
	if o := s.offerOf(g); o != nil {
		s.withdraw(o)
	}
	s.offers = append(s.offers, &offer{group: g, meta: m, wanted: now})
}

// tookOffer takes in that a stream has ended, which may have been that of an offer.
func (s *Sender) tookOffer(st *stream, now time.Duration) {
	o := s.offerOf(st.group)
	if o == nil || o.meta.Index != st.file.Meta().Index {
		return
	}
	o.wanted = now
	if st.there >= st.size() {
		o.owed = slices.DeleteFunc(o.owed, func(id raft.NodeID) bool { return id == st.peer })
		if len(o.owed) == 0 {
			s.withdraw(o)
		}
	}
}

// lookAtOffer is look for the stream of an offer. One that is damaged is removed, and the member asks for another.
func (s *Sender) lookAtOffer(st *stream, now time.Duration) {
	meta := st.file.Meta()
	o := s.offerOf(st.group)
	if o != nil && o.meta.Index == meta.Index {
		err := st.group.verify(s.host.offers.Load(), meta)
		if err == nil || st.group.Err() != nil {
			return
		}
		s.host.logger.Error("outgoing snapshot is corrupt; taking a new one",
			"group", uint64(st.group.id), "error", err)
		s.withdraw(o)
	}
	st.giveUp(now)
}

// dropOffers removes the offers that nobody has wanted for long.
func (s *Sender) dropOffers(now time.Duration) {
	for _, o := range slices.Clone(s.offers) {
		inUse := slices.ContainsFunc(s.streams, func(st *stream) bool { return st.group == o.group })
		if !inUse && now-o.wanted > offerTimeout {
			s.withdraw(o)
		}
	}
}

// withdraw removes an offer. If it is still being sent, its file goes when that ends.
func (s *Sender) withdraw(o *offer) {
	s.offers = slices.DeleteFunc(s.offers, func(other *offer) bool { return other == o })
	if err := s.host.offers.Load().Remove(o.meta); err != nil {
		s.host.logger.Warn("failed to remove outgoing snapshot",
			"group", uint64(o.group.id), "index", uint64(o.meta.Index), "error", err)
	}
}
