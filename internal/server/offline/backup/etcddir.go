package backup

import (
	"context"

	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// readEtcdDir reads the data directory of a stopped etcd: its db file, and the entries that are only in its WAL.
func readEtcdDir(path string, o Options) (*kv.Store, Info, error) {
	dir, err := etcddata.OpenDir(path, o.WAL)
	if err != nil {
		return nil, Info{}, err
	}
	defer dir.Close()
	info := Info{Kind: EtcdDir, Version: dir.Version, Bytes: dir.Bytes}
	store, err := loadEtcd(context.Background(), dir.DB, o)
	if err != nil {
		return nil, Info{}, err
	}
	r := dir.Replay(store)
	err = dir.Entries(dir.Index, func(e etcddata.Entry) error {
		info.Entries++
		return r.Apply([]etcddata.Entry{e})
	})
	info.Corrupt = r.Corrupt()
	return o.finishRead(store, info, err)
}
