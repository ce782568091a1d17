package balsa

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/arena"
	"github.com/balsa-raft/balsa/internal/lifecycle/lineage"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/recording"
)

// Node is the application's handle on one member of a Raft group. It is safe for concurrent use.
type Node[C, R any] struct {
	*process
	replica
	machine *machine[C, R]
}

// replica is the part of a Node that does not depend on its command and result types.
type replica struct {
	group        *host.Group
	number       raft.GroupID
	versions     *versionCheck
	usesLead     atomic.Bool                    // Lead has returned a context
	uploader     atomic.Pointer[archive.Runner] // nil without an Archive
	source       *source                        // publishes this node's events; nil for the group of all hosts
	owner        *Host                          // nil if the process was started with this group: they stop together
	strayHandled atomic.Bool                    // Host.handleStray has reported a conflict

	// listening is canceled when the Node of a Host's group is closed. Otherwise Accept would block until the Host
	// closes.
	listening     context.Context
	stopListening *context.CancelFunc // a pointer, because Node was released as a comparable type

	shutdown chanOnce // the first Close transfers leadership and drains before done is closed
	done     chan struct{}
	once     sync.Once
	err      error // why the node stopped; written before done is closed
}

// soleGroup is the only group in a process started with Open.
const soleGroup = 1

// Open starts this member. It recovers the WAL in config.Dir or creates one, replays it into the state machine, and
// connects to the peers. It returns as soon as the member is running, which may be before there is a leader. If ctx
// ends earlier, Open interrupts the recovery or restore, and returns an error that wraps that of ctx. Once Open has
// returned, the member runs until Close, regardless of ctx.
//
// If Open is interrupted, or rejects the directory, the state machine or the configuration, it has changed no file in
// config.Dir.
//
// The member has exclusive use of config.Dir and its address. For many groups in one process use OpenHost: Open rejects
// a host's data directory.
func Open[C, R any](ctx context.Context, config Config, user StateMachine[C, R]) (*Node[C, R], error) {
	n, err := openOrReplace(ctx, config, soleGroup, user)
	if err == nil {
		n.running.Go(func() { n.replaceSelf(func() error { return nil }) })
	}
	return n, err
}

// open starts a process and its first group, whose configuration is the cluster's membership.
func open[C, R any](
	ctx context.Context, config Config, id raft.GroupID, user StateMachine[C, R],
) (*Node[C, R], error) {
	config = config.withDefaults()
	if err := errors.Join(ctx.Err(), config.validate()); err != nil {
		return nil, err
	}
	m, err := newMachine(user)
	if err != nil {
		return nil, err
	}
	if err := m.checkTypes(config); err != nil {
		return nil, err
	}
	p, err := openProcess(ctx, config)
	if err != nil {
		return nil, err
	}
	n := newNode(ctx, p, id, m)
	if id == hostsGroup {
		config.Archive = nil
	}
	if config.Archive != nil && lineage.IsDrill(p.host.Identity().ClusterID) {
		config.Logger.Info("disabled continuous backup: this cluster was restored for a drill")
		config.Archive = nil
	}
	m.prepareArchive(config.Archive)
	if err := n.start(ctx, id); err != nil {
		return nil, p.abandon(err)
	}
	p.onceAdded(func() { n.startArchive(config.Archive, 0) })
	n.startEvents()
	return n, nil
}

func newNode[C, R any](ctx context.Context, p *process, id raft.GroupID, m *machine[C, R]) *Node[C, R] {
	m.maySnapshot, m.joinErr = p.config.MaySnapshot, ctx.Err
	p.supportedVersions.Store(id, m.CommandVersion())
	n := &Node[C, R]{
		process: p, replica: replica{number: id, versions: newVersionCheck(), done: make(chan struct{})}, machine: m,
	}
	listening, stop := context.WithCancel(context.Background())
	n.listening, n.stopListening = listening, &stop
	m.node = n
	if id != hostsGroup {
		n.source = &source{feed: p.feed, group: id, status: n.Status}
	}
	return n
}

