package datadir

import (
	"encoding/binary"
	"hash/fnv"
	"io"
	"os"

	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/vfs"
)

// dbBytesMin is one page. Every db of etcd is larger, and every placeholder smaller.
const dbBytesMin = 4096

// DBPath returns where a data directory has etcd's db, or its placeholder.
func DBPath(dataDir string) string { return fspath.Join(Nested(dataDir), dbName) }

// HasEtcdDB reports whether a data directory has the directory of etcd's db, and not only Balsa's placeholders there.
func HasEtcdDB(fsys vfs.FS, dataDir string) bool {
	nested := Nested(dataDir)
	if !isDir(fsys, fspath.Join(nested, SnapDir)) {
		return false
	}
	if names, _ := fsys.List(nested); hasMember(names) || IsPresent(fsys, snapPlaceholderPath(dataDir)) {
		return MayHaveKeys(fsys, DBPath(dataDir))
	}
	return !IsPlaceholder(readStart(fsys, DBPath(dataDir))) // etcd's db may be lost
}

// MayHaveKeys reports whether the file at the path of etcd's db in Balsa's member directory may have data. It is false
// if the file is missing, a placeholder, also a corrupt one, or what etcd leaves when it fails to start there.
func MayHaveKeys(fsys vfs.FS, db string) bool {
	info, err := os.Stat(db) // readStart fails for a db that is read-only, or another user's
	isLarge := len(readStart(fsys, db)) >= dbBytesMin || err == nil && info.Size() >= dbBytesMin
	if !isLarge {
		return false
	}
	file, err := fsys.Open(db)
	if err != nil {
		return true
	}
	defer file.Close()
	//mutant:false db-with-keys-taken-for-unused
	return !isUnusedDB(file)
}

// etcd creates its db before it reads the WAL, and the bucket for its keys afterwards. The library cannot link bbolt,
// and reads only these parts of the format, which is in the host's byte order:
//
//	page         = ID u64, flags u16, count u16, overflow u32, and a meta or count leaf elements
//	meta         = magic u32, version u32, page size u32, flags u32, root page u64, 32 bytes, FNV-1a of all that u64
//	leaf element = flags u32, offset of the key from the element u32, key size u32, value size u32
//
// Pages 0 and 1 have the metas of the last two transactions. The keys in a root page are the names of the buckets.
const (
	boltMagic, boltVersion, boltLeafFlag          = 0xed0cdaed, 2, 2
	boltHeaderBytes, boltMetaBytes, boltLeafBytes = 16, 64, 16
)

// isUnusedDB reports whether a file is an intact db that has no bucket but "meta". It is false after any error.
func isUnusedDB(file io.ReaderAt) bool {
	pageBytes, root, isFirstValid := readBoltMeta(file, 0)
	_, otherRoot, isSecondValid := readBoltMeta(file, pageBytes)
	return isFirstValid && isSecondValid && hasNoDataBucket(file, root) && hasNoDataBucket(file, otherRoot)
}

// readBoltMeta returns the page size, and the offset of the root page.
func readBoltMeta(file io.ReaderAt, offset int64) (pageBytes, root int64, ok bool) {
	order, meta := binary.NativeEndian, make([]byte, boltMetaBytes)
	_, err := file.ReadAt(meta, offset+boltHeaderBytes)
	sum := fnv.New64a()
	sum.Write(meta[:boltMetaBytes-8])
	pageBytes = int64(order.Uint32(meta[8:]))
	root = int64(order.Uint64(meta[16:])) * pageBytes
	ok = err == nil && order.Uint32(meta) == boltMagic && order.Uint32(meta[4:]) == boltVersion &&
		order.Uint64(meta[boltMetaBytes-8:]) == sum.Sum64() && root > 0
	return pageBytes, root, ok
}

func hasNoDataBucket(file io.ReaderAt, root int64) bool {
	const meta = "meta"
	order, page := binary.NativeEndian, make([]byte, boltHeaderBytes+boltLeafBytes+len(meta))
	if _, err := file.ReadAt(page, root); err != nil || order.Uint16(page[8:]) != boltLeafFlag {
		return false
	}
	count, first := order.Uint16(page[10:]), page[boltHeaderBytes:]
	isMeta := order.Uint32(first[4:]) == boltLeafBytes && order.Uint32(first[8:]) == uint32(len(meta)) &&
		string(first[boltLeafBytes:]) == meta
	return count == 0 || count == 1 && isMeta
}
