package disk

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// openWritten returns a store in which each key was written twice, with its values in blob files.
//
// A deterministic store compresses all values, and never reads ahead, so its statistics show only the work on keys.
func openWritten(t *testing.T, valueBytes, keys int, deterministic bool) *store {
	d, err := Open(Options{Dir: t.TempDir(), MemtableBytes: 1 << 20, UnsafeNoFsync: true, Deterministic: deterministic})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.Close() })
	latest := map[string]kv.Stored{}
	for revision := int64(2); revision < 2+2*int64(keys); revision++ {
		key := fmt.Sprintf("%04d", revision*7%int64(keys))
		c := kv.DiskChange{Key: key, Before: latest[key]}
		c.Now.Version = kv.Version{
			Value: bytes.Repeat([]byte{byte(revision)}, valueBytes), CreateRevision: 2, ModRevision: revision,
			Version: c.Before.Version.Version + 1,
		}
		c.Now.Length = valueBytes
		latest[key] = c.Now
		batch := kv.DiskBatch{Changes: []kv.DiskChange{c}, State: kv.DiskState{Current: revision}}
		err = errors.Join(err, d.Commit(&batch))
	}
	if err := errors.Join(err, d.Sync()); err != nil {
		t.Fatal(err)
	}
	return d.(*store)
}

// TestEventsReadOnlyWantedValues: a wanted event takes one seek for both of its values, and any other takes none.
func TestEventsReadOnlyWantedValues(t *testing.T) {
	const keys = 2000
	for _, valueBytes := range []int{200, 2000} { // in the order of keys, and one by one
		opened, err := openWritten(t, valueBytes, keys, true).Read()
		if err != nil {
			t.Fatal(err)
		}
		r, visited := opened.(*reader), 0
		wanted := func(key string) bool { return key < "0200" }
		err = r.Events("", "0200", 2+keys, 1<<40, -1, wanted,
			func(key string, now, before *kv.Stored) bool {
				if !wanted(key) {
					return true
				}
				visited++
				if before.ModRevision != now.ModRevision-keys ||
					bytes.Count(now.Value, []byte{byte(now.ModRevision)}) != valueBytes ||
					bytes.Count(before.Value, []byte{byte(before.ModRevision)}) != valueBytes {
					t.Fatalf("the versions of %s at revision %d are wrong", key, now.ModRevision)
				}
				return true
			})
		stats := r.it.Stats()
		seeks := stats.ForwardSeekCount[pebble.InterfaceCall]
		values := int(stats.InternalStats.SeparatedPointValue.ValueBytesFetched) / valueBytes
		if err := errors.Join(err, r.Close()); err != nil || visited != keys/10 || seeks != keys/10 ||
			values != 2*keys/10 {
			t.Errorf("%d events take %d seeks and %d values of %d bytes: %v", visited, seeks, values, valueBytes, err)
		}
	}
}

// TestDeleteEventsSkipTheirTombstones: a delete takes one seek if its previous value is wanted, and none otherwise.
func TestDeleteEventsSkipTheirTombstones(t *testing.T) {
	const keys, valueBytes, revision = 100, 200, 2 + 2*100
	s := openWritten(t, valueBytes, keys, true)
	batch := kv.DiskBatch{State: kv.DiskState{Current: revision}}
	r, err := s.newReader()
	noError(t, err)
	noError(t, r.Scan("", "", revision, false, func(key []byte, v *kv.Stored) bool {
		tombstone := kv.Stored{Version: kv.Version{ModRevision: revision}, Sub: int32(len(batch.Changes))}
		batch.Changes = append(batch.Changes, kv.DiskChange{Key: string(key), Before: *v, Now: tombstone})
		return true
	}))
	noError(t, errors.Join(r.Close(), s.Commit(&batch), s.Sync()))
	r, err = s.newReader()
	noError(t, err)
	defer r.Close()
	wanted, visited := func(key string) bool { return key < "0010" }, 0
	noError(t, r.Events("", "", revision, revision, -1, wanted, func(key string, now, before *kv.Stored) bool {
		want := batch.Changes[visited]
		visited++
		if now.ModRevision != revision || now.Sub != want.Now.Sub || now.Version.Version != 0 ||
			before.ModRevision != want.Before.ModRevision || wanted(key) != (len(before.Value) == valueBytes) {
			t.Errorf("%s has the versions %+v and %+v", key, now, before)
		}
		return true
	}))
	stats := r.it.Stats()
	seeks, steps := stats.ForwardSeekCount[pebble.InterfaceCall], stats.ForwardStepCount[pebble.InterfaceCall]
	if visited != keys || seeks != 10 || steps != 0 {
		t.Errorf("%d events take %d seeks and %d steps", visited, seeks, steps)
	}
}

// TestChangesSeekInKeyOrder: reading the whole history loads few table blocks, although its values are large.
func TestChangesSeekInKeyOrder(t *testing.T) {
	const keys, valueBytes = 4000, 2000
	opened, err := openWritten(t, valueBytes, keys, true).Read()
	noError(t, err)
	r, next := opened.(*reader), int64(2)
	err = r.Changes(0, 1<<40, true, func(_ []byte, v *kv.Stored) bool {
		if v.ModRevision != next || bytes.Count(v.Value, []byte{byte(next)}) != valueBytes {
			t.Fatalf("got a wrong version for revision %d", next)
		}
		next++
		return true
	})
	blocks := r.it.Stats().InternalStats.BlockBytes / blockBytes
	if err := errors.Join(err, r.Close()); err != nil || next != 2+2*keys || blocks > keys/8 {
		t.Errorf("%d versions take %d blocks: %v", next-2, blocks, err)
	}
}

func TestScanDoesNotFillTheCache(t *testing.T) {
	long.Sweep(t)
	for valueBytes, cachedMax := range map[int]int64{
		uncachedBytesMin - 1: cacheBytesMin + 3<<20, // the cache is limited, with space for three memtables
		8 << 10:              1 << 20,               // and large values bypass it
	} {
		s := openWritten(t, valueBytes, 32<<20/valueBytes/2, false)
		// The limit follows the size of the tables, which depends on the compactions that have finished.
		noError(t, s.compactAll(0))
		metrics := s.db.Metrics()
		s.resizeCache(metrics)
		if valueBytes < uncachedBytesMin {
			cachedMax += tableExpansion * metrics.Total().TablesSize
		}
		r, err := s.Read()
		if err != nil {
			t.Fatal(err)
		}
		before, wrong := s.dataDir.cache.Size(), 0
		err = r.Versions(0, "", 0, 0, true, func(_ []byte, v *kv.Stored) bool {
			if bytes.Count(v.Value, []byte{byte(v.ModRevision)}) != valueBytes {
				wrong++
			}
			return true
		})
		cached := s.dataDir.cache.Size() - before
		if err = errors.Join(err, r.Close()); err != nil || cached > cachedMax || wrong > 0 {
			t.Errorf("values of %d bytes: %d are wrong, and the cache grows by %d: %v", valueBytes, wrong, cached, err)
		}
	}
}
