package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/offline/appdata"
	"github.com/balsa-raft/balsa/internal/server/storemachine"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs"
)

// readBalsaDir reads the data directory of a stopped Balsa server: its newest snapshot, and the log after it. If that
// snapshot does not contain the keys, they are read from the server's store.
func readBalsaDir(path string, o Options) (*kv.Store, Info, error) {
	path, err := memberDir(path)
	if err != nil {
		return nil, Info{}, err
	}
	if data, ok := errors.AsType[*appdata.Error](appdata.CheckDir(vfs.OS(), path)); ok { // loading explains the others
		return nil, Info{}, data
	}
	store, dir, err := loadDataDir(path, "", o)
	if errors.Is(err, balsa.ErrExternalState) && o.OpenDisk != nil {
		if store, dir, err = loadDataDir(path, path, o); err != nil {
			return nil, Info{}, err
		}
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, Info{}, errors.New("it is not a Balsa or etcd data directory: specify the server's --data-dir, " +
			"or a snapshot file")
	case errors.Is(err, balsa.ErrLocked):
		return nil, Info{}, fmt.Errorf("its server is running: stop it, or use balsa snapshot save: %w", err)
	case err != nil:
		return nil, Info{}, err
	}
	info := Info{Kind: BalsaDir, Entries: int(dir.LastIndex - dir.SnapshotIndex), Bytes: dirBytes(path)}
	return o.finishRead(store, info, nil)
}

// memberDir returns the directory whose data a server would start with.
func memberDir(dataDir string) (string, error) {
	dir, err := datadir.Find(vfs.OS(), dataDir)
	if err != nil {
		return "", err
	}
	s, err := datadir.Inspect(vfs.OS(), dir)
	if err != nil { // loading it explains the error
		return dir, nil
	}
	switch s.DetectSwap(vfs.OS(), dataDir); s.Kind {
	case datadir.Swapped:
		if s.IsOverwritten {
			return "", s.Condition()
		}
		return datadir.Nested(dataDir), nil
	case datadir.Mixed, datadir.Moving:
		return "", s.Condition()
	}
	return dir, nil
}

var errPlaceholder = errors.New("it is Balsa's placeholder for etcd's db, and has no data: use a snapshot, or the " +
	"whole directory member/")

// loadDataDir reads a data directory into a store that starts with the contents of source.
func loadDataDir(path, source string, o Options) (*kv.Store, node.DataDirInfo, error) {
	store, err := o.OpenDisk.store(source, dirBytes(filepath.Join(path, datadir.SnapshotsDir)))
	if err != nil {
		return nil, node.DataDirInfo{}, err
	}
	config := node.Config{Dir: path, Progress: func(p balsa.Progress) { o.progress(p.Done, p.Total) }}
	dir, err := node.LoadDataDir(config, storemachine.New(store))
	if err != nil {
		store.Close()
	}
	return store, dir, err
}

// dirBytes returns the total size of the files in a directory. It ignores errors.
func dirBytes(path string) (n int64) {
	filepath.WalkDir(path, func(_ string, e os.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			if info, err := e.Info(); err == nil {
				n += info.Size()
			}
		}
		return nil
	})
	return n
}
