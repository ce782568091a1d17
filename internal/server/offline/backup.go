package offline

import (
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/badinput"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// WriteBackup writes a store as "balsa snapshot save" does. The file gets its name only when it is complete.
func WriteBackup(store *kv.Store, path string) error {
	history := store.Revisions()
	defer history.Close()
	return WriteRevisions(history, path)
}

// WriteRevisions is WriteBackup for a state that is pinned already.
func WriteRevisions(history *kv.Revisions, path string) error {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".part-*")
	if err != nil {
		return err
	}
	defer osfile.Remove(f.Name())
	defer f.Close()
	if _, err := backup.WriteEtcd(f.Name(), history, nil); err != nil {
		return err
	}
	sum := sha256.New()
	if _, err = io.Copy(sum, f); err == nil {
		_, err = f.Write(sum.Sum(nil))
	}
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return etcddata.Publish(f.Name(), path)
}

// CheckSalvageTarget returns an error unless the salvaged data of dir may be written to file.
func CheckSalvageTarget(dir, file string) error {
	if _, err := os.Lstat(file); err == nil {
		return badinput.Errorf("%s already exists, and may be a better backup: choose another name", file)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return badinput.Errorf("cannot write %s: %w", file, err)
	}
	if _, err := os.Stat(filepath.Dir(file)); err != nil {
		return badinput.Errorf("cannot write %s: %w", file, err)
	}
	absDir, _ := filepath.Abs(dir)
	if abs, _ := filepath.Abs(file); strings.HasPrefix(abs, absDir+string(filepath.Separator)) {
		return badinput.Errorf("%s is inside the data directory: write it elsewhere, if possible to another disk", file)
	}
	return nil
}
