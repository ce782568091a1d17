package hashicorp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/hashicorp/internal/persist"
)

type node = balsa.Node[*raft.Log, any]

// Raft replaces raft.Raft. Its methods return that package's errors unwrapped, so == works. It is safe for concurrent
// use.
//
// The FSM may call every method except Restore, even during a replay or a shutdown:
//
//   - It may wait for the futures of VerifyLeader, GetConfiguration and leadership transfers. Waiting for any other is
//     a deadlock, as in hashicorp/raft. Persist may also wait for Apply and Barrier, except during Restore.
//   - A full command queue does not block it. It can queue 65,536 more calls, and then gets raft.ErrEnqueueTimeout.
//   - That holds only on the FSM's own goroutine. On any other, a full queue blocks, and VerifyLeader waits for the
//     FSM.
//
// The filter of an observer must not wait for a future.
//
// After a leader steps down, the futures of its committed commands still return their results. The others fail once the
// FSM has caught up. A leader that removes or demotes itself first completes the commands in flight.
type Raft struct {
	conf            raft.Config
	options         Options
	network         *network
	machine         *machine
	commandBytesMax int
	suspended       suspended // valid while node is nil

	// Owned by run.
	config   balsa.Config
	openTook time.Duration

	node          atomic.Pointer[node] // replaced by a bootstrap, a removal or a full disk
	leading       atomic.Pointer[leadership]
	snapshotIndex atomic.Uint64 // Balsa's index, without a shift
	resumedIndex  atomic.Uint64 // keeps AppliedIndex from going back after a full disk
	contact       contact
	opened        atomic.Pointer[time.Time] // when the node was opened
	startFSM      context.CancelFunc        // see machine.started

	observing sync.Mutex // held during a delivery
	observers sync.Map   // *Observer to *registration
	role      struct {   // as last observed
		sync.Mutex
		state  raft.RaftState
		leader raft.ServerID
	}

	leaderCh     chan bool
	bootstraps   chan bootstrap
	emptyCluster chan []balsa.Member // see detectEmptyCluster
	proposals    *queue
	changes      *queue        // of the membership
	restoring    chan struct{} // a semaphore for Restore
	opening      chan struct{} // a semaphore for SnapshotFuture.Open

	ctx     context.Context // ends when the shutdown starts
	stop    context.CancelFunc
	stopped *future
}

// NewRaft starts a server. One without state waits for BootstrapCluster, or until a leader adds it.
//
// A server with state replays what it knows to be committed once there is a leader, or after four times
// HeartbeatTimeout without one. With RestoreCommittedLogs it does so at once. On a full disk it starts, and waits for
// free space, unless it has no log yet or cannot restore its snapshot.
//
// NewRaft rejects an FSM whose ApplyBatch or StoreConfiguration has the wrong signature, or needs a pointer.
func NewRaft(conf *raft.Config, fsm raft.FSM, o Options) (*Raft, error) {
	if err := persist.Check(fsm); err != nil {
		return nil, fmt.Errorf("balsa: %w", err)
	}
	o.Dir = absolute(o.Dir)
	config, err := o.config(conf)
	if err != nil {
		return nil, err
	}
	if err := o.checkOwner(config, conf.LocalID); err != nil {
		return nil, err
	}
	warnUnsupported(conf, config)
	network, err := o.listen()
	if err != nil {
		return nil, err
	}
	config.Network, config.Listen = network, network.addr().String()
	if o.Advertise != "" || balsa.CheckAddress(network.address) == nil {
		config.Advertise = network.address
	}
	r := &Raft{
		conf: *conf, options: o, network: network, config: config, commandBytesMax: config.CommandBytesMax,
		machine: newMachine(fsm, conf, o), restoring: make(chan struct{}, 1), opening: make(chan struct{}, 1),
		leaderCh: make(chan bool, 1), bootstraps: make(chan bootstrap),
		emptyCluster: make(chan []balsa.Member),
	}
	r.machine.onRequest = conf.SnapshotThreshold >= never && config.SnapshotLogBytes == never &&
		config.SnapshotEntries == 0 && config.SnapshotInterval == 0 && config.Archive == nil
	r.proposals, r.changes = newQueue(r.machine, queueMax), newQueue(r.machine, 1)
	r.ctx, r.stop = context.WithCancel(context.Background())
	started, startFSM := context.WithCancel(r.ctx)
	r.machine.started, r.startFSM = started.Done(), startFSM
	if err := r.openOrSuspend(); err != nil {
		r.stop()
		if o.Stream == nil {
			network.listener.Close()
		}
		return nil, err
	}
	if r.machine.restored.Load() {
		r.snapshotIndex.Store(r.machine.restoredIndex())
	}
	if restoresCommittedLogs(conf) {
		startFSM()
	}
	go network.accept(r.ctx) // Shutdown does not wait for it: closing a StreamLayer need not interrupt Accept
	r.stopped = async(func() (uint64, error) { return 0, r.run() })
	return r, nil
}

