package balsa

import (
	"errors"
	"fmt"
	"time"

	"github.com/balsa-raft/balsa/internal/wakeup"
	"github.com/balsa-raft/balsa/transport"
)

const (
	peerCheckInterval = 100 * time.Millisecond
	// keepaliveSlack is added to the timeout of a peer that is still connected: an idle one is pinged twice per second.
	keepaliveSlack = time.Second
)

// peerHealth is the failure detector's state for one peer.
type peerHealth struct {
	memberSince time.Time // when the peer was first seen as a member
	suspect     bool      // it was overdue at the last check
}

// watchPeers is a failure detector on the transport's keepalives, so it works between followers and for idle groups.
func (p *process) watchPeers() {
	var peers map[NodeID]peerHealth
	for disconnected := false; ; {
		if !disconnected && p.failure() != nil {
			p.transport.Recheck() // see admit
			disconnected = true
		}
		peers = p.checkPeers(peers)
		if !wakeup.Wait(p.ctx, max(peerCheckInterval, p.config.ElectionTimeout/4)) {
			return
		}
	}
}

func (p *process) checkPeers(last map[NodeID]peerHealth) map[NodeID]peerHealth {
	next := map[NodeID]peerHealth{}
	for _, peer := range p.transport.Stats().Peers {
		if peer.Guest {
			continue
		}
		h, ok := last[peer.ID]
		if !ok {
			h.memberSince = time.Now()
		}
		timeout := p.config.ElectionTimeout
		if peer.Connected {
			timeout += keepaliveSlack
		}
		overdue := min(time.Since(h.memberSince), time.Since(peer.LastContact)) > timeout
		// It takes two checks, or a member that was paused itself would report all of its peers.
		p.setDown(peer, overdue && h.suspect)
		next[peer.ID] = peerHealth{h.memberSince, overdue}
	}
	for id := range last {
		if _, ok := next[id]; !ok {
			p.down.Delete(id)
		}
	}
	return next
}

func (p *process) isDown(id NodeID) bool {
	_, down := p.down.Load(id)
	return down
}

func (p *process) setDown(peer transport.PeerStats, down bool) {
	if down == p.isDown(peer.ID) {
		return
	}
	e := Event{Kind: EventPeer, Peer: peer.ID}
	if down {
		since := "this member started"
		if !peer.LastContact.IsZero() {
			since = peer.LastContact.UTC().Format(time.RFC3339)
		}
		e.Err = fmt.Errorf("member %x at %s is down: no contact since %s", uint64(peer.ID), peer.Address, since)
		p.down.Store(peer.ID, nil)
	} else {
		p.down.Delete(peer.ID)
	}
	for _, id := range p.feed.groups() {
		if g := p.host.Group(id); g != nil {
			if _, ok := g.Configuration().Member(peer.ID); ok {
				s := g.Status()
				e.Term, e.Leader = s.Term, s.Leader
				p.feed.send(id, e)
			}
		}
	}
}

// admit implements transport.Config.Admit. A failed member rejects its peers. Otherwise its keepalives would make it
// look healthy until the application closes it.
func (p *process) admit(peer NodeID, incarnation uint64) error {
	if err := p.host.Admit(peer, incarnation); err != nil { // first, because it stops a peer that has lost its disk
		return err
	}
	if err := p.failure(); err != nil {
		return errorf("%w: member %x has stopped: %v", transport.ErrUnknownSender, uint64(p.config.ID), err)
	}
	return nil
}

// failure returns the error with which all groups of this process have failed, or nil.
func (p *process) failure() error {
	err := p.members.Err()
	if p.config.manyGroups { // the groups of a removed host still have to learn of their own removal
		err = p.host.Err()
	}
	if !errors.Is(err, ErrFailed) {
		return nil
	}
	return err
}
