package drill

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/status"
)

// idleKey is written just before the watches start, and as the last write of a run.
const idleKey = "idle"

func (c *caller) openStreams() {
	c.watchers = []*watcher{{caller: c, name: "busy watch", isBusy: true}, {caller: c, name: "idle watch"}}
	for _, w := range c.watchers {
		w.delivered.Store(c.latestRevision())
		go c.countEnds(w.name, watchRetry, w.receive)
	}
	go c.countEnds("keepalive", keepAliveRetry, func(ctx context.Context) error { return c.keepAlive(ctx, c.lease) })
}

// countEnds keeps a stream open. Like etcd's client, it logs in for each attempt. Attempts that fail in quick
// succession count as one end, because their number depends on timing.
func (c *caller) countEnds(name string, retry time.Duration, stream func(context.Context) error) {
	ends := 0
	c.keepOpen(context.Background(), retry, func(ctx context.Context) error {
		if err := c.logIn(ctx); err != nil {
			return err
		}
		opened := time.Now()
		err := stream(ctx)
		if ends == 0 || time.Since(opened) > tick {
			ends++
			c.note(fmt.Sprintf("end %d of the %s stream", ends, name),
				result{Kind: name + " stream", Error: status.Convert(err).Message()})
		}
		return err
	})
}

// watcher resumes as etcd's client does. A busy one watches all keys, and an idle one idleKey.
type watcher struct {
	*caller
	name       string
	isBusy     bool
	resumeAt   int64
	delivered  atomic.Int64 // the revision of the last event, or of the creation
	isCanceled atomic.Bool
}

func (w *watcher) receive(ctx context.Context) error {
	create := &pb.WatchCreateRequest{Key: []byte(idleKey), StartRevision: w.resumeAt}
	if w.isBusy {
		ctx, create.Key, create.RangeEnd = requireLeader(ctx), []byte{0}, []byte{0}
	}
	stream, err := w.openWatch(ctx, create)
	if err != nil {
		return err
	}
	for {
		r, err := stream.Recv()
		if err != nil {
			return err
		}
		w.handle(r)
	}
}

func (w *watcher) handle(r *pb.WatchResponse) {
	switch {
	case r.Canceled:
		w.isCanceled.Store(true)
		w.noteFailure(w.name, fmt.Sprintf("canceled, with compact revision %d %s", r.CompactRevision, r.CancelReason))
	case r.Created && w.resumeAt == 0:
		w.resumeAt = r.Header.Revision
	case !r.Created && len(r.Events) == 0:
		w.resumeAt = r.Header.Revision + 1
	}
	for i, e := range r.Events {
		if i == 0 || e.Kv.ModRevision != r.Events[i-1].Kv.ModRevision {
			w.deliver(e.Kv.ModRevision)
		}
	}
}

func (w *watcher) deliver(revision int64) {
	previous := w.delivered.Swap(revision)
	w.resumeAt = revision + 1
	switch {
	case w.isBusy && revision != previous+1:
		w.fail(consistent, "the %s at %s gets revision %d after %d", w.name, w.host, revision, previous)
	case revision <= previous: // etcd's client causes this if it has to resume
		w.noteFailure("event of the "+w.name, "it is repeated, or older than the watch")
	}
}

// checkWatchers is called after the last write.
func (c *caller) checkWatchers() {
	for _, w := range c.watchers {
		if got, want := w.delivered.Load(), c.latestRevision(); got < want && !w.isCanceled.Load() {
			c.fail(consistent, "the %s at %s has stopped at revision %d of %d", w.name, c.host, got, want)
		}
	}
}
