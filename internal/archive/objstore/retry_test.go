package objstore_test

import (
	"context"
	"errors"
	"io/fs"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/archive/fakestore"
	"github.com/balsa-raft/balsa/internal/archive/objstore"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
)

// delayedStore counts the requests of its client.
type delayedStore struct {
	fakestore.Client
	calls, active atomic.Int64
}

// newDelayedStore returns a store whose nth request takes delays[n] and returns errs[n]. The last delay repeats.
func newDelayedStore(delays []time.Duration, errs map[int]error) *delayedStore {
	s := new(delayedStore)
	s.Intercept = func(ctx context.Context, _ *fakestore.Request, _ func() error) error {
		s.active.Add(1)
		defer s.active.Add(-1)
		n := int(s.calls.Add(1)) - 1
		if !wakeup.Sleep(ctx, delays[min(n, len(delays)-1)]) {
			return errors.New("interrupted")
		}
		return errs[n]
	}
	return s
}

func TestHedging(t *testing.T) {
	const s, never = time.Second, time.Hour
	vanished := objstore.ErrVanished
	for name, c := range map[string]struct {
		delays []time.Duration
		errs   map[int]error
		took   time.Duration
		want   error
	}{
		"one stall":        {delays: []time.Duration{never, s}, took: 6 * s},
		"two stalls":       {delays: []time.Duration{never, never, s}, took: 11 * s},
		"always slow":      {delays: []time.Duration{55 * s}, took: 55 * s},
		"always stalled":   {delays: []time.Duration{never}, took: 65 * s, want: context.DeadlineExceeded},
		"throttled hedge":  {[]time.Duration{8 * s, s}, map[int]error{1: objstore.ErrBusy}, 8 * s, nil},
		"write-once store": {[]time.Duration{8 * s, s}, map[int]error{1: fs.ErrPermission}, 8 * s, nil},
		"final error":      {[]time.Duration{never, s}, map[int]error{1: vanished}, 6 * s, vanished},
		"first fails late": {[]time.Duration{6 * s, 3 * s}, map[int]error{0: objstore.ErrBusy}, 8 * s, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			store, start := newDelayedStore(c.delays, c.errs), time.Now()
			err := objstore.NewRetrier(store, objstore.GoScheduler{}).Put(t.Context(), "a", nil)
			if took := time.Since(start); !errors.Is(err, c.want) || took != c.took || store.active.Load() != 0 {
				t.Errorf("%s: %v after %v, with %d calls in flight", name, err, took, store.active.Load())
			}
		})
	}
}

func TestSlowStoreIsHedgedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newDelayedStore([]time.Duration{8 * time.Second}, nil)
		r := objstore.NewRetrier(store, objstore.GoScheduler{})
		for range 10 {
			if err := r.FailFast().Put(t.Context(), "a", nil); err != nil {
				t.Fatal(err)
			}
		}
		if n := store.calls.Load(); n != 11 {
			t.Errorf("%d calls for 10 uploads", n)
		}
	})
}

func TestEndlessListing(t *testing.T) {
	for period, want := range map[int]int{1: 2, 2: objstore.EmptyPagesMax} {
		pages := 0
		store := &fakestore.Client{Intercept: func(_ context.Context, r *fakestore.Request, _ func() error) error {
			pages++
			r.Page.Next = strconv.Itoa(pages % period)
			return nil
		}}
		_, err := objstore.ListPages(t.Context(), store, objstore.Query{})
		if err != objstore.ErrEndlessListing || pages != want {
			t.Errorf("%v after %d pages, want %d", err, pages, want)
		}
	}
}
