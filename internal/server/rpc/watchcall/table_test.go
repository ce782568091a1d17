package watchcall

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/dev/testkit/nodetest"
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/metrics"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/internal/store/watch"
)

// fixture is a table whose sources and client the test plays.
type fixture struct {
	pb.Watch_WatchServer
	t     *testing.T
	table *table
	store *feed
	sent  []string
}

func withTable(t *testing.T, test func(f *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		raftNode := &nodetest.Lagging{}
		raftNode.Before, raftNode.Now = nodetest.Three(node.Member{ID: 3})
		config := member.Config{Setup: part.Setup{
			Settings: &settings.Settings{MemoryBytes: 1 << 30},
			Deps:     settings.Deps{Logger: slog.New(slog.DiscardHandler)},
			Metrics:  metrics.New(false), Health: &health.Signal{},
		}}
		config.MaxClientConnections, config.MaxClientStreams, config.MaxClientWatches = -1, -1, -1
		config.MaxClientRequestRate, config.MaxClientResponseBytes = -1, -1
		f := &fixture{t: t}
		c := &call{Service: NewService(member.New(config, raftNode, memdisk.NewStore(), nil, nil)), stream: f}
		c.ctx, c.cancel = context.WithCancelCause(t.Context())
		c.table = newTable(c, c.watching(c.ctx))
		f.table, f.store = c.table, c.table.feeds[fromStore]
		test(f)
	})
}

func (f *fixture) SendMsg(m any) error {
	r := m.(*pb.WatchResponse)
	kind := "progress"
	if r.Canceled {
		kind = "canceled"
	} else if r.Created {
		kind = "created"
	}
	f.sent = append(f.sent, fmt.Sprintf("%s@%d", kind, r.Header.Revision))
	return nil
}

func (f *fixture) requestWatcher() {
	go f.table.create(&pb.WatchCreateRequest{Key: []byte("a")})
	synctest.Wait()
}

// subscription returns the ID of a feed's next subscription, and checks its start.
func (f *fixture) subscription(of *feed, start int64) int64 {
	f.t.Helper()
	w, ok := of.nextWork()
	for ok && w.create == nil {
		w, ok = of.nextWork()
	}
	if !ok || w.create.StartRevision != start {
		f.t.Fatalf("the subscription is %v, want one from %d", w.create, start)
	}
	return w.create.WatchId
}

// watcherAt creates a watcher at the store, and then attaches a proxy.
func (f *fixture) watcherAt(revision int64) (id int64, proxy *feed) {
	f.requestWatcher()
	id = f.subscription(f.store, 0)
	f.store.created(id, revision)
	return id, f.table.attachProxy()
}

func (f *fixture) event(from *feed, id, revision int64) {
	from.deliver(id, revision, func(int64, int64) { f.sent = append(f.sent, fmt.Sprint("event@", revision)) })
}

func (f *fixture) expect(want string) {
	f.t.Helper()
	if got := strings.Join(f.sent, " "); got != want {
		f.t.Errorf("the client has %q, want %q", got, want)
	}
}

func TestEventsAreSentOnce(t *testing.T) {
	withTable(t, func(f *fixture) {
		local, proxy := f.watcherAt(5)
		f.table.refresh()
		remote := f.subscription(proxy, 5)
		proxy.created(remote, 9)
		f.event(proxy, remote, 5)
		f.event(proxy, remote, 6)
		f.event(f.store, local, 6)
		f.event(f.store, local, 7)
		f.event(proxy, remote, 7)
		f.expect("created@5 event@6 event@7")
	})
}

// TestLateCreation: the store was blocked, and starts its subscription after events that the client lacks.
func TestLateCreation(t *testing.T) {
	withTable(t, func(f *fixture) {
		f.requestWatcher()
		local, proxy := f.subscription(f.store, 0), f.table.attachProxy()
		proxy.created(f.subscription(proxy, 0), 5)
		f.store.created(local, 8)
		f.event(f.store, local, 9)
		f.expect("created@5")
		f.subscription(f.store, 5)
	})
}

// TestProgressIsExact: a notification counts only for created subscriptions, and never goes back.
func TestProgressIsExact(t *testing.T) {
	withTable(t, func(f *fixture) {
		local, proxy := f.watcherAt(5)
		f.table.refresh()
		f.table.askProgress()
		remote := f.subscription(proxy, 5)
		proxy.progressed(watch.AllWatchers, 8)
		proxy.created(remote, 8)
		f.event(f.store, local, 6)
		f.event(f.store, local, 9)
		proxy.progressed(watch.AllWatchers, 8)
		proxy.progressed(remote, 8)
		proxy.progressed(watch.AllWatchers, 10)
		proxy.progressed(watch.AllWatchers, 11)
		f.expect("created@5 event@6 event@9 progress@10")
	})
}

// TestNoProgressBeforeAWatchersStart: the client would resume that watcher too early. Its cancellation ends the wait.
func TestNoProgressBeforeAWatchersStart(t *testing.T) {
	withTable(t, func(f *fixture) {
		for _, start := range []int64{50, 0} {
			go f.table.create(&pb.WatchCreateRequest{Key: []byte("a"), StartRevision: start})
			synctest.Wait()
			w, _ := f.store.nextWork()
			f.store.created(w.create.WatchId, 1)
			synctest.Wait()
		}
		f.table.askProgress()
		if len(f.table.progress) != 0 {
			t.Error("a progress request is pending beside a watcher of the future")
		}
		f.table.cancel(0)
		f.table.askProgress()
		if len(f.table.progress) != 1 {
			t.Error("a canceled watcher suppresses progress")
		}
	})
}

// TestStoreRestoredFromSnapshot: its compaction cancels a watcher only if the proxy has not covered the gap.
func TestStoreRestoredFromSnapshot(t *testing.T) {
	withTable(t, func(f *fixture) {
		local, proxy := f.watcherAt(5)
		f.table.refresh()
		proxy.created(f.subscription(proxy, 5), 9)
		proxy.progressed(watch.AllWatchers, 20)
		f.table.detachProxy()
		f.store.failed(local, "", 15, false)
		f.expect("created@5")
		f.store.failed(f.subscription(f.store, 20), "", 25, false)
		f.expect("created@5 canceled@5")
	})
}

// TestIdleRevision: it counts only for a stream without unread events, and for the subscriptions of that time.
func TestIdleRevision(t *testing.T) {
	withTable(t, func(f *fixture) {
		c := f.table.call
		l := &localFeed{feed: f.store, events: c.watches.NewStream(1), notified: func() int64 { return 2 }}
		l.reportIdle()
		_, proxy := f.watcherAt(1)
		l.events.Create(watch.Request{Key: []byte("a")})
		c.store.(*kv.Store).Apply(func(yield func(balsa.Entry[kv.Command, kv.Response]) bool) {
			yield(balsa.Entry[kv.Command, kv.Response]{Command: kv.Command{Put: &kv.PutRequest{Key: []byte("a")}}})
		})
		c.watches.Advance()
		l.reportIdle()
		f.table.refresh()
		f.subscription(proxy, 1)
	})
}
