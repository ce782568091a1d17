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

// alone is what a process knows of having begun its cluster alone. It may have begun it a second time then, after the
// loss of its disk. So until there is another voter, it asks each peer first how that knows it (docs/adr/0020).
type alone struct {
	still   atomic.Bool
	changed chan struct{} // 1: the members of some group have changed
}

func (a *alone) notice(n host.Notice) {
	if n.Kind == host.NoticeMembers {
		select {
		case a.changed <- struct{}{}:
		default:
		}
	}
}

// awaitVoter ends the questions once the cluster has another voter. From then on no other cluster can stop this member.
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
		p.config.Logger.Warn("a file that is of no use any more cannot be removed", "error", err)
	}
}

// vet is transport.Config.Vet. It refuses peers whose cluster has this one's number and another beginning. If such a
// peer calls, it takes this server for one of its members, and this server stops. If it is called, the address may just
// be a wrong one.
func (p *process) vet(m transport.Meeting) error {
	if !p.alone.still.Load() {
		return nil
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
	return fmt.Errorf("%w: the logs of members %x and %x are not from the same beginning",
		ErrBegunTwice, uint64(p.config.ID), uint64(m.Peer))
}

// isForeign reports whether the peer has a configuration that this member cannot have written. This member has been the
// only leader so far, and is in all that it has written, with this data folder.
func (p *process) isForeign(m transport.Meeting) (bool, error) {
	self, own := p.host.Identity(), p.members.Configuration()
	who, err := m.Ask("")
	switch {
	case err != nil:
		return false, err
	case who.ClusterID != self.ClusterID || who.Member != 0 && who.Member != m.Peer:
		if m.Called {
			return false, errors.New("another server answers at the address that it gives")
		}
		return false, nil // that server refuses the hello, and says why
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
	// The peer's cluster has added this member again. Or it is this cluster, before the folder was written down.
	_, member := own.Member(m.Peer)
	return !member || known.At > own.Index, nil
}
