package objstore

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

const (
	// An application's store reports no progress, so its whole calls have timeouts.
	downloadMax = 4 * time.Minute
	listTimeMax = 10 * time.Minute // a listing can take hundreds of requests

	// Socket buffers and the page cache hide the progress of an upload. So it gets the time to send its bytes at these
	// rates, per second, before it is hedged and before it fails.
	uploadRateUsual, uploadRateMin = 1 << 20, 64 << 10

	// attemptsMin is how often a request is sent before its error is returned, however short the retry timeout is.
	attemptsMin = 3
	// The pause between two attempts doubles from pauseMin, and stays at pauseMax.
	pauseMin, pauseMax = 100 * time.Millisecond, 5 * time.Second
	// outageMax is how long a restore or a full backup waits for a store that has worked.
	outageMax = 2 * time.Minute
	// fastRetryMax is the retry timeout for a store that has never responded, which is probably misconfigured, and for
	// a caller that retries by itself.
	fastRetryMax = time.Second
)

// Retrier is a Store with deadlines, backoff and hedged requests. Without deadlines one lost response would stop the
// backups.
type Retrier struct {
	store        Store
	scheduler    Scheduler
	retryTimeout time.Duration // how long a failed request is retried
	isImpatient  bool
	observed     *observed // shared with the results of FailFast and Impatient
}

// observed is how a store has responded so far.
type observed struct {
	responses              atomic.Uint64 // counts successes and ErrBusy responses
	put, get, list, delete latency
}

// NewRetrier returns a Retrier that waits for the end of an outage, for up to two minutes.
func NewRetrier(store Store, scheduler Scheduler) *Retrier {
	return &Retrier{store: store, scheduler: scheduler, retryTimeout: outageMax, observed: new(observed)}
}

// FailFast returns a copy with a short retry timeout, for a caller that reports a failure and retries later.
func (r *Retrier) FailFast() *Retrier {
	fast := *r
	fast.retryTimeout = fastRetryMax
	fast.isImpatient = false
	return &fast
}

// Impatient is FailFast, and also ends a stalled request early. It is for a caller that can do without the result.
func (r *Retrier) Impatient() *Retrier {
	fast := r.FailFast()
	fast.isImpatient = true
	return fast
}

// Responses returns the number of responses from the store.
func (r *Retrier) Responses() uint64 { return r.observed.responses.Load() }

// Put implements Store.
func (r *Retrier) Put(ctx context.Context, name string, data []byte) error {
	limit := progressTimeout + time.Duration(len(data)/uploadRateMin)*time.Second
	q := newRequest(r, &r.observed.put, limit, func(ctx context.Context) (any, error) {
		return nil, r.store.Put(ctx, name, data)
	})
	q.timeouts.hedge += time.Duration(len(data)/uploadRateUsual) * time.Second
	q.timeouts.metered = limit
	q.isUpload = true
	_, err := q.retry(ctx)
	return err
}

// Get implements Store.
func (r *Retrier) Get(ctx context.Context, name string) (Object, error) {
	send := func(ctx context.Context) (Object, error) { return r.store.Get(ctx, name) }
	return newRequest(r, &r.observed.get, downloadMax, send).retry(ctx)
}

// Head implements Store.
func (r *Retrier) Head(ctx context.Context, name string) error {
	send := func(ctx context.Context) (any, error) { return nil, r.store.Head(ctx, name) }
	_, err := newRequest(r, &r.observed.get, downloadMax, send).retry(ctx)
	return err
}

// Peek implements Store.
func (r *Retrier) Peek(ctx context.Context, name string) (string, error) {
	send := func(ctx context.Context) (string, error) { return r.store.Peek(ctx, name) }
	return newRequest(r, &r.observed.get, downloadMax, send).retry(ctx)
}

// List implements Store.
func (r *Retrier) List(ctx context.Context, q Query) (Page, error) {
	send := func(ctx context.Context) (Page, error) { return r.store.List(ctx, q) }
	return newRequest(r, &r.observed.list, listTimeMax, send).retry(ctx)
}

// Delete implements Store.
func (r *Retrier) Delete(ctx context.Context, names ...string) error {
	send := func(ctx context.Context) (any, error) { return nil, r.store.Delete(ctx, names...) }
	_, err := newRequest(r, &r.observed.delete, progressTimeout, send).retry(ctx)
	return err
}

// CloseIdle implements Store.
func (r *Retrier) CloseIdle() { r.store.CloseIdle() }

// Pace implements Store.
func (r *Retrier) Pace() Pace { return r.store.Pace() }

// request is an idempotent call of a store. It is repeated at two levels:
//
//   - An attempt (hedged) sends the request. While that makes no progress, it sends copies beside it, and takes the
//     first final result. That covers a lost response or a dead connection.
//   - retry makes further attempts after one has failed, with growing pauses. That covers an outage of the store.
//
// A result is final if another attempt cannot change it: see IsFinal.
type request[V any] struct {
	retrier  *Retrier
	send     func(context.Context) (V, error)
	timeouts timeouts
	latency  *latency // of the earlier requests of its kind, from which the delay before a copy follows
	isUpload bool     // see firstFinal
}

// newRequest returns a request that an application's store must complete within limit.
func newRequest[V any](r *Retrier, l *latency, limit time.Duration, send func(context.Context) (V, error)) request[V] {
	t := timeouts{hedge: l.hedgeDelay(), metered: progressTimeout, opaque: limit}
	return request[V]{retrier: r, send: send, timeouts: t, latency: l}
}

// retry makes attempts until one has a final result, or the store has failed for the retry timeout. It then returns the
// last attempt's result. The pauses have jitter, and double from pauseMin to pauseMax.
func (q request[V]) retry(ctx context.Context) (V, error) {
	r := q.retrier
	if r.isImpatient { // an attempt without progress ends after the time for one copy
		q.timeouts.metered = min(q.timeouts.metered, 2*q.timeouts.hedge)
	}
	var failingSince time.Time
	pause := pauseMin
	for attempt := 1; ; attempt++ {
		value, err := q.hedged(ctx)
		if err == nil || isMissing(err) || errors.Is(err, ErrBusy) { // the store is reachable: see currentTimeout
			r.observed.responses.Add(1)
		}

		// An attempt that has stalled has sent copies for up to progressTimeout. So that time counts towards the retry
		// timeout, and the copies stand for attemptsMin.
		now, hasStalled := r.scheduler.Now(), err == ErrStalled
		if attempt == 1 {
			failingSince = now
			if hasStalled {
				failingSince = now.Add(-progressTimeout)
			}
		}
		hasTriedEnough := attempt >= attemptsMin || hasStalled
		hasTimedOut := hasTriedEnough && now.Sub(failingSince)+pause > r.currentTimeout()
		//mutant:true archive-no-backoff
		if IsFinal(err) || hasTimedOut {
			return value, err
		}
		r.scheduler.Wait(pause/2+r.scheduler.Jitter(pause/2), ctx.Done(), nil)
		if ctx.Err() != nil {
			return value, ctx.Err()
		}
		pause = min(2*pause, pauseMax)
	}
}

// currentTimeout returns the retry timeout. It is short for a store that has never responded: a wrong address must not
// take minutes to report.
func (r *Retrier) currentTimeout() time.Duration {
	if r.Responses() == 0 {
		return fastRetryMax
	}
	return r.retryTimeout
}
