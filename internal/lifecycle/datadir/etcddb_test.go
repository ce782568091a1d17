package datadir

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"hash/fnv"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

const unusedRoot = 4 * 4096

// unusedDB returns the start of what etcd 3.7 leaves on a little-endian host when it fails on a placeholder.
func unusedDB() []byte {
	const meta = "0400000000000000 edda0ced020000000010000000000000 04000000000000000000000000000000 " +
		"ffffffffffffffff0500000000000000 "
	db := make([]byte, 5*4096)
	for offset, digits := range map[int]string{
		0:          "0000000000000000" + meta + "02000000000000008075b171d1997629",
		4096:       "0100000000000000" + meta + "0300000000000000a1bfa07cda607148",
		unusedRoot: "04000000000000000200010000000000 01000000100000000400000020000000 6d657461",
	} {
		b, _ := hex.DecodeString(strings.ReplaceAll(digits, " ", ""))
		copy(db[offset:], b)
	}
	return db
}

// TestOnlyUnusedDBIsRemoved: a member starts after a mistaken start of etcd, and keeps any db that may have data.
func TestOnlyUnusedDBIsRemoved(t *testing.T) {
	if binary.NativeEndian.Uint16([]byte{1, 0}) != 1 {
		t.Skip("the db is little-endian")
	}
	changed := func(offset int) []byte {
		db := unusedDB()
		db[offset]++
		return db
	}
	for name, db := range map[string][]byte{
		"unused":         unusedDB(),
		"truncated":      unusedDB()[:unusedRoot],
		"corrupt meta 0": changed(64),
		"corrupt meta 1": changed(4096 + 64),
		"not a leaf":     changed(unusedRoot + 8),
		"two buckets":    changed(unusedRoot + 10),
		"a longer name":  changed(unusedRoot + 24),
		"another bucket": changed(unusedRoot + 32),
		"zeros":          make([]byte, 5*4096),
	} {
		const dir = "data/member"
		disk, want := memberWithPlaceholder(t, dir), Mixed
		if name == "unused" {
			want = Usable
		}
		check(t, WriteFile(disk, DBPath("data"), bytes.NewReader(db)))
		s, err := InspectWithEtcd(disk, "data")
		check(t, err, StampPlaceholder(disk, dir, false))
		if isKept := IsPresent(disk, DBPath("data")); s.Kind != want || isKept != (want == Mixed) {
			t.Errorf("%s: got %s, and kept is %t", name, s.Kind, isKept)
		}
	}
}

// TestBothTransactionsOfAnUnusedDB: either meta may be the newer one. Each case has valid checksums.
func TestBothTransactionsOfAnUnusedDB(t *testing.T) {
	if binary.NativeEndian.Uint16([]byte{1, 0}) != 1 {
		t.Skip("the db is little-endian")
	}
	const withKeys, withoutBuckets, withOffset = 2, 3, 5 // pages
	for name, test := range map[string]struct {
		offset   int // in the meta
		value    byte
		isUnused bool
	}{
		"unchanged":           {16, 4, true},
		"no bucket":           {16, withoutBuckets, true},
		"a bucket with keys":  {16, withKeys, false},
		"a name elsewhere":    {16, withOffset, false},
		"a root past the end": {16, 9, false},
		"another magic":       {0, 0, false},
		"another version":     {4, 3, false},
	} {
		for _, page := range []int{0, 4096} {
			db := unusedDB()
			db = append(db, db[unusedRoot:]...)
			db[withOffset*4096+20]++
			copy(db[withKeys*4096:], db[unusedRoot:unusedRoot+32])
			copy(db[withKeys*4096+32:], "auth")
			db[withoutBuckets*4096+8] = boltLeafFlag
			meta, sum := db[page+boltHeaderBytes:][:boltMetaBytes], fnv.New64a()
			meta[test.offset] = test.value
			sum.Write(meta[:boltMetaBytes-8])
			binary.LittleEndian.PutUint64(meta[boltMetaBytes-8:], sum.Sum64())
			if isUnusedDB(bytes.NewReader(db)) != test.isUnused {
				t.Errorf("%s, in the meta at %d: it is unused: %t", name, page, !test.isUnused)
			}
		}
	}
}

// TestHasEtcdDB: without a sign of Balsa, even a missing or unused db is etcd's, whose WAL may have the data.
func TestHasEtcdDB(t *testing.T) {
	for name, test := range map[string]struct {
		db              []byte
		alone, atMember bool
	}{
		"a lost db":     {nil, true, false},
		"a small db":    {[]byte("x"), true, false},
		"one page":      {make([]byte, dbBytesMin), true, true},
		"a placeholder": {[]byte(placeholderText), false, false},
	} {
		for isMember, want := range map[bool]bool{false: test.alone, true: test.atMember} {
			disk := memfs.New()
			check(t, disk.MkdirAll("data/member/"+SnapDir))
			if isMember {
				_, err := Open(disk, "data/member", Identity{1, 1, 7})
				check(t, err)
			}
			if test.db != nil {
				check(t, WriteFile(disk, DBPath("data"), bytes.NewReader(test.db)))
			}
			if HasEtcdDB(disk, "data") != want {
				t.Errorf("%s, beside a member: %t: got %t", name, isMember, !want)
			}
		}
	}
}

// unopenable is a file system on which the files belong to another user.
type unopenable struct{ vfs.FS }

func (unopenable) Open(string) (vfs.File, error) { return nil, fs.ErrPermission }

// TestUnreadableDBMayHaveKeys: only its size can show that it has none.
func TestUnreadableDBMayHaveKeys(t *testing.T) {
	db := filepath.Join(t.TempDir(), "db")
	for size, want := range map[int]bool{0: false, dbBytesMin - 1: false, dbBytesMin: true} {
		check(t, os.WriteFile(db, make([]byte, size), 0o600))
		if MayHaveKeys(unopenable{vfs.OS()}, db) != want {
			t.Errorf("with %d bytes, it may have keys: %t", size, !want)
		}
	}
}

func FuzzUnusedDB(f *testing.F) {
	f.Add(unusedDB())
	f.Fuzz(func(t *testing.T, db []byte) {
		if isUnusedDB(bytes.NewReader(db)) && len(db) < boltHeaderBytes+boltMetaBytes {
			t.Errorf("%x has no meta", db)
		}
	})
}