// startEvents starts publishing the node's events.
func (n *Node[C, R]) startEvents() {
	if n.source != nil {
		n.feed.addSource(n.source)
	}
}

// start joins the process's first group, and starts the process.
func (n *Node[C, R]) start(ctx context.Context, id raft.GroupID) (err error) {
	if err := n.checkKind(); err != nil {
		return err
	}
	if err := n.checkDataLost(ctx); err != nil {
		return err
	}
	config := n.config.raft()
	config.Labels = n.config.labels()
	if config.Configuration, err = n.initialConfiguration(config.Configuration); err != nil {
		return err
	}
	alone, err := n.host.BeganAlone(config.Configuration)
	if err != nil {
		return err
	}
	n.solo.active.Store(alone)
	if n.group, err = n.host.Join(id, config, n.machine.forHost()); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil { // the last point at which no file has changed
		return err
	}
	n.machine.group.Store(n.group)
	n.group.OnStop(n.markStopped)
	n.initUnverified(n.group.Configuration().Configuration)
	if err := n.connect(n.group); err != nil {
		return err
	}
	n.running.Go(func() { n.publishAddress(n.ctx) })
	if alone {
		n.running.Go(n.awaitVoter)
	}
	return nil
}

// markStopped marks the replica as stopped. Only the first error is kept.
func (r *replica) markStopped(err error) {
	r.once.Do(func() {
		r.err = err
		close(r.done)
		if r.source != nil {
			r.source.feed.stop(r.source, err)
		}
	})
}

// Result is the outcome of a command that was applied.
type Result[R any] struct {
	Value R     // what the state machine passed to Entry.Reply
	Index Index // the command's log index
}

// Propose replicates the command, and returns its result once this member has applied it. It works on every member. An
// error wraps either ErrNotCommitted (the command has no effect, now or later: retry it) or ErrUnknownOutcome (it may
// have one: read the state first).
//
// Give ctx a deadline. Without one, Propose blocks for as long as there is no quorum.
func (n *Node[C, R]) Propose(ctx context.Context, command C) (Result[R], error) {
	data, err := n.encode(host.HeaderBytes, command)
	if err == nil {
		err = n.mayPropose(ctx, n.machine.versionOf(command))
	}
	if err != nil {
		return Result[R]{}, err
	}
	w := &waiter[R]{ctx: ctx}
	w.Owner, w.Data = w, data
	index, err := n.propose(ctx, &w.Proposal)
	if err != nil {
		return Result[R]{}, err
	}
	return Result[R]{Value: w.value, Index: index}, nil
}

// noHeader is the zeroed space that encode reserves before a command.
var noHeader [host.SessionHeaderBytes]byte

// encode returns the encoded command after headerBytes zero bytes.
func (n *Node[C, R]) encode(headerBytes int, command C) ([]byte, error) {
	a := arena.Get()
	defer arena.Put(a)
	data, err := n.machine.codec.Append(a.Reserve(headerBytes), command)
	if err != nil {
		return nil, errorf("%w: encode the command: %w", ErrNotCommitted, err)
	}
	if len(data) < headerBytes || !bytes.Equal(data[:headerBytes], noHeader[:headerBytes]) {
		return nil, errorf("%w: encode the command: Codec.Append must append to the bytes that it is given",
			ErrNotCommitted)
	}
	return a.Commit(data), nil
}

// propose submits a proposal and waits for its outcome.
func (n *Node[C, R]) propose(ctx context.Context, p *host.Proposal) (Index, error) {
	if err := ctx.Err(); err != nil {
		return 0, withLeadershipLoss(ctx, errorf("%w: %w", ErrNotCommitted, err))
	}
	p.LeaderTerm = n.leaderTerm(ctx)
	index, err := n.group.Do(ctx, p)
	return index, withLeadershipLoss(ctx, err)
}

