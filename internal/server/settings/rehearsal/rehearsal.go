// Package rehearsal tests whether a running member could restart: it loads the files that a restart would load, and
// makes new connections with them. Open connections prove nothing: they outlive renewals and firewall rules.
package rehearsal

import (
	"context"
	"crypto/tls"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/server/platform"
)

const (
	// interval is the time between two rehearsals that no report has asked for.
	interval = 10 * time.Second
	// timeout bounds the handshakes of one rehearsal, on a LAN.
	timeout = 5 * time.Second
	// resultWait is short, because a member whose report is late counts as down.
	resultWait = 600 * time.Millisecond
)

// Loaded is what a restart would find.
type Loaded struct {
	diagnosis.Restart             // without handshakes
	PeerTLS           *tls.Config // from certs.Files.Dial; nil without peer TLS, or if a file is invalid
	Plaintext         bool        // the running member has no peer TLS
}

// Loader reads a member's files again. It changes nothing.
type Loader func() Loaded

// Monitor rehearses periodically and on request, and logs each new problem. A nil Monitor does nothing.
type Monitor struct {
	load     Loader
	peers    func() map[diagnosis.ID]string
	rtt      rtt.Estimate
	log      *slog.Logger
	requests chan chan struct{} // Run closes the inner channel when it has a new result
	last     atomic.Pointer[result]
}

type result struct {
	diagnosis.Restart
	at time.Time
}

// NewMonitor returns nil if load is nil. peers returns the addresses to dial.
func NewMonitor(load Loader, peers func() map[diagnosis.ID]string, e rtt.Estimate, log *slog.Logger) *Monitor {
	if load == nil {
		return nil
	}
	m := &Monitor{load: load, peers: peers, rtt: e, log: log, requests: make(chan chan struct{})}
	m.last.Store(&result{diagnosis.Restart{Unfinished: true}, time.Now()})
	return m
}

// Run rehearses until ctx ends. It dials on the network of env.
func (m *Monitor) Run(ctx context.Context, env platform.Env) {
	if m == nil {
		return
	}
	for done := make(chan struct{}); ; {
		r := m.rehearse(ctx, env)
		if ctx.Err() != nil {
			return
		}
		previous := m.last.Swap(&result{r, time.Now()})
		m.logChanges(previous.Restart, r)
		close(done)
		select {
		case done = <-m.requests:
		case <-time.After(interval):
			done = make(chan struct{})
		case <-ctx.Done():
			return
		}
	}
}

// Result returns the result of a new rehearsal or, if that is slow, of the previous one.
func (m *Monitor) Result(ctx context.Context) *diagnosis.Restart {
	if m == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, resultWait)
	defer cancel()
	done := make(chan struct{})
	select {
	case m.requests <- done:
	case <-ctx.Done():
	}
	select {
	case <-done:
	case <-ctx.Done():
	}
	last := *m.last.Load()
	last.Unfinished = last.Unfinished || time.Since(last.at) > m.resultAgeMax()
	return &last.Restart
}

func (m *Monitor) timeout() time.Duration { return m.rtt.Timeout(timeout, rtt.Handshake) }

// resultAgeMax keeps an old result from hiding a file system that hangs.
func (m *Monitor) resultAgeMax() time.Duration { return 2 * (interval + m.timeout()) }

func (m *Monitor) rehearse(ctx context.Context, env platform.Env) diagnosis.Restart {
	loaded := make(chan Loaded, 1)
	go func() { loaded <- m.load() }() // a read that hangs must not block the member's shutdown
	var l Loaded
	select {
	case l = <-loaded:
	case <-ctx.Done():
	}
	ctx, cancel := context.WithTimeout(ctx, m.timeout())
	defer cancel()
	switch {
	case l.Plaintext:
		l.Dials = m.withEachPeer(func(id diagnosis.ID, address string) diagnosis.Handshake {
			return m.dial(ctx, env, id, address)
		})
	case l.PeerTLS != nil:
		l.Handshakes = m.withEachPeer(func(id diagnosis.ID, address string) diagnosis.Handshake {
			return classify(id, handshake(ctx, env, l.PeerTLS, address))
		})
	}
	return l.Restart
}

func (m *Monitor) withEachPeer(connect func(diagnosis.ID, string) diagnosis.Handshake) []diagnosis.Handshake {
	peers := m.peers()
	all := make([]diagnosis.Handshake, len(peers))
	var dialed sync.WaitGroup
	for i, id := range slices.Sorted(maps.Keys(peers)) {
		dialed.Go(func() { all[i] = connect(id, peers[id]) })
	}
	dialed.Wait()
	return all
}

func (m *Monitor) logChanges(before, now diagnosis.Restart) {
	if now.Error != "" && now.Error != before.Error {
		m.log.Warn("failed to load the settings and key files that a restart needs", "error", now.Error)
	}
	for _, text := range now.TLS {
		if !slices.Contains(before.TLS, text) {
			m.log.Warn("failed to verify the certificate files that a restart would load", "error", text)
		}
	}
	for _, h := range now.Handshakes {
		if h.Error != "" && !h.Inconclusive && !slices.Contains(before.Handshakes, h) {
			m.log.Warn("failed a test TLS handshake with a peer", "member-id", h.Peer.String(), "error", h.Error,
				"advice", "correct the certificate files before any member restarts")
		}
	}
}
