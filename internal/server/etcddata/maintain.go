package etcddata

import (
	"errors"
	"path/filepath"

	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/vfs"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// copyBatchBytes is the size of the transactions that copy a db.
const copyBatchBytes = 32 << 20

// Defragment replaces a db file by a copy without free pages. The copy is durable before it is renamed, so a crash
// leaves one complete db. etcd deletes a leftover copy at its next start.
func Defragment(path string) error {
	return withExclusiveDB(path, func(from *bbolt.DB) error {
		temporary := path + ".tmp.defrag"
		if err := osfile.RemoveAll(temporary); err != nil {
			return err
		}
		defer osfile.Remove(temporary) // on success it has already been renamed
		to, err := bbolt.Open(temporary, 0o600, nil)
		if err != nil {
			return err
		}
		defer to.Close() // each transaction was synced
		if err := bbolt.Compact(to, from, copyBatchBytes); err != nil {
			return err
		}
		if err := osfile.Rename(temporary, path); err != nil {
			return err
		}
		return vfs.OS().SyncDir(filepath.Dir(path))
	})
}

// SetStorageVersion records the version of a db's schema. The empty version is that of etcd 3.5.
func SetStorageVersion(path, version string) error {
	return withExclusiveDB(path, func(db *bbolt.DB) error {
		return db.Update(func(tx *bbolt.Tx) error {
			meta := tx.Bucket([]byte(bucketMeta))
			if version == "" {
				return meta.Delete([]byte(metaStorageVersion))
			}
			return meta.Put([]byte(metaStorageVersion), []byte(version))
		})
	})
}

func withExclusiveDB(path string, use func(*bbolt.DB) error) error {
	checked, err := OpenDB(path) // for writing, bbolt would create a missing file and trust a corrupt one
	if err != nil {
		return err
	}
	checked.Close()
	return guarded(func() error {
		db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: lockTimeout, NoFreelistSync: true})
		if errors.Is(err, bolterrors.ErrTimeout) {
			return ErrInUse
		}
		if err != nil {
			return err
		}
		return errors.Join(use(db), db.Close())
	})
}
