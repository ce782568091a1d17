package balsa

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/stamp"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport"
)

// soloBootstrap detects a duplicate bootstrap: a sole initial member that lost its disk and started a new cluster with
// the same ID. Until there is another voter, it asks each peer for its view of this member first (docs/adr/0032).
type soloBootstrap struct {
	active  atomic.Bool
	changed chan struct{} // capacity 1: signals a membership change in any group
}

func (a *soloBootstrap) onNotice(n host.Notice) {
	if n.Kind == host.NoticeMembers {
		select {
		case a.changed <- struct{}{}:
		default:
		}
	}
}

// awaitVoter disables the duplicate bootstrap check once the cluster has another voter. After that, no other cluster
// can stop this member.
func (p *process) awaitVoter() {
	isOther := func(m raft.Member) bool { return m.ID != p.config.ID && m.Suffrage == raft.Voter }
	for !slices.ContainsFunc(p.members.Configuration().Members, isOther) {
		select {
		case <-p.solo.changed:
		case <-p.ctx.Done():
			return
		}
	}
	p.solo.active.Store(false)
	if err := p.host.NotAlone(); err != nil {
		p.config.Logger.Warn("failed to remove the obsolete bootstrap marker file", "error", err)
	}
}

// vet implements transport.Config.Vet. It rejects a peer whose cluster has the same ID but was bootstrapped separately.
// If such a peer dialed, it considers this server one of its members, so this server stops. If this server dialed, the
// address may just be wrong.
func (p *process) vet(m transport.Meeting) error {
	p.replacer.recordInbound(m)
	if !p.solo.active.Load() {
		if err := p.vetInitialMember(m); err != nil {
			return err
		}
		return p.diagnoseRejection(m)
	}
	if err := p.host.Err(); err != nil {
		return err
	}
	foreign, err := p.isForeign(m)
	switch {
	case err != nil || !foreign:
		return err
	case m.Called && p.solo.active.Load():
		p.host.BegunTwice(m.Peer)
	}
	return p.errOtherBootstrap(m.Peer)
}

func (p *process) errOtherBootstrap(peer NodeID) error {
	return condition.New(condition.SecondCluster,
		errorf("%w: %w: there are two clusters: the logs of members %x and %x are from different bootstraps",
			ErrRejected, ErrDuplicateBootstrap, uint64(p.config.ID), uint64(peer)),
		"Keep all data directories, and check that every member has its volume mounted")
}

// isForeign reports whether the peer has a configuration that this member cannot have written. This member has been the
// only leader so far, and all its configurations list it with this data directory.
func (p *process) isForeign(m transport.Meeting) (bool, error) {
	self, own := p.host.Identity(), p.members.Configuration()
	peerInfo, err := m.Ask("")
	switch {
	case err != nil:
		return false, err
	case peerInfo.ClusterID != self.ClusterID || peerInfo.Member != 0 && peerInfo.Member != m.Peer:
		if m.Called {
			return false, errors.New("another server responds at its advertised address")
		}
		return false, nil // that server rejects the handshake, and gives the reason
	case peerInfo.At == 0:
		return false, nil // the peer has no configuration yet
	}
	query, legacy := fmt.Sprintf("%s%x", byID, uint64(self.Member)), peerInfo.Member == 0
	if legacy { // 0.1.0 can look up members only by address
		listed, _ := own.Member(self.Member)
		query = listed.Address
	}
	selfInfo, err := m.Ask(query)
	switch {
	case err != nil || selfInfo.At == 0:
		return false, err
	case selfInfo.Member != self.Member:
		return !legacy, nil
	case selfInfo.Incarnation != 0:
		return selfInfo.Incarnation != self.Incarnation, nil
	}
	// Either the peer's cluster has added this member again, or it is this cluster before it recorded the incarnation.
	_, member := own.Member(m.Peer)
	return !member || selfInfo.At > own.Index, nil
}

// If a majority of the initial members starts with empty directories while the others are down, it bootstraps a second
// cluster with the same ID. So an initial member queries each other one before their first connection. If that peer has
// a log that does not list this data directory, the log is from the first cluster (docs/adr/0032).

// unverifiedPeers is the set of initial voters that had no recorded incarnation at startup, and have not passed the
// check since. The current configuration cannot be used instead: the leader records a survivor as soon as it dials.
type unverifiedPeers struct {
	sync.Map
	origin datadir.Origin
}

