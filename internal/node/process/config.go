// Package process is the runtime behind balsa.Node and balsa.Host, as far as it needs no types of package balsa.
// A Process connects a host to a transport, responds to queries, detects peers that are down, publishes a new address,
// and replaces a lost data directory.
package process

import (
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// The first group of a process, whose configuration is the cluster's membership.
const (
	SoleGroup  raft.GroupID = 1         // of balsa.Open
	HostsGroup raft.GroupID = 1<<64 - 1 // of balsa.OpenHost; no other group can have this number
)

// GroupIDBits is the number of low bits of a group's number that are the application's ID.
const GroupIDBits = 48

// Config is the part of a balsa.Config that a Process uses, with its defaults filled in.
type Config struct {
	transport.Config // without the data directory's identity, and the callbacks that a Process implements

	FS              vfs.FS
	Dir             string
	InitialMembers  []raft.NodeID
	List            survey.List
	Addresses       map[raft.NodeID]string
	ElectionTimeout time.Duration
	AutoReplace     bool
	ManyGroups      bool
	IsTraced        bool
	Progress        func(host.Progress) // may be nil
	PeerKeys        *peerkey.Settings   // nil for a library
	// HeedsOtherClusters is as datadir.Youth.HeedsOtherClusters, for a directory that this start creates.
	HeedsOtherClusters bool
	// Bootstrap is nil if any majority of the initial members may bootstrap.
	Bootstrap *BootstrapConfig
	// OnPeer is called when a peer is down, and with a nil error when it is back.
	OnPeer func(raft.NodeID, error)
	// Archived and KnowsBackup respond to the peers' queries of those names.
	Archived    func(raft.GroupID, peerquery.ArchivedQuery) peerquery.Archived
	KnowsBackup func(raft.GroupID, peerquery.BackupQuery) bool
}
