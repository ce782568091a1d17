package starter

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/server/instance"
	"github.com/balsa-raft/balsa/internal/server/loader"
)

// tracker is the Notifier that follows a member through its restarts.
type tracker struct {
	Notifier // gets all calls too
	settings *loader.Server

	started, ready       chan struct{}
	setStarted, setReady func()
	watching             sync.WaitGroup

	mu        sync.Mutex
	running   *instance.Server // nil while the member is not running
	nextStart chan struct{}    // closed and replaced whenever it starts to run
	urls      []string
	identity  balsa.Status // ID and Cluster of the latest run
}

func newTracker(o Options) *tracker {
	t := &tracker{
		Notifier: cmp.Or[Notifier](o.Notifier, noNotifier{}), settings: o.Server,
		started: make(chan struct{}), ready: make(chan struct{}), nextStart: make(chan struct{}),
	}
	t.setStarted = sync.OnceFunc(func() { close(t.started) })
	t.setReady = sync.OnceFunc(func() { close(t.ready) })
	return t
}

func (t *tracker) Waiting(reason error) {
	t.Notifier.Waiting(reason)
	if condition.Of(reason) != "" { // a reason without one is a status, such as before etcd's files are validated
		t.setStarted()
	}
}

func (t *tracker) Follow(m Monitored) {
	t.Notifier.Follow(m)
	running := m.(*Member).Server
	status := running.Status()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.running, t.urls = running, t.settings.ClientURLs(running.Addrs())
	t.identity = balsa.Status{ID: status.ID, Cluster: status.Cluster}
	close(t.nextStart)
	t.nextStart = make(chan struct{})
	t.setStarted()
	t.watching.Go(func() {
		select {
		case <-running.Ready():
			t.setReady()
		case <-running.Done():
		}
	})
}

func (t *tracker) Stopping(cause error, restarts bool) {
	t.Notifier.Stopping(cause, restarts)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.running = nil // it would keep the stopped member's memory
}

// current returns nil while the member is not running.
func (t *tracker) current() (_ *instance.Server, nextStart <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.running, t.nextStart
}

// awaitSafeStop applies the setting shutdown-quorum-wait.
func (t *tracker) awaitSafeStop() {
	running, _ := t.current()
	if running == nil || t.settings.ShutdownQuorumWait <= 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), t.settings.ShutdownQuorumWait)
	defer cancel()
	running.AwaitSafeStop(ctx)
}

func (t *tracker) status() balsa.Status {
	t.mu.Lock()
	running, identity := t.running, t.identity
	t.mu.Unlock()
	if running == nil {
		return identity
	}
	return running.PublicStatus()
}

func (t *tracker) clientURLs() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.urls)
}
