package archive

import (
	"context"
	"errors"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"
)

// A request to a fast store is sent a second time after hedgeDelayMin without progress. The time between further
// copies doubles, and stays at hedgeDelayMax.
const hedgeDelayMin, hedgeDelayMax = 5 * time.Second, 15 * time.Second

// latency is a decaying maximum of the pauses in successful requests of one kind. Without it, a store that is always
// slow would get every request twice.
type latency struct{ pause atomic.Int64 }

func (l *latency) observe(pause time.Duration) { l.pause.Store(max(int64(pause), l.pause.Load()/2)) }

func (l *latency) hedgeDelay() time.Duration {
	return max(hedgeDelayMin, 2*time.Duration(l.pause.Load()))
}

// storeRequest is an idempotent call of a store.
type storeRequest[V any] struct {
	send     func(context.Context) (V, error)
	timeouts timeouts
	latency  *latency
	isUpload bool
}

// inFlight is a request that has been sent.
type inFlight[V any] struct {
	fetched[V] // valid once done is closed
	slow, done chan struct{}
	cancel     context.CancelCauseFunc
}

func (q storeRequest[V]) start(ctx context.Context) *inFlight[V] {
	ctx, cancel := context.WithCancelCause(ctx)
	f := &inFlight[V]{slow: make(chan struct{}), done: make(chan struct{}), cancel: cancel}
	meter := newMeter(q.timeouts, sync.OnceFunc(func() { close(f.slow) }), func() { cancel(ErrStalled) })
	go func() {
		defer close(f.done)
		f.value, f.err = q.send(context.WithValue(ctx, meterKey{}, meter))
		if pause := meter.stop(); f.err == nil {
			q.latency.observe(pause)
		} else if context.Cause(ctx) == ErrStalled {
			f.err = ErrStalled
		}
	}()
	return f
}

// stop waits for the store to return, so that no call outlives the member.
func (f *inFlight[V]) stop() {
	f.cancel(nil)
	<-f.done
}

// hedged sends a request, and repeats it while it makes no progress. The first one continues meanwhile, because a
// stalled request looks like a slow one: a timeout of a few seconds would fail every request to a slow store.
func (q storeRequest[V]) hedged(ctx context.Context, s Store) (V, error) {
	first := q.start(ctx)
	defer first.stop()
	select {
	case <-first.done:
		return first.value, first.err
	case <-first.slow:
	}
	for delay := q.timeouts.hedge; ; delay = max(delay, min(2*delay, hedgeDelayMax)) {
		CloseIdle(s) // a firewall that has dropped one connection has often dropped the idle ones too
		next := time.After(delay)
		q.timeouts = timeouts{delay, delay, delay}
		if winner := q.firstFinal(first, q.start(ctx)); winner != nil {
			return winner.value, winner.err
		}
		select {
		case <-first.done:
		case <-ctx.Done():
			<-first.done
		case <-next:
		}
		if first.isDone() {
			return first.value, first.err
		}
	}
}

func (f *inFlight[V]) isDone() bool {
	select {
	case <-f.done:
		return true
	default:
		return false
	}
}

// firstFinal returns the request that has a final result first, or nil once hedge has failed without one.
func (q storeRequest[V]) firstFinal(first, hedge *inFlight[V]) *inFlight[V] {
	defer hedge.stop()
	select {
	case <-first.done:
		if isFinal(first.err) {
			return first
		}
	case <-hedge.done:
	}
	<-hedge.done
	// A write-once bucket denies the second upload of a name because the first one is succeeding.
	mayConflict := q.isUpload && errors.Is(hedge.err, fs.ErrPermission)
	if isFinal(hedge.err) && !mayConflict {
		return hedge
	}
	return nil
}
