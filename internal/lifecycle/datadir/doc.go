// Package datadir defines the layout of a member's data directory. It has the names of the entries, and reads and
// writes the small metadata files. The WAL, the snapshots and the store have packages of their own.
//
// [Inspect] returns a [State]: all that a member knows of itself. [Table] has a row for each entry, and [Facts] takes
// anything new. [Install] is the only way to replace the member in a directory.
//
// The library must not start in a directory of etcd, or ignore a restore that was put beside a server's files. So this
// package also recognizes etcd's db (etcddb.go), and a server's placeholder for it (placeholder.go, inspect_server.go).
package datadir
