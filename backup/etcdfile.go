package backup

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"

	"github.com/balsa-raft/balsa/internal/etcddata"
	"github.com/balsa-raft/balsa/kv"
)

// sectorBytes divides the length of a db file. It does not divide the length of a file that ends with a checksum.
const sectorBytes = 512

// readEtcdFile reads a db file, with or without a checksum at its end.
func readEtcdFile(path string, o Options) (*kv.Store, Info, error) {
	info := Info{Kind: EtcdFile}
	var err error
	if info.Bytes, info.Verified, err = checkSum(path); err != nil {
		return nil, Info{}, err
	}
	db, err := etcddata.OpenDB(path)
	if err != nil {
		return nil, Info{}, err
	}
	defer db.Close()
	info.Version, info.Corrupt = db.Version, db.Corrupt()
	if o.SkipHistory && info.Verified { // without a checksum, only a gap in the history reveals a lost page
		db.Compacted = db.Revision
	}
	store, err := loadEtcd(db, o)
	return o.described(store, info, err)
}

// loadEtcd reads the leases, the users and the keys.
func loadEtcd(db *etcddata.DB, o Options) (*kv.Store, error) {
	l, end, err := o.OpenDisk.loader(db.Compacted, db.Bytes)
	if err != nil {
		return nil, err
	}
	store, err := db.Load(context.Background(), l, o.progress)
	if err != nil {
		end()
	}
	return store, err
}

// checkSum checks the sha256 that a saved file ends with, if there is one.
func checkSum(path string) (size int64, verified bool, err error) {
	f, size, err := etcddata.OpenSized(path)
	if err != nil {
		return 0, false, err
	}
	defer f.Close()
	if err := checkUnpacked(f, size); err != nil {
		return 0, false, err
	}
	switch size % sectorBytes {
	case 0:
		return size, false, nil
	case sha256.Size:
	default:
		return 0, false, fmt.Errorf("%d bytes is not a valid size for an etcd snapshot: the file is truncated or is "+
			"not a snapshot; use another copy", size)
	}
	sum := sha256.New()
	if _, err := io.CopyN(sum, f, size-sha256.Size); err != nil {
		return 0, false, err
	}
	want := make([]byte, sha256.Size)
	if _, err := io.ReadFull(f, want); err != nil {
		return 0, false, err
	}
	if got := sum.Sum(nil); string(got) != string(want) {
		return 0, false, fmt.Errorf("sha256 mismatch (stored %x, computed %x): it is corrupt; use another copy",
			want, got)
	}
	return size, true, nil
}
