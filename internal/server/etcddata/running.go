package etcddata

import (
	"errors"
	"math"
	"path/filepath"
)

// DBPath returns the db file of a data directory.
func DBPath(dataDir string) string { return filepath.Join(SnapDir(dataDir), "db") }

// Running is what a data directory shows while etcd has locked its db.
type Running struct {
	Cluster uint64
	V2Keys  bool     // as of the newest Raft snapshot
	WAL     []string // the files that a conversion would read now
}

// ErrNotRunning is the error of ReadRunning for a db that no process has open.
var ErrNotRunning = errors.New("no etcd is running on it")

// ReadRunning reads as much of what OpenDir and Log need as is readable beside a running etcd.
func ReadRunning(dataDir, walDir string) (r Running, _ error) {
	db, err := OpenDB(DBPath(dataDir))
	if err == nil {
		db.Close()
		return r, ErrNotRunning
	}
	if !errors.Is(err, ErrInUse) {
		return r, err
	}
	snapshot, err := newestSnapshot(SnapDir(dataDir), math.MaxUint64)
	if err != nil {
		return r, err
	}
	files, err := etcdLogFiles(WALDir(dataDir, walDir), snapshot.LastIndex)
	if err != nil {
		return r, err
	}
	log := &etcdLog{visit: func(Entry) error { return nil }}
	err = log.readFile(files[len(files)-1], true)
	if log.cluster != 0 {
		err = nil // a record that etcd is writing can look corrupt
	}
	return Running{log.cluster, snapshot.V2Keys, files}, err
}
