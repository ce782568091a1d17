package certdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/internal/base/osfile"
)

type file struct {
	path    string
	content []byte
	mode    os.FileMode
}

func (c *Generator) filesOf(name string, pair certs.PEM) []file {
	return []file{{c.Path(name + ".key"), pair.Key, 0o600}, {c.Path(name + ".crt"), pair.Cert, 0o644}}
}

// replace writes all files under temporary names, and only then renames them. So a full disk changes nothing. Running
// servers keep their old pair until both of its files are in place.
func replace(files []file) error {
	const suffix = ".new"
	defer func() {
		for _, f := range files {
			osfile.Remove(f.path + suffix)
		}
	}()
	for _, f := range files {
		if err := osfile.CheckReplaceable(f.path); err != nil {
			return fmt.Errorf("%w; no certificate was changed", err)
		}
		if err := writeDurably(f.path+suffix, f.content, f.mode); err != nil {
			return fmt.Errorf("%w; no certificate was changed", err)
		}
	}
	for _, f := range files {
		if err := osfile.Rename(f.path+suffix, f.path); err != nil {
			return fmt.Errorf("%w; some files may be new: fix the cause, and repeat the command with --overwrite", err)
		}
	}
	return nil
}

func writeDurably(path string, content []byte, mode os.FileMode) error {
	osfile.Remove(path) // left by an interrupted run; it would keep its mode
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	return errors.Join(err, f.Sync(), f.Close())
}

// isFileName reports whether this system can store a file with the name. Windows has no colons, and reserves "con".
func isFileName(name string) bool {
	return filepath.IsLocal(name) && !strings.ContainsAny(name, `/\ `) && !strings.HasPrefix(name, ".")
}

// fileKey is equal for names that may be the same file. Otherwise one key would overwrite another.
func fileKey(name string) string {
	if runtime.GOOS == "windows" || runtime.GOOS == "darwin" {
		return strings.ToLower(name)
	}
	return name
}

// Exists also counts a file that cannot be examined, which must not be overwritten either.
func Exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}
