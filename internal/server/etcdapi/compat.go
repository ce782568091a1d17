// Package etcdapi defines what etcd's clients see: errors, versions, member and cluster IDs, peer URLs and metadata
// keys. It converts between etcd's messages and those of the store. The server and the commands share it.
//
// The packages below it have the other services of the API, and the client's side of a connection.
package etcdapi

// EtcdVersion is the etcd version whose API is served. It has only numbers, because clients parse it.
const EtcdVersion = "3.7.3"

// ClusterVersion is EtcdVersion with patch level 0, which is how etcd reports the cluster and storage versions.
const ClusterVersion = "3.7.0"

// GRPCOverheadBytes is by how much a message may exceed MaxRequestBytes and still get etcd's error instead of gRPC's.
const GRPCOverheadBytes = 512 << 10

const (
	// DowngradeVersion is the only downgrade target that etcd accepts: the version before EtcdVersion.
	DowngradeVersion = "3.6"
	// ShortClusterVersion is the cluster version in Downgrade responses.
	ShortClusterVersion = "3.7"
)

// Brings names, in the plural, the features that a feature level enables. It is empty for an unknown level.
func Brings(level int) string {
	return map[int]string{2: "leases and alarms", 3: "users and roles", 4: "restores and recoveries"}[level]
}
