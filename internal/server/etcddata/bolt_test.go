package etcddata

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"
)

func testKey(i int) []byte { return fmt.Appendf(nil, "%018d", i) }

// TestBoltWriter: bbolt checks, searches and modifies trees of each shape.
func TestBoltWriter(t *testing.T) {
	const page, fan = 4000, branchChildren // a value of that size has a leaf to itself
	for _, test := range []struct{ records, valueBytes int }{
		{0, 0}, {1, 0}, {3, 100}, {1, page}, {2, page}, {1, 4046}, {2, 4047}, {3, 1 << 20}, {1000, 2100}, {20_000, 1},
		{fan, page}, {fan + 1, page}, {fan + 2, page}, {2*fan + 1, page}, {fan * (fan + 2), page},
	} {
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			value := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, test.valueBytes) }
			db, size := buildBolt(t, test.records, value)
			if most := int64(test.records*(test.valueBytes+34))*115/100 + 5*boltPageBytes; size > most {
				t.Errorf("the file has %d bytes, want at most %d", size, most)
			}
			checkBolt(t, db, test.records, value)
			if test.records == 0 {
				return
			}
			// The last leaf shrinks, so bbolt merges it with a sibling.
			last := test.records - 1
			err := db.Update(func(tx *bbolt.Tx) error {
				b := tx.Bucket([]byte("b"))
				return errors.Join(b.Delete(testKey(last)), b.Put(testKey(last), value(last)))
			})
			if err != nil {
				t.Fatal(err)
			}
			checkBolt(t, db, test.records, value)
		})
	}
}

func buildBolt(t *testing.T, records int, value func(int) []byte) (*bbolt.DB, int64) {
	f, err := os.Create(filepath.Join(t.TempDir(), "db"))
	if err != nil {
		t.Fatal(err)
	}
	w := newBoltWriter(io.NewOffsetWriter(f, metaPages*boltPageBytes))
	w.endBucket("a")
	for i := range records {
		w.put(testKey(i), value(i))
	}
	for _, level := range w.levels {
		if len(level) > branchChildren+1 {
			t.Errorf("the keys of %d pages are in memory", len(level))
		}
	}
	w.endBucket("b")
	w.endBucket("c")
	head, size, err := w.finish()
	_, headErr := f.WriteAt(head, 0)
	if err := errors.Join(err, headErr, f.Close()); err != nil {
		t.Fatal(err)
	}
	db, err := bbolt.Open(f.Name(), 0o600, &bbolt.Options{NoSync: true, NoGrowSync: true, NoFreelistSync: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return db, size
}

func checkBolt(t *testing.T, db *bbolt.DB, records int, value func(int) []byte) {
	t.Helper()
	tx, err := db.Begin(false)
	if err != nil {
		t.Fatal(err)
	}
	defer tx.Rollback()
	for err := range tx.Check() {
		t.Error(err)
	}
	b := tx.Bucket([]byte("b"))
	if n := b.Stats().KeyN; n != records {
		t.Errorf("%d records, want %d", n, records)
	}
	for i := range records {
		if got := b.Get(testKey(i)); got == nil || !bytes.Equal(got, value(i)) {
			t.Fatalf("record %d is wrong", i)
		}
	}
}

func TestBoltWriterRejectsUnsortedKeys(t *testing.T) {
	for _, second := range []int{0, 1} {
		w := newBoltWriter(io.Discard)
		w.put(testKey(1), nil)
		w.put(testKey(second), nil)
		w.endBucket("b")
		if _, _, err := w.finish(); err == nil {
			t.Errorf("key %d was accepted after key 1", second)
		}
	}
}
