package backup

import (
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// StorageVersion is the oldest etcd storage format that records its version. etcd 3.6 and 3.7 read it.
const StorageVersion = "3.6.0"

// WriteEtcd writes a history to a new file in the format of etcd 3.6 and 3.7, and returns its size. It does not sync
// the file, and leaves no file after an error.
//
// before, if not nil, is called before each few megabytes with the number of versions written so far. If it returns an
// error, the write is aborted.
//
// `etcdutl snapshot restore` accepts the file with --skip-hash-check, or with its SHA-256 appended.
func WriteEtcd(path string, r *kv.Revisions, before func(versions int64) error) (size int64, err error) {
	return etcddata.Write(path, StorageVersion, r, before)
}