func (p *process) initUnverified(members raft.Configuration) {
	if len(p.host.Former()) > 0 || p.host.Replacing() { // in neither case is this an empty directory that bootstraps
		return
	}
	dir, _ := datadir.Inspect(p.stage, p.config.Dir) // the host has already inspected it successfully
	p.unverified.origin = dir.Origin.OfEtcd()
	for _, m := range members.Members {
		if m.Suffrage == raft.Voter && m.Incarnation == 0 {
			p.unverified.Store(m.ID, true)
		}
	}
}

// vetInitialMember stops this member permanently if the peer is a survivor of an earlier bootstrap.
func (p *process) vetInitialMember(m transport.Meeting) error {
	if _, unverified := p.unverified.Load(m.Peer); !unverified || p.host.Replacing() {
		return nil
	}
	if err := p.vetOrigin(m); err != nil {
		return err
	}
	id := p.host.Identity()
	peerInfo, err := m.Ask("")
	selfInfo := peerInfo
	if err == nil && peerInfo.At > 0 {
		selfInfo, err = m.Ask(byID + id.Member.Hex())
	}
	s := p.members.Status()
	self, _ := s.Configuration.Member(id.Member)
	peer, _ := s.Configuration.Member(m.Peer)
	// After a membership change this directory may be a replacement that an outdated peer has not heard of.
	bootstrapped := self.Incarnation == id.Incarnation && peer.Suffrage == raft.Voter &&
		(peer.Incarnation == 0 || peer.Incarnation == peerInfo.Incarnation && s.Configuration.Change == 0)
	switch {
	case err != nil && bootstrapped && !m.Called:
		return err // the survivor may start between the query and the dial
	case err != nil || peerInfo.ClusterID != id.ClusterID || peerInfo.Member != m.Peer:
		return nil // the handshake reports what is wrong
	case selfInfo.At == 0 || selfInfo.Member == id.Member && !p.replacer.isOtherDir(selfInfo.Incarnation):
		p.unverified.Delete(m.Peer)
		return nil
	case !bootstrapped || p.replacer.lost.Load():
		return nil
	case p.unverified.origin.Index != 0: // this cluster was not bootstrapped empty: the peer has missed a restore
	case selfInfo.Member == id.Member || s.Leader != 0: // otherwise this member may just have been removed
		p.host.BegunTwice(m.Peer)
	}
	return p.errOtherBootstrap(m.Peer)
}

// vetOrigin rejects a peer from another migration of the same etcd cluster, such as one that has missed a rollback. A
// member that has no state yet would otherwise take that peer's.
func (p *process) vetOrigin(m transport.Meeting) error {
	own := p.unverified.origin
	if own.Index == 0 {
		return nil
	}
	switch theirs, _, err := datadir.AskOrigin(m.Ask); {
	case err != nil && p.members.Status().LastIndex == 0:
		return err
	case theirs.Index != 0 && theirs != own:
		return p.errOtherBootstrap(m.Peer)
	}
	return nil
}

// diagnoseRejection finds out why a peer rejects this member, which has a log but no leader. The data directory may
// have been replaced while its volume was not mounted, or the peer may have bootstrapped a second cluster.
func (p *process) diagnoseRejection(m transport.Meeting) error {
	s, id := p.members.Status(), p.host.Identity()
	rejects := func(peer transport.PeerStats) bool { return peer.ID == m.Peer && errors.Is(peer.LastErr, ErrRejected) }
	if m.Called || s.Leader != 0 || s.LastIndex == 0 || !slices.ContainsFunc(p.transport.Stats().Peers, rejects) {
		return nil
	}
	listed, _ := s.Configuration.Member(m.Peer)
	peerInfo, _ := m.Ask("") // after an error the result is zero, and the switch does nothing
	selfInfo, _ := m.Ask(byID + id.Member.Hex())
	switch {
	case peerInfo.ClusterID != id.ClusterID || peerInfo.Member != m.Peer || listed.Incarnation == 0:
	case selfInfo.At == 0 || selfInfo.Member != id.Member || selfInfo.Incarnation == id.Incarnation:
	case listed.Incarnation != peerInfo.Incarnation:
		return p.errOtherBootstrap(m.Peer)
	case selfInfo.Incarnation != 0 && selfInfo.At > s.Configuration.Index && !p.host.Replacing():
		// Without a leader, the peer's configuration may never be committed.
		a, _ := m.Ask(peerquery.Replace{Member: id.Member, Cluster: id.ClusterID}.String())
		if a.Incarnation == selfInfo.Incarnation && a.At > peerquery.NoLeader {
			//mutant:skip superseded-directory-waits
			p.directories().Supersede(m.Peer)
		}
	}
	return nil
}

func (p *process) directories() stamp.Directories { return stamp.TrackerOf(p.host).(stamp.Directories) }
