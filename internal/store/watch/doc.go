// Package watch delivers a store's changes to the server's clients, each from a revision of its choice, in order and
// without gaps.
//
// # Streams are cursors
//
// The store keeps its history, and a Stream is a cursor into it. The write path knows nothing about watchers: it only
// appends to the history. Hub.Advance reads the new changes, and only marks the streams that have a matching watcher.
// Each stream then reads from its own cursor, as fast as its client consumes the responses. So a client that stops
// reading needs no memory for its backlog, and blocks no other client.
//
// The hub keeps one shared copy of the newest watched events, the tail. The synced watchers of a stream read it
// together. When the hub evicts an event that a watcher has not read, that watcher alone becomes unsynced, at that
// event's revision. The unsynced watchers of a stream take turns to read a window of their own keys' history from the
// store, unless another watcher has just read the same events. A watcher is synced again once the tail has all that it
// still needs.
//
// # Guarantees
//
// Each watcher receives every change of its keys from its start revision on, in order and exactly once. All changes of
// one revision come in one response, unless the watcher has asked for fragments. If a compaction discards changes that
// a watcher has not received, the watcher is cancelled and notified. The same happens at a revision that does not fit
// in memory: see Budget. A progress notification at revision R means that everything up to R has been delivered.
//
// # Concurrency
//
// Nothing in this package reads a clock, or blocks on anything but a lock or its turn to read the store. Any goroutine
// may use a Hub. A Stream belongs to one goroutine, which calls Next until it returns false, and then waits for Wake.
//
// Only the hub of a server starts goroutines. They read previous values (load.go) and the history of
// unsynced watchers (background.go), so that a synced watcher waits only for the reads of its own events.
package watch
