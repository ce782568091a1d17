// Package etcdapi defines what etcd's clients see: error values, versions, member and cluster IDs, peer URLs, metadata
// keys, and the conversion of store responses to etcd's messages.
package etcdapi

// EtcdVersion is the version of etcd whose API this package answers. It has only numbers, because clients parse
// it.
const EtcdVersion = "3.7.3"

// ClusterVersion is EtcdVersion without its patch level, as etcd reports the versions of the cluster and the
// storage.
const ClusterVersion = "3.7.0"

// GRPCOverheadBytes is by how much a message may exceed MaxRequestBytes and still be answered with etcd's
// error instead of gRPC's.
const GRPCOverheadBytes = 512 << 10

// A cluster can go back to 0.1.0 as long as its store has level 1 (see levels). 0.2.0 reads all levels. A downgrade
// that is enabled holds the cluster at level 1: the member then reports that it supports no more.
//
// The hold cannot be in the store, where 0.1.0 could not read it. Each member keeps it in its DowngradeFile, and one
// member that has it is enough. Members adopt it from each other. So it reaches members that ran 0.1.0 when it was
// enabled, and it outlives members of 0.2.0, which keep it in memory only.

const (
	// DowngradeVersion is what etcd's tools call 0.1.0: the version of etcd before EtcdVersion.
	DowngradeVersion = "3.6"
	// ShortClusterVersion is the cluster's version in the answers to Downgrade.
	ShortClusterVersion = "3.7"
)

// A member stops at a command that it cannot read. So a command enters the log only if the members support its feature
// level (kv.Command.Level). The store records the highest level that it has applied. Up to that level no member is
// asked, and a quorum is enough.
//
// Members raise the level themselves, so that no client has to wait for a member that is down:
//
//   - A new or restored cluster records it with the first command that a member publishes. A quorum must confirm the
//     level, and no member may object. Members that do not respond are not waited for.
//   - Any other cluster records it once all members that have ever started confirm it in one survey. An earlier
//     response does not count: a member that is down may be on its way back to 0.1.0, or have a downgrade enabled.

// Brings says in the plural what clients can use once every member understands a level. It is empty for a level
// that this version does not know.
func Brings(level int) string {
	return map[int]string{2: "leases and alarms", 3: "users and roles"}[level]
}
