package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/balsa-raft/balsa/kv"
	"go.etcd.io/bbolt"
)

// isEtcdFolder reports whether an etcd has its data in the folder.
func isEtcdFolder(path string) bool {
	_, err := os.Stat(filepath.Join(path, "member", "snap"))
	return err == nil
}

// readEtcdFolder reads the data folder of a stopped etcd: its db, and what is only in its log.
func readEtcdFolder(path string, o Options) (*kv.Store, Info, error) {
	snap, logs := filepath.Join(path, "member", "snap"), o.WAL
	if logs == "" {
		logs = filepath.Join(path, "member", "wal")
	}
	db := filepath.Join(snap, "db")
	store, info, err := readEtcdMember(db, logs, o)
	var ahead *aheadError
	if errors.As(err, &ahead) {
		// The leader had sent the etcd a snapshot, and the etcd was killed before it made that its db.
		db = filepath.Join(snap, fmt.Sprintf("%016x.snap.db", ahead.snapshot))
		store, info, err = readEtcdMember(db, logs, o)
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w: the data directory is incomplete; use another member's, or a snapshot", err)
	}
	return store, info, err
}

// aheadError says that a log goes on from a snapshot that the db does not have.
type aheadError struct{ index, snapshot uint64 }

func (e *aheadError) Error() string {
	return fmt.Sprintf("its db has entries up to %d, but its WAL starts after %d: they do not belong together; use "+
		"another member's data directory, or a snapshot", e.index, e.snapshot)
}

// readEtcdMember reads a db and the log that goes on from it.
func readEtcdMember(db, logs string, o Options) (*kv.Store, Info, error) {
	info := Info{Kind: EtcdFolder}
	at, err := os.Stat(db)
	if err != nil {
		return nil, info, err
	}
	info.Bytes = at.Size()
	var store *kv.Store
	err = openEtcd(db, func(tx *bbolt.Tx) error { // the open db keeps an etcd from starting meanwhile
		source, err := readEtcdSource(tx)
		if err != nil {
			return err
		}
		log, err := readEtcdLog(logs, source.index)
		switch {
		case err != nil:
			return err
		case log.snapshot > source.index:
			return &aheadError{source.index, log.snapshot}
		}
		if store, err = source.load(tx, o); err != nil {
			return err
		}
		r := replay{store: store, source: source}
		err = r.apply(log.entries)
		source.tell(&info)
		info.Entries = len(log.entries)
		return err
	})
	return described(store, info, err)
}
