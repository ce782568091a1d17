package node

import "github.com/balsa-raft/balsa/raft"

type (
	NodeID  = raft.NodeID
	GroupID = raft.GroupID
	Index   = raft.Index
	Term    = raft.Term
)
