package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa"
)

// Group IDs: the directory's, and the first shard's. Later shards count up from there.
const (
	directoryID balsa.GroupID = 1
	firstShard  balsa.GroupID = 2
)

// host is one process. It has a replica of the directory and of some of the shards.
//
// The directory holds the desired state, and each host reconciles it with the actual state in a loop: reconcileHost
// joins and leaves shards, reconcileCluster runs on the directory's leader, and reconcileShard on each shard's leader.
// So an operation completes even if the host that started it is killed.
type host struct {
	*balsa.Host
	id         balsa.NodeID
	initial    []balsa.NodeID // the initial hosts
	splitBytes int            // a larger shard is split
	log        *slog.Logger

	directory *directory
	node      *balsa.Node[order, string] // of the directory
	peers     *http.Client               // sends requests to the other hosts
	server    *http.Server               // serves their requests

	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	placing chan struct{} // a semaphore, held while replicas are started or deleted

	mu     sync.Mutex
	shards map[balsa.GroupID]*replica
}

// replica is this host's replica of a shard.
type replica struct {
	id    balsa.GroupID
	store *store
	node  *balsa.Node[command, outcome]
	leave func() error // stops the host's work for the shard, and closes the node
}

// open starts a host. config has its ID, data directory and address. A host that is not among the initial ones waits
// until an existing host has admitted it. A host that has lost its disk restarts with the same config.
func open(ctx context.Context, config balsa.Config, initial []balsa.Member, splitBytes int) (*host, error) {
	config.AutoReplace = true
	group := balsa.GroupConfig{ID: directoryID, Members: initial}
	if slices.ContainsFunc(initial, func(m balsa.Member) bool { return m.ID == config.ID }) {
		config.Members = initial
	} else {
		config.Join = balsa.Config{Members: initial}.Cluster()
		group = balsa.GroupConfig{ID: directoryID, Join: group.Cluster()}
	}
	h := &host{
		id: config.ID, splitBytes: splitBytes, log: cmp.Or(config.Logger, slog.Default()),
		directory: newDirectory(), shards: map[balsa.GroupID]*replica{}, placing: make(chan struct{}, 1),
	}
	for _, m := range initial {
		h.initial = append(h.initial, m.ID)
	}
	var err error
	if h.Host, err = balsa.OpenHost(ctx, config); err != nil {
		return nil, err
	}
	if h.node, err = balsa.StartGroup(ctx, h.Host, group, h.directory); err != nil {
		return nil, errors.Join(err, h.Host.Close())
	}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	h.peers = &http.Client{Transport: h.transport()}
	h.server = &http.Server{Handler: h.peerHandler()}
	h.running.Go(func() { h.server.Serve(h.node.Listener()) }) // until Close
	h.running.Go(h.startAnnounced)
	h.running.Go(func() { h.repeat(h.ctx, "reconcile host", h.reconcileHost) })
	h.running.Go(func() { h.repeat(h.ctx, "reconcile cluster", h.reconcileCluster) })
	return h, nil
}

// Close stops the host's background work, and then the host.
func (h *host) Close() error {
	h.cancel()
	h.server.Close()
	h.running.Wait()
	h.peers.CloseIdleConnections()
	return h.Host.Close()
}

const (
	// attemptTimeout bounds one reconciliation attempt or request.
	attemptTimeout = 10 * time.Second
	// pollInterval applies while the plan is unchanged. Polling is how a host notices leader changes.
	pollInterval = time.Second
)

// repeat calls a function until ctx ends: whenever the directory changes, and periodically.
func (h *host) repeat(ctx context.Context, what string, do func(context.Context) error) {
	for ctx.Err() == nil {
		_, changed := h.directory.current()
		attemptCtx, cancel := context.WithTimeout(ctx, attemptTimeout)
		if err := do(attemptCtx); err != nil && ctx.Err() == nil {
			h.log.Warn("reconciliation failed; retrying", "what", what, "error", err)
		}
		cancel()
		select {
		case <-ctx.Done():
		case <-changed:
		case <-time.After(pollInterval):
		}
	}
}

// readPlan returns the plan after a linearizable read, not this host's possibly stale copy.
func (h *host) readPlan(ctx context.Context) (plan, error) {
	_, err := h.node.Read(ctx, balsa.Linearizable)
	p, _ := h.directory.current()
	return p, err
}

