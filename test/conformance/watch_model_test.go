package conformance

import (
	"context"
	"flag"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

var watchRounds = flag.Int("watch-rounds", 16, "rounds of TestWatchModel")

// TestWatchModel: etcd's Go client has many watchers with random options on two streams, while it stops reading, the
// store is compacted, and the member is killed. Each watcher receives exactly the model's events, and is canceled only
// if it may have missed one. -seed selects the operations.
func TestWatchModel(t *testing.T) {
	t.Parallel()
	m := &watchModel{
		T: t, Rand: rand.New(rand.NewPCG(*firstSeed, 0)), revision: 1, keys: map[string]*mvccpb.KeyValue{},
		compactions: []int64{0},
		cluster: newDynamicCluster(t, "watch-model", balsaServer(),
			"--max-request-bytes=262144", "--watch-progress-notify-interval=100ms"),
	}
	m.cluster.start(t, 0, "new", 0)
	m.writer = m.dial(new(sync.Mutex))
	reader := m.dial(&m.pause)
	m.streams = []clientv3.Watcher{reader, clientv3.NewWatcher(reader)}
	defer m.streams[1].Close()
	m.awaitMember()
	for round := range *watchRounds {
		m.steps(60)
		m.settle()
		m.burst(round%2 == 0)
		m.steps(m.IntN(20)) // these requests arrive while the member sends its backlog
		if round%4 >= 2 {
			m.restart()
		}
	}
	m.settle()
	say("%s: seed %d: %d events checked, %d watchers compacted", t.Name(), *firstSeed, m.checked, m.compacted)
}

// watchModel is a member, its only writer, and what it must contain. It belongs to the test's goroutine.
type watchModel struct {
	*testing.T
	*rand.Rand
	cluster *dynamicCluster
	writer  *clientv3.Client
	streams []clientv3.Watcher
	pause   sync.Mutex // while it is held, the streams' connection is not read

	revision    int64
	keys        map[string]*mvccpb.KeyValue
	history     []*mvccpb.Event
	compactions []int64
	watchers    []*modelWatcher

	checked, compacted int
}

// modelWatcher is a watcher's options, and how far its responses are checked.
type modelWatcher struct {
	key, end                    string
	previous, noPuts, noDeletes bool

	responses clientv3.WatchChan
	cancel    context.CancelFunc
	next      int64 // the first revision that it has not received
	synced    bool  // it has caught up since it was created or resumed
	// Without a start revision and before its first response, the client resumes at the created response's revision.
	fromNow, mayRepeat bool
}

// pausedConn is a connection whose reads wait for a lock.
type pausedConn struct {
	net.Conn
	pause *sync.Mutex
}

func (c pausedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.pause.Lock()
	defer c.pause.Unlock()
	return n, err
}

func (m *watchModel) dial(pause *sync.Mutex) *clientv3.Client {
	retry := backoff.Config{BaseDelay: 20 * time.Millisecond, Multiplier: 1, MaxDelay: time.Second}
	client, err := clientv3.New(clientv3.Config{
		Endpoints: []string{m.cluster.client(0)}, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{
			grpc.WithStaticStreamWindowSize(64 << 10), grpc.WithChainUnaryInterceptor(withRequestTimeout),
			grpc.WithConnectParams(grpc.ConnectParams{Backoff: retry, MinConnectTimeout: waitTimeout}),
			grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
				conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
				return pausedConn{conn, pause}, err
			}),
		},
	})
	m.must(nil, err)
	m.Cleanup(func() { client.Close() })
	return client
}

func (m *watchModel) must(_ any, err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}

func (m *watchModel) awaitMember() { m.must(m.writer.Get(m.Context(), "a")) }

func (m *watchModel) restart() {
	m.cluster.kill(0)
	m.cluster.start(m.T, 0, "existing", 0)
	m.awaitMember()
	for _, w := range m.watchers {
		w.synced, w.mayRepeat = false, w.fromNow
	}
}

// key returns a key of the prefixes a/ to d/. The first are the busiest.
func (m *watchModel) key() string { return fmt.Sprintf("%c/%d", 'a'+m.IntN(1+m.IntN(4)), m.IntN(12)) }

