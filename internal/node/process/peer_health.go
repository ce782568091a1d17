package process

import (
	"errors"
	"fmt"
	"time"

	"github.com/balsa-raft/balsa/internal/base/errprefix"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/raft"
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
func (p *Process) watchPeers() {
	var peers map[raft.NodeID]peerHealth
	for disconnected := false; ; {
		if !disconnected && p.failure() != nil {
			p.Transport.Recheck() // see admit
			disconnected = true
		}
		peers = p.checkPeers(peers)
		if !wakeup.Wait(p.Ctx, p.CheckInterval()) {
			return
		}
	}
}

// CheckInterval is the time between two checks of the peers. It is rounded down, so that the checks coincide with other
// periodic work.
func (p *Process) CheckInterval() time.Duration {
	return max(peerCheckInterval, (p.config.ElectionTimeout / 4).Truncate(peerCheckInterval))
}

func (p *Process) checkPeers(last map[raft.NodeID]peerHealth) map[raft.NodeID]peerHealth {
	next := map[raft.NodeID]peerHealth{}
	for _, peer := range p.Transport.Stats().Peers {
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

// IsDown reports whether a peer has been silent for an election timeout.
func (p *Process) IsDown(id raft.NodeID) bool {
	_, down := p.down.Load(id)
	return down
}

func (p *Process) setDown(peer transport.PeerStats, down bool) {
	if down == p.IsDown(peer.ID) {
		return
	}
	var cause error
	if down {
		since := "this member started"
		if !peer.LastContact.IsZero() {
			since = peer.LastContact.UTC().Format(time.RFC3339)
		}
		cause = fmt.Errorf("member %x at %s is down: no contact since %s", uint64(peer.ID), peer.Address, since)
		p.down.Store(peer.ID, nil)
	} else {
		p.down.Delete(peer.ID)
	}
	p.config.OnPeer(peer.ID, cause)
}

// admit implements transport.Config.Admit. A failed member rejects its peers. Otherwise its keepalives would make it
// look healthy until the application closes it.
func (p *Process) admit(peer raft.NodeID, incarnation uint64) error {
	//mutant:later failed-member-hides-a-lost-disk
	if err := p.Host.Admit(peer, incarnation); err != nil { // first, because it stops a peer that has lost its disk
		return err
	}
	if err := p.failure(); err != nil {
		return errprefix.Errorf("%w: member %x has stopped: %v", transport.ErrUnknownSender, uint64(p.config.ID), err)
	}
	return nil
}

// failure returns the error with which all groups of this process have failed, or nil.
func (p *Process) failure() error {
	err := p.Members.Err()
	if p.config.ManyGroups { // the groups of a removed host still have to learn of their own removal
		err = p.Host.Err()
	}
	if !errors.Is(err, host.ErrFailed) {
		return nil
	}
	return err
}
