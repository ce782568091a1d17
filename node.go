package balsa

import (
	"context"
	"io"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/recording"
)

// Node is the application's handle on one member of a Raft group. [Open] starts one. Most applications then need only
// these calls, which work on every member, not only on the leader:
//
//	result, err := node.Propose(ctx, command)   // write
//	_, err = node.Read(ctx, balsa.Linearizable) // before you read the state machine
//	<-node.Done()                               // the member has stopped; Err says why
//	err = node.Close()
//
// The other methods, by task:
//
//   - Write exactly once, or with many commands in flight: [Node.NewSession], [Node.ResumeSession], [Node.Pipeline].
//   - Write exactly once for a remote client: [Node.RegisterSession], [Node.ProposeOnce], [Node.EndSession].
//   - Change the members: [Node.AddMember], [Node.RemoveMember], [Node.ChangeMembers].
//   - Work on the leader, or move leadership: [Node.WaitLeadership], [Node.TransferLeadership].
//   - Monitor: [Node.Status], [Node.Events], [Node.Metrics], [Node.CheckCaughtUp], [Node.Connections], [Node.Record].
//   - Back up, and compact the log: [Node.Backup], [Node.ArchiveNow], [Node.Compact], [Node.CompactSoon].
//   - Carry your own traffic between members: [Node.Dial], [Node.Listener], [Node.Address].
//   - Stop without transferring leadership: [Node.Abort].
//
// On a [Host], [StartGroup] starts a Node for each group. A Node is safe for concurrent use.
type Node[C, R any] node.Node[C, R]

func (n *Node[C, R]) internal() *node.Node[C, R] { return (*node.Node[C, R])(n) }

// Open starts this member. It recovers the WAL in config.Dir or creates one, restores the state machine from the newest
// snapshot, connects to the peers, and replays the commands that it knows to be committed. It needs no quorum, so it
// may return before there is a leader.
//
// After Close, those are all commands that this member had applied. After a crash, a sole voter has all acknowledged
// ones, and any other member may lack those of its last two seconds. To see what the cluster has committed meanwhile,
// call [Node.Read] with [Linearizable]. Apply is called before Open returns, so it must not wait for the Node.
//
// If ctx ends first, Open interrupts the recovery, restore or replay, and returns an error that wraps that of ctx. If
// the replay fails, the error wraps ErrFailed. Once Open has returned, the member runs until Close, regardless of ctx.
//
// If Open is interrupted before the replay, or rejects the directory, the state machine or the configuration, it has
// changed no file in config.Dir, except to create its lock. docs/internals/startup.md has the rules for every kind of
// directory.
//
// The member has exclusive use of config.Dir and its address. For many groups in one process use OpenHost: Open rejects
// a host's data directory.
func Open[C, R any](ctx context.Context, config Config, user StateMachine[C, R]) (*Node[C, R], error) {
	m, err := adapt(user)
	if err != nil {
		return nil, err
	}
	n, err := node.Open(ctx, config.internal(), m)
	return (*Node[C, R])(n), err
}

// Done returns a channel that is closed when the node has stopped by itself, or when Close starts. Call Close in both
// cases: the node still holds its data directory and its address.
//
// A node that stops by itself first writes the cause to Config.Logger, so the program may exit at once. It waits two
// seconds for a logger that is blocked, and at most eight for a slow one.
func (n *Node[C, R]) Done() <-chan struct{} { return n.internal().Done() }

// Err returns why the node stopped: ErrClosed, or an error that wraps ErrFailed. It is nil while the node runs, and
// does not wait for the logger as Done does.
func (n *Node[C, R]) Err() error { return n.internal().Err() }

// Close shuts the member down gracefully, and waits for its goroutines. Blocked calls return, and the state machine is
// not called again. Acknowledged commands are durable.
//
// A leader first transfers leadership, so that the others need no election timeout and pending proposals get their
// outcome. That takes a few round trips, or up to three election timeouts if it fails. A second Close waits for the
// first, and returns the same error. With Config.Archive, the member then archives what it has applied. That takes up
// to 30 seconds, or 2 if the store is unreachable. A member that has failed skips both steps.
//
// Close interrupts a restore, a replay, a long batch and a snapshot: see StateMachine. Proposals that wait for the
// state machine get half a second, and then fail with ErrUnknownOutcome.
//
// If the member was started by StartGroup, its host and the other groups keep running.
func (n *Node[C, R]) Close() error { return n.internal().Close() }

// Abort is Close without a leadership transfer, for an application that cannot wait, or a test that kills a member. The
// peers have to detect the failure. Blocked calls return at once, those of Propose usually with ErrUnknownOutcome.
// Acknowledged commands are still durable. Like Close, it interrupts a restore, a replay and a snapshot, and waits for
// the state machine to return. It also cuts short a Close that is in progress.
func (n *Node[C, R]) Abort() error { return n.internal().Abort() }

// Compact takes a snapshot on this member now, and compacts the log up to it, except for Config.LogTailBytes. It
// returns the snapshot's index once the snapshot is durable. Call it before maintenance, for example, so that the next
// start has little to replay.
//
// If that snapshot exists already, Compact returns at once. If ctx ends, the snapshot is still written.
func (n *Node[C, R]) Compact(ctx context.Context) (Index, error) { return n.internal().Compact(ctx) }

// CompactSoon is an asynchronous Compact: it requests a snapshot and a log compaction, and returns at once. It does
// nothing while a snapshot is being written. Use it to free disk space after the state has shrunk. The old snapshot
// keeps its space until the new one is complete.
func (n *Node[C, R]) CompactSoon() { n.internal().CompactSoon() }

// Record writes the inputs and outputs of this member's Raft core to w until ctx ends, w fails or the member stops, and
// returns which of these happened. "balsa replay" replays the recording: see docs/internals/recording.md.
//
// The member never blocks on w. If w is too slow, the recording drops steps, and marks the gap. recording.Keep bounds
// the size of a file.
func (n *Node[C, R]) Record(ctx context.Context, w io.Writer, o recording.Options) error {
	return n.internal().Record(ctx, w, o)
}
