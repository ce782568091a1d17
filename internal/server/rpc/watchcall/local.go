package watchcall

import (
	"math/rand/v2"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/server/metrics/usage"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/watch"
)

// localFeed serves a call's watchers from this member's store. Any call of events may wait for the disk.
type localFeed struct {
	*call
	feed     *feed
	events   *watch.Stream
	notified func() int64 // Hub.Notified
	stall    admit.Stall
	checked  *auth.State // the state for which all watchers were authorized
	isUsed   bool        // events has had a watcher; until then, a stalled store does not block the handler
}

// serveLocalFeed returns why the call ends.
func serveLocalFeed(c *call) (err error) {
	charged := c.table.limits.memory
	l := &localFeed{
		call: c, feed: c.table.feeds[fromStore], stall: admit.Stall{ClientWatchMemory: charged},
		events:   c.watches.NewStream(c.config.MaxRequestBytes + etcdapi.GRPCOverheadBytes),
		notified: c.watches.Notified,
	}
	l.events.ChargeTo(charged)
	defer l.events.Close()
	interval := c.config.WatchProgressInterval
	// Jitter keeps clients that reconnected together from all getting progress notifications at the same moment.
	progress := time.NewTicker(interval + rand.N(interval/10))
	defer progress.Stop()
	for err == nil && c.ctx.Err() == nil {
		err = l.step(progress.C)
	}
	return err
}

func (l *localFeed) step(tick <-chan time.Time) error {
	select {
	case <-tick: // also here, or a busy watcher would delay the progress notifications of a quiet one
		l.events.Tick()
	default:
	}
	if len(l.feed.wake) > 0 {
		<-l.feed.wake
		if err := l.doWork(); err != nil {
			return err
		}
	}
	var retry <-chan time.Time
	if l.isUsed {
		r, ok, again, err := l.stall.Next(l.events)
		if err != nil {
			return err
		}
		if ok {
			return l.report(r)
		}
		retry = again
	}
	l.reportIdle()
	select {
	case <-l.feed.wake:
		l.reportIdle()
		return l.doWork()
	case <-tick:
		l.events.Tick()
	case <-retry:
	case <-l.events.Wake():
	case <-l.ctx.Done():
	}
	return nil
}

// reportIdle may be called only while the last call of events is a Next without a response.
func (l *localFeed) reportIdle() {
	revision := l.notified() // first: the hub wakes the stream before it advances
	//mutant:true 3 watch-idle-during-a-read
	//mutant:true 1 watch-idle-despite-unread-events
	//mutant:stale len(l.events.Wake()) watch-idle-checked-before-the-revision
	if len(l.events.Wake()) == 0 && !l.events.Stalled() && !l.events.IsReading() {
		l.feed.idle(revision)
	}
}

func (l *localFeed) doWork() error {
	w, ok := l.feed.nextWork()
	if ok {
		l.feed.signal() // there may be more
	}
	switch {
	case w.cancel != 0:
		l.events.Cancel(w.cancel)
	case w.create != nil:
		return l.subscribe(w)
	case w.progress:
		l.awaitMonotonic() // the table would drop a stale response, and ask again
		l.events.AskProgress()
	}
	return nil
}

// awaitMonotonic reports whether this member has caught up with its clients. If not, the request is tried again: an
// error would end the other watchers too.
func (l *localFeed) awaitMonotonic() bool {
	err := l.reads.AwaitMonotonic(l.ctx)
	if err != nil && rpcinfo.IsForwarded(l.ctx) {
		l.cancel(err) // the origin has its own feed
	}
	if err != nil {
		wakeup.Sleep(l.ctx, l.config.HeartbeatInterval)
	}
	return err == nil
}

func (l *localFeed) subscribe(w work) error {
	r := w.create
	wouldWait := !w.isPrimary && (l.routing.HasSlowReads() || l.access.IsDeniedLocally(l.ctx, rpcinfo.PerMessage, r))
	// A member that is behind would report old events as new, although clients saw them long ago.
	isNew := !w.isResumed && !l.isResumedByOrigin(r)
	if wouldWait || isNew && !l.awaitMonotonic() {
		l.feed.postpone(r.WatchId)
		return nil
	}
	// If the login was revoked, end the stream now, so that the client logs in again. Without this, create would cancel
	// the watcher permanently. Clients that cannot resume keep the stream, and only their new watcher is rejected.
	if w.isResumed || callctx.ResumesWatches(l.ctx) {
		if err := l.cancelForbidden(); err != nil {
			return err
		}
	}
	revision, err := l.create(r)
	if err != nil {
		l.feed.failed(r.WatchId, err.Error(), 0, false)
	} else {
		l.feed.created(r.WatchId, revision)
	}
	return nil
}

