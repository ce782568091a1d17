package offline

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/internal/store/disk"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

const (
	serverGroup raft.GroupID = 1 // the only one of balsa.Open
	cacheBytes               = 32 << 20
	pageBytes                = 1 << 20

	// asideDir has the log and the snapshots of a member that has started without a usable snapshot.
	asideDir = datadir.EvidenceDir + "/group-0000000000000001"
)

// Dir is a locked data directory.
type Dir struct {
	// Progress is called with the current step and its progress.
	Progress func(step string, done, total int64)

	path, temp string
	temps      int
	lock       io.Closer
}

// Open locks a data directory. temp is an empty directory, which the caller removes after Close.
func Open(dataDir, temp string) (*Dir, error) {
	d, err := find(dataDir, temp)
	if err != nil {
		return nil, err
	}
	if exists(d.join(datadir.LockName)) { // locking would create it
		switch lock, err := vfs.OS().Lock(d.join(datadir.LockName)); {
		case errors.Is(err, vfs.ErrLocked):
			return nil, err
		case err == nil: // a failing disk is often mounted read-only
			d.lock = lock
		}
	}
	return d, nil
}

// find is Open without the lock.
func find(dataDir, temp string) (*Dir, error) {
	path, err := datadir.Find(readOnly, dataDir)
	if err != nil {
		return nil, err
	}
	d := &Dir{path: path, temp: temp, Progress: func(string, int64, int64) {}}
	if _, err := os.ReadDir(path); err != nil {
		return nil, err
	}
	// The flat files are only a part of the member, or no longer the member.
	state, _ := datadir.Inspect(readOnly, path)
	if state.DetectSwap(readOnly, dataDir); state.Kind == datadir.Moving || state.Kind == datadir.Swapped {
		return nil, state.Condition()
	}
	mirrored := datadir.MirrorDir + "/" + datadir.IdentityName
	if len(d.glob(datadir.IdentityName, mirrored, datadir.Segments, datadir.Snapshots, datadir.Stores)) == 0 {
		return nil, fs.ErrNotExist
	}
	return d, nil
}

// Close releases the lock.
func (d *Dir) Close() {
	if d.lock != nil {
		d.lock.Close()
	}
}

func (d *Dir) join(name string) string { return filepath.Join(d.path, name) }

// glob returns the paths that match patterns, which are relative to the directory.
func (d *Dir) glob(patterns ...string) (paths []string) {
	for _, pattern := range patterns {
		names, _ := fs.Glob(os.DirFS(d.path), pattern)
		for _, name := range names {
			paths = append(paths, d.join(name))
		}
	}
	return paths
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// head returns the first n bytes of a file, with zeros for what cannot be read.
func head(path string, n int) []byte {
	b := make([]byte, n)
	if f, err := os.Open(path); err == nil {
		f.ReadAt(b, 0)
		f.Close()
	}
	return b
}

func endsWithChecksum(b []byte) bool {
	n := len(b) - 4
	return n > 0 && binary.LittleEndian.Uint32(b[n:]) == crc32.Checksum(b[:n], crc32.MakeTable(crc32.Castagnoli))
}

// diskOptions returns the options of a new temporary disk.
func (d *Dir) diskOptions() disk.Options {
	d.temps++
	return disk.Options{
		Dir: filepath.Join(d.temp, strconv.Itoa(d.temps)), CacheBytes: cacheBytes, UnsafeNoFsync: true,
		Logger: slog.New(slog.DiscardHandler),
	}
}

// headerID returns the ID in the header of a WAL segment (the incarnation) or of a snapshot (the cluster).
func headerID(path string) uint64 { return binary.LittleEndian.Uint64(head(path, 24)[16:]) }

// incarnation returns the seed of the WAL's checksums. Without an identity, that is what most segments have.
func (d *Dir) incarnation() (best uint64) {
	if id, err := host.ReadIdentity(readOnly, d.path); err == nil {
		return id.Incarnation
	}
	votes := map[uint64]int{}
	for _, segment := range d.glob(datadir.LiveSegments) {
		if id := headerID(segment); id != 0 {
			if votes[id]++; votes[id] > votes[best] {
				best = id
			}
		}
	}
	return best
}

// snapshots opens the snapshots. Without an identity, it accepts those of any cluster.
func (d *Dir) snapshots() (*snapshot.Store, error) {
	id, err := host.ReadIdentity(readOnly, d.path)
	previous, _ := host.ReadPreviousIDs(readOnly, d.path)
	if err != nil {
		for _, name := range d.glob(d.snapshotDir() + "/snap-*") {
			previous = append(previous, headerID(name))
		}
	}
	options := snapshot.Options{ClusterID: id.ClusterID, PreviousIDs: previous}
	return snapshot.Look(readOnly, d.join(d.snapshotDir()), options)
}

func (d *Dir) snapshotDir() string {
	if exists(d.join(asideDir)) && len(d.glob(datadir.Snapshots+"-*-????????????????")) == 0 {
		return asideDir
	}
	return datadir.SnapshotsDir
}

func (d *Dir) snapshotName(m snapshot.Meta) string {
	return fmt.Sprintf("%s/snap-%016x-%016x-%016x", d.snapshotDir(), uint64(m.Group), uint64(m.Index), uint64(m.Term))
}

var (
	writable = noLockFS{vfs.OS()}
	readOnly = readOnlyFS{writable}
)

// noLockFS leaves locking to Open, which unlike datadir.Acquire accepts a read-only mount.
type noLockFS struct{ vfs.FS }

func (noLockFS) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

// readOnlyFS needs no write permission, and cannot change a file.
type readOnlyFS struct{ vfs.FS }

func (readOnlyFS) Create(string) (vfs.File, error) { return nil, errors.ErrUnsupported }
func (readOnlyFS) Remove(string) error             { return errors.ErrUnsupported }
func (readOnlyFS) Rename(_, _ string) error        { return errors.ErrUnsupported }
func (readOnlyFS) MkdirAll(string) error           { return errors.ErrUnsupported }
func (readOnlyFS) SyncDir(string) error            { return nil }

func (readOnlyFS) Open(name string) (vfs.File, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	return readOnlyFile{f}, nil
}

type readOnlyFile struct{ *os.File }

func (readOnlyFile) Sync() error            { return nil }
func (readOnlyFile) Allocate(int64) error   { return errors.ErrUnsupported }
func (f readOnlyFile) Size() (int64, error) { return f.Seek(0, io.SeekEnd) }
