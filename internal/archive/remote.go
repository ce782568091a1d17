package archive

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/wakeup"
)

// New returns the archive in a real store. Its requests have deadlines, and are retried with backoff.
func New(
	s Store, encrypt func(io.Writer) (io.WriteCloser, error), decrypt func(io.Reader) (io.Reader, error),
) *Archive {
	r := &remote{store: s, retryTimeout: outageMax, responses: new(atomic.Uint64), latencies: new(latencies)}
	a := &Archive{Encrypt: encrypt, Decrypt: decrypt, Prefetch: true}
	a.Zstd, _ = s.(Zstd)
	a.Settings, a.isolator = SettingsOf(s), &isolator{isolated: map[string]isolation{}}
	return a.through(r)
}

// through returns a copy of the archive that makes its requests through r.
func (a *Archive) through(r *remote) *Archive {
	b := *a
	if b.Store = r; b.Bucket != nil {
		b.Bucket = remoteBucket{r, SettingsOf(r.store).Bucket}
	}
	return &b
}

// remote is a Store with deadlines and backoff. Without deadlines one lost response would stop the backups.
type remote struct {
	store        Store
	retryTimeout time.Duration  // how long a failed request is retried
	responses    *atomic.Uint64 // counts successes and ErrBusy responses
	latencies    *latencies
	isImpatient  bool
}

type latencies struct{ put, get, list, delete latency }

var _ IdleCloser = (*remote)(nil)

func (r *remote) CloseIdleArchiveConnections() { CloseIdle(r.store) }

var _ VersionLister = (*remote)(nil)

const (
	// An application's store reports no progress, so its whole calls have timeouts.
	downloadMax = 4 * time.Minute
	listTimeMax = 10 * time.Minute // a listing can take hundreds of requests

	// Socket buffers and the page cache hide the progress of an upload. So it gets the time to send its bytes at these
	// rates, per second, before it is hedged and before it fails.
	uploadRateUsual, uploadRateMin = 1 << 20, 64 << 10

	// The pause between two attempts doubles from pauseMin, and stays at pauseMax.
	pauseMin, pauseMax = 100 * time.Millisecond, 5 * time.Second
	// outageMax is how long a restore or a full backup waits for a store that has worked.
	outageMax = 2 * time.Minute
	// fastRetryMax is the retry timeout for a store that has never responded, which is probably misconfigured, and for
	// a caller that retries by itself.
	fastRetryMax = time.Second
)

// ErrBusy is wrapped by the error of a store that asks its client to back off.
var ErrBusy = errors.New("the store is temporarily unavailable")

// failFast returns the archive with a short retry timeout, for a caller that reports a failure and retries later.
func (a *Archive) failFast() *Archive { return a.withFastRetries(false) }

// impatient is failFast, and also ends a stalled request early. It is for a caller that can do without the result.
func (a *Archive) impatient() *Archive { return a.withFastRetries(true) }

func (a *Archive) withFastRetries(isImpatient bool) *Archive {
	r, ok := a.Store.(*remote)
	if !ok {
		return new(*a)
	}
	fast := *r
	fast.retryTimeout, fast.isImpatient = fastRetryMax, isImpatient
	return a.through(&fast)
}

// responses returns the number of responses from the store.
func (a *Archive) responses() uint64 {
	if r, ok := a.Store.(*remote); ok {
		return r.responses.Load()
	}
	return 0
}

// isFinal reports whether a request with this result is not retried. A retry after errVanished would succeed, and hide
// the error.
func isFinal(err error) bool {
	return err == nil || isMissing(err) || errors.Is(err, fs.ErrPermission) || errors.Is(err, errVanished)
}

// newRequest returns a request that an application's store must complete within limit.
func newRequest[V any](l *latency, limit time.Duration, send func(context.Context) (V, error)) storeRequest[V] {
	t := timeouts{hedge: l.hedgeDelay(), metered: progressTimeout, opaque: limit}
	return storeRequest[V]{send: send, timeouts: t, latency: l}
}

func newDownload[V any](r *remote, send func(context.Context) (V, error)) storeRequest[V] {
	return newRequest(&r.latencies.get, downloadMax, send)
}

func call[V any](ctx context.Context, r *remote, q storeRequest[V]) (V, error) {
	if r.isImpatient {
		q.timeouts.metered = min(q.timeouts.metered, 2*q.timeouts.hedge)
	}
	var failedAt time.Time
	for attempt, pause := 1, pauseMin; ; attempt, pause = attempt+1, min(2*pause, pauseMax) {
		value, err := q.hedged(ctx, r.store)
		if err == nil || isMissing(err) || errors.Is(err, ErrBusy) {
			r.responses.Add(1)
		}
		hasStalled := err == ErrStalled // and so it has been repeated for progressTimeout already
		if attempt == 1 {
			if failedAt = time.Now(); hasStalled {
				failedAt = failedAt.Add(-progressTimeout)
			}
		}
		timeout := r.retryTimeout
		if r.responses.Load() == 0 {
			timeout = fastRetryMax
		}
		hasTimedOut := (attempt >= attemptsMax || hasStalled) && time.Since(failedAt)+pause > timeout
		//mutant:true archive-no-backoff
		if isFinal(err) || hasTimedOut {
			return value, err
		}
		if !wakeup.Sleep(ctx, pause/2+rand.N(pause/2)) {
			return value, ctx.Err()
		}
	}
}

func (r *remote) Put(ctx context.Context, name string, data []byte) error {
	limit := progressTimeout + time.Duration(len(data)/uploadRateMin)*time.Second
	q := newRequest(&r.latencies.put, limit, func(ctx context.Context) (any, error) {
		return nil, r.store.Put(ctx, name, data)
	})
	q.timeouts.hedge += time.Duration(len(data)/uploadRateUsual) * time.Second
	q.timeouts.metered, q.isUpload = limit, true
	_, err := call(ctx, r, q)
	return err
}

func (r *remote) Get(ctx context.Context, name string) ([]byte, error) {
	return call(ctx, r, newDownload(r, func(ctx context.Context) ([]byte, error) {
		return r.store.Get(ctx, name)
	}))
}

func (r *remote) List(ctx context.Context, prefix, after string) ([]string, error) {
	if _, ok := r.store.(Pager); ok {
		versions, err := r.ListVersions(ctx, prefix, after)
		return slices.Sorted(maps.Keys(versions)), err
	}
	return call(ctx, r, newRequest(&r.latencies.list, listTimeMax, func(ctx context.Context) ([]string, error) {
		return r.store.List(ctx, prefix, after)
	}))
}

func (r *remote) ListVersions(ctx context.Context, prefix, after string) (map[string]string, error) {
	return JoinPages(func(cursor string) (Page, error) {
		return call(ctx, r, newRequest(&r.latencies.list, listTimeMax, func(ctx context.Context) (Page, error) {
			if pager, ok := r.store.(Pager); ok {
				return pager.ListPage(ctx, prefix, after, cursor)
			}
			versions, err := ListVersions(ctx, r.store, prefix, after)
			return Page{Versions: versions}, err
		}))
	})
}

func (r *remote) Delete(ctx context.Context, name string) error {
	_, err := call(ctx, r, newRequest(&r.latencies.delete, progressTimeout, func(ctx context.Context) (any, error) {
		return nil, r.store.Delete(ctx, name)
	}))
	return err
}
