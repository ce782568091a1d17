// Package backup imports and exports a server's data. It saves a snapshot of a running server, reads the snapshots and
// data directories of etcd and Balsa, and writes snapshots that etcd can restore. Package restore makes a data
// directory of what it has read.
//
// # What it reads
//
// Read accepts a snapshot file from `etcdctl snapshot save` or `balsa snapshot save`, a bare etcd db file, or the data
// directory of a stopped etcd (3.4 to 3.7) or Balsa server. It loads all keys with their history, leases and revisions,
// and all users with their passwords and roles. Info.Hash is the source's HashKV, so that the copy can be verified.
//
// If etcd was killed, its last writes are only in its WAL. Read applies them as etcd would. A single directory does not
// show which of the last entries were committed, so Read applies all of them, as a member that continues alone would.
// These may include a few that were not acknowledged to clients. No acknowledged write is missing if the directory
// belongs to the member with the longest log. For a cluster of several members, prefer a snapshot of the running
// cluster.
//
// # What it writes
//
// WriteEtcd writes a db file in the format of etcd 3.6 and 3.7. `etcdutl snapshot restore` creates a member from it.
package backup
