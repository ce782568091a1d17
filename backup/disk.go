package backup

import (
	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/kv"
)

// OpenDisk opens a disk for keys that take about so many bytes, or returns nil if they may be read into memory. What is
// written to the disk is of no use after kv.DurableStore.Close.
//
// A Balsa server may have its keys only on the disk that it keeps in its data directory. Then source is that directory,
// and the disk must start with these keys, without modifying the directory. Otherwise source is empty, and so must the
// disk be.
type OpenDisk func(source string, bytes int64) (kv.Disk, error)

// diskCacheBytes is for keys of a store on a disk that are kept in memory. Backups read each key a few times only.
const diskCacheBytes = 16 << 20

// disk calls open, if there is one.
func (open OpenDisk) disk(source string, bytes int64) (kv.Disk, error) {
	if open == nil {
		return nil, nil
	}
	return open(source, bytes)
}

// store opens a store for keys that take about so many bytes. It starts with the contents of source, if that is not
// empty.
func (open OpenDisk) store(source string, bytes int64) (*kv.Store, balsa.StateMachine[kv.Command, kv.Response], error) {
	disk, err := open.disk(source, bytes)
	switch {
	case err != nil:
		return nil, nil, err
	case disk == nil:
		s := kv.New()
		return s, s, nil
	}
	s, err := kv.Open(disk, diskCacheBytes)
	if err != nil {
		disk.Close()
		return nil, nil, err
	}
	return s.Store, s, nil // balsa sees by its methods that it is on a disk
}

// loader returns a loader of a history that takes about so many bytes. The caller calls end if there will be no store.
func (open OpenDisk) loader(compacted, bytes int64) (l *kv.Loader, end func(), err error) {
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

// closeStore ends a store that is not used any more. What its disk has then does not matter.
func closeStore(s *kv.Store) {
	if on, ok := s.OnDisk(); ok {
		_ = on.Close()
	}
}