// Read is a read barrier: it waits until this member's state machine is as fresh as level requires. The caller then
// reads the state machine directly. Read returns an index that the state machine has applied. It works on every member.
func (n *Node[C, R]) Read(ctx context.Context, level Level) (Index, error) {
	return n.group.DoRead(ctx, level)
}

// Transfer transfers leadership to the member to, which must be a live voter with an almost complete log. Its state
// machine must not have lost its state, or be restoring a snapshot. If to is zero, this member picks a voter, and tries
// another if the first does not take over. Call it on the leader.
//
// Transfer returns nil once another member is the leader. If the transfer is impossible, or does not complete within
// two election timeouts, it returns an error, and this member remains the leader. Proposals wait during a transfer.
func (n *Node[C, R]) Transfer(ctx context.Context, to NodeID) error {
	t := n.group.Transfer(to)
	select {
	case <-t.Done():
		return t.Err()
	case <-ctx.Done():
		return errorf("balsa: the leadership transfer is still in progress: %w", ctx.Err())
	}
}

// Done returns a channel that is closed when the node stops after a failure, or when Close starts. Call Close after a
// failure too: the node still holds its data directory and its address.
func (n *Node[C, R]) Done() <-chan struct{} { return n.done }

// Err returns why the node stopped: ErrClosed, or an error that wraps ErrFailed. It is nil while the node runs.
func (n *Node[C, R]) Err() error {
	select {
	case <-n.done:
		return n.err
	default:
		return nil
	}
}

// Close shuts the member down gracefully, and waits for its goroutines. Blocked calls return, and the state machine is
// not called again. Acknowledged commands are durable.
//
// A leader first transfers leadership, so that the others need no election timeout and pending proposals get their
// outcome. That takes a few round trips, or up to three election timeouts if it fails. A second Close waits for the
// first, and returns the same error. With Config.Archive, the member then archives what it has applied. That takes up
// to 30 seconds, or 2 if the store is unreachable.
//
// Close interrupts a restore, a replay, a long batch and a snapshot: see StateMachine. Proposals that wait for the
// state machine get half a second, and then fail with ErrUnknownOutcome.
//
// If the member was started by Join, its host and the other groups keep running.
func (n *Node[C, R]) Close() error {
	n.drain()
	return n.release()
}

// release stops the group, which interrupts a leadership transfer or a drain, and frees the member's resources.
func (n *Node[C, R]) release() error {
	if n.owner != nil {
		return n.owner.leave(&n.replica)
	}
	return n.close()
}

// drain starts a graceful shutdown: it transfers leadership, drains pending proposals, flushes the archive, and marks
// the replica as stopped.
func (r *replica) drain() {
	r.shutdown.do(func() {
		u := r.uploader.Load()
		if u != nil {
			u.Settle()
		}
		wasLeader := r.transferLeadership()
		r.group.Drain()
		if !wasLeader {
			r.transferLeadership() // a leader that stops at the same time may just have chosen this member
		}
		if u != nil {
			//mutant:skip stop-skips-the-archive
			u.Flush()
		}
	})
	r.markStopped(ErrClosed)
}

// transferLeadership transfers leadership if this member is the leader, and reports whether it was. If the transfer
// fails, the other members hold an election.
func (r *replica) transferLeadership() (wasLeader bool) {
	if wasLeader = r.group.Err() == nil && r.group.Status().Role == raft.Leader; wasLeader {
		<-r.group.Transfer(0).Done()
	}
	return wasLeader
}

// chanOnce is a sync.Once whose later callers block on a channel. In a testing/synctest bubble the clock does not
// advance while a goroutine waits for a mutex, so slow work under a sync.Once would never finish.
type chanOnce struct{ done atomic.Pointer[chan struct{}] }

