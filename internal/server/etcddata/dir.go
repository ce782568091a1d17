package etcddata

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
)

// FenceName keeps etcd from starting.
const FenceName = datadir.EtcdFenceName

// SnapDir returns the directory with the db of a data directory.
func SnapDir(dataDir string) string { return filepath.Join(dataDir, "member", "snap") }

// WALDir returns the WAL directory of an etcd with these values of --data-dir and --wal-dir.
func WALDir(dataDir, walDir string) string {
	return cmp.Or(walDir, filepath.Join(dataDir, "member", "wal"))
}

// IsDir reports whether etcd has its data in a directory.
func IsDir(dataDir string) bool { return datadir.HasEtcdDB(vfs.OS(), dataDir) }

// IsPlaceholder reports whether a file is what Balsa has in place of etcd's db.
func IsPlaceholder(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	start, _ := io.ReadAll(io.LimitReader(f, 512))
	return datadir.IsPlaceholder(string(start))
}

// Dir is the data directory of a stopped etcd, which cannot start until Close. Dir modifies no file.
type Dir struct {
	*DB
	locked    *DB // the file that etcd opens first, which is DB unless a snapshot has superseded it
	snap, wal string
	tail      *etcdLog // the entries after DB.Index
}

// OpenDir opens a data directory. walDir is etcd's --wal-dir.
func OpenDir(dataDir, walDir string) (*Dir, error) {
	d := &Dir{snap: SnapDir(dataDir), wal: WALDir(dataDir, walDir)}
	err := d.open("db")
	if err == nil && d.tail.snapshot > d.Index {
		// etcd received a snapshot from the leader, and was killed before it installed that as its db.
		err = d.open(fmt.Sprintf("%016x.snap.db", d.tail.snapshot))
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		err = fmt.Errorf("%w: the data directory is incomplete; use another member's, or a snapshot", err)
	case err == nil && d.tail.snapshot > d.Index:
		err = fmt.Errorf("its db has entries up to %d, but its WAL starts after %d: they do not belong together; use "+
			"another member's data directory, or a snapshot", d.Index, d.tail.snapshot)
	}
	if err != nil {
		d.Close()
		return nil, err
	}
	return d, nil
}

func (d *Dir) open(name string) error {
	db, err := OpenDB(filepath.Join(d.snap, name))
	if err != nil {
		return err
	}
	d.DB, d.locked = db, cmp.Or(d.locked, db)
	d.tail, err = d.headers(db.Index)
	return err
}

// Close lets etcd start again.
func (d *Dir) Close() {
	if d.DB != nil {
		d.DB.Close()
		d.locked.Close()
	}
}

// headers reads the WAL after an index, without the data of requests.
func (d *Dir) headers(after uint64) (*etcdLog, error) {
	if d.tail != nil && d.tail.after == after {
		return d.tail, nil
	}
	log := &etcdLog{after: after, headersOnly: true}
	return log, log.readDir(d.wal)
}

// Entries calls visit with the entries of the log after an index, in order. Those that a later leader has replaced are
// left out. If the WAL does not reach back that far, the error wraps ErrPurged.
func (d *Dir) Entries(after uint64, visit func(Entry) error) error {
	log, err := d.headers(after)
	if err != nil {
		return err
	}
	want := log.entries
	if len(want) < len(d.tail.entries)+int(d.Index)-int(after) && after < d.Index {
		return fmt.Errorf("%w %d", ErrPurged, after) // a snapshot from the leader has replaced some of them
	}
	if len(want) == 0 {
		return nil
	}
	var failed error
	again := &etcdLog{visit: func(e Entry) error {
		if failed == nil && len(want) > 0 && e.Index == want[0].Index && e.Term == want[0].Term {
			want, failed = want[1:], visit(e)
		}
		return nil
	}, after: after}
	if err := again.readDir(d.wal); failed != nil || err != nil {
		return cmp.Or(failed, err)
	}
	if len(want) > 0 {
		return fmt.Errorf("entry %d is no longer in %s: stop whatever modifies that directory", want[0].Index, d.wal)
	}
	return nil
}
