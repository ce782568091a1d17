// Package host is the runtime around the pure core, package raft. A Host is one member: it drives all groups of
// the member over one log and one transport.
//
//	h, err := host.Open(config)               // locks the data folder and reads the log
//	h.Connect(transport)
//	h.Start()
//	g, err := h.Join(id, raftConfig, machine) // for each group, at any time, also before Connect
//	index, err := g.Do(ctx, proposal)         // returns when the command is executed
//	index, err = g.DoRead(ctx, level)         // returns when the state machine is fresh enough to be read
//	<-g.Leave().Done()                        // the group stops here; its data stays, and it can be joined again
//	err = h.Remove(id)                        // its data is deleted; it can still be joined again
//	err = h.Close()
//
// # Parts
//
// Eight parts do the work. Each has an inbox, where the others put what they have for it, and a method Step, which
// does what has come in. What a part owns, no other part touches:
//
//	Shard        owns the cores of the groups. It gives them what has come in, and starts what their Effects ask for.
//	Writer       owns the end of the log. It makes what all groups save durable, with one write and one sync.
//	Preparer     makes the next files of the log before they are needed, and gives back old ones.
//	Reader       reads old entries back from the log for the state machines here.
//	Applier      owns the state machines. It gives them committed entries, and the callers their outcomes.
//	Snapshotter  writes snapshots of what the applier has pinned.
//	Sender       sends old entries and snapshots to members that lag, at a bounded rate.
//	Receiver     writes the snapshots that leaders send to this member.
//
// The type Group says of each field which part owns it.
//
// Each part has a goroutine, which calls Step when something has come in, or when time has passed (run.go). Applier and
// Snapshotter, which call the machines, have more of them while machines are busy or block: one for each group at most
// (crew.go). So a machine that blocks stops no other group. The shard can also be stepped by the goroutine that brings
// it the only thing to do, because that is quicker than to wake another one: see Shard.lend. The simulator starts no
// goroutines. It calls Host.Step, in an order and at times of its own choosing. For its sake nothing outside of run.go
// reads a clock or starts a goroutine, and nothing draws a random number from a source that it was not given.
//
// A part that is idle acts at once. While it is busy, what comes in forms its next batch. Only commands may wait
// although the shard is idle: a few new ones wait for those that are under way, for a tick at most (proposal_batch.go).
//
// # Outcomes
//
// Every proposal ends in one of three ways:
//
//   - Applied, with its result.
//   - Refused, with ErrNotCommitted: it has certainly not taken effect, and never will.
//   - Unknown, with ErrUnknownOutcome: it may have taken effect, or may still do so. Its caller stopped waiting,
//     or the host stopped, while it could be in the log of some member; or this member continued from a snapshot
//     that may contain it.
//
// The host itself proposes again what is certainly not in any log, because its term has passed or its leader
// refused it, for as long as the caller waits.
//
// # Failures
//
// A write or sync of the log that fails is final, and so is an entry that was durable and cannot be read: the host
// stops acknowledging, voting and serving, and says why (docs/adr/0005). A state machine that returns an error
// stops its group. A snapshot that cannot be written or received costs that snapshot alone: the log is kept, or
// the leader sends it again.
package host
