// Package peerquery has the queries that servers send to a peer port, outside Raft. Peer is the asking side, and
// Responder the other. forms.go has the encoding of both, which all releases share.
package peerquery

import (
	"context"
	"errors"
	"io"

	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// Peer sends an encoded query to one address. Any server may respond there. After an error, its methods return zero.
type Peer func(form string) (wire.Answer, error)

// Transport is a transport.Transport, or its Config or TLS.
type Transport interface {
	Ask(ctx context.Context, address, form string) (wire.Answer, error)
}

// At returns the peer at an address.
func At(ctx context.Context, t Transport, address string) Peer {
	return func(form string) (wire.Answer, error) { return t.Ask(ctx, address, form) }
}

// Reply is the result of the queries at one address.
type Reply[T any] struct {
	Address string
	Value   T
	Err     error
}

// AskAll calls ask for all addresses concurrently. It returns the replies in the order of their arrival.
func AskAll[T any](addresses []string, ask func(address string) (T, error)) (all []Reply[T]) {
	replies := make(chan Reply[T], len(addresses))
	for _, address := range addresses {
		go func() {
			value, err := ask(address)
			replies <- Reply[T]{address, value, err}
		}()
	}
	for range addresses {
		all = append(all, <-replies)
	}
	return all
}

// IsWaiting reports whether a query failed because the server has not started its member. Such a server closes the
// connection, because all releases would mistake a response for a running member's. A TCP proxy in front of a stopped
// server does the same.
func IsWaiting(err error) bool { return errors.Is(err, io.EOF) }

// Responder is a running member. Its methods serve those of Peer with the same names. It leaves the cluster ID to the
// transport.
type Responder interface {
	Identify() Lookup
	FindID(raft.NodeID) Lookup
	FindAddress(string) Lookup
	FindConnected(address string) Lookup
	FindKey(peerkey.Key) Pin
	CommandVersion(raft.GroupID) (version uint32, isStarted bool)
	HasEntries(raft.GroupID) bool
	DoubtsBootstrap() bool
	SessionSupport() SessionSupport
	Replace(Replace) Replacement
	NextGroup(member raft.NodeID, after raft.GroupID) Group
	Archived(raft.GroupID, ArchivedQuery) Archived
	KnowsBackup(raft.GroupID, BackupQuery) bool
	Migration() (_ lineage.Migration, isMigrated bool)
}

// Lookup is a member, according to the peer's configuration.
type Lookup = lineage.Lookup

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

// HasQuorum reports whether the peer has a leader, or is connected to the directory that a leader has recorded.
func (s ReplacementState) HasQuorum() bool { return s > NoLeader }

// Group is a group that lists a member.
type Group struct {
	Group     raft.GroupID // zero if there is none
	LearnerAt raft.Index   // the index of its configuration, if the member is a learner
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

// Restore is the state of an empty server that waits for an automatic restore, or for a bootstrap.
type Restore struct {
	Member   raft.NodeID
	Prepared uint64 // the cluster ID that it has staged, or zero
	Archive  ArchiveState
	// Bootstraps is the ID of the cluster that it is ready to bootstrap, or zero if it may yet restore.
	Bootstraps uint64
}

// ArchiveState is what a server has found in the backup archive.
type ArchiveState uint64