// isResumedByOrigin spares a proxy a linearizable read for each of the watchers that a degraded member moves to it.
func (l *localFeed) isResumedByOrigin(r *pb.WatchCreateRequest) bool {
	return l.isUsed && r.StartRevision != 0 && rpcinfo.IsForwarded(l.ctx)
}

func (l *localFeed) create(r *pb.WatchCreateRequest) (revision int64, err error) {
	if err := l.access.AuthorizeOperation(l.ctx, r); err != nil {
		return 0, err
	}
	l.isUsed = true
	_, revision, err = l.events.Create(fromProto(r))
	return revision, err
}

// cancelForbidden cancels the watchers whose user has lost the permission to read their keys. It runs after the events
// were read: see kv.Store.Auth.
func (l *localFeed) cancelForbidden() error {
	a := l.store.Auth()
	if a == l.checked {
		return nil
	}
	if l.checked = a; !a.Enabled() {
		return nil
	}
	who := authn.IdentityOf(l.ctx)
	if who == nil { // authentication was off when the stream started
		who = l.access.Identify(l.ctx, a)
		// etcd's Go client may have both a certificate and a password. Unless it logs in, its watchers would have the
		// permissions of the certificate's user, and its other calls those of the password's.
		if !who.ByCertificate || callctx.ResumesWatches(l.ctx) {
			return etcdapi.ErrWatchReauth
		}
	}
	for id, r := range l.feed.requests() {
		switch err := l.access.Permits(a, who, rpcinfo.PerMessage, r); err {
		case nil:
		case auth.ErrPermissionDenied:
			l.feed.failed(id, etcdapi.ClientError(err).Error(), 0, false)
		default:
			return etcdapi.ErrWatchReauth
		}
	}
	return nil
}

// revisionTooLarge is the cancel reason of a watcher whose events for one revision can never fit in memory.
const revisionTooLarge = "balsa: memory limit: the events of one revision do not fit: read the keys again, and watch " +
	"from there; watch without prev_kv, or raise --memory"

func (l *localFeed) report(r watch.Response) error {
	if err := l.cancelForbidden(); err != nil {
		return err
	}
	switch _, compacted := l.store.Revision(); {
	case len(r.Events) > 0:
		l.feed.deliver(r.ID, r.Revision, func(id, next int64) { l.sendWhole(r, id, next) })
	case r.Compacted == 0:
		l.feed.progressed(r.ID, r.Revision)
	case r.Compacted > compacted:
		l.stall.CountRejection()
		l.feed.failed(r.ID, revisionTooLarge, r.Compacted, false)
	default:
		l.feed.failed(r.ID, "", r.Compacted, false)
	}
	return nil
}

// sendWhole sends the events from revision next on and, after a fragment, the rest of its revision. That was read as a
// whole, so it needs no disk, memory or permission check.
func (l *localFeed) sendWhole(r watch.Response, id, next int64) {
	for ; r.Events[0].Revision < next; r.Events = r.Events[1:] {
		r.Bytes -= len(r.Events[0].AppendField(nil, r.Previous))
	}
	client := &l.table.limits.client.Ledger
	for {
		usage.Record(l.recentKeys, r.Events[0].Key, usage.Use{Client: client, Bytes: int64(r.Bytes)})
		e := &EventResponse{events: r}
		e.Response.WatchId, e.Response.Fragment, e.Response.Header = id, r.Fragment, &e.header
		if l.table.sendMsg(e, &e.header, r.Revision); !r.Fragment {
			return
		}
		r, _ = l.events.Next()
	}
}

// EventResponse is a WatchResponse with events. They are encoded already, once for all watchers, and are copied
// straight into the buffer that is sent.
type EventResponse struct {
	Response pb.WatchResponse
	header   pb.ResponseHeader
	events   watch.Response
}

// Size implements grpcmem.Fields.
func (r *EventResponse) Size() int { return r.events.Bytes }

// Append implements grpcmem.Fields.
func (r *EventResponse) Append(b []byte) []byte {
	for i := range r.events.Events {
		b = r.events.Events[i].AppendField(b, r.events.Previous)
	}
	return b
}
