package backup

import (
	"github.com/balsa-raft/balsa/internal/server/storemachine"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// OpenDisk opens on-disk storage for keys of about the given total size, or returns nil if they may be loaded into
// memory. The disk's contents are not needed after kv.DurableStore.Close.
//
// If a Balsa server keeps its keys only in the on-disk store in its data directory, source is that directory. The disk
// must then start with those keys, and must not modify the directory. Otherwise source is empty, and the disk must
// start empty.
type OpenDisk func(source string, bytes int64) (kv.Disk, error)

// diskCacheBytes is the cache size of an on-disk store. It is small because a backup reads each key only a few times.
const diskCacheBytes = 16 << 20

// disk calls open, unless it is nil.
func (open OpenDisk) disk(source string, bytes int64) (kv.Disk, error) {
	if open == nil {
		return nil, nil
	}
	return open(source, bytes)
}

// store opens a store for keys of about the given total size. If source is set, the store starts with its contents.
func (open OpenDisk) store(source string, bytes int64) (*kv.Store, storemachine.Machine, error) {
	disk, err := open.disk(source, bytes)
	switch {
	case err != nil:
		return nil, storemachine.Machine{}, err
	case disk == nil:
		s := kv.New()
		return s, storemachine.InMemory(s), nil
	}
	s, err := kv.Open(disk, diskCacheBytes)
	if err != nil {
		disk.Close()
		return nil, storemachine.Machine{}, err
	}
	return s.Store, storemachine.OnDisk(s), nil
}

// loader returns a loader for a history of about the given size. The caller must call abort if loading fails.
func (open OpenDisk) loader(compacted, bytes int64) (l *kv.Loader, abort func(), err error) {
	disk, err := open.disk("", bytes)
	switch {
	case err != nil:
		return nil, nil, err
	case disk == nil:
		return kv.NewLoader(compacted), func() {}, nil
	}
	l = kv.NewLoaderOnDisk(disk, diskCacheBytes, compacted)
	return l, func() { l.Abort(); disk.Close() }, nil
}

// CloseStore closes a store that Read has returned. It ignores errors, because the disk's contents are no longer
// needed.
func CloseStore(s *kv.Store) {
	if on, ok := s.OnDisk(); ok {
		_ = on.Close()
	}
}
