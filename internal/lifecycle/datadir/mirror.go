package datadir

import (
	"bytes"
	"errors"
	"io/fs"
	"syscall"

	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/vfs"
)

// A File with a Mirror is stored twice. The copy is durably removed before the original changes, and written after it.
// So a valid copy always equals the original, and can replace one that is corrupt or missing.

// MirrorDir is the subdirectory of a data directory that has the copies.
const MirrorDir = "mirror"

func (f *File) mirrorDir(dir string) string { return fspath.Join(dir, f.Mirror) }

// asCopy describes the file's copy, which is in mirrorDir.
func (f *File) asCopy() *File {
	copied := *f
	copied.Name += f.copySuffix
	return &copied
}

// isValid reports whether content ends with its checksum. A file of a later version is valid too.
func isValid(content []byte) bool {
	n := len(content) - 4
	return n > 0 && bytes.Equal(new(File).Encode(content[:n]), content)
}

// ioError returns err, unless it says that a file is missing.
func ioError(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// ReadContent reads the file, or its copy if the file is corrupt or missing.
func (f *File) ReadContent(fsys vfs.FS, dir string) ([]byte, error) {
	content, err := f.readIn(fsys, dir)
	if f.Mirror == "" || isValid(content) || ioError(err) != nil {
		return content, err
	}
	switch copied, errCopy := f.asCopy().readIn(fsys, f.mirrorDir(dir)); {
	case isValid(copied):
		return copied, nil
	case ioError(errCopy) != nil:
		return nil, errCopy // or a failed read would make a directory look new
	}
	return content, err
}

// Unmirror durably removes the file's copy. Call it before the file is renamed.
func (f *File) Unmirror(fsys vfs.FS, dir string) error {
	if f.Mirror == "" {
		return nil
	}
	content, err := f.readIn(fsys, dir)
	if ioError(err) != nil {
		return err
	}
	if !isValid(content) { // the copy may be the only valid one
		if err := f.Heal(fsys, dir, func(error) {}); err != nil {
			return err
		}
	}
	return f.DropCopy(fsys, dir)
}

// DropCopy is Unmirror for a copy that may be stale.
func (f *File) DropCopy(fsys vfs.FS, dir string) error {
	err := fsys.Remove(fspath.Join(f.mirrorDir(dir), f.asCopy().Name))
	//mutant:replace ioError(err) err mirror-removal-not-synced-again
	if ioError(err) == nil { // a process may have been killed before its fsync
		err = fsys.SyncDir(f.mirrorDir(dir))
	}
	return ioError(err)
}

// Remove durably removes the file and its copy.
func (f *File) Remove(fsys vfs.FS, dir string) error {
	//mutant:later mirror-outlives-the-file
	if err := f.Unmirror(fsys, dir); err != nil {
		return err
	}
	if err := fsys.Remove(fspath.Join(dir, f.Name)); ioError(err) != nil {
		return err
	}
	return fsys.SyncDir(dir)
}

func (f *File) writeIn(fsys vfs.FS, dir string, content []byte) error {
	if err := fsys.MkdirAll(dir); err != nil {
		return err
	}
	return WriteFile(fsys, fspath.Join(dir, f.Name), bytes.NewReader(content))
}

// writeCopy does not fail on a full disk, where the member must still start. Heal retries it.
func (f *File) writeCopy(fsys vfs.FS, dir string, content []byte) error {
	if err := f.asCopy().writeIn(fsys, f.mirrorDir(dir), content); !oserr.Is(err, syscall.ENOSPC) {
		return err
	}
	return nil
}

// Heal restores the file from its copy, or the copy from the file, and reports which was corrupt. It does nothing if
// neither is valid.
func (f *File) Heal(fsys vfs.FS, dir string, report func(error)) error {
	content, err := f.readIn(fsys, dir)
	copied, errCopy := f.asCopy().readIn(fsys, f.mirrorDir(dir))
	switch failed := errors.Join(ioError(err), ioError(errCopy)); {
	case failed != nil:
		return failed
	case isValid(content) && bytes.Equal(content, copied):
	case isValid(content):
		if errCopy == nil && !isValid(copied) { // a missing copy may just not have been written yet
			report(errorf("%s: %w", fspath.Join(f.mirrorDir(dir), f.asCopy().Name), ErrChecksum))
		}
		// A process may have been killed before the original was durable.
		//mutant:later mirror-durable-before-the-file
		if err := fsys.SyncDir(dir); err != nil {
			return err
		}
		err := f.writeCopy(fsys, dir, content)
		if err != nil && !isValid(copied) { // otherwise the next call would treat a non-durable copy as healed
			f.DropCopy(fsys, dir)
		}
		return err
	case isValid(copied):
		if err == nil {
			err = errorf("%s: %w", fspath.Join(dir, f.Name), ErrChecksum)
		}
		report(err)
		return f.writeIn(fsys, dir, copied)
	}
	return nil
}

// RanWithoutMirror reports whether 0.1.0 or 0.2.0 has started in dir after a later release. They update only originals.
func RanWithoutMirror(fsys vfs.FS, dir string) (bool, error) {
	content, err := epochFile.readIn(fsys, dir)
	var copied []byte
	if err == nil {
		copied, err = epochFile.readIn(fsys, epochFile.mirrorDir(dir))
	}
	return isValid(content) && isValid(copied) && !bytes.Equal(content, copied), ioError(err)
}

// HealIdentity restores a corrupt identity file from its copy.
func HealIdentity(fsys vfs.FS, dir string) error { return manifestFile.Heal(fsys, dir, func(error) {}) }
