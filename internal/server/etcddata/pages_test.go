package etcddata

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// pagedDB returns a db with an inline bucket, and two buckets that each have a branch and leaves with overflow pages.
func pagedDB(t testing.TB) []byte {
	var pages bytes.Buffer
	w := newBoltWriter(&pages)
	for _, bucket := range []string{bucketKey, bucketLease} {
		for i := range 8 {
			w.put(appendRevision(nil, int64(2+i), 0), make([]byte, 4000+i%2*boltPageBytes))
		}
		w.endBucket(bucket)
	}
	w.put([]byte(metaIndex), make([]byte, 8))
	w.endBucket(bucketMeta)
	head, _, err := w.finish()
	if err != nil {
		t.Fatal(err)
	}
	return append(head, pages.Bytes()...)
}

// pagesOf returns the offsets of the pages of a type.
func pagesOf(db []byte, kind uint16) (offsets []int) {
	for at := 0; at < len(db); at += boltPageBytes {
		if native.Uint64(db[at:]) == uint64(at/boltPageBytes) && native.Uint16(db[at+8:]) == kind {
			offsets = append(offsets, at)
		}
	}
	return offsets
}

// damage replaces some bytes of a file.
type damage struct {
	at    int
	bytes []byte
}

func (d damage) save(t *testing.T, db []byte) (path string) {
	db = slices.Clone(db)
	copy(db[d.at:], d.bytes)
	path = filepath.Join(t.TempDir(), "db")
	if err := os.WriteFile(path, db, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// damages returns changes to a pagedDB, by the errors that they cause.
func damages(db []byte) map[string][]damage {
	branches, leaves := pagesOf(db, branchPage), pagesOf(db, leafPage)
	u16 := func(n uint16) []byte { return native.AppendUint16(nil, n) }
	u32 := func(n uint32) []byte { return native.AppendUint32(nil, n) }
	id := func(offset int) []byte { return native.AppendUint64(nil, uint64(offset/boltPageBytes)) }
	const kind, count, overflow = 8, 10, 12
	const first, second = pageHeadBytes, pageHeadBytes + elementBytes
	const child, keyOffset, valueBytes = 8, 4, 12
	branch, leaf, root := branches[0], leaves[0], leaves[len(leaves)-1]
	inline := root + bytes.Index(db[root:], []byte(bucketMeta)) + len(bucketMeta) + bucketHeadBytes
	return map[string][]damage{
		"used twice": {
			{branch + first + child, id(branch)}, {branches[1] + second + child, id(branches[1])},
			{branch + second + child, id(leaf)}, {branch + first + child, id(root)},
		},
		"is missing":           {{branch + first + child, id(len(db))}, {branch + first + child, id(0)}},
		"wrong ID":             {{leaf, make([]byte, boltPageBytes)}},
		"longer than the file": {{leaf + overflow, u32(1<<32 - 1)}},
		"wrong type": {
			{leaf + kind, u16(metaPage)}, {branch + count, u16(0)}, {inline + kind, u16(branchPage)},
		},
		"does not fit": {
			{leaf + count, u16(1<<16 - 1)}, {leaf + first + valueBytes, u32(1 << 30)},
			{inline + first + valueBytes, u32(100)},
		},
		"overlap":      {{leaf + first + keyOffset, u32(0)}},
		"out of order": {{branch + first + child, id(leaves[1])}},
	}
}

func TestDamagedPages(t *testing.T) {
	db := pagedDB(t)
	intact, err := OpenDB(damage{}.save(t, db))
	if err != nil {
		t.Fatal(err)
	}
	intact.Close()
	for want, all := range damages(db) {
		for _, d := range all {
			opened, err := OpenDB(d.save(t, db))
			if err == nil {
				opened.Close()
			}
			if err == nil || !strings.Contains(err.Error(), "corrupt") || !strings.Contains(err.Error(), want) {
				t.Errorf("damage at %d: got %v, want %q", d.at, err, want)
			}
		}
	}
}

// FuzzDamagedPages: every reader ends, and bbolt finds no fault in a file that was accepted.
func FuzzDamagedPages(f *testing.F) {
	db := pagedDB(f)
	f.Add(uint8(0), uint16(0), []byte{})
	for _, all := range damages(db) {
		for _, d := range all {
			f.Add(uint8(d.at/boltPageBytes), uint16(d.at%boltPageBytes), d.bytes)
		}
	}
	f.Fuzz(func(t *testing.T, page uint8, offset uint16, content []byte) {
		at := (int(page)*boltPageBytes + int(offset)%boltPageBytes) % len(db)
		opened, err := OpenDB(damage{at, content}.save(t, db))
		if err != nil {
			return
		}
		defer opened.Close()
		opened.Count()
		opened.storedMembers()
		opened.Load(t.Context(), kv.NewLoader(memdisk.New(), 1<<20, opened.Compacted), func(_, _ int64) {})
		if _, err := opened.Hash(); err != nil {
			t.Error(err)
		}
	})
}

// TestPagesOfBbolt: the check accepts the trees that bbolt itself leaves after splits, merges and reuse of pages.
func TestPagesOfBbolt(t *testing.T) {
	path := damage{}.save(t, pagedDB(t))
	for round := range 8 {
		err := withExclusiveDB(path, func(db *bbolt.DB) error {
			db.NoSync = true
			return db.Update(func(tx *bbolt.Tx) error {
				b, err := tx.Bucket([]byte(bucketLease)).CreateBucketIfNotExists([]byte("nested"))
				for i := 0; i < 2000 && err == nil; i++ {
					key := append(testKey(i*7919%3001), make([]byte, i%7*50)...)
					if (i/100+round)%3 == 0 {
						err = b.Delete(key)
					} else {
						err = b.Put(key, make([]byte, i%13*i%5000))
					}
				}
				return errors.Join(err, b.Put(bytes.Repeat([]byte{byte(round)}, bbolt.MaxKeySize), nil))
			})
		})
		if err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
	}
}
