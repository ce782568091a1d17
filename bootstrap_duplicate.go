package balsa

import (
	"errors"
	"slices"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/lineage"
	"github.com/balsa-raft/balsa/internal/lifecycle/stamp"
	"github.com/balsa-raft/balsa/internal/node/handshake"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport"
)

// guarded implements handshake.Member.
type guarded struct{ *process }

func (p guarded) State() handshake.State {
	s := handshake.StateOf(p.host, p.members)
	s.WasLost = p.replacer.lost.Load()
	return s
}

func (p guarded) IsRejectedBy(id raft.NodeID) bool {
	return slices.ContainsFunc(p.transport.Stats().Peers, func(peer transport.PeerStats) bool {
		return peer.ID == id && errors.Is(peer.LastErr, transport.ErrRejected)
	})
}

func (p guarded) BegunTwice(witness raft.NodeID) { p.host.BegunTwice(witness) }
func (p guarded) Supersede(witness raft.NodeID)  { p.directories().Supersede(witness) }

func (p *process) directories() stamp.Directories { return stamp.TrackerOf(p.host).(stamp.Directories) }

func (p *process) newGuard(alone bool) *handshake.Guard {
	dir, _ := datadir.Inspect(p.stage, p.config.Dir) // the host has already inspected it successfully
	return handshake.NewGuard(guarded{p}, lineage.Record{
		Previous: p.host.Former(), Migration: dir.Record().Migration, Alone: alone,
		Membership: lineage.MembershipOf(p.members.Configuration()),
	})
}

// vet implements transport.Config.Vet.
func (p *process) vet(m transport.Meeting) error {
	p.replacer.recordInbound(m)
	return p.guard.Vet(m)
}

func (p *process) signalMembersChanged(n host.Notice) {
	if n.Kind == host.NoticeMembers {
		select {
		case p.membersChanged <- struct{}{}:
		default:
		}
	}
}

// awaitVoter ends the checks of a member that has bootstrapped alone, once the cluster has another voter.
func (p *process) awaitVoter() {
	isOther := func(m raft.Member) bool { return m.ID != p.config.ID && m.Suffrage == raft.Voter }
	for !slices.ContainsFunc(p.members.Configuration().Members, isOther) {
		select {
		case <-p.membersChanged:
		case <-p.ctx.Done():
			return
		}
	}
	p.guard.NotAlone()
	if err := p.host.NotAlone(); err != nil {
		p.config.Logger.Warn("failed to remove the obsolete bootstrap marker file", "error", err)
	}
}
