package disk

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/kv"
)

const workKeys = 2000

// openWritten returns a store in which each key was written twice, with its values in files.
func openWritten(t *testing.T, valueBytes int) *store {
	d, err := Open(Options{Dir: t.TempDir(), MemtableBytes: 1 << 20, UnsafeNoFsync: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.Close() })
	latest := map[string]kv.Stored{}
	for revision := int64(2); revision < 2+2*workKeys; revision++ {
		key := fmt.Sprintf("%04d", revision*7%workKeys)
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
	for _, valueBytes := range []int{200, 6000} { // in the order of keys, and one by one
		opened, err := openWritten(t, valueBytes).Read()
		if err != nil {
			t.Fatal(err)
		}
		r, visited := opened.(*reader), 0
		wanted := func(key string) bool { return strings.HasSuffix(key, "0") }
		err = r.Events(2+workKeys, 1<<40, func(key string) (bool, bool) { return wanted(key), wanted(key) },
			func(key string, now, before *kv.Stored) bool {
				if visited++; wanted(key) && (before.ModRevision != now.ModRevision-workKeys ||
					bytes.Count(now.Value, []byte{byte(now.ModRevision)}) != valueBytes ||
					bytes.Count(before.Value, []byte{byte(before.ModRevision)}) != valueBytes) {
					t.Fatalf("the versions of %s at revision %d are wrong", key, now.ModRevision)
				}
				return true
			})
		stats := r.it.Stats()
		seeks := stats.ForwardSeekCount[pebble.InterfaceCall]
		values := int(stats.InternalStats.SeparatedPointValue.ValueBytesFetched) / valueBytes
		if err := errors.Join(err, r.Close()); err != nil || visited != workKeys || seeks != workKeys/10 ||
			values != 2*workKeys/10 {
			t.Errorf("%d events take %d seeks and %d values of %d bytes: %v", visited, seeks, values, valueBytes, err)
		}
	}
}

func TestScanDoesNotFillTheCache(t *testing.T) {
	const valueBytes = 8 << 10
	s := openWritten(t, valueBytes)
	r, err := s.Read()
	if err != nil {
		t.Fatal(err)
	}
	err = r.Versions("", 0, 0, true, func([]byte, *kv.Stored) bool { return true })
	if cached := s.folder.cache.Size(); errors.Join(err, r.Close()) != nil || cached > workKeys*valueBytes {
		t.Errorf("%d bytes are cached of %d: %v", cached, 2*workKeys*valueBytes, err)
	}
}
