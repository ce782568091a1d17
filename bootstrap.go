package balsa

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport"
)

// soloBootstrap detects a duplicate bootstrap: a single founder that lost its disk and started a new cluster with the
// same ID. Until there is another voter, it asks each peer for its view of this member first (docs/adr/0020).
type soloBootstrap struct {
	still   atomic.Bool
	changed chan struct{} // capacity 1: the members of some group have changed
}

func (a *soloBootstrap) notice(n host.Notice) {
	if n.Kind == host.NoticeMembers {
		select {
		case a.changed <- struct{}{}:
		default:
		}
	}
}

// awaitVoter ends the checks once the cluster has another voter. From then on no other cluster can stop this member.
func (p *process) awaitVoter() {
	isOther := func(m raft.Member) bool { return m.ID != p.config.ID && m.Suffrage == raft.Voter }
	for !slices.ContainsFunc(p.members.Configuration().Members, isOther) {
		select {
		case <-p.alone.changed:
		case <-p.ctx.Done():
			return
		}
	}
	p.alone.still.Store(false)
	if err := p.host.NotAlone(); err != nil {
		p.config.Logger.Warn("failed to remove the obsolete bootstrap marker file", "error", err)
	}
}

// vet is transport.Config.Vet. It rejects peers whose cluster has the same ID but another bootstrap. If such a peer has
// dialled, it takes this server for one of its members, and this server stops. If it was dialled, the address may just
// be wrong.
func (p *process) vet(m transport.Meeting) error {
	p.replacer.noteCaller(m)
	if !p.alone.still.Load() {
		return p.vetFounder(m)
	}
	if err := p.host.Err(); err != nil {
		return err
	}
	foreign, err := p.isForeign(m)
	switch {
	case err != nil || !foreign:
		return err
	case m.Called && p.alone.still.Load():
		p.host.BegunTwice(m.Peer)
	}
	return p.errOtherBootstrap(m.Peer)
}

func (p *process) errOtherBootstrap(peer NodeID) error {
	return errorf("%w: %w: the logs of members %x and %x are from different bootstraps",
		ErrRejected, ErrBegunTwice, uint64(p.config.ID), uint64(peer))
}

// isForeign reports whether the peer has a configuration that this member cannot have written. This member has been the
// only leader so far, and all its configurations list it with this data directory.
func (p *process) isForeign(m transport.Meeting) (bool, error) {
	self, own := p.host.Identity(), p.members.Configuration()
	who, err := m.Ask("")
	switch {
	case err != nil:
		return false, err
	case who.ClusterID != self.ClusterID || who.Member != 0 && who.Member != m.Peer:
		if m.Called {
			return false, errors.New("another server responds at its advertised address")
		}
		return false, nil // that server rejects the handshake, and gives the reason
	case who.At == 0:
		return false, nil // it is new
	}
	about, old := fmt.Sprintf("%s%x", byID, uint64(self.Member)), who.Member == 0
	if old { // 0.1.0 knows members by their addresses only
		listed, _ := own.Member(self.Member)
		about = listed.Address
	}
	known, err := m.Ask(about)
	switch {
	case err != nil || known.At == 0:
		return false, err
	case known.Member != self.Member:
		return !old, nil
	case known.Incarnation != 0:
		return known.Incarnation != self.Incarnation, nil
	}
	// Either the peer's cluster has added this member again, or it is this cluster before it recorded the incarnation.
	_, member := own.Member(m.Peer)
	return !member || known.At > own.Index, nil
}
