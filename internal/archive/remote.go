package archive

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/wakeup"
)

// New returns the archive in a real store. Its requests have deadlines, and are retried with backoff.
func New(
	s Store, encrypt func(io.Writer) (io.WriteCloser, error), decrypt func(io.Reader) (io.Reader, error),
) *Archive {
	a := &Archive{Store: &remote{s, outageMax, new(atomic.Uint64)}, Encrypt: encrypt, Decrypt: decrypt, Prefetch: true}
	a.Zstd, _ = s.(Zstd)
	a.Settings = SettingsOf(s)
	return a
}

// remote is a Store with deadlines and backoff. Without deadlines one lost response would stop the backups.
type remote struct {
	store        Store
	retryTimeout time.Duration  // how long a failed request is retried
	responses    *atomic.Uint64 // counts successes and ErrBusy responses
}

var _ IdleCloser = (*remote)(nil)

func (r *remote) CloseIdleArchiveConnections() { CloseIdle(r.store) }

var _ VersionLister = (*remote)(nil)

const (
	requestTimeMax = 10 * time.Second // timeout of a Put or Delete
	transferRate   = 128 << 10        // an upload gets one more second for every transferRate bytes
	downloadMax    = 2 * time.Minute  // timeout of a Get
	listTimeMax    = 5 * downloadMax  // a listing can take hundreds of requests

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
func (a *Archive) failFast() *Archive {
	b := *a
	if r, ok := a.Store.(*remote); ok {
		b.Store = &remote{r.store, fastRetryMax, r.responses}
	}
	return &b
}

// responses returns the number of responses from the store.
func (a *Archive) responses() uint64 {
	if r, ok := a.Store.(*remote); ok {
		return r.responses.Load()
	}
	return 0
}

func call[V any](ctx context.Context, r *remote, limit time.Duration, do func(context.Context) (V, error)) (V, error) {
	var failedAt time.Time
	for attempt, pause := 1, pauseMin; ; attempt, pause = attempt+1, min(2*pause, pauseMax) {
		limited, cancel := context.WithTimeout(ctx, limit)
		value, err := do(limited)
		cancel()
		if err == nil || errors.Is(err, fs.ErrNotExist) {
			r.responses.Add(1)
			return value, err
		}
		if errors.Is(err, ErrBusy) {
			r.responses.Add(1)
		}
		if attempt == 1 {
			failedAt = time.Now()
		}
		timeout := r.retryTimeout
		if r.responses.Load() == 0 {
			timeout = fastRetryMax
		}
		// A retry after errVanished would succeed, and hide the error.
		isPermanent := errors.Is(err, fs.ErrPermission) || errors.Is(err, errVanished)
		hasTimedOut := attempt >= attemptsMax && time.Since(failedAt)+pause > timeout
		//mutant:true archive-no-backoff
		if isPermanent || hasTimedOut {
			return value, err
		}
		if !wakeup.Sleep(ctx, pause/2+rand.N(pause/2)) {
			return value, ctx.Err()
		}
	}
}

func (r *remote) Put(ctx context.Context, name string, data []byte) error {
	limit := requestTimeMax + time.Duration(len(data)/transferRate)*time.Second
	_, err := call(ctx, r, limit, func(ctx context.Context) (any, error) { return nil, r.store.Put(ctx, name, data) })
	return err
}

func (r *remote) Get(ctx context.Context, name string) ([]byte, error) {
	return call(ctx, r, downloadMax, func(ctx context.Context) ([]byte, error) { return r.store.Get(ctx, name) })
}

func (r *remote) List(ctx context.Context, prefix, after string) ([]string, error) {
	return call(ctx, r, listTimeMax, func(ctx context.Context) ([]string, error) {
		return r.store.List(ctx, prefix, after)
	})
}

func (r *remote) ListVersions(ctx context.Context, prefix, after string) (map[string]string, error) {
	return call(ctx, r, listTimeMax, func(ctx context.Context) (map[string]string, error) {
		return ListVersions(ctx, r.store, prefix, after)
	})
}

func (r *remote) Delete(ctx context.Context, name string) error {
	_, err := call(ctx, r, requestTimeMax, func(ctx context.Context) (any, error) {
		return nil, r.store.Delete(ctx, name)
	})
	return err
}
