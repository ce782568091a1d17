// Package backup imports and exports a cluster's data. It saves a snapshot of a running server, reads the snapshots and
// data directories of etcd and Balsa, and writes snapshots that etcd can restore. This package is an implementation
// detail: it serves the balsa command and the server. Its API is kept compatible, but is not extended.
//
// # What it reads
//
// Read takes a file that `etcdctl snapshot save` or `balsa snapshot save` has made, the bare db file of an etcd,
// or the data directory of a stopped etcd, of the versions 3.4 to 3.7. It also takes the data directory of a stopped
// Balsa. All keys come with their history, leases and revisions, and
// users with their passwords and roles. Info.Hash is what HashKV returns at the source,
// so that the copy can be proved equal.
//
// If an etcd was killed, its last writes are only in its log. Read applies them as etcd would. One directory cannot
// show which of the last entries were committed. So Read takes all entries of the log, as a
// member that goes on alone would. These may be a few more than were acknowledged to clients. They are never fewer if
// the directory belongs to the member with the longest log. For a cluster of several members, it is better to take a
// snapshot while it runs.
//
// # What it writes
//
// WriteEtcd writes the file in which etcd 3.6 and 3.7 keep their data. `etcdutl snapshot restore` makes a member
// from it.
//
// Restore writes what was read into the data directory of a member of a new cluster. `balsa snapshot restore` is this
// package with flags.
package backup