func (o *chanOnce) do(work func()) {
	done := make(chan struct{})
	if !o.done.CompareAndSwap(nil, &done) {
		<-*o.done.Load()
		return
	}
	defer close(done)
	work()
}

// skip turns later calls of do into no-ops. It does not wait for a call in progress.
func (o *chanOnce) skip() {
	done := make(chan struct{})
	close(done)
	o.done.CompareAndSwap(nil, &done)
}

// Abort is Close without a leadership transfer, for an application that cannot wait, or a test that kills a member. The
// peers have to detect the failure. Blocked calls return at once, those of Propose usually with ErrUnknownOutcome.
// Acknowledged commands are still durable. Like Close, it interrupts a restore, a replay and a snapshot, and waits for
// the state machine to return. It also cuts short a Close that is in progress.
func (n *Node[C, R]) Abort() error {
	n.shutdown.skip()
	n.markStopped(ErrClosed)
	return n.release()
}

// Address returns this member's peer listen address, host:port. If it was configured with port 0, the result has the
// actual port.
func (n *Node[C, R]) Address() string { return n.transport.Addr() }

// Record writes the inputs and outputs of this member's Raft core to w until ctx ends, w fails or the member stops, and
// returns which of these happened. "balsa replay" replays the recording: see docs/internals/recording.md.
//
// The member never blocks on w. If w is too slow, the recording drops steps, and marks the gap. recording.Keep bounds
// the size of a file.
func (n *Node[C, R]) Record(ctx context.Context, w io.Writer, o recording.Options) error {
	t := recording.NewTape(o)
	n.group.Record(t)
	return t.Copy(ctx, w)
}

// Level is the consistency level of a read. The zero Level is Linearizable. Levels are comparable with ==.
//
// Definition:
//
//	type Level struct {
//		// Has unexported fields.
//	}
//
//	func (Level) String() string
type Level = host.Level

var (
	// Linearizable reads see every command that was applied on any member before the read started. They use ReadIndex
	// (thesis §6.4): one round trip from the leader to a quorum, shared by all waiting reads, and no disk write. They
	// do not depend on clocks.
	Linearizable = host.Linearizable
	// Lease reads are linearizable reads that use the leader's lease (thesis §6.4.1). A leader with a valid lease
	// serves them at once, and a follower needs only a round trip to the leader. They are correct as long as the clocks
	// stay within Config.ClockDrift. Without ClockDrift, Lease is Linearizable.
	Lease = host.Lease
	// Local reads see what this member has applied. They never wait, and may be arbitrarily stale. After a restart they
	// may even go back in time: the member replays its log, and learns only from a leader how much of it is committed.
	Local = host.Local
	// Monotonic reads are like Local ones, but never older than anything that this member has served before, even
	// across restarts. After a start they wait until the member has caught up once, which takes one shared Linearizable
	// read. From then on they cost nothing and need no leader. Node.Behind reports what they wait for.
	Monotonic = host.Monotonic
)

// AtLeast returns the level for read-your-writes: the read sees the command at index i, a Result.Index from any member,
// and all commands before it. It needs no leader, and waits until this member has applied i, or until ctx ends.
func AtLeast(i Index) Level { return host.AtLeast(i) }

// AtMostOld returns the level for bounded staleness: the read sees every command that was applied on any member up to
// age before the read started, by this member's clock. It costs nothing if this member has served a Linearizable or
// AtMostOld read that started at most age ago. Otherwise it is a Linearizable read, and waits while no leader has a
// quorum. A deposed leader cannot confirm it.
func AtMostOld(age time.Duration) Level { return host.AtMostOld(age) }

// Behind returns nil if this member serves Monotonic reads without waiting. Otherwise the error says what they wait
// for: a leader (ErrNoLeader), its response, or a number of entries to be applied. Behind does not block and sends
// nothing: only a read makes the member ask for the commit index.
func (n *Node[C, R]) Behind() error { return n.group.Behind() }
