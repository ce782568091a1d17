// Package kv is a multi-version (MVCC) key-value store with etcd's semantics, implemented as a Balsa state machine.
// This is an advanced package: use it to replicate the store without the server.
//
// # Model
//
// The store counts revisions. An empty store is at revision 1. A command that changes something takes it to the
// next one, however many keys the command changes; a command that changes nothing leaves it. Each change of a key,
// put or delete, adds a version to the key's chain. The version of a delete is a tombstone. The changes of one
// revision are numbered from 0 in the order in which they were made; these numbers are their sub-revisions.
//
// A read sees the store as of a revision, the latest or an older one. Of each key it sees the newest version that
// is not newer than the revision, if that is no tombstone. A compaction at revision C forgets what no read at C or
// later sees, and from then on reads before C are refused. A tombstone exactly at C is kept until the next
// compaction, so that a watch that starts from C can still report the delete.
//
// A transaction is one command and one revision. First all its compares, also those of nested transactions, are
// decided on the state before it. Then everything that may be refused is checked. Then its operations run in
// order, and each sees what those before it did.
//
// # Leases
//
// A put attaches its key to a lease, or to none, until the next put of the key or its delete. The end of a lease
// deletes the keys that are attached to it at that moment. The store does not know when a lease is over, because
// the log has no clock. One member, the keeper of the leases, counts the time and revokes them. A
// KeepLeasesRequest says which member is the keeper. Commands that an earlier keeper still has under way are then
// refused.
//
// # Users
//
// Users, their roles, and whether authentication is on, are part of the store (package auth, Store.Auth). While it is
// on, a command says who asks for it (Command.Caller), and the store checks the rights when it executes the command:
// what was allowed when it was proposed may be forbidden by then. Reads are for the server to check. Passwords come as
// hashes, because to hash one takes longer than thousands of commands.
//
// # Determinism
//
// Members stay equal because apply depends on nothing but the commands and their order. A command that makes no
// sense is answered with an error, one of the sentinels of this package, and changes nothing. Apply never looks at
// Limits and Size, which may differ between members. How far a compaction has come in freeing memory differs too,
// but only Size shows it: the revision of the last CompactRequest, which is in the log, decides what is compacted.
// Bytes that are no known command stop the member (Command.UnmarshalBinary), because other members may understand
// them.
//
// # Concurrency
//
// Balsa calls Apply, from one goroutine at a time. Reads come from any goroutine. They share a lock that protects
// memory and nothing else: reads and long commands alike give it up after every few hundred keys. Consistency
// comes from the versions. What a command writes has a revision at which no reader looks until the command is
// done. A read that gives up the lock pins the revisions that it needs, so that none is freed under it.
//
// A snapshot is such a read, of everything. A Restore builds the new state beside the old one and then replaces it
// at once. Reads of the old state go on with it.
//
// # Ownership
//
// Apply copies what it keeps of a command. Keys in responses are copies. Values in responses are the store's own
// bytes, which never change and must not be changed.
//
// # Memory and disk
//
// New makes a store that has everything in memory. The replicated log makes it durable: when a member starts, the log
// is applied again, from its beginning or on top of a snapshot.
//
// Open opens a store whose keys are on a Disk, with all their versions. Package kv/disk has one. Such a store can be
// much larger than memory, and goes on at a start from what the disk has. Both kinds run the same code but for the
// files named ondisk*.go, parts.go and shown.go, and are tested against each other.
// Commands change what is pending, which only they see. At the end of a batch all of it is committed to the disk, with
// the place in the log, and then readers see it: keys, leases, users, alarms and members at once. They read the disk
// without the store's lock. A command that changes more than a few MiB is committed in parts, and is still atomic.
//
// # Responses
//
// A response is built only if somebody awaits it (balsa.Entry.Awaited). If that is a call of package server, it is
// charged to the call's memory as it is built (meter.go), and Store.Measure tells beforehand how much that will be. A
// charge that fails drops the response, and never changes what the command writes.
package kv
