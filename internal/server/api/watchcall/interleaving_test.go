package watchcall

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/capability"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/internal/store/watch"
)

// TestWriteDuringIdleReport: a proxy that resumed after that revision would skip its event.
func TestWriteDuringIdleReport(t *testing.T) {
	withTable(t, func(f *fixture) {
		store := kv.New()
		hub := watch.NewHub(store)
		l := &localFeed{feed: f.store, events: hub.NewStream(1), hub: fakeHub{notified: func() int64 {
			store.Apply(func(yield func(balsa.Entry[kv.Command, kv.Response]) bool) {
				yield(balsa.Entry[kv.Command, kv.Response]{Command: kv.Command{Put: &kv.PutRequest{Key: []byte("a")}}})
			})
			hub.Advance()
			return 2
		}}}
		l.events.Create(watch.Request{Key: []byte("a")})
		l.reportIdle()
		if f.store.idleRevision != 0 {
			f.t.Errorf("the feed is idle at revision %d, whose event is unread", f.store.idleRevision)
		}
	})
}

type fakeHub struct {
	notified  func() int64
	isReading bool
}

func (h fakeHub) Notified() int64                                { return h.notified() }
func (h fakeHub) ChargeTo(*watch.Stream, capability.EventBudget) {}
func (h fakeHub) ReadInBackground()                              {}
func (h fakeHub) IsReading(*watch.Stream) bool                   { return h.isReading }

// TestNotIdleDuringARead: a proxy would resume after the events that wait for the stalled disk.
func TestNotIdleDuringARead(t *testing.T) {
	withTable(t, func(f *fixture) {
		l := &localFeed{feed: f.store, events: watch.NewHub(kv.New()).NewStream(1)}
		for _, isReading := range []bool{true, false} {
			l.hub = fakeHub{func() int64 { return 2 }, isReading}
			if l.reportIdle(); (f.store.idleRevision == 2) == isReading {
				f.t.Errorf("reading: %v, and idle at revision %d", isReading, f.store.idleRevision)
			}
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
