package hashicorp

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/transport"
)

type node = balsa.Node[*raft.Log, any]

// Raft replaces raft.Raft. Its methods return that package's errors unwrapped, so == works. It is safe for concurrent
// use.
type Raft struct {
	conf            raft.Config
	options         Options
	network         *network
	machine         *machine
	commandBytesMax int

	config balsa.Config // owned by run

	node          atomic.Pointer[node] // replaced by a bootstrap or a removal
	leading       atomic.Pointer[leadership]
	snapshotIndex atomic.Uint64             // Balsa's index, without a shift
	opened        atomic.Pointer[time.Time] // when the node was opened
	startFSM      context.CancelFunc        // see machine.started

	observing sync.Mutex // held during a delivery
	observers sync.Map   // the keys are *Observer
	role      struct {   // as last observed
		sync.Mutex
		state  raft.RaftState
		leader raft.ServerID
	}

	leaderCh     chan bool
	bootstraps   chan bootstrap
	emptyCluster chan []balsa.Member // see detectEmptyCluster
	changing     chan struct{}       // a semaphore that orders membership changes
	restoring    chan struct{}       // a semaphore for Restore
	opening      chan struct{}       // a semaphore for SnapshotFuture.Open

	ctx     context.Context // ends when the shutdown starts
	stop    context.CancelFunc
	stopped *future
}

// NewRaft starts a server. One without state waits for BootstrapCluster, or until a leader adds it.
func NewRaft(conf *raft.Config, fsm raft.FSM, o Options) (*Raft, error) {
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
	if o.Advertise != "" || transport.CheckAdvertise(network.address) == nil {
		config.Advertise = network.address
	}
	r := &Raft{
		conf: *conf, options: o, network: network, config: config, commandBytesMax: config.CommandBytesMax,
		machine: newMachine(fsm, conf, o), restoring: make(chan struct{}, 1), opening: make(chan struct{}, 1),
		leaderCh: make(chan bool, 1), bootstraps: make(chan bootstrap), changing: make(chan struct{}, 1),
		emptyCluster: make(chan []balsa.Member),
	}
	r.machine.onRequest = conf.SnapshotThreshold >= never && config.SnapshotLogBytes == never &&
		config.SnapshotEntries == 0 && config.SnapshotInterval == 0 && config.Archive == nil
	r.ctx, r.stop = context.WithCancel(context.Background())
	started, startFSM := context.WithCancel(r.ctx)
	r.machine.started, r.startFSM = started.Done(), startFSM
	if err := r.open(config); err != nil {
		r.stop()
		if o.Stream == nil {
			network.listener.Close()
		}
		return nil, err
	}
	if r.machine.restored.Load() {
		r.snapshotIndex.Store(uint64(r.status().AppliedIndex))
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
	r.machine.unlock()
	n, err := balsa.Open(r.ctx, c, r.machine)
	if err == nil {
		r.opened.Store(new(time.Now()))
		r.node.Store(n)
	}
	return err
}

// run replaces the node when necessary, until the shutdown.
func (r *Raft) run() error {
	defer r.network.listener.Close()
	defer r.stop()
	defer r.machine.close()
	defer time.AfterFunc(r.conf.HeartbeatTimeout, r.startFSM).Stop()
	for {
		n := r.node.Load()
		ctx, cancel := context.WithCancel(r.ctx)
		var workers sync.WaitGroup
		workers.Go(func() { r.lead(n) })
		workers.Go(func() { r.watch(n) })
		workers.Go(func() { r.snapshotPeriodically(ctx, n) })
		workers.Go(func() { r.sendInitialMembers(ctx, n) })
		workers.Go(func() { r.receiveInitialMembers(ctx, n) })
		workers.Go(func() { r.detectEmptyCluster(ctx, n, r.config) })
		next := r.await(n)
		cancel()
		r.startFSM() // or Abort could wait for it
		err := n.Abort()
		workers.Wait()
		if next == nil {
			return err
		}
		if err := next(); err != nil {
			if errors.Is(err, context.Canceled) {
				return nil
			}
			logWithTimeout(r.config.Logger, slog.LevelError, "shut down after a failure", "error", err)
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
			if !errors.Is(n.Err(), balsa.ErrRemoved) && !errors.Is(n.Err(), balsa.ErrDataDirLost) {
				r.stop()
				return n.Err
			}
			return func() error { return r.rejoin(n) }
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

// rejoin keeps a removed or replaced server running, so that it can become a member again.
func (r *Raft) rejoin(old *node) error {
	status := old.Status()
	// After a snapshot was restored, only Balsa knows the FSM's applied index.
	r.machine.lock()
	r.machine.applied = max(r.machine.applied, status.AppliedIndex)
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
	return r.open(r.config)
}
