package balsa

import (
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/raft"
)

// NodeID identifies a member. It must not change, and no other server may ever use it in the same cluster. Zero means
// no member.
//
// Errors, events and logs show member and cluster IDs in hexadecimal, as etcd does: ID 10 is "member a". Print an ID
// with NodeID.Hex or %x to match them. fmt.Sprint prints it in decimal, like any integer.
//
// Definition:
//
//	type NodeID uint64
//
//	func (NodeID) Hex() string
type NodeID = raft.NodeID

// Index is the position of an entry in the Raft log, from 1.
//
// Definition:
//
//	type Index uint64
type Index = raft.Index

// Term is a Raft election term. Each term has at most one leader.
//
// Definition:
//
//	type Term uint64
type Term = raft.Term

// GroupID identifies a Raft group of a Host. It ranges from 1 to GroupIDMax, and must never be reused.
//
// Definition:
//
//	type GroupID uint64
type GroupID = raft.GroupID

// GroupIDMax is the largest GroupID. The range is large enough for IDs that are hashes of names.
const GroupIDMax = node.GroupIDMax
