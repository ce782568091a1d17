package osfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
)

// IsStream reports whether a name leads to a pipe, to a character device, or to an open file descriptor, as /dev/stdout
// does. Such a file can be written, but must not be replaced.
func IsStream(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.Mode()&(fs.ModeNamedPipe|fs.ModeCharDevice) != 0 || isDescriptor(name)
}

// CheckReplaceable returns an error if a name leads to a stream, a block device or a socket. After a rename to that
// name, its other users would silently read and write a regular file.
func CheckReplaceable(name string) error {
	info, err := os.Stat(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	isSpecial := err == nil && info.Mode()&(fs.ModeNamedPipe|fs.ModeDevice|fs.ModeSocket) != 0
	if isSpecial || isDescriptor(name) {
		return fmt.Errorf("%s is not a regular file, and was not replaced: choose another name", name)
	}
	return nil
}

// linksMax is the number of symbolic links that Linux follows. A longer chain leads nowhere.
const linksMax = 40

// isDescriptorDir reports whether the entries of dir stand for open file descriptors. It uses no regular expression,
// whose package would take the playground's binary past its size limit.
func isDescriptorDir(dir string) bool {
	return slices.ContainsFunc([]string{"/dev/fd", "/proc/*/fd", "/proc/*/task/*/fd"}, func(pattern string) bool {
		matches, _ := path.Match(pattern, dir) // the patterns are valid
		return matches
	})
}

// isDescriptor follows the links itself. os.Stat takes /dev/stdout for a regular file if it is redirected to one.
func isDescriptor(name string) bool {
	for range linksMax {
		dir, _ := filepath.Split(name)
		dir, err := filepath.EvalSymlinks(dir + ".")
		if err == nil && isDescriptorDir(dir) {
			return true
		}
		name, err = os.Readlink(name)
		if err != nil {
			return false
		}
		if !filepath.IsAbs(name) {
			name = filepath.Join(dir, name)
		}
	}
	return false
}
