// Package abspath resolves the relative paths that stay in use after a call has returned, because an application may
// change its working directory.
package abspath

import (
	"os"
	"path/filepath"
	"runtime"
)

// Of returns an absolute path for name, which need not exist. It returns name itself if that is empty, or if no
// absolute path leads to the same file, as below a directory that the user may not traverse.
func Of(name string) string {
	if name == "" || filepath.IsAbs(name) {
		return name
	}
	absolute, err := resolve(name)
	if err != nil || isOtherFile(name, absolute) {
		return name
	}
	return absolute
}

func resolve(name string) (string, error) {
	if runtime.GOOS == "windows" { // a relative path may name a drive, or start at its root
		return filepath.Abs(name)
	}
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	// $PWD may contain symbolic links. With them, "../data" would become another directory, which is empty.
	dir, err = filepath.EvalSymlinks(dir)
	return filepath.Join(dir, name), err
}

// isOtherFile reports whether name exists, and absolute does not lead to it. Join drops the "link/.." in a name.
func isOtherFile(name, absolute string) bool {
	given, err := os.Stat(name)
	if err != nil {
		return false
	}
	found, err := os.Stat(absolute)
	return err != nil || !os.SameFile(given, found)
}
