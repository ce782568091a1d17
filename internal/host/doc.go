// Package host is the runtime around the pure core, package raft. A Host is one member, and drives all groups of that
// member over one WAL and one transport.
//
//	h, err := host.Open(config)               // locks the data directory and reads the WAL
//	h.Connect(transport)
//	h.Start()
//	g, err := h.Join(id, raftConfig, machine) // for each group, at any time, also before Connect
//	index, err := g.Do(ctx, proposal)         // returns when the command is applied
//	index, err = g.DoRead(ctx, level)         // returns when the state machine is fresh enough to be read
//	<-g.Leave().Done()                        // the group stops here; its data stays, and it can be joined again
//	err = h.Remove(id)                        // its data is deleted; it can still be joined again
//	err = h.Close()
//
// # Parts
//
// Eight parts do the work. Each has an inbox, to which the others add work, and a method Step, which processes it. No
// part touches what another one owns:
//
//	Shard        owns the Raft cores. It feeds them their inputs, and dispatches their Effects.
//	Writer       owns the tail of the WAL. It makes the appends of all groups durable with one write and one fsync.
//	Preparer     preallocates the next WAL segments, recycles old ones, and drives repairs.
//	Reader       reads old entries from the WAL for the local state machines.
//	Applier      owns the state machines. It applies committed entries, and completes their proposals.
//	Snapshotter  writes snapshots of the states that the applier has pinned.
//	Sender       sends old entries and snapshots to lagging members, with a rate limit.
//	Receiver     writes the snapshots that leaders send to this member.
//
// The scrubber has a goroutine but no inbox. It verifies files, and wakes the preparer if one is corrupt. Another
// such goroutine writes the files that nothing waits for (datadir_flush.go).
//
// A file's name says which goroutine runs it, and its receivers what it may touch:
//
//	shard*.go         the shard, and before that Join; Shard, and a shardGroup for each group
//	applier_*.go      the worker that applies a group, and before that Join; the group's applierGroup
//	snapshotter_*.go  the worker that writes a group's snapshots; its snapshotterGroup
//	preparer*.go      the preparer; Preparer
//	reader.go         the reader, and for a peer the sender
//	sender_fetch.go   the sender
//	link_*.go         a subpackage, which calls the host through these adapters
//	run.go, step.go   start or step every part
//	group_join.go     the caller of Join; the group's state in every part, until the shard has it
//	pool_*.go         any goroutine; the queues of the worker pools
//	all others        any goroutine; only Host and Group, whose fields are constant, atomic or locked
//
// The writer, the sender, the receiver, the repair of files and the detection of reverted directories are
// subpackages. The compiler also keeps the other parts apart: see parts.go.
//
// Each part has a goroutine, which calls Step when work arrives or time has passed (run.go). Applier and Snapshotter
// call the state machines, so they are worker pools with up to one goroutine per group: a blocked state machine stalls
// no other group. A goroutine that brings the shard its only work may step it directly, which is faster than a wake-up:
// see Shard.stepInline.
//
// The simulator starts no goroutines. It calls Host.Step in an order and at times that it chooses. To keep that
// deterministic, only run.go reads a clock or starts a goroutine, and all randomness comes from Config.Rand.
//
// An idle part handles work immediately. Work that arrives while it is busy forms its next batch. Only commands may be
// delayed while the shard is idle: a few new ones wait for those in flight, for at most one tick (shard_batch.go).
//
// # Outcomes
//
// Every proposal ends in one of three ways:
//
//   - Applied, with its result.
//   - Rejected, with ErrNotCommitted: it has not taken effect, and never will.
//   - Unknown, with ErrUnknownOutcome: it may have taken effect, or may still do so. Its caller stopped waiting or the
//     host stopped while it could be in some member's log, or this member restored a snapshot that may contain it.
//
// While the caller waits, the host retries a proposal that is certainly in no log, because its term has passed or the
// leader rejected it.
//
// # Failures
//
// A failed write or fsync of the WAL is fatal, and so is an I/O error in reading it: the host stops
// acknowledging, voting and serving, and reports the cause (docs/adr/0005). A state machine that returns an error stops
// its group. A snapshot that cannot be written or received is not fatal: the log is kept, or the leader sends it again.
// Nor is most corruption, including bad sectors, which a scrubber looks for: see package repair.
package host