// Shutdown stops the server, and closes its listener. If the server has stopped after a failure, the future returns it.
func (r *Raft) Shutdown() raft.Future {
	r.stop()
	return r.stopped
}

func (r *Raft) open(c balsa.Config) error {
	r.machine.lock()
	r.machine.seen = 0
	r.machine.node.Store(nil)
	r.machine.unlock()
	// As in hashicorp/raft, a majority bootstraps. BootstrapCluster itself listens for the peers of a sole voter.
	c.UnsafeBootstrap = c.UnsafeBootstrap || !mayHaveBackups(r.ctx, c)
	start := time.Now()
	n, err := balsa.Open(r.ctx, c, r.machine)
	r.openTook = time.Since(start)
	if err == nil {
		r.opened.Store(new(time.Now()))
		r.node.Store(n)
		r.machine.node.Store(n)
	}
	return err
}

// run replaces the node when necessary, until the shutdown.
func (r *Raft) run() error {
	defer r.network.listener.Close()
	var queues sync.WaitGroup
	queues.Go(func() { r.proposals.work(r.ctx) })
	queues.Go(func() { r.changes.work(r.ctx) })
	defer queues.Wait()
	defer r.machine.close()
	defer r.stop()
	defer time.AfterFunc(leaderlessTimeouts*r.conf.HeartbeatTimeout, r.startFSM).Stop()
	next := func() error { return r.reopenWhileFull(r.suspended.err) }
	for {
		switch err := next(); {
		case errors.Is(err, context.Canceled):
			return nil
		case err != nil:
			logWithTimeout(r.config.Logger, slog.LevelError, "shut down after a failure", "error", err)
			return err
		}
		n := r.node.Load()
		ctx, cancel := context.WithCancel(r.ctx)
		var workers sync.WaitGroup
		workers.Go(func() { r.lead(n) })
		workers.Go(func() { r.watch(n) })
		workers.Go(func() { r.snapshotPeriodically(ctx, n) })
		workers.Go(func() { r.sendInitialMembers(ctx, n) })
		workers.Go(func() { r.receiveInitialMembers(ctx, n) })
		workers.Go(func() { r.detectEmptyCluster(ctx, n, r.config) })
		workers.Go(func() { r.sampleContact(ctx, cmp.Or(r.config.HeartbeatInterval, r.conf.HeartbeatTimeout/10)) })
		next = r.await(n)
		cancel()
		r.startFSM() // or Abort could wait for it
		err := n.Abort()
		workers.Wait()
		if isDiskFull(err) { // the next start recovers as after a crash
			err = nil
		}
		if next == nil {
			return err
		}
	}
}

// await blocks until n must be closed. It returns the function that opens the next node, or nil at shutdown.
func (r *Raft) await(n *node) (next func() error) {
	for {
		select {
		case <-r.ctx.Done():
			return nil
		case <-n.Done():
			switch {
			case needsRejoin(n.Err()):
				return func() error { return r.rejoin(n) }
			case isDiskFull(n.Err()):
				return func() error { return r.resume(n) }
			}
			r.stop()
			return n.Err
		case members := <-r.emptyCluster:
			return func() error { return r.bootstrapAgain(n, members) }
		case b := <-r.bootstraps:
			if r.canBootstrap(n, b) {
				return func() error { return r.bootstrap(b) }
			}
			b.result <- raft.ErrCantBootstrap
		}
	}
}

func needsRejoin(err error) bool {
	return errors.Is(err, balsa.ErrRemoved) || errors.Is(err, balsa.ErrDataDirLost)
}

// rejoin keeps a removed or replaced server running, so that it can become a member again.
func (r *Raft) rejoin(old *node) error {
	status := old.Status()
	r.machine.lock()
	r.machine.resumed = false
	r.machine.unlock()
	if errors.Is(old.Err(), balsa.ErrRemoved) && status.LastIndex > 0 {
		if err := r.options.setAside(&r.config); err != nil {
			return err
		}
	} else {
		sleep(r.ctx, r.conf.HeartbeatTimeout) // the same failure may follow at once
	}
	// The FSM has this cluster's state, so no other cluster may add the server.
	r.config.Members, r.config.Join = nil, status.Cluster
	return r.reopenWhileFull(r.open(r.config))
}
