package etcddata

import (
	"hash/crc32"

	"go.etcd.io/bbolt"
)

// Count returns the number of leases and of versions of keys, and checks the revision of each version.
func (db *DB) Count() (leases int, versions int64, err error) {
	err = db.view(func(tx *bbolt.Tx) error {
		if b := tx.Bucket([]byte(bucketLease)); b != nil {
			leases = b.Stats().KeyN
		}
		return db.scan(tx.Bucket([]byte(bucketKey)), func(k, _ []byte) error {
			versions++
			_, _, _, err := parseRevision(k)
			return err
		})
	})
	return leases, versions, err
}

// Hash returns the hash of all buckets, as etcdutl computes it.
func (db *DB) Hash() (uint32, error) {
	sum := crc32.New(castagnoli)
	err := db.view(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(name []byte, b *bbolt.Bucket) error {
			sum.Write(name)
			return db.scan(b, func(k, v []byte) error {
				sum.Write(k)
				sum.Write(v)
				return nil
			})
		})
	})
	return sum.Sum32(), err
}
