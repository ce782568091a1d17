package migration

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/balsa-raft/balsa/internal/etcddata"
	"github.com/balsa-raft/balsa/vfs"
)

// layout has the paths of a data directory during a migration. Each of its steps can be repeated after a crash.
type layout struct {
	dir    string
	walDir string // etcd's --wal-dir, if it has one
}

const (
	workName = "migration"
	// KeptName is the directory to which etcd's files are moved.
	KeptName = "member.pre-balsa"
)

// notice is the content of the file that takes the place of etcd's member/snap.
const notice = "This data directory belongs to Balsa. This file keeps etcd from starting an empty cluster here.\n" +
	"etcd's files are in ../" + KeptName + ". To use them, see docs/operate/migrate-from-etcd.md.\n"

func (l layout) work(name string) string { return filepath.Join(l.dir, workName, name) }
func (l layout) wal() string             { return etcddata.WALDir(l.dir, l.walDir) }
func (l layout) keptSnap() string        { return filepath.Join(l.dir, KeptName, "snap") }

// keptWAL is on the file system of the WAL, because a rename cannot leave it.
func (l layout) keptWAL() string {
	if l.walDir != "" {
		return filepath.Join(l.walDir, KeptName)
	}
	return filepath.Join(l.dir, KeptName, "wal")
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// fence keeps etcd from ever starting on this directory again, in one atomic step. Renaming etcd's files would not do
// that: without them, etcd bootstraps an empty cluster.
func (l layout) fence() error {
	err := os.MkdirAll(filepath.Join(l.wal(), etcddata.FenceName), 0o700)
	return errors.Join(err, vfs.OS().SyncDir(l.wal()))
}

func (l layout) isFenced() bool { return exists(filepath.Join(l.wal(), etcddata.FenceName)) }

// isCommitted reports whether this member has become the founder or joined it, and only finish is left to do.
func (l layout) isCommitted() bool { return exists(l.work("committed")) && l.isFenced() }

// readVote returns the stored vote. Without a fence it is from an attempt that was rolled back, and does not count.
func (l layout) readVote() (v vote, err error) {
	if !l.isFenced() {
		return v, errors.Join(os.RemoveAll(l.work("vote")), os.RemoveAll(l.work("committed")))
	}
	b, err := os.ReadFile(l.work("vote"))
	if errors.Is(err, fs.ErrNotExist) {
		return v, nil
	}
	if err == nil {
		err = json.Unmarshal(b, &v)
	}
	return v, err
}

func (l layout) writeVote(v vote) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return writeFile(l.work("vote"), bytes.NewReader(b))
}

// commit makes work("new") the future content of the data directory.
func (l layout) commit() error { return rename(l.work("new"), l.work("committed")) }

// finish moves etcd's files aside, and Balsa's into place.
func (l layout) finish() error {
	snap := etcddata.SnapDir(l.dir)
	if err := errors.Join(vfs.OS().MkdirAll(filepath.Dir(l.keptSnap())), vfs.OS().MkdirAll(l.keptWAL())); err != nil {
		return err
	}
	if !exists(l.keptSnap()) {
		if err := rename(snap, l.keptSnap()); err != nil {
			return err
		}
	}
	// After a crash here, an etcd that failed to start may have created an empty db.
	if err := errors.Join(os.RemoveAll(snap), writeFile(snap, strings.NewReader(notice))); err != nil {
		return err
	}
	isSegment := func(f fs.DirEntry) bool { return !f.IsDir() && filepath.Ext(f.Name()) == ".wal" }
	if err := moveAll(l.wal(), l.keptWAL(), isSegment); err != nil {
		return err
	}
	if err := os.RemoveAll(l.work("prepared")); err != nil {
		return err
	}
	// The identity is last, because it makes the directory Balsa's.
	isOther := func(f fs.DirEntry) bool { return f.Name() != "identity" && f.Name() != "mirror" }
	if err := moveAll(l.work("committed"), l.dir, isOther); err != nil {
		return err
	}
	if err := moveAll(l.work("committed"), l.dir, everything); err != nil {
		return err
	}
	return os.RemoveAll(l.work(""))
}

func moveAll(from, to string, which func(fs.DirEntry) bool) error {
	files, err := os.ReadDir(from)
	for _, f := range files {
		if err == nil && which(f) {
			err = move(filepath.Join(from, f.Name()), filepath.Join(to, f.Name()))
		}
	}
	return errors.Join(err, vfs.OS().SyncDir(to), vfs.OS().SyncDir(from))
}

func everything(fs.DirEntry) bool { return true }

// move renames a file or directory, or merges it into a directory that exists. Balsa's wal may be there already: as
// etcd's --wal-dir, or as the mount point of another disk.
func move(from, to string) error {
	source, err := os.Stat(from)
	if err != nil {
		return err
	}
	if target, err := os.Stat(to); err == nil && source.IsDir() && target.IsDir() {
		return moveAll(from, to, everything)
	}
	if err = os.Rename(from, to); !errors.Is(err, syscall.EXDEV) {
		return err
	}
	if source.IsDir() {
		return errors.Join(os.Mkdir(to, 0o700), moveAll(from, to, everything))
	}
	if err := copyFile(from, to); err != nil {
		return err
	}
	return os.Remove(from)
}

func copyFile(from, to string) error {
	f, err := os.Open(from)
	if err != nil {
		return err
	}
	defer f.Close()
	return writeFile(to, f)
}

func rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return errors.Join(vfs.OS().SyncDir(filepath.Dir(to)), vfs.OS().SyncDir(filepath.Dir(from)))
}

// writeFile replaces a file atomically and durably.
func writeFile(name string, content io.Reader) error {
	f, err := os.OpenFile(name+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return rename(f.Name(), name)
}
