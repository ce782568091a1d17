package backup

import (
	"github.com/balsa-raft/balsa/internal/store/disk"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// OpenDisk opens the disk for keys of about the given total size. Its contents are not needed after
// kv.Store.Close. A nil OpenDisk keeps the disk's files in memory, and cannot read a source.
//
// If a Balsa server keeps its keys only in the store in its data directory, source is that directory. The disk
// must then start with those keys, and must not modify the directory. Otherwise source is empty, and the disk must
// start empty.
type OpenDisk func(source string, bytes int64) (kv.Disk, error)

// diskCacheBytes is the cache size of a store. It is small because a backup reads each key only a few times.
const diskCacheBytes = 16 << 20

func (open OpenDisk) disk(source string, bytes int64) (kv.Disk, error) {
	if open == nil {
		return disk.OpenInMemory()
	}
	return open(source, bytes)
}

// store opens a store for keys of about the given total size. If source is set, the store starts with its contents.
func (open OpenDisk) store(source string, bytes int64) (*kv.Store, error) {
	d, err := open.disk(source, bytes)
	if err != nil {
		return nil, err
	}
	s, err := kv.Open(d, diskCacheBytes)
	if err != nil {
		d.Close()
	}
	return s, err
}

// loader returns a loader for a history of about the given size. The caller must call abort if loading fails.
func (open OpenDisk) loader(compacted, bytes int64) (l *kv.Loader, abort func(), err error) {
	d, err := open.disk("", bytes)
	if err != nil {
		return nil, nil, err
	}
	l = kv.NewLoader(d, diskCacheBytes, compacted)
	return l, func() { l.Abort(); d.Close() }, nil
}
