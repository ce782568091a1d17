package backup

import (
	"fmt"
	"os"

	"github.com/balsa-raft/balsa/internal/etcd/etcddata"
	"github.com/balsa-raft/balsa/kv"
)

// Options say how a source is read. The zero value is right for most.
type Options struct {
	// WithoutUsers leaves out users and roles, and authentication is off. So everybody who reaches the new cluster may
	// read and write everything, also if nobody knows the password of root.
	WithoutUsers bool
	// WAL is the directory of etcd's WAL, if it is not in the data directory: the one that etcd was given as
	// --wal-dir.
	WAL string
	// OpenDisk, if it is set, lets a source be read that has more keys than fit in memory, and the data directory of
	// a Balsa that has them on a disk alone. The store that Read returns may be on such a disk: close it
	// (kv.Store.OnDisk).
	OpenDisk OpenDisk
	// SkipHash leaves Info.Hash and Info.Versions zero, which saves two scans of the store.
	SkipHash bool
	// SkipHistory allows Read to compact the history, which it then need not load.
	SkipHistory bool
	// Progress, if it is set, is called now and then with how many bytes of the source have been read.
	Progress func(done, total int64)
}

// progressBytes is how much is read or written between two calls of Progress.
const progressBytes = 1 << 20

func (o *Options) progress(done, total int64) {
	if o.Progress != nil {
		o.Progress(done, total)
	}
}

// Read reads everything in a source: a file that etcdctl or balsa has saved, the db file of an etcd, or the data
// directory of a stopped etcd or Balsa. It changes nothing there. Its errors say what to do.
func Read(path string, o Options) (*kv.Store, Info, error) {
	store, info, err := read(path, o)
	if err != nil {
		return nil, Info{}, fmt.Errorf("backup: read %s: %w", path, err)
	}
	if o.WithoutUsers {
		store.ForgetUsers()
	}
	return store, info, nil
}

func read(path string, o Options) (*kv.Store, Info, error) {
	at, err := os.Stat(path)
	switch {
	case err != nil:
		return nil, Info{}, err
	case !at.IsDir():
		return readEtcdFile(path, o)
	case etcddata.IsDir(path):
		return readEtcdDir(path, o)
	}
	return readBalsaDir(path, o)
}
