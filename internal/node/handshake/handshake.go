// Package handshake keeps two clusters with the same ID from exchanging messages (ADR 49). Before a connection, it
// queries the peer for its record, and acts on lineage.Compare. A member asks only while it has a reason:
//
//   - It has bootstrapped alone, and there is no other voter yet. It may have lost the disk of an earlier bootstrap.
//   - It meets another initial voter for the first time. A majority may have bootstrapped again while that was down.
//   - Its cluster still has its initial members, and an unknown peer dials it. Their hosts may have been reinstalled.
//   - It has no leader, and the peer rejects it.
package handshake

import (
	"cmp"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/errprefix"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// Member is the running member that a Guard protects.
type Member interface {
	State() State
	IsRejectedBy(peer raft.NodeID) bool
	// HasOtherKey reports whether a peer that has a leader rejects this member, because its configuration with this
	// index pins another key.
	HasOtherKey(m transport.Meeting, at raft.Index) bool
	// BootstrappedTwice and Supersede stop it, now and at all later starts. A witness is verified unless it lacks a key
	// that this member requires.
	BootstrappedTwice(witness raft.NodeID, isVerified bool)
	Supersede(witness raft.NodeID)
	// Lost reports that the cluster lists another data directory. An empty member stops, or asks to replace that.
	Lost(witness raft.NodeID)
}

// State is a member's state at one moment.
type State struct {
	lineage.Record
	Err         error // why it has stopped
	HasLog      bool
	IsReplacing bool // it waits to replace a lost data directory
	WasLost     bool // this process is or was replacing one
	IsYoung     bool // it has bootstrapped its cluster, and has not run for long since
}

// StateOf returns the state of a host, without what only its process knows. members is the group that lists the
// cluster's members.
func StateOf(h *host.Host, members *host.Group) State {
	s, id := members.Status(), h.Identity()
	return State{
		Record: lineage.Record{
			Cluster: id.ClusterID, Member: id.Member, Incarnation: id.Incarnation, HasLeader: s.Leader != 0,
			// The status is published after the messages of a step, so a peer can have a later configuration than it.
			Membership: lineage.MembershipOf(members.Configuration()),
		},
		Err: h.Err(), HasLog: s.LastIndex > 0, IsReplacing: h.Replacing(),
	}
}

// Guard is safe for concurrent use.
type Guard struct {
	member    Member
	previous  []uint64
	migration lineage.Migration
	newUntil  time.Time // zero unless the log was empty at startup

	alone        atomic.Bool
	hasHadLeader atomic.Bool
	isLost       atomic.Bool                       // an unknown peer has listed another directory for this empty one
	unknownPeer  atomic.Pointer[transport.Meeting] // the last one that has dialed
	// unverified has the IDs of the voters that had no recorded incarnation at startup, and have not passed the check
	// since. The current configuration cannot be used instead: the leader records a survivor as soon as it dials.
	unverified sync.Map
}

// NewGuard returns the guard of a member that is about to connect, given its record.
func NewGuard(m Member, start lineage.Record) *Guard {
	g := &Guard{member: m, previous: start.Previous, migration: start.Migration}
	g.alone.Store(start.Alone)
	if !m.State().HasLog {
		g.newUntil = time.Now().Add(newDirectoryTime)
	}
	if len(start.Previous) > 0 || m.State().IsReplacing { // in neither case is this an empty directory that bootstraps
		return g
	}
	// A voter that this member has never met may be a survivor of an earlier bootstrap: see vetInitialVoter.
	for _, peer := range start.Membership.Members {
		if peer.Suffrage == raft.Voter && peer.Incarnation == 0 {
			g.unverified.Store(peer.ID, true)
		}
	}
	return g
}

// NotAlone reports that the cluster has another voter. After that, no other cluster can stop this member.
func (g *Guard) NotAlone() { g.alone.Store(false) }

// Vet implements transport.Config.Vet.
func (g *Guard) Vet(pending transport.Meeting) error {
	m := g.meet(pending)
	if g.alone.Load() {
		return g.vetAlone(m)
	}
	if err := g.vetUnknownPeer(m); err != nil {
		return err
	}
	if err := g.vetWhileLost(m); err != nil {
		return err
	}
	if _, unverified := g.unverified.Load(m.Peer); unverified && !g.member.State().IsReplacing {
		if err := g.vetMigration(m); err != nil {
			return err
		}
		if err := g.vetInitialVoter(m); err != nil {
			return err
		}
	}
	return g.vetRejection(m)
}

// meeting is one check of a peer.
type meeting struct {
	transport.Meeting
	// describe asks the peer at its first call. It fails for a server whose member does not run.
	describe func() (lineage.Description, error)
}

func (g *Guard) meet(m transport.Meeting) meeting {
	return meeting{m, sync.OnceValues(func() (lineage.Description, error) {
		return peerquery.Peer(m.Ask).DescribeRunning(g.member.State().Record)
	})}
}

// stateOf asks whether the peer has a leader, and a connection to a member's directory. It returns zero if the peer no
// longer lists that directory, or is catching up. A description shows neither that nor the connection.
func (m meeting) stateOf(listed raft.Member, cluster uint64) peerquery.ReplacementState {
	a, _ := peerquery.Peer(m.Ask).Replace(peerquery.Replace{Member: listed.ID, Cluster: cluster})
	if a.Incarnation != listed.Incarnation {
		return peerquery.NotListed
	}
	return a.State
}

// state adds what the guard knows to the member's state.
func (g *Guard) state() State {
	s := g.member.State()
	s.Previous, s.Migration, s.Alone = g.previous, g.migration, g.alone.Load()
	return s
}

// gather returns both sides' records. It reads its own last: an earlier state could lack a configuration that the peer
// has received from this very member.
func (g *Guard) gather(m meeting) (own State, peer lineage.Record, err error) {
	d, err := m.describe()
	//mutant:earlier handshake-reads-own-state-first
	own = g.state()
	return own, d.RecordFor(own.Record), err
}

// isMember reports whether a peer's responses may stop this member. With authentication, those of any process must not.
func isMember(m meeting) bool { return m.IsMember == nil || m.IsMember() }

// yield stops this member, because the peer is from an earlier bootstrap. A second bootstrap knows no key of the first.
// So a cluster believes any server while it is young, and has its initial members.
func (g *Guard) yield(m meeting, own State) {
	//mutant:true 1 unknown-peer-stops-an-established-cluster
	//mutant:true 3 unknown-peer-stops-a-grown-cluster
	needsNoKey := own.IsYoung && own.HasLog && own.IsInitialCluster()
	isVerified := isMember(m)
	//mutant:true 1 any-server-stops-a-sole-member
	if isVerified || needsNoKey {
		g.member.BootstrappedTwice(m.Peer, isVerified)
	}
}

func isExpected(m meeting, own State, peer lineage.Record) bool {
	return peer.Cluster == own.Cluster && peer.Member == m.Peer
}

// vetAlone stops this member if a peer from another bootstrap has dialed, and so considers it a member. If this member
// has dialed, the address may just be wrong.
func (g *Guard) vetAlone(m meeting) error {
	if err := g.member.State().Err; err != nil {
		return err
	}
	own, peer, err := g.gather(m)
	own.Alone, peer.Member = true, cmp.Or(peer.Member, m.Peer)
	switch {
	case err != nil:
		return err
	case !isExpected(m, own, peer) && m.Called:
		return errors.New("another server responds at its advertised address")
	case !isExpected(m, own, peer):
		return nil // that server rejects the handshake, and gives the reason
	case !lineage.Compare(own.Record, peer).Proves(lineage.OtherBootstrap):
		return nil
	case m.Called && g.alone.Load():
		g.yield(m, own)
	}
	return errOtherBootstrap(own.Member, m.Peer)
}

// vetMigration rejects a peer from another migration of the same etcd cluster. A member that has no state yet would
// otherwise take that peer's.
func (g *Guard) vetMigration(m meeting) error {
	if g.migration.Index == 0 {
		return nil
	}
	peer, err := m.describe()
	result := lineage.Compare(lineage.Record{Migration: g.migration}, lineage.Record{Migration: peer.Migration})
	switch own := g.member.State(); {
	case err != nil && !own.HasLog:
		return err
	case result.Is(lineage.OtherBootstrap):
		return errOtherBootstrap(own.Member, m.Peer)
	}
	return nil
}

// vetInitialVoter stops this member if the peer is a survivor of an earlier bootstrap.
func (g *Guard) vetInitialVoter(m meeting) error {
	own, peer, err := g.gather(m)
	own.FirstMeeting = true
	hasBootstrapped := own.HasBootstrappedWithout(lineage.Record{Member: m.Peer, Incarnation: peer.Incarnation})
	switch {
	case err != nil && hasBootstrapped && !m.Called:
		return err // the survivor may start between the query and the dial
	case err != nil || !isExpected(m, own, peer):
		return nil // the handshake reports what is wrong
	case !peer.Disowns(own.Record):
		if isMember(m) {
			g.unverified.Delete(m.Peer)
		}
		return nil
	case !hasBootstrapped || own.WasLost:
		return nil
	case g.migration.Index != 0: // this cluster was not bootstrapped empty: the peer has missed a restore
	case lineage.Compare(own.Record, peer).Proves(lineage.OtherBootstrap):
		g.yield(m, own)
	}
	return errOtherBootstrap(own.Member, m.Peer)
}

// vetRejection finds out why a peer rejects this member, which has a log but no leader. The cluster may list another
// directory for it, or the peer may have bootstrapped a second cluster.
func (g *Guard) vetRejection(m meeting) error {
	s := g.member.State()
	isStranded := s.HasLog && !s.HasLeader
	if m.Called || !isStranded || !g.member.IsRejectedBy(m.Peer) {
		return nil
	}
	own, peer, err := g.gather(m)
	switch result := lineage.Compare(own.Record, peer); {
	case err != nil || !isExpected(m, own, peer):
	case result.Is(lineage.OtherBootstrap):
		return errOtherBootstrap(own.Member, m.Peer)
	case !own.IsReplacing && g.isSuperseded(m, own, peer) && isMember(m):
		//mutant:skip superseded-directory-waits
		g.member.Supersede(m.Peer)
	}
	return nil
}

// isSuperseded reports whether the cluster lists this member, but with another incarnation or another key. The peer
// needs a leader, without which its configuration may never be committed.
func (g *Guard) isSuperseded(m meeting, own State, peer lineage.Record) bool {
	listed, _ := peer.Membership.Member(own.Member)
	if listed.Incarnation == own.Incarnation {
		//mutant:true 1 outdated-peer-supersedes-a-key
		return peer.Membership.Index >= own.Membership.Index && g.member.HasOtherKey(m.Meeting, peer.Membership.Index)
	}
	hasOtherDirectory := lineage.Compare(own.Record, peer).Is(lineage.Superseded) || own.HasStartedTooLate(peer)
	return hasOtherDirectory && m.stateOf(listed, own.Cluster).HasQuorum()
}

var errAwaitsReplacement = errors.New("this member has lost its data directory, and waits for a cluster that lists it")

func errOtherBootstrap(self, peer raft.NodeID) error {
	return condition.New(condition.SecondCluster,
		errprefix.Errorf("%w: %w: there are two clusters: the logs of members %x and %x are from different bootstraps",
			transport.ErrRejected, host.ErrDuplicateBootstrap, uint64(self), uint64(peer)),
		remedy.Join(
			remedy.Do(remedy.KeepDirectory, "Keep all data directories, "),
			remedy.Do(remedy.MountAllVolumes, "and check that every member has its volume mounted")))
}
