package watchcall

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/internal/store/watch"
)

// TestWriteDuringIdleReport: a proxy that resumed after that revision would skip its event.
func TestWriteDuringIdleReport(t *testing.T) {
	withTable(t, func(f *fixture) {
		store := memdisk.NewStore()
		hub := watch.NewHub(store)
		l := &localFeed{feed: f.store, events: hub.NewStream(1), notified: func() int64 {
			store.Apply(func(yield func(balsa.Entry[kv.Command, kv.Response]) bool) {
				yield(balsa.Entry[kv.Command, kv.Response]{Command: kv.Command{Put: &kv.PutRequest{Key: []byte("a")}}})
			})
			hub.Advance()
			return 2
		}}
		l.events.Create(watch.Request{Key: []byte("a")})
		l.reportIdle()
		if f.store.idleRevision != 0 {
			f.t.Errorf("the feed is idle at revision %d, whose event is unread", f.store.idleRevision)
		}
	})
}

// stalledStore reads its history only once resume is closed.
type stalledStore struct {
	*kv.Store
	resume chan struct{}
}

func (s stalledStore) EventsIn(
	key, end string, from, to int64, previous kv.Previous, visit func(*kv.Event) bool,
) error {
	<-s.resume
	return s.Store.EventsIn(key, end, from, to, previous, visit)
}

// TestNotIdleDuringARead: a proxy would resume after the events that wait for the stalled disk.
func TestNotIdleDuringARead(t *testing.T) {
	withTable(t, func(f *fixture) {
		store := stalledStore{memdisk.NewStore(), make(chan struct{})}
		store.Apply(func(yield func(balsa.Entry[kv.Command, kv.Response]) bool) {
			yield(balsa.Entry[kv.Command, kv.Response]{Command: kv.Command{Put: &kv.PutRequest{Key: []byte("a")}}})
		})
		hub := watch.NewHub(store)
		hub.ReadInBackground()
		hub.Advance()
		l := &localFeed{feed: f.store, events: hub.NewStream(1 << 20), notified: hub.Notified}
		l.events.Create(watch.Request{Key: []byte("a"), Start: 1})
		drain := func() {
			for more := true; more; {
				select {
				case <-l.events.Wake():
				default:
				}
				_, more = l.events.Next()
			}
			l.reportIdle()
		}
		drain()
		if f.store.idleRevision != 0 {
			f.t.Errorf("during the read, the feed is idle at revision %d", f.store.idleRevision)
		}
		close(store.resume)
		<-l.events.Wake()
		drain()
		if f.store.idleRevision != 2 {
			f.t.Errorf("after the read, the feed is idle at revision %d, want 2", f.store.idleRevision)
		}
	})
}

// hookedStream calls send for each response.
type hookedStream struct {
	pb.Watch_WatchServer
	send func(*pb.WatchResponse)
}

func (s hookedStream) SendMsg(m any) error {
	s.send(m.(*pb.WatchResponse))
	return nil
}

// TestRevisionIsNotedBeforeItIsSent: the client may read at this member as soon as it has the proxy's response.
func TestRevisionIsNotedBeforeItIsSent(t *testing.T) {
	withTable(t, func(f *fixture) {
		c, served := f.table.call, int64(0)
		c.stream = hookedStream{send: func(*pb.WatchResponse) { served = c.reads.ServedRevision() }}
		f.table.send(&pb.WatchResponse{}, 9)
		if served != 9 {
			f.t.Errorf("reads wait for revision %d", served)
		}
	})
}

// TestProgressCoversRelayedResponses: the client has seen revision 9 outside this stream, through a proxy.
func TestProgressCoversRelayedResponses(t *testing.T) {
	withTable(t, func(f *fixture) {
		f.watcherAt(5)
		f.table.call.reads.NoteRelayed(reads.Position{Revision: 9})
		f.table.askProgress()
		f.store.progressed(watch.AllWatchers, 8)
		f.store.progressed(watch.AllWatchers, 9)
		f.expect("created@5 progress@9")
	})
}