func (m *watchModel) steps(n int) {
	for range n {
		switch choice := m.IntN(40); {
		case choice < 10:
			m.watch()
		case choice < 20 && len(m.watchers) > 24:
			i := m.IntN(len(m.watchers))
			m.watchers[i].cancel()
			m.watchers = slices.Delete(m.watchers, i, i+1)
		case choice == 20:
			m.compact()
		case choice == 21:
			m.must(nil, m.streams[m.IntN(2)].RequestProgress(m.Context()))
		case choice == 22 || choice == 23:
			m.delete(m.key()[:2+m.IntN(2)])
		default:
			keys := []string{m.key(), m.key(), m.key()}
			for i := range m.IntN(100) { // history that few watchers want
				keys = append(keys, fmt.Sprint("z/", i))
			}
			m.put(10, slices.Compact(slices.Sorted(slices.Values(keys)))...)
		}
	}
}

// burst writes revisions that need fragments while the client does not read. If overflow is set, it writes more than
// the member keeps in memory for watchers, and compacts.
func (m *watchModel) burst(overflow bool) {
	m.pause.Lock()
	defer m.pause.Unlock()
	for n := 0; n == 0 || overflow && n < 4; n++ {
		for i := range 12 {
			m.put(200<<10, fmt.Sprint("a/", i))
		}
		m.delete("a/")
		m.put(10, m.key())
	}
	if overflow {
		m.compact()
	}
}

func (m *watchModel) put(bytes int, keys ...string) {
	m.revision++
	var ops []clientv3.Op
	for _, key := range slices.Backward(keys) { // so that revision order is not key order
		value := fmt.Sprint(m.Uint32(), strings.Repeat("x", bytes))
		kv := &mvccpb.KeyValue{
			Key: []byte(key), Value: []byte(value), CreateRevision: m.revision, ModRevision: m.revision, Version: 1,
		}
		if before := m.keys[key]; before != nil {
			kv.CreateRevision, kv.Version = before.CreateRevision, before.Version+1
		}
		m.history = append(m.history, &mvccpb.Event{Kv: kv, PrevKv: m.keys[key]})
		m.keys[key], ops = kv, append(ops, clientv3.OpPut(key, value))
	}
	m.must(m.writer.Txn(m.Context()).Then(ops...).Commit())
}

func (m *watchModel) delete(prefix string) {
	revision := m.revision + 1
	for _, key := range slices.Sorted(maps.Keys(m.keys)) {
		if strings.HasPrefix(key, prefix) {
			kv := &mvccpb.KeyValue{Key: []byte(key), ModRevision: revision}
			m.history = append(m.history, &mvccpb.Event{Type: clientv3.EventTypeDelete, Kv: kv, PrevKv: m.keys[key]})
			m.revision = revision
			delete(m.keys, key)
		}
	}
	m.must(m.writer.Delete(m.Context(), prefix, clientv3.WithPrefix()))
}

func (m *watchModel) compact() {
	if revision := m.revision - m.Int64N(60); revision > slices.Max(m.compactions) {
		m.compactions = append(m.compactions, revision)
		m.must(m.writer.Compact(m.Context(), revision))
	}
}

// futureMax is how far in the future a watcher may start.
const futureMax = 3

func (m *watchModel) watch() {
	w := &modelWatcher{key: m.key(), next: max(1, m.revision+futureMax-m.Int64N(1+m.Int64N(100)))}
	switch m.IntN(8) {
	case 0:
		w.end = "\x00"
	case 1:
		w.end = "e"
	case 2, 3, 4, 5:
		w.key, w.end = w.key[:2], clientv3.GetPrefixRangeEnd(w.key[:2])
	}
	options := []clientv3.OpOption{clientv3.WithRange(w.end), clientv3.WithRev(w.next), clientv3.WithCreatedNotify()}
	oneIn := func(n int, option clientv3.OpOption) bool {
		if m.IntN(n) > 0 {
			return false
		}
		options = append(options, option)
		return true
	}
	oneIn(2, clientv3.WithFragment())
	oneIn(2, clientv3.WithProgressNotify())
	w.previous, w.fromNow = oneIn(2, clientv3.WithPrevKV()), oneIn(3, clientv3.WithRev(0))
	w.noPuts, w.noDeletes = oneIn(4, clientv3.WithFilterPut()), oneIn(6, clientv3.WithFilterDelete())
	if w.fromNow {
		w.next = m.revision + 1
	}
	ctx, cancel := context.WithCancel(m.Context())
	w.responses, w.cancel = m.streams[m.IntN(2)].Watch(ctx, w.key, options...), cancel
	if r := <-w.responses; !r.Created || r.Header.Revision != m.revision {
		m.Fatalf("%+v starts at revision %d with %+v", w, m.revision, r)
	}
	m.watchers = append(m.watchers, w)
}

