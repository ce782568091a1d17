// Package watch delivers a store's changes to clients, each from a revision of its choice, in order and without gaps.
// This package is an implementation detail: it serves package server. Its API is kept compatible, but is not extended.
//
// # A cursor, not a queue
//
// The store keeps its history, and a Stream is a cursor into it. The writer of the store does not know who watches:
// it writes history and goes on. Hub.Advance looks at what is new, and only marks the streams that have a watcher
// for it. A stream then reads from its own cursor on, as fast as its client takes what it is given. So a client
// that stops reading takes no memory for what it misses, and holds up no other client.
//
// The hub keeps the newest events for which a client waits, once for all. A stream that lags further reads
// the store, unless another one has just read the same. The watchers of a stream share the events that it has read.
//
// # What is promised
//
// Each watcher receives every change of its keys from its first revision on, in order and once. All changes of one
// revision come in one response, unless the watcher has asked for fragments. If a compaction forgets changes that
// a watcher has not received, the watcher is cancelled and notified. It ends in the same way at a revision that does
// not fit in memory: see Budget. Progress at revision R says that everything up to R has been delivered.
//
// # Who calls what
//
// Nothing in this package starts a goroutine, reads a clock, or waits for anything but a lock or its turn to read the
// store. All goroutines may use a Hub. A Stream belongs to one goroutine, which calls Next until there is nothing more,
// and then waits for Wake.
package watch
