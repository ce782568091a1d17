// Package kv is the server's state machine: a multi-version (MVCC) key-value store with etcd's semantics, with its
// leases, users and alarms.
//
// # Model
//
// The store counts revisions. An empty store is at revision 1. A command that changes something increments the revision
// once, however many keys it changes; a command that changes nothing does not. Each put or delete adds a version to the
// key. The version of a delete is a tombstone. The changes of one revision are numbered from 0, in order; these
// numbers are their sub-revisions.
//
// A read sees the store as of a revision, the latest or an older one. For each key it sees the newest version at or
// before that revision, unless that is a tombstone. A compaction at revision C discards what no read at C or later can
// see, and reads before C are rejected from then on. A tombstone exactly at C is kept until the next compaction, so
// that a watch from C can still report the delete.
//
// A transaction is one command and one revision. First all its compares, including those of nested transactions, are
// evaluated on the state before it. Then everything that could be rejected is validated. Then its operations run in
// order, and each sees the effects of the earlier ones.
//
// # Leases
//
// A put attaches its key to a lease, or to none, until the key's next put or delete. Revoking a lease deletes the keys
// attached to it at that moment. The store does not know when a lease expires, because the log has no clock. One
// member, the primary lessor (the "keeper"), tracks the TTLs and revokes expired leases. A KeepLeasesRequest names that
// member. Commands that an earlier primary still has in flight are then rejected.
//
// # Users
//
// Users, their roles, and whether authentication is enabled are part of the store (package auth, Store.Auth). While it
// is enabled, each command names its caller (Command.Caller), and the store checks permissions when it applies the
// command, because they may have been revoked since it was proposed. The server checks reads. Passwords arrive as
// hashes, because hashing one takes longer than applying thousands of commands.
//
// # Determinism
//
// Members stay identical because apply depends only on the commands and their order. An invalid command gets one of
// this package's sentinel errors as its response, and changes nothing. Apply never reads Limits or Size, which may
// differ between members. The progress of a compaction in freeing space differs too, but only Size shows it: the
// revision of the last CompactRequest in the log determines what is compacted. A command that cannot be decoded stops
// the member (Command.UnmarshalBinary), because other members may understand it.
//
// Apply reports a digest of what each command has changed (digest.go), by which Balsa detects a member that diverges.
//
// # Storage
//
// The keys, with all their versions, are on a Disk, which package disk implements with Pebble. So a store can be much
// larger than memory, and resumes from the disk at startup. The rest of the state is small. It is in memory, and the
// disk has a copy (notes.go).
//
// The disk gets the changes in bulk, together with the applied index, and is synced before the log is compacted.
// Until then the log makes them durable. A command that changes more than a few MiB is written in parts, and is still
// atomic (parts.go).
//
// # Concurrency
//
// Balsa calls Apply from one goroutine at a time. Reads may come from any goroutine. They share a lock that protects
// only memory, and is released for disk I/O. Consistency comes from MVCC. Commands write at revisions that no
// reader sees until their batch is committed. A read that releases the lock pins the revisions that it needs, so that
// they are not freed under it.
//
// A snapshot is such a read, of everything. Restore builds the new state next to the old one, and then swaps it in
// atomically. Reads in progress finish on the old state.
//
// # Where to start
//
// The comments of these types state the invariants, each with an example:
//   - Store: the applied state and the visible state.
//   - view: how a read stays consistent without the lock. Pinned is a view that spans several calls.
//   - backend: the stages of a change on its way to the disk. Its parts are pending, backlog and recent.
//   - Loader: what a valid history is.
//
// # Ownership
//
// Apply copies what it retains of a command. Keys in responses are copies. Values in responses are the store's own
// bytes, which never change and must not be modified.
//
// # Responses
//
// A response is built only if a caller is waiting for it (balsa.Entry.Awaited). For a request of a client, the
// response is charged to the request's memory budget as it is built (meter.go), and Store.Measure predicts how much
// that will be. A failed charge drops the response, and so do reads far beyond the scan limit (work.go). That never
// changes what the command writes.
package kv
