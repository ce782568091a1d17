package etcddata

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// DB is etcd's db file, open for reading. etcd cannot start on it until it is closed.
type DB struct {
	Summary
	Version string
	Bytes   int64
	// What etcdutl reports: the version of the schema, which is empty before etcd 3.6, and the newest version of a key.
	StorageVersion  string
	LastKeyRevision int64
	Source          Source // zero unless a Balsa server has sent the file
	// SkipValues makes Load add every value as empty.
	SkipValues bool
	alarms
	bolt   *bbolt.DB
	mapped int64 // bytes that are certainly mapped: in a corrupt file, Bytes can be more
}

// Summary is equal on all members that have applied the same entries.
type Summary struct {
	Index                             uint64 // the last log entry that the db has applied
	Revision, Compacted, AuthRevision int64
}

// lockTimeout is how long to wait for an etcd that is using the file.
const lockTimeout = time.Second

// ErrInUse is the error for a db file that etcd has open.
var ErrInUse = errors.New("it is in use by etcd: stop etcd, or save a snapshot with etcdctl or balsa")

// OpenDB opens a db file.
func OpenDB(path string) (*DB, error) {
	db := &DB{Summary: Summary{Revision: 1, Compacted: -1}, alarms: alarms{}}
	if file, err := os.Stat(path); err == nil {
		db.mapped = file.Size()
	}
	err := guarded(func() (err error) {
		db.bolt, err = bbolt.Open(path, 0o400, &bbolt.Options{ReadOnly: true, Timeout: lockTimeout})
		switch {
		case errors.Is(err, bolterrors.ErrTimeout):
			return ErrInUse
		case errors.Is(err, os.ErrPermission), errors.Is(err, os.ErrNotExist):
			return err
		case err != nil:
			return fmt.Errorf("it is not an etcd database: %w", err)
		}
		if file, err := os.Stat(path); err != nil || file.Size() != db.mapped { // it changed before it was locked
			db.mapped = 0
		}
		return db.bolt.View(func(tx *bbolt.Tx) error {
			if err := checkPages(path, tx); err != nil {
				return err
			}
			return db.readMeta(tx)
		})
	})
	if err != nil {
		db.Close()
		return nil, err
	}
	return db, nil
}

// checkPages checks all buckets, because Hash and Defragment read them all.
func checkPages(path string, tx *bbolt.Tx) error {
	f, size, err := OpenSized(path)
	if err != nil {
		return err
	}
	defer f.Close()
	root := uint64(tx.Cursor().Bucket().Root())
	if err := checkPageTrees(f, min(size, tx.Size()), tx.DB().Info().PageSize, root); err != nil {
		return fmt.Errorf("it is corrupt; use another copy: %w", err)
	}
	return nil
}

// Close releases the file.
func (db *DB) Close() {
	if db.bolt != nil {
		db.bolt.Close() // nothing was written
	}
}

// guarded calls read, and returns an error if bbolt panics on a corrupt file.
func guarded(read func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("it is corrupt or is not an etcd database; use another copy (%v)", r)
		}
	}()
	return read()
}

func (db *DB) view(read func(*bbolt.Tx) error) error {
	return guarded(func() error { return db.bolt.View(read) })
}

// residentBytesMax is how much a scan reads before it releases the mapped pages.
const residentBytesMax = 4 << 20

// scan is ForEach with bounded resident memory.
func (db *DB) scan(b *bbolt.Bucket, visit func(k, v []byte) error) error {
	read := 0
	return b.ForEach(func(k, v []byte) error {
		if read += len(k) + len(v); read >= residentBytesMax {
			read = 0
			db.dropPages()
		}
		return visit(k, v)
	})
}

