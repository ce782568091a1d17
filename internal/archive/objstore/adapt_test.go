package objstore_test

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/archive/fakestore"
	"github.com/balsa-raft/balsa/internal/archive/objstore"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
)

// extendedStore is an application's store with the optional methods of 0.5.0.
type extendedStore struct {
	objstore.ObjectStore
	closes int
}

func (s *extendedStore) ListVersions(_ context.Context, prefix, _ string) (map[string]string, error) {
	return map[string]string{prefix + "a": "v1"}, nil
}

func (s *extendedStore) CloseIdleArchiveConnections() { s.closes++ }

func TestAdaptUsesOptionalMethods(t *testing.T) {
	client := &fakestore.Client{Bucket: new(fakestore.Bucket)}
	client.Bucket.Set("log/a", nil)
	extended := &extendedStore{ObjectStore: client.Minimal()}
	for want, objects := range map[string]objstore.ObjectStore{"": client.Minimal(), "v1": extended} {
		store := objstore.Adapt(objects)
		store.CloseIdle()
		page, err := store.List(t.Context(), objstore.Query{Dir: "log/", WantsVersions: true})
		if !maps.Equal(page.Versions, map[string]string{"log/a": want}) {
			t.Errorf("got %q and %v, want the version %q", page.Versions, err, want)
		}
	}
	if extended.closes != 1 {
		t.Errorf("idle connections were closed %d times", extended.closes)
	}
}

// wrappedStore is an application's wrapper, which counts the downloads from one of Balsa's stores.
type wrappedStore struct {
	objstore.ObjectStore
	gets int
}

func (s *wrappedStore) Get(ctx context.Context, name string) ([]byte, error) {
	s.gets++
	return s.ObjectStore.Get(ctx, name)
}

func TestAdaptDoesNotBypassAWrapper(t *testing.T) {
	dir := objstore.NewDir(t.TempDir())
	if got := objstore.Adapt(objstore.Export(dir)); got != dir {
		t.Errorf("an exported directory is adapted to %T", got)
	}
	wrapper := &wrappedStore{ObjectStore: objstore.Export(dir)}
	_, err := objstore.Adapt(wrapper).Get(t.Context(), "a")
	if !errors.Is(err, fs.ErrNotExist) || wrapper.gets != 1 {
		t.Errorf("%v, after %d calls of the wrapper", err, wrapper.gets)
	}
}

// slowDeletions is an application's store, and so reports no progress.
type slowDeletions struct {
	objstore.ObjectStore
	calls atomic.Int64
}

func (s *slowDeletions) Delete(ctx context.Context, _ string) error {
	s.calls.Add(1)
	wakeup.Sleep(ctx, time.Second)
	return ctx.Err()
}

// TestAdaptedBatchMakesProgress: the batch takes far longer than the timeout of one deletion.
func TestAdaptedBatchMakesProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		objects := new(slowDeletions)
		store := objstore.NewRetrier(objstore.Adapt(objects), objstore.GoScheduler{})
		err := store.Delete(t.Context(), make([]string, objstore.BatchMax)...)
		if calls := objects.calls.Load(); err != nil || calls != objstore.BatchMax {
			t.Errorf("%v, after %d calls", err, calls)
		}
	})
}
