package migration

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
)

const (
	// pollSlow is the interval at which a peer is polled while etcd serves. etcd logs each of these connections.
	pollSlow = 3 * time.Second
	// pollFast is the interval for swapped peers while writes are paused.
	pollFast = 50 * time.Millisecond
	// peersMax is the number of polled members at which further unknown callers get a response, but are not polled.
	peersMax = 64
)

// errOtherCluster is the result of polling a Balsa member that will never take part in this migration.
var errOtherCluster = errors.New("it runs Balsa with another cluster ID")

// peer is the result of the latest poll of another member.
type peer struct {
	etcddata.Member
	poll
	polled bool
	wake   chan struct{}
}

type poll struct {
	swapped *status           // it waits as this member does
	running *peerquery.Lookup // it is already a Balsa member; this is its view of this member
	origin  datadir.Origin
	at      string // the address at which it responded
	err     error  // set if it is neither swapped nor running
}

func (p peer) address() string { return cmp.Or(p.at, addressesOf(p.Member)[0]) }

// addressesOf returns at least one address, which may be empty.
func addressesOf(m etcddata.Member) (addresses []string) {
	for _, url := range m.PeerURLs {
		if normal, err := endpoint.PeerURL(url); err == nil {
			url = normal
		}
		addresses = append(addresses, endpoint.PeerAddress(url))
	}
	if len(addresses) == 0 {
		return []string{""}
	}
	return addresses
}

// peers polls each member separately, so that one that hangs does not delay the others.
type peers struct {
	changed chan struct{}

	mu     sync.Mutex
	all    map[uint64]peer
	urgent bool // etcd has lost its quorum
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (ps *peers) view() map[uint64]peer {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return maps.Clone(ps.all)
}

// awaitFirstPolls gives the swapped peers a moment to respond, so that this member does not convert its db needlessly.
// A poll of an etcd member just times out.
func (ps *peers) awaitFirstPolls(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 4*pollFast)
	defer cancel()
	unpolled := func(p peer) bool { return !p.polled }
	for ctx.Err() == nil && slices.ContainsFunc(slices.Collect(maps.Values(ps.view())), unpolled) {
		select {
		case <-ps.changed:
		case <-ctx.Done():
		}
	}
}

// onRequest polls the sender of a request immediately if it has just been swapped.
func (m *member) onRequest(ctx context.Context, r request) {
	view := m.peers.view()
	switch p, known := view[r.From]; {
	case known && p.swapped == nil:
		signal(p.wake)
	case !known && r.PeerURL != "" && len(view) < peersMax:
		// Otherwise the caller would wait for this member to become the initial member, and this member for a quorum.
		m.watch(ctx, []etcddata.Member{{ID: r.From, PeerURLs: []string{r.PeerURL}}})
	}
}

func (ps *peers) pollFaster() {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if !ps.urgent {
		ps.urgent = true
		for _, p := range ps.all {
			signal(p.wake)
		}
	}
}

// watch polls these members from now on, at these addresses.
func (m *member) watch(ctx context.Context, members []etcddata.Member) {
	m.peers.mu.Lock()
	defer m.peers.mu.Unlock()
	for _, other := range members {
		if other.ID == m.log.Member {
			continue
		}
		p, known := m.peers.all[other.ID]
		p.Member = other
		if !known {
			p.wake = make(chan struct{}, 1)
			m.tasks.Go(func() { m.keepPolling(ctx, other.ID) })
		}
		m.peers.all[other.ID] = p
	}
}

func (m *member) keepPolling(ctx context.Context, id uint64) {
	var seen time.Time // when it last responded as swapped; its port closes briefly when it becomes the initial member
	for ctx.Err() == nil {
		result := m.poll(ctx, m.peers.view()[id])
		if result.swapped != nil {
			seen = time.Now()
		}
		m.peers.mu.Lock()
		p, interval := m.peers.all[id], pollSlow
		p.poll, p.polled = result, true
		m.peers.all[id] = p
		if m.peers.urgent && time.Since(seen) < time.Minute {
			interval = pollFast
		}
		m.peers.mu.Unlock()
		signal(m.peers.changed)
		select {
		case <-time.After(interval):
		case <-p.wake:
		case <-ctx.Done():
		}
	}
}

// poll tries each of a peer's URLs, as etcd does.
func (m *member) poll(ctx context.Context, p peer) (result poll) {
	others := slices.DeleteFunc(addressesOf(p.Member), func(at string) bool { return at == p.address() })
	for _, at := range append([]string{p.address()}, others...) {
		result = m.pollAt(ctx, p.ID, at)
		if result.err == nil {
			break
		}
	}
	return result
}

func (m *member) pollAt(ctx context.Context, id uint64, at string) poll {
	// This comes first, because a running member logs any other request as an error.
	peer := peerquery.At(ctx, m.PeerDialer(m.RTT()), at)
	membership, err := peer.FindID(balsa.NodeID(m.log.Member))
	if err == nil && membership.Cluster == m.log.Cluster {
		end, _, err := peer.Migration()
		if err != nil {
			return poll{err: err}
		}
		return poll{running: &membership, origin: datadir.OriginOf(end), at: at}
	}
	if err == nil {
		return poll{err: errOtherCluster}
	}
	//mutant:earlier 4 migration-request-sent-to-a-running-member
	s, err := m.call(ctx, at, request{Op: opStatus, To: id}, nil)
	if err != nil {
		return poll{err: err}
	}
	return poll{swapped: &s, at: at}
}

// broadcast sends a request to this member and to the swapped peers, and returns the status of those that have handled
// it.
func (m *member) broadcast(ctx context.Context, op operation, b ballot) map[uint64]status {
	var mu sync.Mutex
	var calls sync.WaitGroup
	all := map[uint64]status{}
	record := func(s status, err error) {
		mu.Lock()
		defer mu.Unlock()
		if err == nil {
			all[s.Log.Member] = s
		}
	}
	for id, p := range m.peers.view() {
		if p.swapped != nil {
			calls.Go(func() { record(m.call(ctx, p.address(), request{Op: op, To: id, Ballot: b}, nil)) })
		}
	}
	record(m.handle(request{Op: op, Ballot: b}))
	calls.Wait()
	return all
}
