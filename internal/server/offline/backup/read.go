package backup

import (
	"fmt"
	"os"

	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/server/offline/appdata"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Options configure Read. The zero value suits most uses.
type Options struct {
	// WithoutUsers omits users and roles, and disables authentication. Anyone who can reach the new cluster may then
	// read and write everything, even if the root password is lost.
	WithoutUsers bool
	// WAL is etcd's --wal-dir, if its WAL is not in the data directory.
	WAL string
	// OpenDisk, if set, allows reading a source that does not fit in memory, or the data directory of a Balsa server
	// whose keys are only in its store.
	OpenDisk OpenDisk
	// SkipHash leaves Info.Hash and Info.Versions zero, which saves two scans of the store.
	SkipHash bool
	// SkipHistory allows Read to compact the history, which it then need not load.
	SkipHistory bool
	// SkipValues loads every value of an etcd file as empty, which takes less time and memory, and implies SkipHash.
	// Read makes the same checks. It ignores this option for a directory.
	SkipValues bool
	// FileHash fills in Info.FileHash and Info.DBBytes, which takes another scan of an etcd file.
	FileHash bool
	// Progress, if set, is called periodically with the number of source bytes read.
	Progress func(done, total int64)
}

func (o *Options) progress(done, total int64) {
	if o.Progress != nil {
		o.Progress(done, total)
	}
}

// Read loads a source: a snapshot saved by etcdctl or balsa, an etcd db file, or the data directory of a stopped etcd
// or Balsa server. It does not modify the source. It rejects the data of an application that embeds Balsa.
// Its errors say what to do. The caller closes the store.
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
	case at.Mode().IsRegular() && etcddata.IsPlaceholder(path):
		return nil, Info{}, errPlaceholder
	case !at.IsDir():
		if err := appdata.CheckFile(path); err != nil {
			return nil, Info{}, err
		}
		return readEtcdFile(path, o)
	case etcddata.IsDir(path):
		return readEtcdDir(path, o)
	}
	return readBalsaDir(path, o)
}
