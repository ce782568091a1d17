package backup

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"time"

	"github.com/balsa-raft/balsa/kv"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// sectorBytes divides the length of a db file. It does not divide the length of a file that ends with a checksum.
const sectorBytes = 512

// lockTimeout is how long to wait for an etcd that is using the file.
const lockTimeout = time.Second

// readEtcdFile reads a db file, with or without a checksum at its end.
func readEtcdFile(path string, o Options) (*kv.Store, Info, error) {
	info := Info{Kind: EtcdFile}
	var err error
	if info.Bytes, info.Verified, err = checkSum(path); err != nil {
		return nil, Info{}, err
	}
	var store *kv.Store
	err = openEtcd(path, func(tx *bbolt.Tx) error {
		source, err := readEtcdSource(tx)
		if err != nil {
			return err
		}
		source.tell(&info)
		store, err = source.load(tx, o)
		return err
	})
	return described(store, info, err)
}

// openSized opens a file for reading, and returns its length.
func openSized(path string) (*os.File, int64, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, 0, err
	}
	at, err := f.Stat()
	if err != nil {
		f.Close()
		return nil, 0, err
	}
	return f, at.Size(), nil
}

// checkSum checks the sha256 that a saved file ends with, if there is one.
func checkSum(path string) (size int64, verified bool, err error) {
	f, size, err := openSized(path)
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

// openEtcd calls read with a db file. If the file is damaged, bbolt may panic. That becomes an error here.
func openEtcd(path string, read func(*bbolt.Tx) error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("it is corrupt or is not an etcd database; use another copy (%v)", r)
		}
	}()
	db, err := bbolt.Open(path, 0o400, &bbolt.Options{ReadOnly: true, Timeout: lockTimeout})
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return errors.New("it is in use by etcd: stop etcd, or save a snapshot with etcdctl or balsa")
	case err != nil:
		return fmt.Errorf("it is not an etcd database: %w", err)
	}
	defer db.Close()
	return db.View(func(tx *bbolt.Tx) error {
		if err := checkBuckets(path, int64(db.Info().PageSize), uint64(tx.Cursor().Bucket().Root())); err != nil {
			return fmt.Errorf("it is corrupt; use another copy: %w", err)
		}
		return read(tx)
	})
}
