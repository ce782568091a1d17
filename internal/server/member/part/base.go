// Package part has what every part of a member is given: the settings, the Raft node, the store, the View of the
// cluster, and the gRPC connections to the other members.
package part

import (
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/server/audit"
	"github.com/balsa-raft/balsa/internal/server/metrics"
	"github.com/balsa-raft/balsa/internal/server/platform"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs"
)

// Base is embedded by each part of a member. All share one, and nothing changes it. A part's own fields list the other
// parts that it uses.
type Base struct {
	Setup
	Node  Node
	Store Store
	View  *View
	Peers Peers
}

// Setup is what exists before the node does.
type Setup struct {
	*settings.Settings
	settings.Identity
	settings.Deps

	// MemberDir has the member's files. It is Dir or a subdirectory.
	MemberDir string
	// ClientURLs are AdvertiseClientURLs, or else the URLs of the listeners.
	ClientURLs []string

	Metrics *metrics.Metrics
	Health  *health.Signal // says whether this member or another one is degraded
	Disk    *platform.Disk
	Audit   *audit.Auditor // nil without an audit log
}

// Files returns the file system that contains MemberDir.
func (b *Base) Files() vfs.FS { return b.Env.DataFiles(b.UnsafeNoFsync) }

// Self returns what this member publishes.
func (b *Base) Self() kv.MemberAttributes {
	return kv.MemberAttributes{ID: b.ID, Name: b.Name, ClientURLs: b.ClientURLs}
}