// order applies an order to the directory exactly once, however many retries that takes.
func (h *host) order(ctx context.Context, o order) error {
	session, err := h.node.NewSession(ctx)
	if err != nil {
		return err
	}
	defer session.End(ctx)
	result, err := session.Propose(ctx, o)
	if err == nil && result.Value != "" {
		err = fmt.Errorf("%w: %s", errRejected, result.Value)
	}
	return err
}

// errRejected is wrapped by the error of an order that is invalid, or not possible now.
var errRejected = errors.New("rejected")

// startAnnounced starts the shards that list this host and do not run on it, as after the loss of its disk. That needs
// no plan, so they regain their replica even while the directory has no quorum.
func (h *host) startAnnounced() {
	for event := range h.Events(h.ctx) {
		if event.Kind != balsa.EventNotStarted {
			continue
		}
		h.placing <- struct{}{}
		if slices.Contains(h.Status().NotStarted, event.Group) { // reconcileHost may have been faster
			if err := h.start(h.ctx, balsa.GroupConfig{ID: event.Group}); err != nil && h.ctx.Err() == nil {
				h.log.Warn("failed to start a shard; the event will be repeated", "shard", event.Group, "error", err)
			}
		}
		<-h.placing
	}
}

// reconcileHost joins the shards that belong on this host, and deletes the others.
func (h *host) reconcileHost(ctx context.Context) error {
	p, err := h.readPlan(ctx)
	if err != nil {
		return err
	}
	h.placing <- struct{}{}
	defer func() { <-h.placing }()
	for _, s := range p.Shards {
		if s.isOn(h.id) {
			err = errors.Join(err, h.join(ctx, s))
		}
	}
	for _, id := range h.Groups() {
		if s, _ := p.shard(id); id != directoryID && !s.isOn(h.id) {
			err = errors.Join(err, h.drop(ctx, id))
		}
	}
	return err
}

// join makes this host a member of a shard's group, unless it already is one.
func (h *host) join(ctx context.Context, s shard) error {
	if r := h.shard(s.ID); r != nil {
		switch err := r.node.Err(); {
		case err == nil || s.Leaving == h.id:
			return nil
		case !errors.Is(err, balsa.ErrRemoved):
			return fmt.Errorf("shard %d has stopped here: %w", s.ID, err)
		}
		// The shard moved away and back before this host noticed. The replica starts over.
		if err := errors.Join(r.leave(), h.Remove(s.ID)); err != nil {
			return err
		}
	}
	group := balsa.GroupConfig{ID: s.ID}
	for _, id := range s.Founders {
		group.Members = append(group.Members, balsa.Member{ID: id})
	}
	if !slices.Contains(s.Founders, h.id) || slices.Contains(s.Returned, h.id) {
		group = balsa.GroupConfig{ID: s.ID, Join: group.Cluster()}
	}
	return h.start(ctx, group)
}

// start starts a replica of a shard, and the host's work for it.
func (h *host) start(ctx context.Context, group balsa.GroupConfig) error {
	r := &replica{id: group.ID, store: newStore()}
	var err error
	if r.node, err = balsa.StartGroup(ctx, h.Host, group, r.store); err != nil {
		return err
	}
	shardCtx, stop := context.WithCancel(h.ctx)
	stopped := make(chan struct{})
	h.running.Go(func() {
		defer close(stopped)
		h.repeat(shardCtx, fmt.Sprint("reconcile shard ", r.id),
			func(ctx context.Context) error { return h.reconcileShard(ctx, r) })
	})
	r.leave = func() error {
		stop()
		<-stopped
		h.mu.Lock()
		delete(h.shards, r.id)
		h.mu.Unlock()
		return r.node.Close()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.shards[r.id] = r
	return nil
}

// shard returns this host's replica of a shard, or nil if it has none.
func (h *host) shard(id balsa.GroupID) *replica {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.shards[id]
}

// drop deletes this host's replica of a shard that has moved away.
func (h *host) drop(ctx context.Context, id balsa.GroupID) error {
	if r := h.shard(id); r != nil {
		if err := r.leave(); err != nil {
			return err
		}
	}
	// From now on this host acknowledges nothing for the shard. Check the plan again: the shard may have moved back
	// since the first check, and may depend on the data that is about to be deleted.
	p, err := h.readPlan(ctx)
	if s, _ := p.shard(id); err != nil || s.isOn(h.id) {
		return err
	}
	if err := h.Remove(id); !errors.Is(err, balsa.ErrNoGroup) {
		return err
	}
	return nil
}