// OpenSized opens a file for reading, and returns its size.
func OpenSized(path string) (*os.File, int64, error) {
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

// versionUnknown is the version that is assumed if the db does not record one.
const versionUnknown = "3.4"

func (db *DB) readMeta(tx *bbolt.Tx) error {
	db.Bytes = tx.Size()
	meta := tx.Bucket([]byte(bucketMeta))
	if meta == nil || tx.Bucket([]byte(bucketKey)) == nil {
		return errors.New("it is a database, but not etcd's")
	}
	if b := meta.Get([]byte(metaIndex)); len(b) == 8 {
		db.Index = binary.BigEndian.Uint64(b)
	}
	// A scheduled compaction applies whether or not it finished.
	for _, name := range []string{metaScheduled, metaFinished} {
		if b := meta.Get([]byte(name)); b != nil {
			revision, _, _, err := parseRevision(b)
			if err != nil {
				return fmt.Errorf("its %s: %w", name, err)
			}
			db.Compacted = max(db.Compacted, revision)
		}
	}
	if last, _ := tx.Bucket([]byte(bucketKey)).Cursor().Last(); len(last) >= revisionBytes {
		db.Revision = int64(binary.BigEndian.Uint64(last))
		db.LastKeyRevision = db.Revision
	}
	db.Revision = max(db.Revision, db.Compacted)
	if b := tx.Bucket([]byte(bucketAuth)); b != nil && len(b.Get([]byte(authRevision))) == 8 {
		db.AuthRevision = int64(binary.BigEndian.Uint64(b.Get([]byte(authRevision))))
	}
	db.readVersion(tx, meta)
	if err := db.readSource(tx, meta); err != nil {
		return err
	}
	return db.readAlarms(tx)
}

func (db *DB) readVersion(tx *bbolt.Tx, meta *bbolt.Bucket) {
	db.StorageVersion = string(meta.Get([]byte(metaStorageVersion)))
	db.Version = db.StorageVersion
	if b := tx.Bucket([]byte(bucketCluster)); b != nil && db.Version == "" {
		db.Version = string(b.Get([]byte(clusterVersion)))
	}
	if db.Version == "" {
		db.Version = versionUnknown
	}
}

func (db *DB) readAlarms(tx *bbolt.Tx) error {
	b := tx.Bucket([]byte(bucketAlarm))
	if b == nil {
		return nil
	}
	return b.ForEach(func(k, _ []byte) error {
		var m pb.AlarmMember
		if err := proto.Unmarshal(k, &m); err != nil {
			return fmt.Errorf("an alarm: %w", err)
		}
		db.alarms[alarm{m.MemberID, m.Alarm}] = struct{}{}
		return nil
	})
}

// progressBytes is how much is read between two reports of progress.
const progressBytes = 1 << 20

// Load reads the leases, the users and the keys. After an error the caller aborts the loader.
func (db *DB) Load(ctx context.Context, l *kv.Loader, progress func(done, total int64)) (*kv.Store, error) {
	var store *kv.Store
	err := db.view(func(tx *bbolt.Tx) (err error) {
		store, err = db.load(ctx, l, tx, progress)
		return err
	})
	return store, err
}

func (db *DB) load(ctx context.Context, l *kv.Loader, tx *bbolt.Tx, progress func(_, _ int64)) (*kv.Store, error) {
	users, err := readUsers(tx)
	if err != nil {
		return nil, err
	}
	l.Auth(users)
	if leases := tx.Bucket([]byte(bucketLease)); leases != nil {
		err := leases.ForEach(func(_, b []byte) error {
			lease, err := parseLease(b)
			if err != nil {
				return err
			}
			return l.Lease(lease.ID, lease.TTL)
		})
		if err != nil {
			return nil, err
		}
	}
	done, reported, total := int64(0), int64(0), tx.Size()
	err = db.scan(tx.Bucket([]byte(bucketKey)), func(k, b []byte) error {
		if done += int64(len(k) + len(b)); done-reported >= progressBytes {
			reported = done
			progress(done, total)
			if err := ctx.Err(); err != nil {
				return err
			}
		}
		revision, sub, tombstone, err := parseRevision(k)
		if err != nil {
			return err
		}
		if len(b) == 0 && revision <= db.Compacted {
			return nil // etcdutl's --bump-revision leaves such a record, to mark how far it has raised the revision
		}
		c, err := parseKeyValue(b)
		if err != nil {
			return fmt.Errorf("revision %d: %w", revision, err)
		}
		if c.Sub = sub; tombstone {
			c.Now = kv.Version{ModRevision: revision}
		}
		if db.SkipValues && c.Now.Version != 0 { // a delete with a value is invalid, and must not look valid
			c.Now.Value = nil
		}
		return l.Add(&c)
	})
	if err != nil {
		return nil, err
	}
	progress(total, total)
	return l.Store()
}
