package etcddata

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"os"
	"slices"

	"github.com/balsa-raft/balsa/kv"
	"go.etcd.io/bbolt"
)

// writeBatchBytes is about how much is written at a time.
const writeBatchBytes = 4 << 20

// Write implements backup.WriteEtcd.
func Write(path, version string, r *kv.Revisions, before func(versions int64) error) (size int64, err error) {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{
		NoSync: true, NoGrowSync: true, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType,
	})
	if err != nil {
		return 0, fmt.Errorf("backup: write %s: %w", path, err)
	}
	w := etcdWriter{db: db, before: before}
	w.update(func(tx *bbolt.Tx) error { return writeEtcdMeta(tx, version, r) })
	w.addUsers(r.Auth)
	w.addLeases(r.Leases())
	if w.err == nil {
		w.err = r.Each(w.add)
	}
	w.flush()
	w.update(func(tx *bbolt.Tx) error { size = tx.Size(); return nil })
	err = cmp.Or(w.err, db.Close())
	if err == nil {
		err = os.Truncate(path, size) // bbolt makes files longer than they need to be
	}
	if err != nil {
		os.Remove(path)
		return 0, fmt.Errorf("backup: write %s: %w", path, err)
	}
	return size, nil
}

func writeEtcdMeta(tx *bbolt.Tx, version string, r *kv.Revisions) error {
	buckets := map[string]*bbolt.Bucket{}
	for _, name := range []string{
		bucketKey, bucketMeta, bucketLease, bucketAlarm, bucketCluster, bucketMembers, bucketRemoved,
		bucketAuth, bucketUsers, bucketRoles,
	} {
		b, err := tx.CreateBucket([]byte(name))
		if err != nil {
			return err
		}
		buckets[name] = b
	}
	meta := map[string][]byte{
		metaIndex:          binary.BigEndian.AppendUint64(nil, 1),
		metaTerm:           binary.BigEndian.AppendUint64(nil, 1),
		metaConfState:      []byte("{}"),
		metaStorageVersion: []byte(version),
	}
	if r.Compacted >= 0 {
		meta[metaScheduled] = appendRevision(nil, r.Compacted, 0)
		meta[metaFinished] = meta[metaScheduled]
	}
	for name, value := range meta {
		if err := buckets[bucketMeta].Put([]byte(name), value); err != nil {
			return err
		}
	}
	return nil
}

// etcdWriter writes records, some megabytes in each transaction, because a transaction is in memory. The records of a
// bucket must come in the order of their keys: bbolt splits no page before the commit, so each one out of order would
// move all later ones.
type etcdWriter struct {
	db       *bbolt.DB
	before   func(versions int64) error
	tx       *bbolt.Tx // nil: the next record begins one
	bytes    int       // how much tx has
	versions int64
	err      error
}

// recordBytes is what a record takes in a transaction besides its key and value.
const recordBytes = 96

func (w *etcdWriter) addLeases(all []kv.Lease) {
	slices.SortFunc(all, func(a, b kv.Lease) int { return cmp.Compare(uint64(a.ID), uint64(b.ID)) })
	for _, l := range all {
		w.put(bucketLease, binary.BigEndian.AppendUint64(nil, uint64(l.ID)), appendLease(nil, l))
	}
}

func (w *etcdWriter) update(f func(*bbolt.Tx) error) {
	if w.err == nil {
		w.err = w.db.Update(f)
	}
}

func (w *etcdWriter) add(c *kv.Change) error {
	k := appendRevision(make([]byte, 0, tombstoneBytes), c.Now.ModRevision, c.Sub)
	var b []byte
	if c.Now.Version == 0 {
		k = append(k, 't')
		b = (&kv.Version{}).AppendKeyValue(nil, c.Key)
	} else {
		b = c.Now.AppendKeyValue(nil, c.Key)
	}
	w.put(bucketKey, k, b)
	w.versions++
	return w.err
}

// put writes a record, unless there has been an error.
func (w *etcdWriter) put(bucket string, key, value []byte) {
	if w.err != nil || w.tx == nil && !w.begin() {
		return
	}
	b := w.tx.Bucket([]byte(bucket))
	b.FillPercent = 1 // the keys come in their order
	w.err = b.Put(key, value)
	if w.bytes += recordBytes + len(key) + len(value); w.bytes >= writeBatchBytes {
		w.flush()
	}
}

func (w *etcdWriter) begin() bool {
	if w.before != nil {
		w.err = w.before(w.versions)
	}
	if w.err == nil {
		w.tx, w.err = w.db.Begin(true)
	}
	return w.err == nil
}

func (w *etcdWriter) flush() {
	if w.tx == nil {
		return
	}
	if w.err == nil {
		w.err = w.tx.Commit()
	} else {
		w.tx.Rollback()
	}
	w.tx, w.bytes = nil, 0
}
