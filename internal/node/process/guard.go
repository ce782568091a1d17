package process

import (
	"errors"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/node/handshake"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/stamp"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// guarded implements handshake.Member.
type guarded struct{ *Process }

func (p guarded) State() handshake.State {
	s := handshake.StateOf(p.Host, p.Members)
	s.WasLost, s.IsYoung = p.replacer.lost.Load(), p.youth.left.Load() > 0
	s.HeedsOtherClusters = s.IsYoung && p.youth.heedsOtherClusters
	return s
}

func (p guarded) IsRejectedBy(id raft.NodeID) bool {
	return errors.Is(p.lastErrorOf(id), transport.ErrRejected)
}

func (p guarded) HasOtherKey(m transport.Meeting, at raft.Index) bool {
	// A member whose key is only not pinned yet gets another rejection.
	rejectsDirectory := condition.Of(p.lastErrorOf(m.Peer)) == condition.RejectsDirectory
	return p.keys != nil && rejectsDirectory && p.keys.IsUnpinnedAt(m.Ask, at)
}

// lastErrorOf returns why the last dial of a peer has failed, or why its last connection has ended.
func (p *Process) lastErrorOf(id raft.NodeID) error {
	for _, peer := range p.Transport.Stats().Peers {
		if peer.ID == id {
			return peer.LastErr
		}
	}
	return nil
}

func (p guarded) BootstrappedTwice(witness raft.NodeID, isVerified bool) {
	// First, or a crash could leave a directory that joins another cluster by itself.
	if !isVerified {
		p.recordOrWarn(func(f *datadir.Facts) { f.HasUnverifiedWitness = true })
	}
	p.Host.BootstrappedTwice(witness)
}

func (p guarded) Supersede(witness raft.NodeID) { p.Directories().Supersede(witness) }

func (p guarded) Lost(witness raft.NodeID) {
	p.Host.Rejected(witness, wire.WrongIncarnation, "it lists another data directory")
}

// Directories returns the host's record of unusable data directories.
func (p *Process) Directories() stamp.Directories { return p.Host.Directories() }

func (p *Process) newGuard() *handshake.Guard {
	dir, _ := datadir.Inspect(p.stage, p.config.Dir) // the host has already inspected it successfully
	p.migration = dir.Record().Migration
	p.isMigrated = dir.BlocksEtcd || p.migration.Index != 0
	return handshake.NewGuard(guarded{p}, lineage.Record{
		Previous: p.Host.PreviousIDs(), Migration: p.migration, Alone: p.bootstrappedAlone,
		Membership: lineage.MembershipOf(p.Members.Configuration()),
	})
}

// vet implements transport.Config.Vet.
func (p *Process) vet(m transport.Meeting) error {
	p.replacer.recordInbound(m)
	if p.BootstrapHold() == nil {
		return p.guard.Vet(m)
	}
	p.noteWitness(m)
	if p.bootstrappedAlone && p.BootstrapHold() != nil {
		// The guard would stop it for good, although it has not bootstrapped.
		return nil
	}
	return p.guard.Vet(m)
}

// vetMisdirected implements transport.Config.Misdirected.
func (p *Process) vetMisdirected(m transport.Meeting) {
	p.noteWitness(m)
	if m.IsForRelatedMember || (guarded{p}).State().HeedsOtherClusters {
		p.guard.VetMisdirected(m)
	}
}

// signalChange wakes reviewBootstrap, awaitVoter and the keyring.
func (p *Process) signalChange(n host.Notice) {
	if p.keys != nil && (n.Kind == host.NoticeMembers || n.Kind == host.NoticeLeader) {
		p.keys.Changed()
	}
	switch n.Kind {
	case host.NoticeMembers:
		signal(p.membersChanged)
		signal(p.reviewDue)
	case host.NoticeLeader:
		signal(p.reviewDue)
	}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// reviewBootstrap passes each change of the leader or the members to the guard.
func (p *Process) reviewBootstrap() {
	for {
		select {
		case <-p.reviewDue:
			p.guard.Review()
		case <-p.Ctx.Done():
			return
		}
	}
}

// awaitVoter ends the checks of a member that has bootstrapped alone, once the cluster has another voter.
func (p *Process) awaitVoter() {
	isOther := func(m raft.Member) bool { return m.ID != p.config.ID && m.Suffrage == raft.Voter }
	for !slices.ContainsFunc(p.Members.Configuration().Members, isOther) {
		select {
		case <-p.membersChanged:
		case <-p.Ctx.Done():
			return
		}
	}
	p.guard.NotAlone()
	if err := p.Host.NotAlone(); err != nil {
		p.config.Logger.Warn("failed to remove the obsolete bootstrap marker file", "error", err)
	}
}