// settle checks the responses of all watchers up to the current revision.
func (m *watchModel) settle() {
	for range futureMax {
		m.put(10, m.key())
	}
	m.watchers = slices.DeleteFunc(m.watchers, func(w *modelWatcher) bool { return !m.receive(w) })
}

// receive checks a watcher's responses up to the current revision, and reports whether it is still active.
func (m *watchModel) receive(w *modelWatcher) bool {
	timeout := time.After(waitTimeout)
	for w.next <= m.revision {
		select {
		case r, open := <-w.responses:
			if r.CompactRevision != 0 {
				m.checkCompacted(w, r.CompactRevision)
				return false
			}
			if !open || r.Err() != nil {
				m.Fatalf("%+v ends: %v", w, r.Err())
			}
			m.check(w, r)
		case <-time.After(20 * time.Millisecond): // a request is lost if the stream is resuming
			for _, s := range m.streams {
				m.must(nil, s.RequestProgress(m.Context()))
			}
		case <-timeout:
			m.Fatalf("%+v does not reach revision %d", w, m.revision)
		}
	}
	w.synced = true
	return true
}

// unread returns the events of a watcher's keys up to a revision that it has not received, without its filters.
func (m *watchModel) unread(w *modelWatcher, to int64) (events []*mvccpb.Event) {
	first, _ := slices.BinarySearchFunc(m.history, w.next,
		func(e *mvccpb.Event, revision int64) int { return int(e.Kv.ModRevision - revision) })
	for _, e := range m.history[first:] {
		key := string(e.Kv.Key)
		if e.Kv.ModRevision <= to && (key == w.key || key > w.key && (w.end == "\x00" || key < w.end)) {
			events = append(events, e)
		}
	}
	return events
}

func (m *watchModel) checkCompacted(w *modelWatcher, revision int64) {
	m.compacted++
	missed := w.next < revision || w.mayRepeat && w.next == revision
	if w.synced {
		missed = len(m.unread(w, revision-1)) > 0
	}
	if !missed || !slices.Contains(m.compactions, revision) {
		m.Fatalf("%+v is canceled at revision %d; the compactions are %v", w, revision, m.compactions)
	}
}

// check compares a response with the model: it must have all unread events up to its header's revision.
func (m *watchModel) check(w *modelWatcher, r clientv3.WatchResponse) {
	if w.mayRepeat && len(r.Events) > 0 && r.Events[0].Kv.ModRevision == w.next-1 {
		w.next--
	}
	want := slices.DeleteFunc(m.unread(w, r.Header.Revision), func(e *mvccpb.Event) bool {
		return w.noPuts && e.Type == clientv3.EventTypePut || w.noDeletes && e.Type == clientv3.EventTypeDelete
	})
	if len(r.Events) != len(want) || r.Header.Revision < w.next-1 || r.Header.Revision > m.revision {
		m.Fatalf("%+v gets %d events up to revision %d, want %d", w, len(r.Events), r.Header.Revision, len(want))
	}
	for i, e := range r.Events {
		before := want[i].PrevKv
		if !w.previous || e.PrevKv == nil && slices.Contains(m.compactions, e.Kv.ModRevision) {
			before = nil
		}
		got := fmt.Sprint(e.Type, briefKV(e.Kv), briefKV(e.PrevKv))
		if want := fmt.Sprint(want[i].Type, briefKV(want[i].Kv), briefKV(before)); got != want {
			m.Fatalf("%+v gets %s, want %s", w, got, want)
		}
	}
	m.checked += len(want)
	w.next, w.fromNow, w.mayRepeat = r.Header.Revision+1, false, false
}

func briefKV(kv *mvccpb.KeyValue) string {
	return fmt.Sprintf(" {%s %x %d-%d v%d}",
		kv.GetKey(), crc32.ChecksumIEEE(kv.GetValue()), kv.GetCreateRevision(), kv.GetModRevision(), kv.GetVersion())
}
