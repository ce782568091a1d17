package backup

import (
	"github.com/balsa-raft/balsa/internal/etcd/etcddata"
	"github.com/balsa-raft/balsa/kv"
)

// StorageVersion is the oldest layout that contains its version. etcd 3.6 and 3.7 read it.
const StorageVersion = "3.6.0"

// WriteEtcd writes a history to a new file in the layout of etcd 3.6 and 3.7, and returns its length. The file is
// not synced. After an error there is no file.
//
// before, which may be nil, is called before every few megabytes are written, with how many versions were written
// so far. If it returns an error, the writing ends.
//
// `etcdutl snapshot restore` takes the file with --skip-hash-check, or with the sha256 of its bytes appended.
func WriteEtcd(path string, r *kv.Revisions, before func(versions int64) error) (size int64, err error) {
	return etcddata.Write(path, StorageVersion, r, before)
}
