package peerquery

import (
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// Responder is a running member. Its methods serve those of Peer with the same names.
type Responder interface {
	Describe() lineage.Description
	FindAddress(string) Lookup
	FindConnected(address string) Lookup
	FindKey(peerkey.Key) Pin
	CommandVersion(raft.GroupID) (version uint32, isStarted bool)
	HasEntries(raft.GroupID) bool
	Replace(Replace) Replacement
	NextGroup(member raft.NodeID, after raft.GroupID) Group
	Archived(raft.GroupID, ArchivedQuery) Archived
	KnowsBackup(raft.GroupID, BackupQuery) bool
}

// methods are all calls. Their names, and those of the fields of their arguments and results, are on the wire.
var methods = []handler{
	describeMethod, addressMethod, connectedMethod, keyMethod, versionMethod, entriesMethod, replaceMethod,
	nextGroupMethod, archivedMethod, backupMethod,
}

var (
	addressMethod   = method[string, Lookup]{"address", Responder.FindAddress}
	connectedMethod = method[string, Lookup]{"connected", Responder.FindConnected}
	entriesMethod   = method[raft.GroupID, bool]{"entries", Responder.HasEntries}
	replaceMethod   = method[Replace, Replacement]{"replace", Responder.Replace}

	keyMethod = method[string, Pin]{"key", func(r Responder, key string) Pin { return r.FindKey(peerkey.Parse(key)) }}

	versionMethod = method[raft.GroupID, commandVersion]{"version", func(r Responder, g raft.GroupID) commandVersion {
		version, isStarted := r.CommandVersion(g)
		return commandVersion{version, isStarted}
	}}
	nextGroupMethod = method[inGroup[raft.NodeID], Group]{
		"next-group", func(r Responder, q inGroup[raft.NodeID]) Group { return r.NextGroup(q.Query, q.Group) },
	}
	archivedMethod = method[inGroup[ArchivedQuery], Archived]{
		"archived", func(r Responder, q inGroup[ArchivedQuery]) Archived { return r.Archived(q.Group, q.Query) },
	}
	backupMethod = method[inGroup[BackupQuery], bool]{
		"backup", func(r Responder, q inGroup[BackupQuery]) bool { return r.KnowsBackup(q.Group, q.Query) },
	}
)

// inGroup is an argument that concerns one group.
type inGroup[Q any] struct {
	Group raft.GroupID
	Query Q
}

// FindAddress looks up the member that is listed at an address, or that the peer's settings place there. For "" it
// returns the peer itself.
func (p Peer) FindAddress(address string) (Lookup, error) {
	if address == "" {
		return p.Identify()
	}
	l, from, err := addressMethod.call(p, address)
	if err == errRelease08 {
		return release08(p).lookup(address)
	}
	l.Cluster = from.Cluster
	return l, err
}

// FindConnected looks up the member to which the peer is connected at an address.
func (p Peer) FindConnected(address string) (Lookup, error) {
	l, from, err := connectedMethod.call(p, address)
	if err == errRelease08 {
		return release08(p).findConnected(address)
	}
	l.Cluster = from.Cluster
	return l, err
}

// Pin is what a peer knows about a key.
type Pin struct {
	Cluster uint64
	Member  raft.NodeID // for which its configuration pins the key, or zero
	Version raft.Index  // the index of that configuration

	HasKeys    bool // false for a library; 0.8.0 pins no key for such a peer
	IsRequired bool // it requires keys of peers that have no verified certificate
	IsPinned   bool // its configuration pins its own key, so it is not replaying an ancient one
	HasLeader  bool
}

// FindKey looks up a key, which may be zero.
func (p Peer) FindKey(key peerkey.Key) (Pin, error) {
	pin, from, err := keyMethod.call(p, string(key))
	if err == errRelease08 {
		return release08(p).findKey(key)
	}
	pin.Cluster = from.Cluster
	return pin, err
}

type commandVersion struct {
	Version   uint32
	IsStarted bool
}

// CommandVersion returns the peer's ID, and the command version that it supports for a group. Both are zero if it has
// not started the group.
func (p Peer) CommandVersion(group raft.GroupID) (raft.NodeID, uint32, error) {
	v, from, err := versionMethod.call(p, group)
	switch {
	case err == errRelease08:
		return release08(p).commandVersion(group)
	case !v.IsStarted:
		return 0, 0, err
	}
	return from.Member, v.Version, nil
}

// HasEntries returns false only if the given member responds, and confirms that it has no entries of a group.
func (p Peer) HasEntries(cluster uint64, member raft.NodeID, group raft.GroupID) bool {
	has, from, err := entriesMethod.call(p, group)
	if err == errRelease08 {
		has, from = release08(p).hasEntries(group)
	}
	return has || from != server{true, cluster, member}
}

// Replace asks the leader to give a member a new incarnation. With incarnation zero it changes nothing.
type Replace struct {
	Member               raft.NodeID
	Cluster, Incarnation uint64
}

// Replacement is the response to Replace.
type Replacement struct {
	State       ReplacementState
	Incarnation uint64 // with which the peer lists the member
}

// ReplacementState is how far a replacement has got.
type ReplacementState uint64

// The states of a replacement.
const (
	NotListed ReplacementState = iota // or the peer is catching up
	NoLeader
	Pending   // there is a leader
	Connected // there is a connection to the member's listed incarnation
	Committed
)

// HasQuorum reports whether the peer has a leader, or is connected to the directory that a leader has recorded.
func (s ReplacementState) HasQuorum() bool { return s > NoLeader }

// Replace requests a replacement, or asks for its state. Only q.Member may send it: see Sender.
func (p Peer) Replace(q Replace) (Replacement, error) {
	r, from, err := replaceMethod.call(p, q)
	if err == errRelease08 {
		r, from.Cluster, err = release08(p).replace(q)
	}
	if from.Cluster != q.Cluster {
		return Replacement{}, err
	}
	return r, err
}

// Group is a group that lists a member.
type Group struct {
	Group     raft.GroupID // zero if there is none
	LearnerAt raft.Index   // the index of its configuration, if the member is a learner
}

// NextGroup returns the next higher group that lists a member of the cluster.
func (p Peer) NextGroup(cluster uint64, member raft.NodeID, after raft.GroupID) (Group, error) {
	g, from, err := nextGroupMethod.call(p, inGroup[raft.NodeID]{after, member})
	if err == errRelease08 {
		g, from.Cluster, err = release08(p).nextGroup(member, after)
	}
	if from.Cluster != cluster {
		return Group{}, err
	}
	return g, err
}

// ArchivedQuery is as archive.ProgressQuery.
type ArchivedQuery struct {
	History    uint64
	FullMicros int64
}

// Archived is as archive.Progress.
type Archived struct {
	Index   raft.Index
	Sum     uint32
	Writer  uint64
	Deletes bool
}

// Archived asks the leader of a group how far it has archived the log. Any other member returns zero.
func (p Peer) Archived(cluster uint64, group raft.GroupID, q ArchivedQuery) Archived {
	a, from, err := archivedMethod.call(p, inGroup[ArchivedQuery]{group, q})
	if err == errRelease08 {
		a, from.Cluster = release08(p).archived(group, q)
	}
	if from.Cluster != cluster || a.Index == 0 {
		return Archived{}
	}
	return a
}

// BackupQuery asks whether an archive has had a backup of a group.
type BackupQuery struct {
	Archive uint64 // a hash of its location
	IsKnown bool   // the sender knows that it has, so a peer that does not should ask in turn
}

// KnowsBackup reports whether a member of the cluster knows that the archive has had a backup. One of 0.8.0 never does.
func (p Peer) KnowsBackup(cluster uint64, group raft.GroupID, q BackupQuery) bool {
	knows, from, _ := backupMethod.call(p, inGroup[BackupQuery]{group, q})
	return knows && from.Cluster == cluster
}
