package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"os"

	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// readEtcdFile reads a db file, with or without a checksum at its end.
func readEtcdFile(path string, o Options) (*kv.Store, Info, error) {
	info := Info{Kind: EtcdFile}
	var err error
	if info.Bytes, info.Verified, err = checkSize(path); err != nil {
		return nil, Info{}, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	checked := make(chan error, 1)
	go func() {
		_, _, err := checkSum(path)
		if checked <- err; err != nil {
			cancel()
		}
	}()
	o.SkipHash = o.SkipHash || o.SkipValues
	store, err := loadEtcdFile(ctx, path, &info, o)
	return o.finishRead(store, info, cmp.Or(<-checked, err)) // a wrong checksum explains any other error
}

func loadEtcdFile(ctx context.Context, path string, info *Info, o Options) (*kv.Store, error) {
	db, err := etcddata.OpenDB(path)
	if err != nil {
		return nil, err
	}
	defer db.Close()
	info.describeFile(db)
	db.SkipValues = o.SkipValues
	if o.SkipHistory && info.Verified { // without a checksum, only a gap in the history reveals a lost page
		db.Compacted = db.Revision
	}
	if !o.FileHash {
		return loadEtcd(ctx, db, o)
	}
	hashed := make(chan error, 1)
	go func() {
		var err error
		info.FileHash, err = db.Hash()
		hashed <- err
	}()
	info.DBBytes = db.Bytes
	store, err := loadEtcd(ctx, db, o)
	return store, cmp.Or(err, <-hashed)
}

// loadEtcd reads the leases, the users and the keys.
func loadEtcd(ctx context.Context, db *etcddata.DB, o Options) (*kv.Store, error) {
	l, end, err := o.OpenDisk.loader(db.Compacted, db.Bytes)
	if err != nil {
		return nil, err
	}
	store, err := db.Load(ctx, l, o.progress)
	if err != nil {
		end()
	}
	return store, err
}

// checkSize rejects a file that cannot be a snapshot, and reports whether it ends with a checksum.
func checkSize(path string) (size int64, hasSum bool, err error) {
	f, size, err := etcddata.OpenSized(path)
	if err != nil {
		return 0, false, err
	}
	defer f.Close()
	if err := checkUnpacked(f, size); err != nil {
		return 0, false, err
	}
	switch {
	case size%etcddata.SectorBytes == 0:
		return size, false, nil
	case etcddata.HasChecksum(size):
		return size, true, nil
	default:
		return 0, false, fmt.Errorf("%d bytes is not a valid size for an etcd snapshot: the file is truncated or is "+
			"not a snapshot; use another copy", size)
	}
}

// checkSum verifies the SHA-256 at the end of a saved snapshot, if there is one.
func checkSum(path string) (size int64, verified bool, err error) {
	if size, verified, err = checkSize(path); !verified {
		return size, false, err
	}
	f, err := os.Open(path)
	if err != nil {
		return 0, false, err
	}
	defer f.Close()
	sum := sha256.New()
	if _, err := io.CopyN(sum, f, size-sha256.Size); err != nil {
		return 0, false, err
	}
	want := make([]byte, sha256.Size)
	if _, err := io.ReadFull(f, want); err != nil {
		return 0, false, err
	}
	if got := sum.Sum(nil); string(got) != string(want) {
		return 0, false, &etcddata.ChecksumError{Stored: want, Computed: got, DBBytes: size - sha256.Size}
	}
	return size, true, nil
}
