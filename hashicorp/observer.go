package hashicorp

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa"
)

// Observer replaces raft.Observer, whose channel is not accessible to other packages.
type Observer struct {
	channel           chan raft.Observation
	blocking          bool
	filter            raft.FilterFn
	observed, dropped atomic.Uint64
}

// NewObserver returns an observer that sends the observations that pass filter, or all if it is nil, to channel. Unless
// blocking is set, it drops them while the channel is full. Observation.Raft is nil.
func NewObserver(channel chan raft.Observation, blocking bool, filter raft.FilterFn) *Observer {
	return &Observer{channel: channel, blocking: blocking, filter: filter}
}

// GetNumObserved returns how many observations were sent.
func (o *Observer) GetNumObserved() uint64 { return o.observed.Load() }

// GetNumDropped returns how many observations were dropped.
func (o *Observer) GetNumDropped() uint64 { return o.dropped.Load() }

// registration is the state of an Observer on one Raft.
type registration struct {
	ctx     context.Context // interrupts a blocked send, whose receiver may be the caller of DeregisterObserver
	cancel  context.CancelFunc
	mu      sync.Mutex // held during a send
	removed bool
}

// RegisterObserver starts to send observations to o.
func (r *Raft) RegisterObserver(o *Observer) {
	ctx, cancel := context.WithCancel(r.ctx)
	if _, known := r.observers.LoadOrStore(o, &registration{ctx: ctx, cancel: cancel}); known {
		cancel()
	}
}

// DeregisterObserver stops sending observations to o. Its channel can then be closed.
func (r *Raft) DeregisterObserver(o *Observer) {
	value, ok := r.observers.Load(o)
	if !ok {
		return
	}
	reg := value.(*registration)
	reg.cancel()
	reg.mu.Lock()
	defer reg.mu.Unlock()
	reg.removed = true
	r.observers.CompareAndDelete(o, reg)
}

func (r *Raft) observe(data any) {
	r.observing.Lock()
	defer r.observing.Unlock()
	for key, value := range r.observers.Range {
		key.(*Observer).deliver(value.(*registration), raft.Observation{Data: data})
	}
}

func (o *Observer) deliver(reg *registration, observation raft.Observation) {
	if o.filter != nil && !o.filter(&observation) || o.channel == nil {
		return
	}
	reg.mu.Lock()
	defer reg.mu.Unlock()
	if reg.removed {
		return
	}
	select {
	case o.channel <- observation:
	default:
		if !o.blocking || !send(reg.ctx, o.channel, observation) {
			o.dropped.Add(1)
			return
		}
	}
	o.observed.Add(1)
}

// observeRole reports the state and the leader if they have changed.
func (r *Raft) observeRole() {
	r.role.Lock()
	defer r.role.Unlock()
	if state := r.State(); state != r.role.state {
		r.role.state = state
		r.observe(state)
	}
	if address, id := r.LeaderWithID(); id != r.role.leader {
		r.role.leader = id
		r.observe(raft.LeaderObservation{Leader: address, LeaderAddr: address, LeaderID: id})
	}
}

// watch turns the events of n into observations, until n stops.
func (r *Raft) watch(n *node) {
	var replicated balsa.Status // the last status seen as the leader
	for event, status := range n.Events(context.Background()) {
		if status.Leader != 0 {
			r.startFSM()
		}
		r.observeRole()
		if (event.Kind == balsa.EventSnapshotTaken || event.Kind == balsa.EventSnapshotReceived) && event.Err == nil {
			r.snapshotIndex.Store(uint64(event.Index))
		}
		// A server that joins can install a snapshot before this loop starts, and then gets no event for it.
		if event.Kind == balsa.EventResync && uint64(status.FirstIndex) > r.snapshotIndex.Load()+1 {
			r.snapshotIndex.Store(uint64(status.FirstIndex - 1))
		}
		if status.Leader != status.ID {
			replicated = balsa.Status{}
			continue
		}
		r.observePeers(status, replicated, false)
		r.observePeers(replicated, status, true)
		replicated = status
		if m, ok := find(status, event.Peer); ok && event.Err == nil {
			r.observe(raft.ResumedHeartbeatObservation{PeerID: r.serverOf(m).ID})
		}
	}
}

// observePeers reports the peers that are in a, but not in b.
func (r *Raft) observePeers(a, b balsa.Status, removed bool) {
	for _, m := range a.Members {
		if _, ok := find(b, m.ID); !ok && m.ID != a.ID {
			m.Learner = m.Learner && !m.Promoting // no observation follows at the promotion
			r.observe(raft.PeerObservation{Peer: r.serverOf(m), Removed: removed})
		}
	}
}

// observeFailures reports unreachable peers repeatedly, because applications remove a peer once its LastContact is old
// enough.
func (r *Raft) observeFailures(l *leadership) {
	elected := time.Now()
	for sleep(l.ctx, r.conf.HeartbeatTimeout) {
		status := l.node.Status()
		for _, c := range l.node.Connections() {
			if m, ok := find(status, c.ID); ok && c.Down {
				contact := cmp.Or(c.LastContact, elected)
				r.observe(raft.FailedHeartbeatObservation{PeerID: r.serverOf(m).ID, LastContact: contact})
			}
		}
	}
}
