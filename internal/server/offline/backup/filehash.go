package backup

import "github.com/balsa-raft/balsa/internal/server/offline/etcddata"

// FileHash returns the hash and the size that `etcdutl snapshot status` shows for an etcd file. The hash covers the
// whole file, including the member list, so it differs between members. To compare data, use Info.Hash.
func FileHash(path string) (hash uint32, size int64, err error) {
	db, err := etcddata.OpenDB(path)
	if err != nil {
		return 0, 0, err
	}
	defer db.Close()
	hash, err = db.Hash()
	return hash, db.Bytes, err
}
